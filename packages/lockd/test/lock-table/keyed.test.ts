import { expect, test } from 'vitest';
import { pauseAfter, pauseAssumptions, pauseCoverage } from '../../src/backup/pause.ts';
import { recoveredState } from '../../src/backup/recovered-state.ts';
import { type Command, MODE, OP } from '../../src/lock-table/commands/definitions.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { type Client, TableFixture } from './table-fixture.ts';

/** Applies the command, and returns its answer. */
function answerTo(fixture: TableFixture, command: Command): unknown {
  return fixture.apply(command).find(([name]) => name === 'keyedAnswered')?.[3];
}

function acquire(fixture: TableFixture, key: string, names = ['a'], leaseMs = 6000, waitMs = 0): unknown {
  return answerTo(fixture, [OP.keyedAcquire, key, fixture.index, names, waitMs, leaseMs, MODE.exclusive, 0, []]);
}

function operate(client: Client, op: number, ...fields: unknown[]) {
  const seq = ++client.seq;
  client.fixture.apply([op, client.id, client.epoch, seq, client.acked, ...fields] as unknown as Command);
  return client.fixture.outcomeOf(client.id, seq);
}

test('extending a keyed lock invalidates a lease expiry that was already proposed', () => {
  const fixture = new TableFixture();
  acquire(fixture, 'k');
  const id = fixture.index;
  fixture.apply([OP.keyedExtend, 'k', 1, 250]);
  fixture.apply([OP.endGrant, id, 0, fixture.term, 0]);
  expect(fixture.holders('a')).toHaveLength(1);
  fixture.apply([OP.endGrant, id, 0, fixture.term, 1]);
  expect(fixture.holders('a')).toEqual([]);
});

test('retrying a waiting keyed acquire invalidates the timeout of the earlier wait', () => {
  const fixture = new TableFixture();
  acquire(fixture, 'first');
  acquire(fixture, 'k', ['a'], 6000, 1000);
  const id = fixture.index;
  acquire(fixture, 'k', ['a'], 6000, 1000);
  expect(answerTo(fixture, [OP.endKeyedWait, id, fixture.term, 0])).toBeUndefined();
  expect(answerTo(fixture, [OP.endKeyedWait, id, fixture.term, 1])).toMatchObject({ type: 'timeout' });
});

test('the lock table remembers only the most recently released keys of keyed locks, and lets older keys acquire again', () => {
  const fixture = new TableFixture({ ...TABLE_LIMITS, maxEndedNonces: 2 });
  for (const key of ['1', '2', '3']) fixture.apply([OP.keyedRelease, key, 0]);
  expect(['3', '2', '1'].map((key) => acquire(fixture, key))).toMatchObject([
    { code: 'LOCKD_NOT_HELD' },
    { code: 'LOCKD_NOT_HELD' },
    { type: 'held' },
  ]);
});

test('the ID of a keyed lock cannot be attached or closed as a session', () => {
  const fixture = new TableFixture();
  acquire(fixture, 'k');
  const id = fixture.index;
  expect(fixture.apply([OP.attach, id, '', 2])).toMatchObject([
    ['attachRefused', id, 2, 'LOCKD_SESSION_EXPIRED', expect.anything()],
  ]);
  fixture.apply([OP.close, id, 1, 1, 0]);
  expect(fixture.table.counters()).toMatchObject({ sessions: 0, held: 1 });
});

test.each(['key', 'value'])(
  'after one name of a multi-name keyed lock is stolen, the other names stay reserved until released with the %s',
  (secret) => {
    const fixture = new TableFixture();
    const client = fixture.open('client');
    const emptyBytes = fixture.table.estimatedBytes;
    if (secret === 'key') acquire(fixture, 'k', ['a', 'b'], 60_000);
    else operate(client, OP.redisAcquire, ['a', 'b'], 'v', 60_000);
    client.release(client.acquire('a', 0, { steal: true }).handle);
    expect(fixture.table.inspect('b')?.reservations).toMatchObject([{ why: 'break', restMs: 70_000 }]);
    expect(answerTo(fixture, [OP.keyedExtend, 'k', 0, 1000])).toMatchObject({ code: 'LOCKD_NOT_HELD' });
    expect(operate(client, OP.redisExtend, ['a', 'b'], 'v', 0, 1000)).toEqual({ ok: { count: 0 } });
    if (secret === 'key') fixture.apply([OP.keyedRelease, 'k', 0]);
    else operate(client, OP.redisRelease, ['a', 'b'], 'v', 0);
    expect(fixture.list('', 10)).toEqual([]);
    client.acked = client.seq;
    client.cancel(1);
    expect(fixture.table.estimatedBytes).toBe(emptyBytes);
  },
);

test('the Redis adapter cannot change only some names of a lock, or a lock with another fencing token', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  operate(client, OP.redisAcquire, ['a', 'b'], 'v', 6000);
  const token = fixture.index;
  for (const [op, ...fields] of [[OP.redisDelete], [OP.redisRelease, 'v', 0], [OP.redisExtend, 'v', 0, 1000]] as const)
    expect(operate(client, op, ['a'], ...fields)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
  expect(operate(client, OP.redisRelease, ['a', 'b'], 'v', token + 1)).toEqual({ ok: { count: 0 } });
  expect(operate(client, OP.redisRelease, ['b', 'a', 'c'], 'v', token)).toEqual({ ok: { count: 2 } });
});

test('recovery from a backup reserves each keyed lock for its full lease, and a lock without expiry indefinitely', () => {
  const fixture = new TableFixture();
  acquire(fixture, 'k', ['a'], 60_000);
  acquire(fixture, 'waiter', ['a'], 60_000, 1000);
  operate(fixture.open('client'), OP.redisAcquire, ['endless'], 'v', 0);
  for (let step = 0; step < 10; step++) fixture.apply([OP.countStep]);

  const table = recoveredState(fixture.table, 1000, 2);

  expect(table.inspect('a')).toMatchObject({ waiterCount: 0, reservations: [{ restMs: 70_000, isRecovered: true }] });
  expect(table.inspect('endless')?.reservations).toMatchObject([{ isPermanent: true }]);
  expect([fixture.table.namesWithoutExpiry(), table.namesWithoutExpiry()]).toEqual([['endless'], ['endless']]);
  const timed: string[] = [];
  for (const _ of table.deadlines((_kind, _session, _handle, name) => timed.push(name)));
  expect(timed).toEqual(['a']);
});

test.each([
  [360_000, 420_000, []],
  [3_600_000, 600_000, [expect.stringContaining('--pause 4200s')]],
])(
  'if a keyed lock once had a lease of %i ms, recovery from a backup pauses for %i ms',
  (leaseMs, pauseMs, warnings) => {
    const fixture = new TableFixture();
    acquire(fixture, 'k');
    fixture.apply([OP.keyedExtend, 'k', 0, leaseMs]);
    fixture.apply([OP.keyedRelease, 'k', 0]);
    acquire(fixture, 'later and shorter');
    expect(pauseAfter(recoveredState(fixture.table, 1000, 2))).toBe(pauseMs);
    expect(pauseAssumptions(pauseCoverage(fixture.table, pauseMs)).slice(1)).toEqual([
      expect.stringContaining('no keyed lock'),
      ...warnings,
    ]);
  },
);
