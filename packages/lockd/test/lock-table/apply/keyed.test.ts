import { expect, test } from 'vitest';
import { pauseAfter, pauseAssumptions, pauseCoverage } from '../../../src/backup/pause.ts';
import { recoveredState } from '../../../src/backup/recovered-state.ts';
import type { Wanted } from '../../../src/lock-table/apply/keyed.ts';
import { encodeCommand } from '../../../src/lock-table/commands/command.ts';
import { type Command, MODE, OP } from '../../../src/lock-table/commands/definitions.ts';
import { TABLE_LIMITS } from '../../../src/lock-table/state/limits.ts';
import { SILENT_SINK } from '../../../src/lock-table/state/state.ts';
import { type Client, TableFixture } from '../table-fixture.ts';

/** Applies the command, and returns its answer. */
function answerTo(fixture: TableFixture, command: Command): unknown {
  return fixture.apply(command).find(([name]) => name === 'keyedAnswered')?.[3];
}

function acquire(fixture: TableFixture, key: string, names = ['a'], leaseMs = 6000, waitMs = 0): unknown {
  return answerTo(fixture, [OP.keyedAcquire, key, fixture.index, names, waitMs, leaseMs, MODE.exclusive, 0, []]);
}

/** Applies a keyed acquire whose attempt number is the index of its entry, and returns its answer. */
function acquireWith(fixture: TableFixture, key: string, wanted: Partial<Wanted> = {}): unknown {
  const { names = ['a'], waitMs = 0, leaseMs = 6000, mode = MODE.exclusive, limit = 0, metadata = [] } = wanted;
  return answerTo(fixture, [OP.keyedAcquire, key, fixture.index + 1, names, waitMs, leaseMs, mode, limit, metadata]);
}

function operate(client: Client, op: number, ...fields: unknown[]) {
  const seq = ++client.seq;
  client.fixture.apply([op, client.id, client.epoch, seq, client.acked, ...fields] as unknown as Command);
  return client.fixture.outcomeOf(client.id, seq);
}

test('extending a sessionless (HTTP API) lock invalidates a lease expiry that the leader has already proposed', () => {
  const fixture = new TableFixture();
  acquire(fixture, 'k');
  const id = fixture.index;
  fixture.apply([OP.keyedExtend, 'k', 1, 250]);
  fixture.apply([OP.endGrant, id, 0, fixture.term, 0]);
  expect(fixture.holders('a')).toHaveLength(1);
  fixture.apply([OP.endGrant, id, 0, fixture.term, 1]);
  expect(fixture.holders('a')).toEqual([]);
});

test('an extend of the Redis adapter voids a lease expiry that the leader has already proposed (guarantee 6)', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  operate(client, OP.redisAcquire, ['a'], 'v', 6000);
  const id = fixture.index;
  operate(client, OP.redisExtend, ['a'], 'v', 0, 6000);
  fixture.apply([OP.endGrant, id, 0, fixture.term, 0]);
  expect(fixture.holders('a')).toHaveLength(1);
  fixture.apply([OP.endGrant, id, 0, fixture.term, 1]);
  expect(fixture.holders('a')).toEqual([]);
});

test('retrying a waiting sessionless (HTTP API) acquire invalidates the timeout of the earlier wait', () => {
  const fixture = new TableFixture();
  acquire(fixture, 'first');
  acquire(fixture, 'k', ['a'], 6000, 1000);
  const id = fixture.index;
  acquire(fixture, 'k', ['a'], 6000, 1000);
  expect(answerTo(fixture, [OP.endKeyedWait, id, fixture.term, 0])).toBeUndefined();
  expect(answerTo(fixture, [OP.endKeyedWait, id, fixture.term, 1])).toMatchObject({ type: 'timeout' });
});

test('the lock table remembers only the secret keys of the most recently released sessionless (HTTP API) locks, and lets older keys acquire again', () => {
  const fixture = new TableFixture({ ...TABLE_LIMITS, maxEndedNonces: 2 });
  for (const key of ['1', '2', '3']) fixture.apply([OP.keyedRelease, key, 0]);
  expect(['3', '2', '1'].map((key) => acquire(fixture, key))).toMatchObject([
    { code: 'LOCKD_NOT_HELD' },
    { code: 'LOCKD_NOT_HELD' },
    { type: 'held' },
  ]);
});

