/**
 * Generates deploys, crashes, outages, pauses and long runs. It judges the ticks only by what an application sees: its
 * runs, `onError`, the warnings and the channel `lockd:skipped`.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { LockClient, ScheduledJob, SkippedMessage } from '@lockd/client';
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { type OpenTestCluster, TestCluster } from 'lockd/service';
import { expect, onTestFinished, test, vi } from 'vitest';
import { never } from './schedule-fixture.ts';

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const START = Date.parse('2027-03-01T03:00:00Z');
/** Each instance splits this into another `prefix` and name, so that a warning shows which instance has emitted it. */
const LOCK = 'j'.repeat(60);
const FAULTS = [
  'deploy',
  'crash',
  'stop of all',
  'crash of all',
  'outage',
  'lost lock',
  'pause',
  'outage in a pause',
  'runNow',
] as const;

/** Times are in hundredths of the period. */
const histories = fc.record({
  periodMs: fc.constantFrom(MINUTE, MINUTE, 1.5 * MINUTE),
  options: fc.record({ maxHold: fc.constantFrom(undefined, '2m', '1h'), catchUp: fc.constantFrom(undefined, '20s') }),
  instanceCount: fc.integer({ min: 1, max: 3 }),
  runTimes: fc.array(fc.constantFrom(2, 20, 60, 60, 90, 110, 240), { minLength: 11, maxLength: 11 }),
  steps: fc.array(
    fc.record({
      after: fc.oneof(fc.nat(5), fc.nat(130), fc.nat(130)),
      fault: fc.constantFrom(...FAULTS),
      lasts: fc.integer({ min: 5, max: 330 }),
    }),
    { minLength: 9, maxLength: 9 },
  ),
});
type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never;

interface Instance {
  readonly name: string;
  readonly client: LockClient;
  readonly job: ScheduledJob;
  isDead: boolean;
}

class World {
  /** What the application has seen of each tick. */
  readonly fates = new Map<number, Set<string>>();
  readonly warnings: string[] = [];
  readonly #open: OpenTestCluster;
  readonly #history: History;
  readonly #all: Instance[] = [];
  #live: Instance[] = [];
  #runner: Instance | undefined;
  #runCount = 0;
  #awaitsRunNow = false;

  constructor(open: OpenTestCluster, history: History) {
    this.#open = open;
    this.#history = history;
    vi.spyOn(process, 'emitWarning').mockImplementation((text, options) =>
      this.#onWarning(String(options?.code), String(text)),
    );
    const onSkipped = (message: unknown): void => {
      const { first, last, cause } = message as SkippedMessage;
      this.#note(cause, first.getTime(), last.getTime());
    };
    subscribe('lockd:skipped', onSkipped);
    onTestFinished(() => void unsubscribe('lockd:skipped', onSkipped));
  }

  get now(): number {
    return this.#open.cluster.date.getTime();
  }

