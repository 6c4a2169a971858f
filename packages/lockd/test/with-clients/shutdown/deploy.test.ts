/** Takes the recipes of the guides through a rolling deploy, and counts their effects. */
import type { HeldLock, LockClient, Tick } from '@lockd/client';
import type { Redis } from 'ioredis';
import { redisForLocks } from 'lockd/redis';
import { testCluster } from 'lockd/testing';
import { expect, test, vi } from 'vitest';
import { Redlock5 } from '../../redis/libraries.ts';
import { Application, type AppProcess } from './deploy-fixture.ts';

/** When the first process gets SIGTERM, after the start of the work. */
const MOMENTS_MS = [55, 1135, 2775];
const UNFINISHED = 'warning LOCKD_WORK_UNFINISHED';
const UNRECORDED = 'warning LOCKD_RESULT_UNRECORDED';
const REFUSED = 'warning LOCKD_JOBS_REFUSED';
const [CLOSED, LOST] = ['LOCKD_CLOSED', 'LOCKD_LOST'];

/** Starts the work, and returns how many effects it should have. */
type Recipe = (app: Application) => number;
type Work = (process: AppProcess, lock: HeldLock) => Promise<unknown>;
type Job = (app: Application) => { count: number; work: Work };
type Call = (
  locks: LockClient,
  name: string,
  body: (lock: HeldLock) => Promise<unknown>,
  id: number,
) => Promise<unknown>;

const isWarning = (report: string) => report.startsWith('warning');
const range = (length: number) => Array.from({ length }, (_, index) => index);

const once: Call = (locks, name, body, id) => locks.once(`${name}${id}`, { key: 'event', keep: '1d' }, body);
const withLock: Call = (locks, name, body) => locks.withLock(name, body);
const withAll: Call = (locks, name, body, id) => locks.withAll([name, `${name}${id}`], body);
const permit: Call = (locks, name, body) => locks.semaphore(name, { limit: 2 }).withPermit(body);
const rate: Call = (locks, name, body) => locks.semaphore(name, { limit: 2 }).withPermit({ minHold: '3s' }, body);
const webLock: Call = (locks, name, body) => locks.locks.request(name, (lock) => body(lock as never));
const redlock: Call = async (locks, name, body, id) => {
  const lock = await new Redlock5([redisForLocks<Redis>(locks)], { retryCount: 0 }).acquire([`${name}${id}`], 5000);
  await body(undefined as never);
  await lock.release();
};

const requests =
  (call: Call, count: number, ms: number, followsSignal = false): Recipe =>
  (app) => {
    for (const id of range(count))
      void app.request((own) =>
        call(own.locks, app.name, (lock) => own.effect(id, ms, followsSignal ? lock.signal : undefined), id),
      );
    return count;
  };

/** A job of one step a second, which stores its position unless it starts `afresh`. */
const steps =
  (count: number, { afresh = false, isBlind = false } = {}): Job =>
  () => {
    let position = 0;
    const work: Work = async (own, lock) => {
      if (afresh) position = 0;
      while (position < count) {
        if (!isBlind) lock.signal.throwIfAborted();
        await own.effect(position++, 1000);
      }
    };
    return { count, work };
  };

/** The list of the batch guide, three items at a time. An item with `isNested` has two steps. */
const eachOf =
  (count: number, itemMs: number, { readsSignal = false, isNested = false } = {}): Job =>
  ({ name, calledByTicks }) => ({
    count: isNested ? 2 * count : count,
    work: (own, tick) =>
      (tick as Tick).each('send', range(count), { id: Number, concurrency: 3 }, async (id, lock) => {
        const ms = itemMs - 70 * (id % 3);
        calledByTicks.add(id);
        if (!isNested) return await own.effect(id, ms, readsSignal ? lock.signal : undefined);
        for (const step of [id, count + id]) await once(own.locks, name, () => own.effect(step, ms / 2), step);
      }),
  });

