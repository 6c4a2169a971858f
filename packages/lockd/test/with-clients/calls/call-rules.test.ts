import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ConnectOptions, HeldLock, LockClient, LockdError } from '@lockd/client';
import { TestCluster } from 'lockd/service';
import { describe, expect, onTestFinished, test } from 'vitest';
import { portOf, ROWS, type Row, type Subject, WITHOUT_ROW } from './call-rows.ts';

interface Call {
  readonly title: string;
  readonly row: Row;
  readonly subject: Subject;
}

/** `state` is `pending`, `ok`, an error code, or an abort reason. */
interface Result {
  state: string;
  ms: number;
  value?: unknown;
}

type Scene = Awaited<ReturnType<typeof open>>;

/** Opens a cluster and a client. All calls of a test run concurrently, so that it needs only one cluster. */
async function open(options: ConnectOptions = {}, level?: number) {
  const opened = await TestCluster.open(level);
  const { cluster, nowMs } = opened;
  onTestFinished(() => cluster.close());
  const client = await cluster.connect({ sessionTtl: '5m', onReleaseError: () => {}, ...options });
  let nameCount = 0;

  async function prepare(isIncluded: (row: Row, title: string) => boolean = () => true): Promise<Call[]> {
    const rows = Object.entries(ROWS).filter(([title, row]) => isIncluded(row, title));
    const prepared = rows.map(async ([title, row]) => {
      const name = `${++nameCount}:`;
      const lock = (await row.prepare?.(client, name)) as HeldLock;
      return { title, row, subject: { client, name, lock } };
    });
    return await cluster.advanceUntil(Promise.all(prepared));
  }

  function track(promise: PromiseLike<unknown>): Result {
    const startMs = nowMs();
    const result: Result = { state: 'pending', ms: Number.POSITIVE_INFINITY };
    promise.then(
      (value) => Object.assign(result, { state: 'ok', ms: nowMs() - startMs, value }),
      (error: LockdError) => Object.assign(result, { state: error.code ?? error, ms: nowMs() - startMs }),
    );
    return result;
  }

  const start = (calls: readonly Call[], given: object = {}): Record<string, Result> =>
    byTitle(calls, ({ row, subject }) => track(row.call(subject, given)));
  return { ...opened, client, prepare, track, start };
}

function byTitle<Value>(calls: readonly Call[], valueOf: (call: Call) => Value): Record<string, Value> {
  return Object.fromEntries(calls.map((call) => [call.title, valueOf(call)]));
}

function expectStates(calls: readonly Call[], results: Record<string, Result>, expected: (row: Row) => string): void {
  expect(byTitle(calls, ({ title }) => results[title]?.state)).toEqual(byTitle(calls, ({ row }) => expected(row)));
}

function cutOff({ internet, nodes, hostOf, client }: Scene): () => void {
  for (const node of nodes) {
    internet.cut(hostOf(client), node);
    internet.cut(node, hostOf(client));
  }
  return () => internet.mendAll();
}

/** Kinds of outages. Each function starts an outage, and returns a function that ends it. */
const OUTAGES: [string, (scene: Scene) => Promise<() => unknown>][] = [
  ['the client is cut off', async (scene) => cutOff(scene)],
  [
    'two nodes are killed',
    async ({ cluster }) => {
      await cluster.killLeader();
      await cluster.killLeader();
      return () => cluster.restartNodes();
    },
  ],
];

/**
 * Makes the calls without awaiting them, runs `cause`, and returns the titles of those that caused an unhandled
 * rejection.
 */
async function unhandledIn(calls: readonly Call[], options: object, cause: () => unknown): Promise<unknown[]> {
  const unhandled: unknown[] = [];
  const titles = new Map<unknown, string>();
  const listener = (error: unknown, promise: unknown): void => void unhandled.push(titles.get(promise) ?? error);
  process.on('unhandledRejection', listener);
  onTestFinished(() => void process.off('unhandledRejection', listener));
  for (const { title, row, subject } of calls) titles.set(row.call(subject, options), title);
  await cause();
  await nextTurn();
  return unhandled;
}

