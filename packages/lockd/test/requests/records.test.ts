import { HOLD_METADATA, noteKey, tickKey } from '@lockd/client/schedule-format';
import { describe, expect, test } from 'vitest';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { recordRefusal } from '../../src/requests/record-admission.ts';
import { Caller } from '../gateway/caller.ts';
import { GatewayFixture } from '../support/gateway-fixture.ts';

const BUDGET = 200_000;
const KEEP_MS = 3_600_000;
const TICK = Date.UTC(2026, 0, 1);
const RUN_KEYS = [
  tickKey(TICK, { type: 'started', attempt: 1, host: 'web-1' }),
  tickKey(TICK, { type: 'failed' }),
  tickKey(TICK, { type: 'finished' }),
  tickKey(TICK + 60_000, { type: 'skipped' }),
];
/** The acquire options of the schedule's next run, which resumes the run that `RUN_KEYS` record. */
const RUN = { onceKey: tickKey(TICK + 60_000, { type: 'finished' }) };
const MARKED_RUN = { ...RUN, metadata: { [HOLD_METADATA.purpose]: 'tick' } };

const start = (caller: Caller, name: string): unknown => caller.call('acquire', name, 0, null, { onceKey: 'key' });
const lastError = ({ connection }: Caller) => connection.all('error').at(-1)?.slice(3, 7);

/** Runs jobs until one is refused, or `count` have run. */
function runJobs(caller: Caller, count = 1000): void {
  for (let job = 0; job < count; job++) {
    caller.acked = caller.seq;
    if (start(caller, `job ${job}`) !== 'granted') return;
    const handle = caller.seq;
    expect([caller.call('complete', handle, 'key', KEEP_MS), caller.call('release', handle)]).toEqual(['ok', 'ok']);
  }
}

