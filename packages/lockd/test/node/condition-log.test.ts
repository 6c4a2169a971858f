import { expect, test } from 'vitest';
import { ConditionLog } from '../../src/node/condition-log.ts';
import { silentLogger } from '../../src/support/log.ts';

test('a node logs each reason for not serving only once, until its health condition changes', () => {
  const lines: unknown[] = [];
  const log = new ConditionLog({ ...silentLogger, error: (_message, fields) => lines.push(fields?.['reason']) });
  for (let round = 0; round < 3; round++) for (const peer of ['n1', 'n2']) log.log('removed', `${peer} says so`);
  expect(lines).toEqual(['n1 says so', 'n2 says so']);
  log.log('serving', undefined);
  log.log('removed', 'n1 says so');
  expect(lines).toHaveLength(3);
});

test('a node with a full disk, which still votes, is not logged as not serving', () => {
  const lines: string[] = [];
  const log = new ConditionLog({ ...silentLogger, error: (message) => lines.push(message) });
  log.log('disk-full', '100 MiB are left');
  log.log('damaged', 'the log has a gap');
  expect(lines).toEqual(['refusing new locks', 'not serving']);
});

test('the removal of an embedded node from its cluster is not logged as an error', () => {
  const errors: unknown[] = [];
  const log = new ConditionLog(
    { ...silentLogger, error: (_message, fields) => errors.push(fields?.['condition']) },
    true,
  );
  log.log('removed', 'a deploy');
  log.log('damaged', 'the log has a gap');
  expect(errors).toEqual(['damaged']);
});