test('every public SDK method is covered by the shared tests of timeouts, aborts and close(), or has a listed exemption', async () => {
  const { client } = await open();
  const objects = {
    client,
    lock: await client.acquire('a'),
    semaphore: client.semaphore('a', { limit: 1 }),
    latch: client.latch('a', { count: 1 }),
    election: client.election('a'),
    limiter: client.limiter('a', { concurrency: 1 }),
    watch: client.watch('a'),
    redis: portOf(client),
    // Also include `keyed`, `locks`, and any sub-API that is added later.
    ...Object.fromEntries(Object.entries(client)),
  };
  const methods = Object.entries(objects).flatMap(([kind, object]) => {
    const descriptors = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object) as object);
    return Reflect.ownKeys(descriptors)
      .filter((key) => key !== 'constructor' && typeof Reflect.get(descriptors, key).value === 'function')
      .map((key) => `${kind}.${key === Symbol.asyncDispose ? 'Symbol(Symbol.asyncDispose)' : String(key)}`);
  });
  expect(methods.sort()).toEqual([...Object.keys(ROWS), ...Object.values(WITHOUT_ROW).flat()].sort());
});

describe.each(OUTAGES)('while %s', (_outage, begin) => {
  test('during an outage, each SDK call without `timeout` either fails at its default deadline or waits for the cluster to return', async () => {
    const scene = await open();
    // Leave out `status` if only the quorum is lost, because a node answers it without a leader.
    const calls = await scene.prepare((_row, title) => title !== 'client.status' || begin === OUTAGES[0]?.[1]);
    const end = await begin(scene);
    const results = scene.start(calls);
    const meanwhile = { 'fails within requestTimeout': 'LOCKD_NO_QUORUM', resolves: 'ok' } as Record<string, string>;
    await scene.cluster.advance(10_001);
    expectStates(calls, results, (row) => meanwhile[row.outage] ?? 'pending');
    await scene.cluster.advance('22s');
    await end();
    await scene.cluster.advance('10s');
    // These report the outage instead of a wait timeout: one cannot know whether it was queued, and the rest read
    // first.
    const unqueued = [
      'keyed.acquire',
      'keyed.acquireAll',
      'client.forgetSchedule',
      'client.pauseSchedule',
      'client.resumeSchedule',
    ];
    for (const title of unqueued) expect(results[title]).toEqual({ state: 'LOCKD_NO_QUORUM', ms: 31_000 });
    expectStates(
      calls.filter(({ title }) => !unqueued.includes(title)),
      results,
      (row) => meanwhile[row.outage] ?? (row.outage === 'outlasts it' ? 'ok' : 'LOCKD_WAIT_TIMEOUT'),
    );
  });

  test('during an outage, a call’s `timeout` overrides the client’s `requestTimeout`, whether it is longer or shorter', async () => {
    const scene = await open();
    const patient = await scene.prepare((row) => row.hasTimeout);
    const hasty = await scene.prepare((row, title) => row.hasTimeout && title !== 'client.status');
    const end = await begin(scene);
    const long = scene.start(patient, { timeout: '60s' });
    const short = scene.start(hasty, { timeout: '3s' });
    await scene.cluster.advance('20s');
    expect(short).toEqual(byTitle(hasty, () => ({ state: 'LOCKD_NO_QUORUM', ms: 3000 })));
    await end();
    await scene.cluster.advance('10s');
    expectStates(patient, long, () => 'ok');
  });
});