  #note(fate: string, from: number, to = from): void {
    const { periodMs } = this.#history;
    for (let tick = Math.ceil(from / periodMs) * periodMs; tick <= to; tick += periodMs)
      this.fates.set(tick, (this.fates.get(tick) ?? new Set<string>()).add(fate));
  }

  #onWarning(code: string, text: string): void {
    const isDead = this.#all.find(({ name }) => text.includes(`"${name}"`))?.isDead === true;
    // A crash loses the count that the instance's last warning has announced. Its other warnings were never printed.
    if (isDead && !text.includes('since the last warning')) return;
    this.warnings.push(`${new Date(this.now).toISOString()} ${code} ${text}`);
    const named = code === 'LOCKD_LOST' ? text : text.replace(/run of \S+/, '');
    for (const [, first = '', last = first] of named.matchAll(/(\S+\.000Z)(?: to (\S+\.000Z))?/g))
      this.#note(code, Date.parse(first), Date.parse(last));
  }

  pass(hundredths: number): Promise<void> {
    return this.#open.cluster.advance((hundredths * this.#history.periodMs) / 100);
  }

  async startMissing(): Promise<void> {
    while (this.#live.length < this.#history.instanceCount) await this.#start();
  }

  async #start(): Promise<void> {
    const { cluster } = this.#open;
    const { periodMs, options, runTimes } = this.#history;
    const [prefix, name] = [LOCK.slice(0, this.#all.length), LOCK.slice(this.#all.length)];
    const client = await cluster.advanceUntil(cluster.connect({ prefix, onReleaseError: () => {} }));
    const see = (fate: string, tick: Date): void => {
      if (!instance.isDead) this.#note(fate, tick.getTime());
    };
    const job = client.schedule(
      name,
      `@every ${periodMs / SECOND}s`,
      { ...options, onError: (_, { scheduledAt }) => see('onError', scheduledAt) },
      async ({ scheduledAt, signal }) => {
        this.#runner = instance;
        // `runNow()` may make up a tick that was rightly reported.
        if (!this.#awaitsRunNow) see('started', scheduledAt);
        const runMs = ((runTimes[this.#runCount++ % runTimes.length] ?? 0) * periodMs) / 100;
        await Promise.race([cluster.sleep(runMs), new Promise((end) => signal.addEventListener('abort', end))]);
        if (instance.isDead) await never();
        if (signal.aborted && !['client-closed', 'max-hold'].includes(signal.reason.reason)) see('lost', scheduledAt);
        signal.throwIfAborted();
        see('ran', scheduledAt);
      },
    );
    const instance: Instance = { name, client, job, isDead: false };
    this.#all.push(instance);
    this.#live.push(instance);
  }

  async stop(instances: readonly Instance[] = this.#live, drain = 3 * SECOND): Promise<void> {
    this.#live = this.#live.filter((each) => !instances.includes(each));
    await this.#open.cluster.advanceUntil(Promise.all(instances.map(({ client }) => client.close({ drain }))));
  }

  #crash(instances: readonly Instance[]): void {
    const { internet, nodes, hostOf } = this.#open;
    this.#live = this.#live.filter((each) => !instances.includes(each));
    for (const instance of instances) {
      instance.isDead = true;
      for (const node of nodes) {
        internet.cut(hostOf(instance.client), node);
        internet.cut(node, hostOf(instance.client));
      }
      void instance.client.close({ force: true });
    }
  }

  async #outage(lasts: number): Promise<void> {
    const { cluster } = this.#open;
    await cluster.killLeader();
    await cluster.killLeader();
    await this.pass(lasts);
    await cluster.restartNodes();
  }

  /** Lets time pass until a call has settled, however many long runs are queued before it. */
  async #await<Value>(call: Promise<Value>): Promise<Value | undefined> {
    let isSettled = false;
    const result = call.catch(() => undefined).finally(() => (isSettled = true));
    while (!isSettled) await this.pass(1);
    return await result;
  }

  async #pause(ms: number): Promise<void> {
    const { client, name } = this.#live[0] as Instance;
    const until = (await this.#await(client.pauseSchedule(name, { for: `${ms}ms`, wait: '20m' })))?.getTime();
    // A pause also skips a tick that is due, and could still start.
    const dueMs = this.#history.options.catchUp === undefined ? this.#history.periodMs : 20 * SECOND;
    if (until !== undefined) this.#note('paused', until - ms - dueMs, until);
  }

  async inject(fault: (typeof FAULTS)[number], lasts: number): Promise<void> {
    const { periodMs } = this.#history;
    switch (fault) {
      case 'deploy':
        for (const instance of [...this.#live]) await this.#start().then(() => this.stop([instance]));
        break;
      case 'crash':
        this.#crash(this.#live.filter((each) => each === this.#runner));
        break;
      case 'stop of all':
        await this.stop();
        await this.pass(lasts);
        break;
      case 'crash of all':
        this.#crash(this.#live);
        await this.pass(lasts);
        break;
      case 'outage':
        await this.#outage(lasts);
        break;
      case 'lost lock':
        await this.#open.cluster.loseLock(LOCK).catch(() => {});
        break;
      case 'pause':
        await this.#pause((lasts * periodMs) / 100);
        break;
      case 'outage in a pause':
        await this.#pause(periodMs);
        await this.#outage(lasts);
        break;
      case 'runNow':
        this.#awaitsRunNow = true;
        await this.#await((this.#live[0] as Instance).job.runNow());
        this.#awaitsRunNow = false;
    }
    await this.startMissing();
  }
}

const ACCOUNTED = ['ran', 'paused', 'onError', 'LOCKD_SCHEDULE_GAP', 'LOCKD_SCHEDULE_LONG_RUN'];

async function play(history: History): Promise<World> {
  const open = await TestCluster.open();
  await using cluster = open.cluster;
  await cluster.setDate(START - 5 * SECOND);
  const world = new World(open, history);
  await world.startMissing();
  await cluster.advance('6s');
  for (const { after, fault, lasts } of history.steps) {
    await world.pass(after);
    await world.inject(fault, lasts);
  }
  const end = world.now;
  // Long enough for the longest pause to end. The drain lets the last run finish.
  await world.pass(400);
  await world.stop(undefined, 4 * MINUTE);

  const problems = [];
  for (let tick = START; tick <= end; tick += history.periodMs) {
    const fates = world.fates.get(tick) ?? new Set();
    const time = new Date(tick).toISOString();
    if (!ACCOUNTED.some((fate) => fates.has(fate))) problems.push(`${time} is lost in silence`);
    if (fates.has('lost') && !fates.has('LOCKD_LOST')) problems.push(`${time} has lost its lock in silence`);
    if (fates.has('LOCKD_SCHEDULE_GAP') && !fates.has('gap')) problems.push(`${time} is not published as a gap`);
    if (fates.has('LOCKD_SCHEDULE_LONG_RUN') && !fates.has('long-run')) problems.push(`${time} is not published`);
    if (fates.has('started') && fates.has('LOCKD_SCHEDULE_GAP')) problems.push(`${time} has run in a gap`);
  }
  if (problems.length > 0) throw new Error([...problems, ...world.warnings].join('\n').replaceAll(/j{9,}/g, 'job'));
  return world;
}

const RUNS = {
  numRuns: sampleSize(4) * Number(process.env['SCHEDULE_HISTORIES'] ?? 1),
  endOnFailure: true,
  plugins: [fc.unbiased()],
};
vi.setConfig({ testTimeout: RUNS.numRuns * 2 * MINUTE });

test('with a period of a minute or more, each tick has run, was paused or was reported', async () => {
  await fc.assert(
    fc.property(histories, async (history) => void (await play(history))),
    RUNS,
  );
});

const PLAIN = { periodMs: MINUTE, options: { maxHold: '1h', catchUp: '20s' }, instanceCount: 2 } as const;

test('a history with every fault reaches every fate', async () => {
  const steps = FAULTS.map((fault) => ({ fault, after: 50, lasts: 290 }));
  const { fates } = await play({ ...PLAIN, runTimes: [60, 90, 110], steps });
  expect([...fates.values()].flatMap((each) => [...each])).toEqual(
    expect.arrayContaining([...ACCOUNTED, 'LOCKD_LOST']),
  );
});

test('deploys, pauses and brief stops of a short job cause no warning', async () => {
  const steps: History['steps'] = [
    { after: 0, fault: 'deploy', lasts: 0 },
    { after: 70, fault: 'stop of all', lasts: 30 },
    { after: 0, fault: 'pause', lasts: 300 },
    { after: 150, fault: 'deploy', lasts: 0 },
  ];
  expect((await play({ ...PLAIN, runTimes: [20], steps })).warnings).toEqual([]);
});

test('a job of 10 s that always overruns warns four times in its first hour, and counts every skipped tick', async () => {
  await using cluster = (await TestCluster.open()).cluster;
  await cluster.setDate(START - SECOND);
  const { calls } = vi.spyOn(process, 'emitWarning').mockImplementation(() => {}).mock;
  const client = await cluster.connect();
  client.schedule('job', '@every 10s', { maxHold: '1m' }, () => cluster.sleep('11s'));
  await cluster.advance('1h');
  expect(calls).toHaveLength(4);
  await client.close();
  expect(calls.reduce((sum, [text]) => sum + Number(/(\d+) times/.exec(String(text))?.[1] ?? 1), 0)).toBe(180);
});