test('a client cannot resume or close a sessionless (HTTP API) lock by using its internal ID as a session ID', () => {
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
  'after one name of a sessionless (HTTP or Redis) multi-name lock is stolen, the other names stay reserved until released with the lock’s secret %s',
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

test('the Redis adapter cannot release or extend only part of a multi-key lock, or release a lock with the wrong fencing token', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  operate(client, OP.redisAcquire, ['a', 'b'], 'v', 6000);
  const token = fixture.index;
  for (const [op, ...fields] of [[OP.redisDelete], [OP.redisRelease, 'v', 0], [OP.redisExtend, 'v', 0, 1000]] as const)
    expect(operate(client, op, ['a'], ...fields)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
  expect(operate(client, OP.redisRelease, ['a', 'b'], 'v', token + 1)).toEqual({ ok: { count: 0 } });
  expect(operate(client, OP.redisRelease, ['b', 'a', 'c'], 'v', token)).toEqual({ ok: { count: 2 } });
});

test('recovery from a backup reserves each sessionless (HTTP or Redis) lock for its full lease, and a lock without expiry indefinitely', () => {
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
  'if a sessionless (HTTP or Redis) lock once had a lease of %i ms, a cluster recovered from a backup grants no locks for %i ms',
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

const [HELD, WAITING, BUSY] = [{ type: 'held' }, { type: 'waiting' }, { code: 'LOCKD_BUSY' }];
const permitOf = (limit: number): Partial<Wanted> => ({ mode: MODE.permit, limit });

/** Returns the lengths of the timers that a new leader would start for the name `a`. */
function timersOf({ table }: TableFixture): number[] {
  const lengths: number[] = [];
  for (const _ of table.deadlines((_kind, _session, _handle, name, ms) => name === 'a' && lengths.push(ms)));
  return lengths;
}

test.each<[string, Partial<Wanted>]>([
  ['', {}],
  ['k', { leaseMs: 0 }],
  ['k', { names: [] }],
  ['k', { names: ['a', 'a'] }],
  ['k', { names: ['a', 'b'], mode: MODE.shared }],
  ['k', { mode: MODE.permit + 1 }],
  ['k', { mode: MODE.permit }],
  ['k', { limit: 2 }],
])('the lock table refuses an invalid sessionless (HTTP API) acquire (secret key "%s", options %j)', (key, wanted) => {
  const fixture = new TableFixture();
  expect([acquireWith(fixture, key, wanted), fixture.list('', 10)]).toMatchObject([{ code: 'LOCKD_INVALID' }, []]);
});

test.each<[string, Partial<Wanted>]>([
  ['maxWaitersPerName', { waitMs: 1000 }],
  ['maxKeyedLocks', { names: ['b'] }],
  ['maxNames', { names: ['a', 'b', 'c'], waitMs: 1000 }],
])(
  'the lock table accepts sessionless (HTTP API) acquires up to the configured limit %s, and refuses the next one',
  (limit, wanted) => {
    const fixture = new TableFixture({ ...TABLE_LIMITS, [limit]: limit === 'maxWaitersPerName' ? 1 : 2 });
    const second = { names: limit === 'maxNames' ? ['a', 'b'] : ['a'], waitMs: 1000 };
    const answers = [{}, second, wanted].map((each, at) => acquireWith(fixture, `${at}`, each));
    expect(answers).toMatchObject([HELD, WAITING, { code: 'LOCKD_LIMIT' }]);
  },
);

test('a sessionless (HTTP API) acquire in shared mode does not overtake a waiting exclusive one', () => {
  const fixture = new TableFixture();
  const answers = [{ mode: MODE.shared }, { waitMs: 1000 }, { mode: MODE.shared }].map((each, at) =>
    acquireWith(fixture, `${at}`, each),
  );
  expect(answers).toMatchObject([HELD, WAITING, BUSY]);
});

test.each<[Partial<Wanted>, Partial<Wanted>]>([
  [{}, { mode: MODE.shared }],
  [{ mode: MODE.shared }, {}],
  [permitOf(1), permitOf(2)],
  [permitOf(2), permitOf(1)],
])(
  'a sessionless (HTTP API) acquire with the options %j is unaffected by a retry with the conflicting options %j, which is refused',
  (first, repeat) => {
    for (const isWaiting of [false, true]) {
      const fixture = new TableFixture();
      if (isWaiting) acquireWith(fixture, 'holder');
      acquireWith(fixture, 'k', { ...first, waitMs: 1000 });
      const before = fixture.table.inspect('a');
      expect(acquireWith(fixture, 'k', { ...repeat, leaseMs: 60_000 })).toMatchObject({ code: 'LOCKD_INVALID' });
      expect(fixture.table.inspect('a')).toEqual({ ...before, index: fixture.index });
    }
  },
);

test.each([
  ['holds', 6000, 60_000],
  ['holds', 60_000, 6000],
  ['waits', 6000, 60_000],
  ['waits', 60_000, 6000],
])(
  'a sessionless (HTTP API) client that %s with a lease of %i ms, and retries its acquire with a lease of %i ms, gets the longer lease',
  (state, first, repeat) => {
    const fixture = new TableFixture();
    if (state === 'waits') acquireWith(fixture, 'holder');
    acquireWith(fixture, 'k', { leaseMs: first, waitMs: 1000, metadata: ['try', '1'] });
    acquireWith(fixture, 'k', { leaseMs: repeat, waitMs: 1000, metadata: ['try', '2'] });
    fixture.apply([OP.keyedRelease, 'holder', 0]);
    expect([timersOf(fixture), fixture.table.longestKeyedLeaseMs]).toEqual([[60_000], 60_000]);
    expect(fixture.table.inspect('a')?.holders).toMatchObject([{ metadata: { try: '1' } }]);
  },
);

test('repeating the acquire of a held sessionless (HTTP API) lock restarts its lease, and invalidates an expiry that was already proposed', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'k', { leaseMs: 60_000 });
  for (let step = 0; step < 10; step++) fixture.apply([OP.countStep]);
  acquireWith(fixture, 'k', { leaseMs: 45_000 });
  fixture.apply([OP.endGrant, 1, 0, fixture.term, 0]);
  // What remains of the first lease, after a certain age of 16 s, is longer than the second lease.
  expect(timersOf(fixture)).toEqual([46_286]);
});

test('a waiting sessionless (HTTP API) acquire that is retried with another `waitMs` uses the new timeout, also after a failover', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'holder');
  acquireWith(fixture, 'k', { waitMs: 9000 });
  acquireWith(fixture, 'k', { waitMs: 1000 });
  expect(fixture.calls).toContainEqual(['deadlineStarted', 'wait', 2, 0, 'a', 1000, 1]);
  expect(acquireWith(fixture, 'k', { waitMs: 0 })).toMatchObject(BUSY);
  expect(timersOf(fixture).sort((one, other) => one - other)).toEqual([1000, 6000]);
});