describe('`timeout`', () => {
  test('an SDK call with a long `timeout` survives the expiry of its session if the call is safe to resend', async () => {
    const scene = await open({ sessionTtl: '15s' });
    const isOfClient = (row: Row, title: string): boolean => row.hasTimeout && !title.startsWith('lock.');
    const [sent, unsent] = [await scene.prepare(isOfClient), await scene.prepare(isOfClient)];
    const end = cutOff(scene);
    const sentResults = scene.start(sent, { timeout: '60s' });
    await scene.cluster.advance('8s');
    const unsentResults = scene.start(unsent, { timeout: '60s' });
    await scene.cluster.advance('12s');
    end();
    await scene.cluster.advance('10s');
    expectStates(unsent, unsentResults, () => 'ok');
    // These calls, and waits, cannot be resent: they may have been applied, or have lost their place in a queue.
    const uncertain = [
      'client.unreserve',
      'client.resetCompletion',
      'client.revokePermit',
      'semaphore.setLimit',
      'latch.reset',
    ];
    expectStates(sent, sentResults, (row) =>
      row.outage === 'fails at the end of its wait' || uncertain.some((title) => ROWS[title] === row)
        ? 'LOCKD_SESSION_EXPIRED'
        : 'ok',
    );
  });

  test('the `timeout` option of an SDK call neither shortens nor extends its `wait`', async () => {
    const scene = await open();
    const isWait = (row: Row): boolean => row.hasTimeout && 'wait' in row.defaults;
    const [busy, unanswered] = [await scene.prepare(isWait), await scene.prepare(isWait)];
    const other = await scene.cluster.connect();
    const blocker = await other.acquireAll(busy.map(({ subject }) => subject.name));
    const waited = scene.start(busy, { timeout: '1s', wait: '9s' });
    await scene.cluster.advance('5s');
    await blocker.release();
    await scene.cluster.advance(1);
    expect(waited).toMatchObject(byTitle(busy, () => ({ state: 'ok', ms: 5000 })));
    cutOff(scene);
    const ended = scene.start(unanswered, { timeout: '60s', wait: '2s' });
    await scene.cluster.advance('3s');
    expect(ended).toEqual(byTitle(unanswered, () => ({ state: 'LOCKD_NO_QUORUM', ms: 2000 })));
  });

  test('`timeout` does not end an acquire with an unlimited wait once a node has queued it', async () => {
    const scene = await open({ sessionTtl: '5s' });
    const blocker = await (await scene.cluster.connect()).acquire('a');
    const result = scene.track(scene.client.acquire('a', { wait: Number.POSITIVE_INFINITY, timeout: '1s' }));
    await scene.cluster.advance('1s');
    const end = cutOff(scene);
    await scene.cluster.advance('10s');
    end();
    await blocker.release();
    await scene.cluster.advance('10s');
    expect(result.state).toBe('ok');
  });
});

describe.each([1, 50])('a `wait` of %i ms', (wait) => {
  const waits = (row: Row): boolean => 'wait' in row.defaults;

  async function openDistant(): Promise<Scene> {
    const scene = await open();
    scene.internet.lag(scene.hostOf(scene.client), 'in', 120_000);
    return scene;
  }

  test('gets a free lock, although the round trip takes longer', async () => {
    const scene = await openDistant();
    const calls = await scene.prepare(waits);
    const results = scene.start(calls, { wait });
    await scene.cluster.advance('2s');
    expectStates(calls, results, () => 'ok');
    expect(results['client.tryLock']?.value).toMatchObject({ held: true });
  });

  test('reports a held lock as busy, although the round trip takes longer', async () => {
    const scene = await openDistant();
    const calls = await scene.prepare((row) => waits(row) && row.prepare === undefined);
    await (await scene.cluster.connect()).acquireAll(calls.map(({ subject }) => subject.name));
    const reports = calls.map(({ row, subject }) =>
      row.call(subject, { wait }).then(
        (result) => (result === undefined || (result as { ok?: boolean }).ok === false ? 'busy' : result),
        (error: LockdError) => (error.code === 'LOCKD_WAIT_TIMEOUT' && error.cause === undefined ? 'busy' : error),
      ),
    );
    expect(await scene.cluster.advanceUntil(Promise.all(reports))).toEqual(calls.map(() => 'busy'));
  });

  test('ends after a second in an outage, or at a shorter `timeout`', async () => {
    const scene = await open();
    const isLockRequest = (row: Row): boolean => waits(row) && row.hasTimeout;
    const [plain, hasty] = [await scene.prepare(isLockRequest), await scene.prepare(isLockRequest)];
    cutOff(scene);
    const results = [scene.start(plain, { wait }), scene.start(hasty, { wait, timeout: wait })];
    await scene.cluster.advance('2s');
    expect(results).toEqual([
      byTitle(plain, () => ({ state: 'LOCKD_WAIT_TIMEOUT', ms: 1000 })),
      byTitle(hasty, () => ({ state: 'LOCKD_NO_QUORUM', ms: wait })),
    ]);
  });
});