interface LoopShape {
  isBlind?: boolean;
  /** A lasting step outside `once`: an item is claimed before it, or has a second effect after it. */
  step?: 'before' | 'after';
  /** Runs the loop under a second lock, whose signal is not read. */
  hasSecondLock?: boolean;
}

/** The hand-written loop of the jobs reference, with three workers. */
const batch =
  (count: number, itemMs: number, { isBlind, step, hasSecondLock }: LoopShape = {}): Job =>
  ({ name, calledByTicks }) => {
    const unclaimed = range(count).values();
    const loop: Work = async (own, lock) => {
      const ids = step === 'before' ? unclaimed : range(count).values();
      const worker = async (lane: number) => {
        while (isBlind || !lock.signal.aborted) {
          const { done, value: id } = ids.next();
          if (done) return;
          if ('scheduledAt' in lock) calledByTicks.add(id);
          const result = once(own.locks, name, () => own.effect(id, itemMs - 70 * lane), id);
          const { ran } = (await result.catch(() => ({}))) as { ran?: boolean };
          if (step === 'after' && ran && !lock.signal.aborted) await own.effect(count + id, 0);
        }
      };
      await Promise.all(range(3).map(worker));
      if (!isBlind) lock.signal.throwIfAborted();
    };
    const underSecondLock: Work = (own, lock) => own.locks.withLock(`${name}second`, () => loop(own, lock));
    return { count: step === 'after' ? 2 * count : count, work: hasSecondLock ? underSecondLock : loop };
  };

const started =
  (start: (app: Application, work: Work) => unknown) =>
  (job: Job): Recipe =>
  (app) => {
    const { count, work } = job(app);
    start(app, work);
    return count;
  };
const schedule = started((app, work) =>
  app.atStart((own) =>
    own.jobs.push(
      own.locks.schedule(app.name, '0 3 * * *', { timeZone: 'UTC', onError: own.log }, (tick) => work(own, tick)),
    ),
  ),
);
const cronJob = started(({ serving, name }, work) =>
  serving.map((own) => own.locks.cronJob(name, { key: '2027-03' }, (lock) => work(own, lock)).catch(own.log)),
);
const runNow = started(({ serving: [own], name }, work) =>
  own.serve(() => own.locks.schedule(name, '@yearly', { timeZone: 'UTC' }, (tick) => work(own, tick)).runNow()),
);
const migration = started((app, work) =>
  app.atStart((own) => own.locks.withLock(app.name, { wait: Infinity }, (lock) => work(own, lock)).catch(own.log)),
);
const inTimer = (call: Call) =>
  started(({ serving: [own], name }, work) => call(own.locks, name, (lock) => work(own, lock), 0).catch(own.log));

/** "Run once more after the last change". Its effect is the first sync that has seen the second change. */
const sync =
  (ms: number, isAlsoAtStart: boolean): Recipe =>
  (app) => {
    let changes = 1;
    const run: Work = async (own, { signal }) => {
      const seen = changes;
      await own.sleep(ms, signal);
      if (seen === 2 && app.effects.length === 0) await own.effect(0, 0);
    };
    const requestSync = async (own: AppProcess) => {
      await using next = await own.locks.tryLock(`${app.name}next`);
      if (next === undefined) return;
      await own.locks.withLock(app.name, { wait: Infinity }, (lock) => next.release().then(() => run(own, lock)));
    };
    const [own] = app.serving;
    if (isAlsoAtStart) app.atStart((each) => changes === 2 && requestSync(each).catch(each.log));
    requestSync(own).catch(own.log);
    own
      .sleep(30)
      .then(() => (changes++, requestSync(own)))
      .catch(own.log);
    return 1;
  };

/** Two workers in each process. The queue gives a message up after three attempts. */
const queue =
  (stopsWorkers: boolean): Recipe =>
  (app) => {
    const messages = range(30).map((id) => ({ id, attempts: 0 }));
    const work = async (own: AppProcess, ms: number) => {
      while (!stopsWorkers || own.state === 'serving') {
        const message = messages.shift();
        if (message === undefined) return;
        await once(own.locks, app.name, () => own.effect(message.id, ms), message.id).catch((error) => {
          own.log(error);
          if (++message.attempts < 3) messages.unshift(message);
        });
        await own.sleep(10);
      }
    };
    app.atStart((own) => {
      const workers = [work(own, 900), work(own, 2100)];
      if (stopsWorkers) own.pending.push(...workers);
    });
    return 30;
  };

