import { expect, test } from 'vitest';
import { ConditionLog } from '../../src/node/condition-log.ts';
import { silentLogger } from '../../src/support/log.ts';

test('two nodes that say in turn that this one was removed are logged once each, until something else is the matter', () => {
  const lines: unknown[] = [];
  const log = new ConditionLog({ ...silentLogger, error: (_message, fields) => lines.push(fields?.['reason']) });
  for (let round = 0; round < 3; round++) for (const peer of ['n1', 'n2']) log.say('removed', `${peer} says so`);
  expect(lines).toEqual(['n1 says so', 'n2 says so']);
  log.say('serving', undefined);
  log.say('removed', 'n1 says so');
  expect(lines).toHaveLength(3);
});

test('a node without room on its disk, which still votes and acknowledges, is not said to take no part', () => {
  const lines: string[] = [];
  const log = new ConditionLog({ ...silentLogger, error: (message) => lines.push(message) });
  log.say('disk-full', '100 MiB are left');
  log.say('damaged', 'the log has a gap');
  expect(lines).toEqual(['takes no new locks', 'does not take part']);
});