test('a late disconnect of a sessionless (HTTP API) waiter has no effect once its acquire was retried, granted or released', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'holder');
  for (let count = 0; count < 2; count++) acquireWith(fixture, 'k', { waitMs: 1000 });
  expect(fixture.apply([OP.keyedDetach, 'k', 2])).toEqual([]);
  fixture.apply([OP.keyedRelease, 'holder', 0]);
  expect([fixture.apply([OP.keyedDetach, 'k', 3]), fixture.apply([OP.keyedDetach, 'holder', 1])]).toEqual([[], []]);
  expect(fixture.holders('a')).toEqual(['2/0']);
});

test('a sessionless (HTTP API) waiter that was skipped while disconnected gets the free lock when it retries its acquire', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'holder');
  acquireWith(fixture, 'k', { waitMs: 1000 });
  fixture.apply([OP.keyedDetach, 'k', 2]);
  fixture.apply([OP.keyedRelease, 'holder', 0]);
  expect([fixture.holders('a'), acquireWith(fixture, 'k')]).toMatchObject([[], HELD]);
});

test('the wait timeout of a sessionless (HTTP API) acquire has no effect once the lock was granted or released', () => {
  const fixture = new TableFixture();
  for (const key of ['holder', 'granted', 'released']) acquireWith(fixture, key, { waitMs: 1000 });
  for (const key of ['released', 'holder']) fixture.apply([OP.keyedRelease, key, 0]);
  for (const id of [2, 3]) expect(fixture.apply([OP.endKeyedWait, id, fixture.term, 0])).toEqual([]);
  expect(fixture.holders('a')).toEqual(['2/0']);
});