/** Its effect is that the latch opens. */
const latch =
  (call: Call): Recipe =>
  (app) => {
    const latchOf = ({ locks }: AppProcess) => locks.latch(`${app.name}latch`, { count: 1 });
    const [own] = app.serving;
    const part = () => own.sleep(2000).then(() => latchOf(own).countDown('part'));
    call(own.locks, app.name, part, 0).catch(own.log);
    app.atStart((each) =>
      latchOf(each)
        .wait({ wait: '3s' })
        .then(() => (app.effects.length > 0 ? undefined : each.effect(0, 0)), each.log),
    );
    return 1;
  };

interface Row {
  /** What the deploy does to some effects, at one or more of the moments. */
  damage?: 'repeats' | 'loses';
  /** The warnings and errors that must report each such damage. */
  reports?: string[];
  /** The other warnings and errors that occur. */
  also?: string[];
}

const TABLE: [string, Recipe, Row][] = [
  ['`each`', schedule(eachOf(18, 900)), {}],
  ['`each` with items that outlast the drain', schedule(eachOf(9, 7900)), {}],
  ['`each` with two slow steps in an item', schedule(eachOf(6, 7900, { isNested: true })), {}],
  ['`each` with short items that follow their signal', schedule(eachOf(9, 2900, { readsSignal: true })), {}],
  [
    '`each` with slow items that follow their signal',
    schedule(eachOf(6, 3900, { readsSignal: true })),
    { damage: 'repeats', reports: [UNRECORDED] },
  ],
  ['`each` with items that outlast close()', schedule(eachOf(3, 9000)), { damage: 'repeats', reports: [UNFINISHED] }],
  ['a batch', schedule(batch(36, 900)), { also: [REFUSED] }],
  ['a batch under two locks', schedule(batch(36, 900, { hasSecondLock: true })), { also: [REFUSED] }],
  ['a batch whose items just fit the margin', schedule(batch(15, 2450)), { also: [REFUSED] }],
  [
    'a batch whose items outlast the margin',
    schedule(batch(9, 3900)),
    { damage: 'repeats', reports: [UNRECORDED], also: [REFUSED] },
  ],
  [
    'a batch that ignores its signal',
    schedule(batch(42, 900, { isBlind: true })),
    { damage: 'repeats', reports: [UNFINISHED] },
  ],
  [
    'a batch with a step before `once`',
    schedule(batch(36, 900, { step: 'before' })),
    { damage: 'loses', reports: [REFUSED] },
  ],
  [
    'a batch with a step after `once`',
    schedule(batch(36, 900, { step: 'after' })),
    { damage: 'loses', reports: [REFUSED] },
  ],
  ['a batch in a cronJob', cronJob(batch(66, 900)), { damage: 'loses', reports: [UNRECORDED, LOST], also: [REFUSED] }],
  ['a webhook of 3 s', requests(once, 2, 3000), {}],
  [
    'a webhook of 10 s that follows its signal',
    requests(once, 1, 10_000, true),
    { damage: 'repeats', reports: [UNRECORDED, LOST] },
  ],
  [
    'a webhook of 13 s that ignores its signal',
    requests(once, 1, 13_000),
    { damage: 'repeats', reports: [UNFINISHED], also: [CLOSED, REFUSED] },
  ],
  ['withLock on one name', requests(withLock, 8, 1000), { also: [CLOSED] }],
  ['withAll', requests(withAll, 8, 1000), { also: [CLOSED] }],
  ['a semaphore', requests(permit, 8, 2000), { also: [CLOSED] }],
  ['a rate limit', requests(rate, 8, 100), { also: [CLOSED] }],
  ['Web Locks', requests(webLock, 8, 1000), { also: [CLOSED] }],
  ['a sync of 2 s', sync(2000, false), { damage: 'loses', reports: [CLOSED] }],
  ['a sync of 10 s', sync(10_000, false), { damage: 'loses', reports: [CLOSED, LOST] }],
  ['a sync that also runs at start-up', sync(10_000, true), { also: [CLOSED, LOST] }],
  ['a schedule of 2 s', schedule(steps(2, { afresh: true })), {}],
  ['a schedule of 6 s that starts afresh', schedule(steps(6, { afresh: true })), { damage: 'repeats', reports: [] }],
  ['a schedule that stores its position', schedule(steps(16)), {}],
  ['a cronJob of 2 s', cronJob(steps(2, { afresh: true })), {}],
  ['a cronJob of 60 s', cronJob(steps(60)), { damage: 'loses', reports: [UNRECORDED, LOST] }],
  [
    'a cronJob that ignores its signal',
    cronJob(steps(60, { isBlind: true })),
    { damage: 'loses', reports: [UNFINISHED], also: [CLOSED, REFUSED] },
  ],
  ['a runNow of 20 s', runNow(steps(20)), { damage: 'loses', reports: [LOST] }],
  ['queue workers that are stopped first', queue(true), {}],
  ['queue workers that keep fetching', queue(false), { damage: 'loses', reports: [CLOSED, REFUSED] }],
  ['Redlock in requests', requests(redlock, 2, 3000), {}],
  ['Redlock in a timer', inTimer(redlock)(steps(3, { isBlind: true })), { damage: 'loses', reports: [] }],
  ['withLock in a timer', inTimer(withLock)(steps(3, { isBlind: true })), {}],
  [
    'a latch',
    latch((_locks, _name, part) => part(undefined as never)),
    { damage: 'loses', reports: ['LOCKD_WAIT_TIMEOUT'], also: [CLOSED] },
  ],
  ['a latch whose part runs under a lock', latch(withLock), { also: [CLOSED] }],
  ['a migration of 15 s', migration(steps(15, { isBlind: true })), { also: [UNFINISHED, CLOSED] }],
];