test('a request that is queued only near the end of its `wait` still names the holder', async () => {
  const { client, cluster, internet, hostOf } = await open();
  const holder = await (await cluster.connect()).acquire('a');
  internet.lag(hostOf(client), 'in', 120_000);
  const failure = await cluster.advanceUntil(client.acquire('a', { wait: 200 }).catch((error: unknown) => error));
  expect(failure).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', holder: { token: holder.token } });
});

describe('a rejection has the awaiting function in its stack, and the lock in its message', () => {
  const WITHOUT_NAME = ['client.list', 'client.listSchedules', 'client.status', 'locks.query'];

  async function applicationCode({ row, subject }: Call, options: object): Promise<Error | undefined> {
    try {
      await row.call(subject, options);
      return undefined;
    } catch (error) {
      return error as Error;
    }
  }

  /** Returns the titles of the calls that have rejected. */
  async function check(
    scene: Scene,
    calls: readonly Call[],
    options: object,
    cause?: () => unknown,
  ): Promise<string[]> {
    const errors = Promise.all(calls.map((call) => applicationCode(call, options)));
    await cause?.();
    const rejected = (await scene.cluster.advanceUntil(errors)).flatMap((error, index) =>
      error === undefined ? [] : [{ ...(calls[index] as Call), error }],
    );
    const isRight = ({ title, subject, error }: Call & { error: Error }): boolean =>
      error.stack?.includes('applicationCode') === true &&
      error.stack.includes(error.message) &&
      error.message.match(/"(web-locks:)?\d+:/g)?.every((name) => name.endsWith(subject.name)) ===
        (WITHOUT_NAME.includes(title) ? undefined : true);
    expect(rejected.filter((each) => !isRight(each)).map(({ title, error }) => `${title}: ${error.stack}`)).toEqual([]);
    return rejected.map(({ title }) => title);
  }

  test('after close(), for every call that can reject', async () => {
    const scene = await open();
    const calls = await scene.prepare((row) => row.closed !== 'ok');
    await scene.cluster.advanceUntil(scene.client.close({ force: true }));
    expect(await check(scene, calls, {})).toEqual(calls.map(({ title }) => title));
  });

  test('if close() ends the calls, which share one error', async () => {
    const scene = await open();
    const calls = await scene.prepare();
    cutOff(scene);
    const close = (): Promise<void> => scene.cluster.advance(100).then(() => void scene.client.close({ force: true }));
    expect(await check(scene, calls, {}, close)).toContain('lock.release');
  });

  test.each(['15s', '5m'])('in an outage, with a session TTL of %s', async (sessionTtl) => {
    const scene = await open({ sessionTtl });
    const calls = await scene.prepare(
      (row) => row.outage !== 'resolves' && (row.hasTimeout || row.outage !== 'outlasts it'),
    );
    const bounded = calls.filter(({ title }) => title !== 'client.cronJob');
    cutOff(scene);
    expect(await check(scene, bounded, {})).toEqual(bounded.map(({ title }) => title));
  });

  test('if an option is invalid', async () => {
    const scene = await open();
    // The Web Locks standard prescribes a TypeError.
    const calls = await scene.prepare((row, title) => row.hasSignal && title !== 'locks.request');
    const rejecting = calls.filter(({ title }) => !['client.watch', 'election.observe'].includes(title));
    expect(await check(scene, rejecting, { signal: 7 })).toEqual(rejecting.map(({ title }) => title));
  });
});

describe('an abort', () => {
  test.each(['before', 'during'])(
    'aborting the signal %s an SDK call rejects the call at once with the abort reason',
    async (when) => {
      const scene = await open();
      const calls = await scene.prepare((row) => row.hasSignal);
      cutOff(scene);
      const controller = new AbortController();
      if (when === 'before') controller.abort('enough');
      const results = scene.start(calls, { signal: controller.signal });
      await scene.cluster.advance(when === 'before' ? 0 : 100);
      controller.abort('enough');
      await scene.cluster.advance(0);
      expectStates(calls, results, () => 'enough');
    },
  );

  test.each(['before', 'during'])(
    'aborting the signal %s an SDK call that is not awaited causes no unhandled rejection',
    async (when) => {
      const scene = await open();
      const calls = await scene.prepare((row) => row.hasSignal);
      cutOff(scene);
      const controller = new AbortController();
      if (when === 'before') controller.abort();
      const unhandled = await unhandledIn(calls, { signal: controller.signal }, async () => {
        await scene.cluster.advance(100);
        controller.abort();
        await scene.cluster.advance(100);
      });
      expect(unhandled).toEqual([]);
    },
  );
});

describe('close()', () => {
  test.each([true, false])(
    'close() in an outage settles all calls, and rejects later ones (force: %s)',
    async (force) => {
      const scene = await open();
      const [pending, late] = [await scene.prepare(), await scene.prepare()];
      cutOff(scene);
      const results = scene.start(pending);
      await scene.cluster.advance(100);
      await scene.cluster.advanceUntil(scene.client.close({ force }));
      const lateResults = scene.start(late);
      await scene.cluster.advance(0);
      await nextTurn();
      const states = new Set(Object.values(results).map(({ state }) => state));
      expect(states).toEqual(new Set(['ok', 'LOCKD_CLOSED', ...(force ? ['LOCKD_OUTCOME_UNKNOWN'] : [])]));
      expectStates(late, lateResults, (row) => row.closed);
    },
  );

  test.each(['right after the call', 'in an outage', 'before the call'])(
    'close() causes no unhandled rejection of a call that is not awaited (close() is called %s)',
    async (when) => {
      const scene = await open();
      const calls = await scene.prepare();
      const close = (): Promise<void> => scene.cluster.advanceUntil(scene.client.close());
      if (when === 'in an outage') cutOff(scene);
      if (when === 'before the call') await close();
      const unhandled = await unhandledIn(calls, {}, async () => {
        if (when === 'in an outage') await scene.cluster.advance(100);
        await close();
        await nextTurn();
      });
      expect(unhandled).toEqual([]);
    },
  );

  test('during close({ drain }), a running withLock() callback can still make new calls, while other code can make only a permitted subset', async () => {
    const scene = await open();
    const { client, cluster } = scene;
    // Leave out `election.run`, because a closing client never becomes the leader.
    const inside = await scene.prepare((_row, title) => title !== 'election.run');
    const outside = await scene.prepare();
    let insideResults: Record<string, Result> = {};
    void client.withLock('work', async () => {
      await cluster.sleep(200);
      insideResults = scene.start(inside);
      await cluster.sleep(200);
    });
    await cluster.advance(100);
    void client.close({ drain: '2s' });
    const outsideResults = scene.start(outside);
    await cluster.advance(250);
    await nextTurn();
    expectStates(inside, insideResults, () => 'ok');
    expectStates(outside, outsideResults, (row) => row.draining);
  });
});

test('at cluster level 3, every call succeeds', async () => {
  const scene = await open({}, 3);
  const calls = await scene.prepare();
  const results = scene.start(calls);
  await scene.cluster.advance('1s');
  expectStates(calls, results, () => 'ok');
});

test('with `awaitRelease: false`, a call that could overtake a pending release is delayed until that release is acknowledged', async () => {
  const scene = await open({ awaitRelease: false });
  const { client, cluster } = scene;
  const roundTripMs = 100;
  const [alone, afterRelease] = [await scene.prepare(), await scene.prepare()];
  scene.internet.lag(scene.hostOf(client), 'in', 1000 * roundTripMs);
  // Runs the calls one by one, because a delayed request also delays those queued behind it.
  const run = async ({ row, subject }: Call, releases: boolean): Promise<number> => {
    const isHeld = row.closed === 'LOCKD_LOST' && subject.lock !== undefined;
    const options = isHeld ? ({ reentrant: subject.lock, mode: 'shared' } as const) : {};
    if (releases) await client.withLock(subject.name, options, () => {});
    const startMs = scene.nowMs();
    await row.call(subject, {});
    const ms = scene.nowMs() - startMs;
    await cluster.sleep(roundTripMs);
    return ms;
  };
  const delays: Record<string, number> = {};
  for (const [index, call] of afterRelease.entries()) {
    if (call.row.outage === 'resolves') continue;
    const usualMs = await cluster.advanceUntil(run(alone[index] as Call, false));
    delays[call.title] = (await cluster.advanceUntil(run(call, true))) - usualMs;
  }
  const measured = afterRelease.filter(({ title }) => title in delays);
  expect(delays).toEqual(byTitle(measured, ({ row }) => (row.awaitsRelease ? roundTripMs : 0)));
});

describe("passing an option's default equals omitting it", () => {
  const optionNames = [...new Set(Object.values(ROWS).flatMap((row) => Object.keys(row.defaults)))];
  /** Each function prepares the lock's state and then makes the call, possibly with further options. */
  const SITUATIONS: [string, (client: LockClient, name: string, call: (others: object) => void) => unknown][] = [
    ['the name is free', (_client, _name, call) => call({})],
    ['the name is busy', (client, name, call) => client.acquire(name).then(() => call({}))],
    ['the caller holds the name', (client, name, call) => client.withLock(name, () => settleIn(call, {}))],
    [
      'the caller holds the name, and does not await the call',
      (client, name, call) => client.withLock(name, () => settleIn(call, { background: true })),
    ],
  ];
  let sleep: (ms: number) => Promise<void>;
  function settleIn(call: (others: object) => void, others: object): Promise<void> {
    call(others);
    return sleep(100);
  }

  test.each(SITUATIONS)(
    'passing an SDK option’s default value gives the same result as omitting the option (situation: %s)',
    { tags: 'thorough' },
    async (situation, surround) => {
      const scene = await open();
      sleep = (ms) => scene.cluster.sleep(ms);
      const pairs: { title: string; results: Result[]; names: string[] }[] = [];
      for (const option of optionNames) {
        const hasOption = (row: Row): boolean =>
          option in row.defaults && (situation === 'the name is free' || row.prepare === undefined);
        const [omitting, passing] = [await scene.prepare(hasOption), await scene.prepare(hasOption)];
        for (const [index, { title, row }] of omitting.entries()) {
          const subjects = [omitting, passing].map((calls) => (calls[index] as Call).subject);
          const results: Result[] = [];
          pairs.push({ title: `${title} ${option}`, results, names: subjects.map(({ name }) => name) });
          for (const [passes, subject] of subjects.entries())
            surround(scene.client, subject.name, (others) => {
              const given = passes === 1 ? { [option]: row.defaults[option] } : {};
              const options = { ...given, ...('background' in row.defaults && others) };
              results[passes] = scene.track(row.call(subject, options));
            });
        }
      }
      await scene.cluster.advance('32s');
      const states = new Map((await scene.client.list()).map((info) => [info.name, info]));
      const summaries = (side: number): unknown[] =>
        pairs.map(({ title, results, names }) => {
          const { state, ms, value } = results[side] as Result;
          const { holders, waiterCount, reservationCount } = states.get(names[side] as string) ?? {};
          return [title, state, ms, typeof value, holders?.map(({ mode }) => mode), waiterCount, reservationCount];
        });
      expect(summaries(1)).toEqual(summaries(0));
    },
  );
});
