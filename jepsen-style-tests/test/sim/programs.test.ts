import type { Each, Limiter, LockClient, Tick } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { HANG_MS, sampleSize } from '@lockd/testkit';
import { LockTable, TableState, TestCluster } from 'lockd/service';
import { describe, expect, test, vi } from 'vitest';
import { checkSeed } from '../../src/sim/service/mixed/check-seed.ts';
import { LIMITED_ARGS } from '../../src/sim/service/mixed/limited-calls.ts';
import { LossCheck } from '../../src/sim/service/mixed/loss-check.ts';
import type { Program, ProgramClient, Step, Task } from '../../src/sim/service/mixed/program.ts';
import { runProgram } from '../../src/sim/service/mixed/run-program.ts';
import { CANCELLED } from '../../src/sim/service/mixed/scope.ts';

const SEEDS = sampleSize(4);
const ENDLESS = { wait: Number.POSITIVE_INFINITY };

test(`randomly generated SDK programs from ${SEEDS} seeds violate no guarantee on a simulated cluster`, {
  tags: 'thorough',
}, async () => {
  const first = Math.abs(Number(process.env['FC_SEED']));
  for (let seed = first; seed < first + SEEDS; seed++)
    expect(await checkSeed(seed, { limitMs: HANG_MS })).toBeUndefined();
});

test('a seed that runs out of time fails', async () => {
  vi.spyOn(TestCluster, 'open').mockReturnValue(new Promise(() => {}));
  expect(await checkSeed(1, { limitMs: 10 })).toMatch(/^FAIL seed 1 ran out of time: only 0 of its 5 programs/);
});

function withLock(name: string, workMs: number, options: object = {}, ...body: Step[]): Step {
  return { call: 'withLock', name, workMs, options, body };
}

/**
 * Builds a test program in which each step runs on its own client, starting at `atMs`. Only messages to the first
 * client are delayed by `lagMs`.
 */
function program(lagMs: number, ...steps: readonly [atMs: number, step: Step][]): Program {
  const tasks = steps.map(([atMs, step], client): Task => ({ client, atMs, steps: [step] }));
  const clients = steps.map((_, client): ProgramClient => ({ options: {}, lagMs: client === 0 ? lagMs : 0 }));
  return { tasks, clients, faults: [] };
}

const reentry = { call: 'reenter', name: 'b', workMs: 100, handOver: true };

/** Gives every table a rule of cluster level 2, which had these two bugs, until the end of the test. */
function disable(rule: string): void {
  const property = Object.getOwnPropertyDescriptor(TableState.prototype, 'level');
  vi.spyOn(TableState.prototype, 'level', 'set').mockImplementation(function (this: TableState, level) {
    property?.set?.call(this, level);
    this.rules = { ...this.rules, [rule]: false };
  });
}

describe.each([
  [
    'upgradesSharedReentry',
    'an upgraded re-entry that outlives its outer lock',
    'never two holders',
    program(
      0,
      [0, withLock('b', 0, {}, { ...reentry, mode: 'shared', body: [{ call: 'upgrade', up: 0 }] })],
      [50, withLock('b', 100, { mode: 'shared' })],
    ),
  ],
  [
    'stealReservesPerHandle',
    'a re-entry into several names, of which another one is stolen',
    'never two holders',
    program(
      200,
      [0, { call: 'withAll', names: ['a', 'b'], workMs: 0, body: [{ ...reentry, mode: 'exclusive' }] }],
      [100, withLock('b', 500)],
      [400, withLock('a', 500, { steal: true })],
    ),
  ],
])('with the rule %s, for %s', (rule, _what, promise, faulty) => {
  test(`the checks find a violation of "${promise}" if the rule is disabled`, async () => {
    disable(rule);
    await expect(runProgram(faulty)).rejects.toMatchObject({ promise });
  });

  test('the checks pass', async () => {
    await expect(runProgram(faulty)).resolves.toBeUndefined();
  });
});