test('when a sessionless (HTTP API) acquire of several lock names times out, it reports the name that is held', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'holder', { names: ['b'] });
  acquireWith(fixture, 'k', { names: ['a', 'b', 'c'], waitMs: 1000 });
  expect(answerTo(fixture, [OP.endKeyedWait, 2, fixture.term, 0])).toMatchObject({ message: '"b" is taken' });
});

test('a sessionless (HTTP API) acquire of several lock names is refused as a whole if only the last name is held', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'holder', { names: ['c'] });
  expect([acquireWith(fixture, 'k', { names: ['a', 'b', 'c'] }), fixture.holders('a')]).toMatchObject([BUSY, []]);
});

test('after one name of a sessionless (HTTP API) lock is stolen, its secret key cannot acquire again while the other names are reserved', () => {
  const fixture = new TableFixture({ ...TABLE_LIMITS, maxEndedNonces: 1 });
  acquireWith(fixture, 'k', { names: ['a', 'b'] });
  fixture.open('client').acquire('a', 0, { steal: true });
  fixture.apply([OP.keyedRelease, 'displaces k from the ended keys', 0]);
  expect(acquireWith(fixture, 'k', { names: ['a', 'b'] })).toMatchObject({ code: 'LOCKD_NOT_HELD' });
});

test('a repeated Redis adapter acquire with the same value and another lease fails, and leaves the lease unchanged', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  operate(client, OP.redisAcquire, ['a'], 'v', 6000);
  expect(operate(client, OP.redisAcquire, ['a'], 'v', 60_000)).toEqual({ ok: { token: 0 } });
  expect(operate(client, OP.redisAcquire, ['b', 'c'], 'v', 0)).toMatchObject({ refused: 'LOCKD_INVALID' });
  expect(operate(client, OP.redisExtend, ['a'], 'v', 0, 0)).toEqual({ ok: { count: 0 } });
  expect(timersOf(fixture)).toEqual([6000]);
});

test('a Redis adapter operation that is resent with the same sequence number but other arguments gets the original response', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  const first = operate(client, OP.redisAcquire, ['a'], 'v', 6000);
  client.seq--;
  expect([operate(client, OP.redisAcquire, ['b'], 'w', 6000), fixture.holders('b')]).toEqual([first, []]);
});

test('a Redis adapter extend or release of several separate locks checks the value of each', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  for (const name of ['b', 'a', 'c']) operate(client, OP.redisAcquire, [name], name === 'c' ? 'other' : 'v', 6000);
  expect(operate(client, OP.redisExtend, ['b', 'a', 'c'], 'v', 0, 9000)).toEqual({ ok: { count: 0 } });
  expect(operate(client, OP.redisExtend, ['b', 'a'], 'v', 0, 8000)).toEqual({ ok: { count: 2 } });
  expect(timersOf(fixture)).toEqual([8000]);
  expect(operate(client, OP.redisRelease, ['b', 'a', 'c'], 'v', 0)).toEqual({ ok: { count: 2 } });
  expect(fixture.list('', 10)).toMatchObject([{ name: 'c' }]);
});

test('the Redis adapter cannot release, extend, delete or read the value of a sessionless lock of the HTTP API', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  acquireWith(fixture, 'k');
  expect([
    operate(client, OP.redisRelease, ['a'], '', 0),
    operate(client, OP.redisExtend, ['a'], '', 0, 1000),
    operate(client, OP.redisDelete, ['a']),
    fixture.table.redisEntry('a'),
  ]).toMatchObject([{ ok: { count: 0 } }, { ok: { count: 0 } }, { refused: 'LOCKD_CONFLICT' }, { value: null }]);
});

test('after one key of a multi-key Redis adapter lock is stolen, a release must list all remaining keys, and reports 0 keys released', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  operate(client, OP.redisAcquire, ['a', 'b', 'c'], 'v', 6000);
  client.acquire('a', 0, { steal: true });
  expect(operate(client, OP.redisRelease, ['b'], 'v', 0)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
  expect(operate(client, OP.redisRelease, ['b', 'c'], 'v', 0)).toEqual({ ok: { count: 0 } });
});