describe('when completions have filled the memory budget', () => {
  function full() {
    const fixture = new GatewayFixture();
    fixture.budgets.set('n2', BUDGET);
    fixture.elect('n1');
    const [early, webhooks] = [new Caller(fixture, 'early'), new Caller(fixture, 'webhooks')];
    early.call('acquire', 'nightly', 0, null, RUN);
    early.call('count-down', 'shards', 'a', KEEP_MS);
    runJobs(webhooks);
    return { fixture, early, webhooks, node: fixture.node('n1') };
  }

  test('the stored keys of completed jobs leave a tenth of the memory budget free for sessions and locks', () => {
    const { fixture, node } = full();
    expect(node.table.estimatedBytes).toBeGreaterThan(0.88 * BUDGET);
    expect(node.table.estimatedBytes).toBeLessThanOrEqual(0.9 * BUDGET);
    const other = new Caller(fixture, 'other');
    for (let lock = 0; lock < 50; lock++) expect(other.call('acquire', `order ${lock}`, 0)).toBe('granted');
  });

  test('when the stored keys of completed jobs fill the memory, the error and the status name them as the cause, and suggest two remedies', () => {
    const { webhooks, node } = full();
    const cause = expect.stringMatching(/last tenth .* Completions .* take 0.2 MiB .* shorter `keep`.* of n2$/);
    expect(lastError(webhooks)).toEqual(['LOCKD_OVERLOADED', cause, 'not-applied', true]);
    expect([node.requests.records.conditions(), node.requests.memory.whyFull()]).toMatchObject([
      [{ message: cause }],
      undefined,
    ]);
    start(webhooks, 'another');
    expect(node.lines.filter((line) => line.includes('refusing new jobs'))).toHaveLength(1);
  });

  test('when the stored keys of completed jobs fill the memory, a new countdown latch is refused, but an existing one still counts down', () => {
    const { fixture, early } = full();
    new Caller(fixture, 'other').call('acquire', 'order', 0);
    expect(early.call('count-down', 'new', 'a', KEEP_MS)).toBe('LOCKD_OVERLOADED');
    expect(lastError(early)?.slice(2)).toEqual(['not-applied', false]);
    expect(early.call('count-down', 'shards', 'b', KEEP_MS)).toBe('ok');
  });

  test('a growing countdown latch leaves 5 % of the memory budget free for sessions and locks', () => {
    const { early, node } = full();
    for (let key = 0; key < 100; key++) early.call('count-down', 'shards', `${key}`.padEnd(500), KEEP_MS);
    expect(lastError(early)?.slice(2)).toEqual(['not-applied', false]);
    expect(lastError(early)?.[1]).toContain('Use fewer schedules');
    expect(node.table.estimatedBytes).toBeLessThanOrEqual(0.95 * BUDGET);
  });

  test('a job’s acquire that was refused for lack of memory cannot bypass the memory check by being resent after later operations', () => {
    const { fixture, webhooks } = full();
    const refused = webhooks.seq;
    webhooks.call('acquire', 'order', 0);
    webhooks.connection.send(['acquire', webhooks.session, refused, 0, 'again', 0, null, { onceKey: 'key' }]);
    fixture.turn();
    expect(fixture.node('n1').table.isTaken('again')).toBe(false);
  });

  test('an already completed job is reported as done even if the memory budget is used up', () => {
    const { fixture, webhooks } = full();
    new Caller(fixture, 'greedy').fill();
    expect(start(webhooks, 'job 0')).toBe('ok');
    expect(webhooks.connection.all('ok').at(-1)?.[3]).toEqual({ done: true });
  });

  test('a running scheduled job can store four progress entries, for which room is reserved, although the memory budget is used up, but not a fifth', () => {
    const { fixture, early } = full();
    fixture.budgets.set('n2', BUDGET / 10);
    fixture.node('n1').follow();
    expect(early.call('complete', 1, noteKey({ type: 'forgotten' }), KEEP_MS)).toBe('LOCKD_OVERLOADED');
    for (const key of [...RUN_KEYS, ...RUN_KEYS]) expect(early.call('complete', 1, key, KEEP_MS)).toBe('ok');
    expect(early.call('complete', 1, 'fifth', KEEP_MS)).toBe('LOCKD_OVERLOADED');
  });

  test('schedules, also without metadata, and --fail-tick may use half of the free tenth, but a cronJob with the same key may not', () => {
    const { early, node } = full();
    for (const key of RUN_KEYS) early.call('complete', 1, key, KEEP_MS);
    early.call('release', 1);
    expect(early.call('acquire', 'cron', 0, null, RUN)).toBe('LOCKD_OVERLOADED');
    expect(early.call('acquire', 'nightly', 0, null, RUN)).toBe('granted');
    const failure = {
      onceKey: '2031-01-01T03:00:00.000Z failed',
      reenter: [early.connection.all('granted').at(-1)?.[2]],
    };
    expect(early.call('acquire', 'nightly', 0, null, failure)).toBe('granted');
    const answers = Array.from({ length: 20 }, (_, job) => early.call('acquire', `new ${job}`, 0, null, MARKED_RUN));
    expect([answers[0], answers.at(-1)]).toEqual(['granted', 'LOCKD_OVERLOADED']);
    expect(node.table.estimatedBytes).toBeLessThanOrEqual(0.95 * BUDGET);
  });

  test('a node admits new jobs again after the stored keys of completed jobs have been deleted to free memory', () => {
    const { webhooks, node } = full();
    for (let job = 0; job < 40; job++) webhooks.call('reset-completion', `job ${job}`, 'key', null);
    expect(node.requests.records.conditions()).toEqual([]);
    expect(start(webhooks, 'new')).toBe('granted');
  });
});

test('when locks have filled the memory, the error for a refused job advises releasing locks, and does not blame the stored keys of completed jobs', () => {
  const fixture = new GatewayFixture();
  fixture.budgets.set('n1', BUDGET);
  fixture.elect('n1');
  const greedy = new Caller(fixture, 'greedy');
  greedy.fill();
  start(greedy, 'job');
  expect(lastError(greedy)?.[1]).toMatch(/new jobs .* in flight\. Release locks, or raise/);
});