test('watch() and observe() never deliver an older state after a newer one while holders change, the leader dies and a client closes', async () => {
  const watching = { name: 'a', states: 20, pauseMs: 0 };
  const { clients, tasks } = program(
    200,
    [0, { call: 'watch', ...watching }],
    [0, { call: 'observe', ...watching }],
    [100, withLock('a', 1000)],
    [200, withLock('a', 1000, ENDLESS)],
  );
  const closing: Task = { client: 1, atMs: 2500, steps: [{ call: 'close', afterMs: 0 }] };
  const faults = [{ fault: 'leader dies', client: 0, afterMs: 500, forMs: 1000 }] as const;
  await expect(runProgram({ clients, tasks: [...tasks, closing], faults })).resolves.toBeUndefined();
});

test('two clients that acquire with steal, minHold and no timeout do not steal the lock from each other forever', async () => {
  const thief = withLock('a', 100, { ...ENDLESS, steal: true, minHold: 1000 });
  await expect(runProgram(program(0, [0, thief], [0, thief]))).resolves.toBeUndefined();
});

describe('a deadlock of waits without a timeout', () => {
  const deadlock = program(
    0,
    [0, withLock('a', 300, { mode: 'shared' }, withLock('c', 0, ENDLESS))],
    [100, withLock('a', 0, ENDLESS)],
    [0, withLock('c', 200, {}, withLock('a', 0, { mode: 'shared', ...ENDLESS }))],
  );

  test('a deadlock is resolved even if its cycle includes a waiter that holds no lock', async () => {
    await expect(runProgram(deadlock)).resolves.toBeUndefined();
  });

  test('the checker of generated SDK programs reports an endless wait if the cluster fails to detect a deadlock', {
    tags: 'thorough',
  }, async () => {
    vi.spyOn(LockTable.prototype, 'mayDeadlock', 'get').mockReturnValue(false);
    await expect(runProgram(deadlock)).rejects.toMatchObject({ promise: 'every wait settles' });
  });
});

describe('a cycle through a background wait', () => {
  const cycle = program(
    0,
    [0, withLock('a', 100, {}, withLock('b', 0, { wait: 2000 }))],
    [0, withLock('b', 100, {}, withLock('a', 0, { wait: 2000, background: true }))],
  );

  test('why() reports no deadlock for a cycle of waits that includes an acquire with background: true', async () => {
    await expect(runProgram(cycle)).resolves.toBeUndefined();
  });

  test('the checker of generated SDK programs fails if why() reports a deadlock that does not exist', async () => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the table below
    const { inspect } = LockTable.prototype;
    const spy = vi.spyOn(LockTable.prototype, 'inspect').mockImplementation(function (this: LockTable, ...args) {
      const info = inspect.apply(this, args);
      for (const wait of info?.holders[0]?.waitsFor ?? []) Object.assign(wait, { isCertain: true });
      return info;
    });
    await expect(runProgram(cycle)).rejects.toMatchObject({ promise: 'why reports only real deadlocks' });
    spy.mockRestore();
  });
});

describe('jobs and drains', () => {
  const job = { call: 'enclosedJob', name: 'a', key: 'monday', workMs: 300, outer: 'elect', job: 'cronJob' };
  const drain = { call: 'drain', name: 'a', drain: 8000, reenters: true };
  const idle = { call: 'sleep', ms: 100 };

  test.each<[string, Step]>([
    ['an elected leader’s cron job that finishes while its client drains', { ...job, event: 'drain' }],
    ['a cron job that runs while its client’s leadership is stolen', { ...job, event: 'theft' }],
    [
      'a reentrant acquire of a held lock while the client drains',
      { call: 'acquire', name: 'a', workMs: 0, end: 'release', body: [drain] },
    ],
  ])(
    'the SDK keeps its guarantees when a close or a steal interrupts running work (scenario: %s)',
    async (_what, step) => {
      await expect(runProgram(program(0, [0, step], [0, idle]))).resolves.toBeUndefined();
    },
  );
});