test.each(TABLE)(
  'a rolling deploy repeats, loses and reports only what the table states for %s',
  async (_, recipe, row) => {
    const { damage, reports = [], also = [] } = row;
    await using cluster = await testCluster({ startDate: '2027-03-01T02:59:59.990Z' });
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const apps = new Map(MOMENTS_MS.map((atMs) => [atMs, new Application(cluster, `<at ${atMs}>`)]));
    for (const app of apps.values()) await app.connect();
    const warningsOf = ({ name }: Application) => warn.mock.calls.filter(([message]) => String(message).includes(name));
    const runTrial = async ([atMs, app]: [number, Application]) => {
      const count = recipe(app);
      await cluster.sleep(atMs);
      await app.deploy();
      await app.untilIdle();
      const { size } = new Set(app.effects);
      return {
        damage: [...(size < app.effects.length ? ['repeats'] : []), ...(size === count ? [] : ['loses'])],
        harmedItems: [...app.calledByTicks].filter((id) => app.effects.filter((done) => done === id).length !== 1),
        reports: [...app.errors, ...warningsOf(app).map(([, options]) => `warning ${options?.code}`)],
      };
    };

    const trials = await cluster.advanceUntil(Promise.all([...apps].map(runTrial)));

    expect(new Set(trials.flatMap((trial) => trial.damage))).toEqual(new Set(damage && [damage]));
    expect(new Set(trials.flatMap((trial) => trial.reports))).toEqual(new Set([...reports, ...also]));
    for (const trial of trials.filter((each) => each.damage.length > 0))
      expect(trial.reports).toEqual(expect.arrayContaining(reports));
    expect(
      trials.filter((trial) => trial.harmedItems.length > 0 && !trial.reports.some(isWarning)),
      'a process warns if a `once` that a tick has called is repeated or dropped',
    ).toEqual([]);
    expect([...apps.values()].flatMap(warningsOf), 'each warning names its work').toHaveLength(warn.mock.calls.length);
  },
);