describe('near the limit of completions', () => {
  const NODES = ['n1', 'n2', 'n3'];
  function withRoomFor(room: number, maxCompletions = 20) {
    const fixture = new GatewayFixture(NODES, { limits: { ...TABLE_LIMITS, maxCompletions } });
    const callers = NODES.map((node) => new Caller(fixture, node, node)) as [Caller, Caller, Caller];
    runJobs(new Caller(fixture, 'filler'), maxCompletions - room);
    return { fixture, callers };
  }

  function burst(caller: Caller, count: number): void {
    for (let job = 0; job < count; job++)
      caller.send('acquire', `${caller.session}/${job}`, 0, null, { onceKey: 'key' });
  }

  /** Completes every job that has started, and returns the answers. */
  function completeAll(callers: readonly Caller[]): unknown[] {
    return callers.flatMap((caller) =>
      caller.connection.all('granted').map((granted) => caller.call('complete', granted[2], 'key', KEEP_MS)),
    );
  }

  test.each([0, 1, 2, 3, 10])(
    'if the cluster can store only %i more completed once() jobs, exactly that many jobs of a burst at all nodes run and are stored',
    (room) => {
      const { fixture, callers } = withRoomFor(room);
      for (const caller of callers) burst(caller, 50);
      fixture.turn();
      expect(completeAll(callers)).toEqual(Array(room).fill('ok'));
      expect(lastError(callers[0])?.[1]).toMatch(/limit of 20 completions .* fewer schedules.* shorter `keep`$/);
    },
  );

  test('a job that a lagging follower admits can still be marked as done, although the cluster is near its limit of stored completed jobs', () => {
    const { fixture, callers } = withRoomFor(11, 400);
    fixture.node('n2').stop();
    for (let job = 0; job < 20; job++) start(callers[0], `leader ${job}`);
    burst(callers[1], 2);
    fixture.node('n2').resume();
    fixture.turn();
    expect(completeAll(callers)).toEqual(Array(11).fill('ok'));
  });

  test('the memory for marking a once() job as done stays reserved while the job runs or waits, also after a restart and a leader change', () => {
    const { fixture, callers } = withRoomFor(2);
    start(callers[0], 'shared');
    expect(callers[0].call('acquire', 'shared', 60_000, null, { onceKey: 'other' })).toBe('waiting');
    fixture.start('n2');
    fixture.elect('n2');
    const next = new Caller(fixture, 'next', 'n2');
    expect(start(next, 'third')).toBe('LOCKD_OVERLOADED');
    expect(lastError(next)?.[1]).toContain('18 are stored, and 2 are reserved');
    callers[0].call('cancel', 2);
    expect(start(next, 'third')).toBe('granted');
  });

  test('a once() job that re-enters a lock of its session reserves the memory for being marked as done', () => {
    const [caller] = withRoomFor(1).callers;
    caller.call('acquire', 'outer', 0);
    expect(caller.call('acquire', 'outer', 0, null, { onceKey: 'key', reenter: [1] })).toBe('granted');
    expect(start(caller, 'other')).toBe('LOCKD_OVERLOADED');
    expect(caller.call('complete', 2, 'key', KEEP_MS)).toBe('ok');
  });

  test('a new countdown latch cannot take the memory that a running once() job has reserved for being marked as done', () => {
    const [caller] = withRoomFor(1).callers;
    start(caller, 'last');
    expect(caller.call('count-down', 'new', 'a', KEEP_MS)).toBe('LOCKD_LIMIT');
    expect(caller.call('complete', 1, 'key', KEEP_MS)).toBe('ok');
  });

  test('a scheduled run starts only if the cluster has room to store all the entries that track its progress', () => {
    expect(withRoomFor(3).callers[0].call('acquire', 'nightly', 0, null, RUN)).toBe('LOCKD_OVERLOADED');
    const [caller] = withRoomFor(12).callers;
    expect(caller.call('acquire', 'nightly', 0, null, RUN)).toBe('granted');
    for (let job = 0; job < 20; job++) start(caller, `other ${job}`);
    for (const { 2: handle } of caller.connection.all('granted').slice(1))
      caller.call('complete', handle, 'key', KEEP_MS);
    for (const key of RUN_KEYS) expect(caller.call('complete', 1, key, KEEP_MS)).toBe('ok');
  });
});

test.each([
  ['the table is full', 995_000, undefined, true],
  ['half of the spare records are used too', 997_500, undefined, false],
  ['its credential has used up its share', 885_000, 885_000, true],
  ['a second credential has used up its share too', 983_000, 885_000, true],
  ['its credential would leave no room for others', 990_000, 990_000, false],
])(
  'if %s, a job is refused (%d records, %s of the credential), and a tick is admitted: %s',
  (_, stored, own, isAdmitted) => {
    const memory = {
      tableBytes: 0,
      recordBytes: 0,
      rateBytes: 0,
      inFlightBytes: 0,
      budgetBytes: BUDGET,
      member: undefined,
    };
    const account = own === undefined ? undefined : { records: own, bytes: 0 };
    const room = {
      stored,
      reserved: 0,
      limit: 1_000_000,
      memory,
      inFlight: 0,
      memberCount: 3,
      isLeader: true,
      account,
    };
    const admits = (isTick: boolean): boolean => recordRefusal({ records: 4, bytes: 1, isTick }, room) === undefined;
    expect([admits(false), admits(true)]).toEqual([false, isAdmitted]);
  },
);