test('a deadlock is real if one of its waits is that of forgetSchedule', async () => {
  const schedule = { call: 'schedule', name: 'a', workMs: 0, forMs: 2500, body: [withLock('c', 0)] };
  const forget = withLock('c', 0, {}, { call: 'sleep', ms: 1500 }, { call: 'forgetSchedule', name: 'a' });
  await expect(runProgram(program(0, [0, schedule], [0, forget]))).resolves.toBeUndefined();
});

test('a deadlock is real if one of its waits is that of a leader that has become a candidate again', async () => {
  const elect = { call: 'elect', name: 'b', workMs: 100 };
  const thief = withLock('b', 0, { steal: true }, withLock('a', 0));
  await expect(runProgram(program(0, [0, withLock('a', 0, {}, elect)], [50, thief]))).resolves.toBeUndefined();
});

describe('a batch that outlasts the drain', () => {
  const batch = program(0, [0, { call: 'batch', name: 'a', outer: 'schedule', drain: 1000, itemMs: 220, workers: 2 }]);

  test('violates no guarantee', async () => {
    await expect(runProgram(batch)).resolves.toBeUndefined();
  });

  test.each([
    ['does not find the running items', AS_IN_BROWSER],
    ['waits too briefly for them', { releaseTimeout: 2 }],
  ])('fails the checker if close() %s', async (_, fault) => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the cluster below
    const { connect } = TestCluster.prototype;
    vi.spyOn(TestCluster.prototype, 'connect').mockImplementation(function (this: TestCluster, options) {
      return connect.call(this, { ...options, ...fault });
    });
    await expect(runProgram(batch)).rejects.toMatchObject({ promise: 'a drain stops a batch between two items' });
  });
});