test.each([
  ['delete', 'another', { by: { credential: 'another' } }],
  ['delete', 'owner', undefined],
  ['release', 'another', undefined],
])(
  'a Redis adapter %s counts as a forced release only if it deletes another credential’s lock (sender "%s", holder "owner", forced: %j)',
  (how, credential, force) => {
    const { table } = new TableFixture();
    const forces: unknown[] = [];
    const sink = { ...SILENT_SINK, holdEnded: (...args: unknown[]) => void forces.push(args[3]) };
    const commands: Command[] = [
      [OP.open, 'first', 15_000, 0, 0, [], ['credential', 'owner']],
      [OP.open, 'second', 15_000, 0, 0, [], ['credential', credential]],
      [OP.redisAcquire, 1, 1, 1, 0, ['a', 'b'], 'v', 6000],
      how === 'delete' ? [OP.redisDelete, 2, 1, 1, 0, ['a', 'b']] : [OP.redisRelease, 2, 1, 1, 0, ['a', 'b'], 'v', 0],
    ];
    commands.forEach((command, at) => table.applyEntry(encodeCommand(command), at + 1, 1, sink));
    expect(forces).toEqual([force]);
  },
);

test('the wait timeout of a sessionless (HTTP API) acquire has no effect if a leader of an earlier term proposed it', () => {
  const fixture = new TableFixture();
  for (const key of ['holder', 'k']) acquireWith(fixture, key, { waitMs: 1000 });
  fixture.term = 2;
  expect([fixture.apply([OP.endKeyedWait, 2, 1, 0]), fixture.waiters('a')]).toEqual([[], ['2/0']]);
});

test('a disconnected sessionless (HTTP API) waiter for several lock names gets all of them when it retries its acquire', () => {
  const fixture = new TableFixture();
  const wanted = { names: ['b', 'a'], waitMs: 1000 };
  acquireWith(fixture, 'holder');
  acquireWith(fixture, 'k', wanted);
  fixture.apply([OP.keyedDetach, 'k', 2]);
  acquireWith(fixture, 'later', { waitMs: 1000 });
  acquireWith(fixture, 'k', wanted);
  fixture.apply([OP.keyedRelease, 'holder', 0]);
  expect([fixture.holders('a'), fixture.holders('b')]).toEqual([['2/0'], ['2/0']]);
});

test('a sessionless (HTTP API) waiter for several lock names stops blocking the free ones when it disconnects', () => {
  const fixture = new TableFixture();
  acquireWith(fixture, 'holder');
  acquireWith(fixture, 'k', { names: ['a', 'b'], waitMs: 1000 });
  acquireWith(fixture, 'later', { names: ['b'], waitMs: 1000 });
  fixture.apply([OP.keyedDetach, 'k', 2]);
  expect(fixture.holders('b')).toEqual(['3/0']);
});

test.each([
  [['a', 'b'], 'a lock with further names', { refused: 'LOCKD_CONFLICT' }],
  [['a', 'keyed'], 'a lock that was acquired with a key', { refused: 'LOCKD_CONFLICT' }],
  [['free', 'a'], 'a lock of the adapter', { ok: { count: 1 } }],
])('a Redis adapter DEL of the keys %j checks every key, including the last one (which is %s)', (names, _, outcome) => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  for (const held of [['a'], ['b', 'c']]) operate(client, OP.redisAcquire, held, 'v', 6000);
  acquireWith(fixture, 'k', { names: ['keyed'] });
  expect(operate(client, OP.redisDelete, names)).toMatchObject(outcome);
});

test('a disconnected sessionless (HTTP API) waiter still gets no lock after it has retried its acquire without waiting', () => {
  const fixture = new TableFixture();
  for (const key of ['holder', 'k']) acquireWith(fixture, key, { waitMs: 1000 });
  fixture.apply([OP.keyedDetach, 'k', 2]);
  expect(acquireWith(fixture, 'k')).toMatchObject(BUSY);
  fixture.apply([OP.keyedRelease, 'holder', 0]);
  expect(fixture.holders('a')).toEqual([]);
});

test('a Redis adapter extend that shortens a lease also shortens the lease timer that a new leader starts after a failover', () => {
  const fixture = new TableFixture();
  const client = fixture.open('client');
  operate(client, OP.redisAcquire, ['a'], 'v', 60_000);
  operate(client, OP.redisExtend, ['a'], 'v', 0, 1000);
  expect(timersOf(fixture)).toEqual([1000]);
});