describe('a call of each', () => {
  const step = {
    ...{ call: 'each', name: 'a', list: 'generator', items: 6, id: 'number', itemMs: 400, options: { concurrency: 2 } },
    ...{ fails: false, nestsOnce: false, follows: false, runsNow: false, maxHold: false, close: false },
  };
  const deploy = { close: { drain: 1000 }, closesAfterMs: 300 };
  const retry = { fails: 'in its first run', runsNow: true, itemMs: 0, options: { key: 'monday' } };
  const retries = { fails: 'always', itemMs: 0, options: { retry: { attempts: 2, delay: 100 } } };
  const rerun = { fails: 'in its first run', itemMs: 0, rerunAfterMs: 2500 };
  const run = (changes: object) => runProgram(program(0, [0, { ...step, ...changes }], [0, { call: 'sleep', ms: 0 }]));

  test.each([
    ['is handed over', { ...deploy, list: 'async generator', nestsOnce: true }],
    ['follows a signal that close() aborts', { ...deploy, close: { drain: 0 }, follows: 'tick' }],
    ['is retried after a failed item', { ...retry, nestsOnce: true }],
    ['retries its items', retries],
    ['takes retry from its schedule', { ...retries, options: {}, scheduleRetries: true }],
    ['is finished by a rerun', rerun],
  ])('violates no guarantee if it %s', async (_, changes) => {
    await expect(run(changes)).resolves.toBeUndefined();
  });

  let count = 0;

  test.each<
    [what: string, promise: string, changes: object, faulty: (each: Each, ...args: Parameters<Each>) => unknown]
  >([
    [
      'omits an item',
      'no item lost',
      {},
      (each, name, list, ...rest) => each(name, [...(list as number[])].slice(1), ...rest),
    ],
    ['rejects without failing its tick', 'no item lost', {}, () => Promise.reject(CANCELLED)],
    ['miscounts', 'each counts its items', {}, (each, ...args) => each(...args).then(() => ({ ran: 0, skipped: 6 }))],
    [
      'does not wait for its items',
      'each waits for its items',
      {},
      (each, name, list, options, body) =>
        each(name, list, options, (item, lock) => (item === 5 ? void body(item, lock) : body(item, lock))),
    ],
    [
      'runs too many items at once',
      'each keeps its concurrency',
      {},
      (each, name, list, options, body) => each(name, list, { ...options, concurrency: 3 }, body),
    ],
    [
      'forgets the items of an interrupted run',
      'an item repeats only for a cause',
      deploy,
      (each, _name, ...rest) => each(`step ${++count}`, ...rest),
    ],
    [
      'keeps its records too briefly',
      'a recorded item never reruns',
      { ...retry, fails: false, runsNow: false },
      (each, name, list, options, body) => each(name, list, { ...options, keep: '1s' }, body),
    ],
    [
      'gives a retry a new idempotency key',
      'one item, one idempotency key',
      retry,
      (each, name, list, options, body) =>
        each(name, list, options, (item, lock) =>
          body(item, Object.defineProperty(lock, 'idempotencyKey', { value: `${++count}` })),
        ),
    ],
    [
      'makes one attempt too many',
      'retry keeps its attempts',
      retries,
      (each, name, list, options, body) => each(name, list, { ...options, retry: { attempts: 3, delay: 100 } }, body),
    ],
    [
      'reads on after close()',
      'each stops at close()',
      deploy,
      (each, name, list, ...rest) => each(name, unclosable(list), ...rest).finally(() => [...(list as number[])]),
    ],
    [
      'leaves its list open',
      'each closes its list',
      deploy,
      (each, name, list, ...rest) => each(name, unclosable(list), ...rest),
    ],
  ])('that %s violates "%s"', async (_, promise, changes, faulty) => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the cluster below
    const { connect } = TestCluster.prototype;
    vi.spyOn(TestCluster.prototype, 'connect').mockImplementation(async function (this: TestCluster, options) {
      const client = await connect.call(this, options);
      const schedule = client.schedule.bind(client);
      vi.spyOn(client, 'schedule').mockImplementation((name, pattern, given, body) =>
        schedule(name, pattern, given, (tick: Tick) => {
          const { each } = tick;
          return body(Object.assign(tick, { each: (...args: Parameters<Each>) => faulty(each, ...args) }));
        }),
      );
      return client;
    });
    await expect(run(changes)).rejects.toMatchObject({ promise });
  });

  test('that a second rerun repeats violates "a tick that has succeeded is not rerun"', async () => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the cluster below
    const { connect } = TestCluster.prototype;
    vi.spyOn(TestCluster.prototype, 'connect').mockImplementation(async function (this: TestCluster, given) {
      const client = await connect.call(this, given);
      const request = client.rerunSchedule.bind(client);
      vi.spyOn(client, 'rerunSchedule').mockImplementation((name, options) =>
        request(name, { ...options, force: true }),
      );
      return client;
    });
    await expect(run(rerun)).rejects.toMatchObject({ promise: 'a tick that has succeeded is not rerun' });
  });

  function unclosable(list: unknown): Iterable<unknown> {
    return { [Symbol.iterator]: () => ({ next: () => (list as Iterator<unknown>).next() }) };
  }
});

describe('a failed tick of payouts', () => {
  const [short, long] = [8000, 3_600_000];
  const step = { call: 'failedPayouts', listChanges: false, keeps: [long, long], pausesMs: [12_000], force: false };

  test.each([
    ['later ticks have the same key and other items', { key: 'march', listChanges: true }],
    ['`keep` is raised after its records have expired', { keeps: [short, long] }],
    ['a rerun with a raised `keep` has failed', { keeps: [short, long], pausesMs: [1000, 11_000], failsAgain: true }],
    ['`force` follows its rerun, and names no tick', { pausesMs: [6000, 6000], force: 'without a tick' }],
  ])('violates no guarantee if %s', async (_, changes) => {
    await expect(runProgram(program(0, [0, { ...step, ...changes }]))).resolves.toBeUndefined();
  });
});

describe('a tick that close() interrupts', () => {
  const schedule = { call: 'schedule', name: 'a', workMs: 1000, heedsSignal: true, forMs: 5000, isShared: false };
  const { clients, tasks } = program(0, [0, schedule], [1200, schedule]);
  const closing: Task = { client: 0, atMs: 1100, steps: [{ call: 'close', afterMs: 0 }] };
  const interrupted = { clients, tasks: [...tasks, closing], faults: [] };

  test('no guarantee is violated if close() interrupts a running scheduled job', async () => {
    await expect(runProgram(interrupted)).resolves.toBeUndefined();
  });

  test('the checker of generated SDK programs fails if a scheduled job that close() interrupted appears to be completed', async () => {
    vi.spyOn(LockTable.prototype, 'inspectJobs').mockReturnValue({});
    await expect(runProgram(interrupted)).rejects.toMatchObject({ promise: 'an unfinished job is never recorded' });
  });
});

describe('a candidate is still one after the theft of its term', () => {
  test.each([
    ['a library has wrapped the loss', false],
    ['the fence has refused its write', true],
  ])('if %s', async (_, isFenced) => {
    const step = { call: 'interruptedLibrary', name: 'a', outer: 'elect', event: 'theft', ms: 2000, isFenced };
    await expect(runProgram(program(0, [0, step], [0, { call: 'sleep', ms: 0 }]))).resolves.toBeUndefined();
  });
});

describe('a limit that is lowered under load stays low', () => {
  const step = { call: 'changeLimit', from: 4, to: 1, requests: 14, workMs: 1000, ...ENDLESS };

  test('for requests that overlap the change', async () => {
    await expect(runProgram(program(10, [0, { ...step, afterMs: 0 }]))).resolves.toBeUndefined();
  });

  test('after a lost session', async () => {
    const { clients, tasks } = program(0, [0, { ...step, afterMs: 50 }]);
    const faults = [{ fault: 'client cut off', client: 0, afterMs: 500, forMs: 20_000 }] as const;
    await expect(runProgram({ clients, tasks, faults })).resolves.toBeUndefined();
  });
});

describe('a client reports only the locks that it has lost', () => {
  const { clients, tasks } = program(0, [0, withLock('a', 1000, {}, { call: 'sleep', ms: 0 })]);
  const faults = [{ fault: 'quorum lost', client: 0, afterMs: 500, forMs: 20_000 }] as const;

  test('so not one that it has released during an outage', async () => {
    await expect(runProgram({ clients, tasks, faults })).resolves.toBeUndefined();
  });

  test('and the check fails if its close reports that one', async () => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the check below
    const { sent } = LossCheck.prototype;
    vi.spyOn(LossCheck.prototype, 'sent').mockImplementation(function (this: LossCheck, message) {
      sent.call(this, message[0] === 'close' ? ['close', message[1], 0, 0, [[1, 'session-expired']]] : message);
    });
    await expect(runProgram({ clients, tasks, faults })).rejects.toMatchObject({
      promise: 'only lost locks are reported',
    });
  });
});

describe('a limiter', () => {
  const limited = { call: 'limited', limiter: LIMITED_ARGS.limiter[4], workMs: 0, used: 1, event: 'nothing' };
  const costly = program(0, [0, { ...limited, calls: 4, workMs: 100, options: { cost: { tokens: 50_000 } } }]);
  const paused = program(0, [0, { ...limited, calls: 1, event: 'pause' }], [500, { ...limited, calls: 1 }]);

  const nested = program(0, [0, { ...limited, calls: 8, inBudget: true }]);

  test('with costs, a pause or a budget around it passes', async () => {
    for (const each of [costly, paused, nested]) await expect(runProgram(each)).resolves.toBeUndefined();
  });

  test.each<[string, Program, (limiter: Limiter) => unknown]>([
    [
      'ignores `cost`',
      costly,
      (limiter) => {
        const run = limiter.run.bind(limiter);
        Object.assign(limiter, { run: (options: object, body: never) => run({ ...options, cost: {} }, body) });
      },
    ],
    [
      'ignores the budget around another',
      nested,
      (limiter) =>
        limiter.name.startsWith('budget') &&
        Object.assign(limiter, { run: (_: object, body: () => unknown) => body() }),
    ],
    ['ignores `pause`', paused, (limiter) => vi.spyOn(limiter, 'pause').mockResolvedValue()],
  ])('that %s violates "limits of limiters"', async (_, faulty, plant) => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the cluster below
    const { connect } = TestCluster.prototype;
    vi.spyOn(TestCluster.prototype, 'connect').mockImplementation(async function (this: TestCluster, options) {
      const client = await connect.call(this, options);
      const create = client.limiter.bind(client);
      vi.spyOn(client, 'limiter').mockImplementation((...args) => {
        const limiter = create(...args);
        plant(limiter);
        return limiter;
      });
      return client;
    });
    await expect(runProgram(faulty)).rejects.toMatchObject({ promise: 'limits of limiters' });
  });
});

describe('a spread', () => {
  const run = (changes: object, faults: Program['faults'] = []) => {
    const step = { call: 'spread', peers: 1, trouble: 'none', afterMs: 2000, troubleMs: 3000, stopMs: 0, ...changes };
    return runProgram({ ...program(10, [0, step], [0, { call: 'sleep', ms: 0 }]), faults });
  };

  test.each<[string, Program['faults'][number]['fault']]>([
    ['items fail', 'quorum lost'],
    ['items hang', 'client cut off'],
    ['list hangs', 'leader dies'],
  ])('settles after the trouble "%s" and the fault "%s"', { tags: 'thorough' }, async (trouble, fault) => {
    const faults = [{ fault, client: 1, afterMs: 1000, forMs: 10_000 }];
    await expect(run({ trouble, list: [2, 6, 7], options: { lease: 3000 } }, faults)).resolves.toBeUndefined();
  });

  test.each(['items fail slowly', 'items return early', 'items catch their errors'])(
    'keeps its items going through the trouble "%s"',
    { tags: 'thorough' },
    async (trouble) => {
      await expect(run({ trouble, afterMs: 35_000 })).resolves.toBeUndefined();
    },
  );

  test.each<[what: string, promise: string, changes: object, plant: (client: LockClient) => unknown]>([
    [
      'misses the requests of other members',
      'a spread settles',
      { trouble: 'items fail', troubleMs: 25_000 },
      (client) => {
        const list = client.list.bind(client);
        vi.spyOn(client, 'list').mockImplementation(async (...args) =>
          (await list(...args)).map((row) => ({ ...row, waiters: [] })),
        );
      },
    ],
    [
      'misses that a member has left',
      'a spread settles',
      { trouble: 'stop', afterMs: 40_000 },
      (client) => {
        const watch = client.watch.bind(client);
        vi.spyOn(client, 'watch').mockImplementation(async function* (...args) {
          let most = 0;
          for await (const state of watch(...args)) {
            const count = new Set(state.holders.map(({ session }) => session)).size;
            if (count >= most) yield state;
            most = Math.max(most, count);
          }
        });
      },
    ],
    [
      'gives each instance its own locks',
      'an item has one owner',
      {},
      (client) => {
        const spread = client.spread.bind(client);
        vi.spyOn(client, 'spread').mockImplementation((name, ...rest) => spread(`${name} ${client.session}`, ...rest));
      },
    ],
  ])('that %s violates "%s"', { tags: 'thorough' }, async (_, promise, changes, plant) => {
    // oxlint-disable-next-line typescript/unbound-method -- it is applied to the cluster below
    const { connect } = TestCluster.prototype;
    vi.spyOn(TestCluster.prototype, 'connect').mockImplementation(async function (this: TestCluster, options) {
      const client = await connect.call(this, options);
      // The runner's own client has no options.
      if (options !== undefined) plant(client);
      return client;
    });
    await expect(run(changes)).rejects.toMatchObject({ promise });
  });
});
