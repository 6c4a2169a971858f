/** Generates histories of deploys and faults, and checks that no tick is lost in silence or runs twice. */
// oxlint-disable vitest/no-standalone-expect -- The methods of `World` run only inside tests.
import type * as current from '@lockd/client';
import { connectFor } from '@lockd/client/for-embed';
import { HOLD_METADATA, notesOf } from '@lockd/client/schedule-format';
import { firstUnlessFull, Release } from '@lockd/testkit';
import * as fc from 'fast-check';
import { type OpenTestCluster, TestCluster } from 'lockd/service';
import { afterAll, expect, test, vi } from 'vitest';
import { failTick } from '../../../src/cli/commands/fail-tick.ts';
import { never } from './schedule-fixture.ts';

// The test cluster supplies a client's network and clock. This lets it supply them to a released client too.
vi.mock('@lockd/client/for-embed', async (original) => {
  const sdk = await original<{ connectFor: typeof connectFor }>();
  return { ...sdk, connectFor: vi.fn<typeof connectFor>(sdk.connectFor) };
});
type Version = 'the last release' | 'current';
const release = new Release();
afterAll(() => release.remove());

const SECOND = 1000;
const MINUTE = 60 * SECOND;
/** Within this time, the lock of a dead instance is free, or a client has reconnected. */
const RECOVERY = 10 * SECOND;
const MAX_HOLD = 47 * SECOND;
/** Each job has two patterns, which the model knows by their periods. One is written as an interval. */
const JOBS = {
  limited: { periods: [20 * SECOND, 30 * SECOND], patterns: ['*/20 * * * * *', '*/30 * * * * *'], interval: 0 },
  unlimited: { periods: [2 * MINUTE, 3 * MINUTE], patterns: ['*/2 * * * *', '*/3 * * * *'], interval: 1 },
} as const;
type Name = keyof typeof JOBS;
const NAMES = Object.keys(JOBS) as Name[];
const FAULTS = [
  'deploy',
  'forced deploy',
  'new pattern',
  'crash',
  'downtime',
  'outage',
  'restart loop',
  'manual run',
  'forget',
  'fail tick',
  'pause',
  'shared name',
] as const;
const BODIES = ['short', 'short', 'short', 'throws', 'long', 'ignores signal', 'hangs'] as const;

const histories = fc.record({
  steps: fc.array(
    fc.record({ fault: fc.constantFrom(...FAULTS), seconds: fc.integer({ min: 15, max: 200 }), isOld: fc.boolean() }),
    { minLength: 8, maxLength: 8 },
  ),
  bodies: fc.array(fc.constantFrom(...BODIES), { minLength: 23, maxLength: 23 }),
});

interface Instance {
  readonly client: current.LockClient;
  readonly jobs: Map<Name, current.ScheduledJob>;
  isDead: boolean;
}

interface Run {
  readonly name: Name;
  readonly tick: number;
  readonly period: number;
  readonly instance: Instance;
  readonly lock: current.Tick;
  readonly start: number;
  /** The last time at which the run was seen to hold its lock. */
  heldUntil: number;
}

const after = (time: number, period: number): number => (Math.floor(time / period) + 1) * period;
const label = (name: string, tick: number): string => `${name} ${new Date(tick).toISOString()}`;

class World {
  readonly problems: string[] = [];
  readonly runs: Run[] = [];
  readonly seen = new Set<string>();
  bodies: readonly (typeof BODIES)[number][];
  readonly #open: OpenTestCluster;
  readonly #observer: current.LockClient;
  /** The ticks whose function has ended under the lock, or that went to `onError`. */
  readonly #results: { name: Name; tick: number; isSuccess: boolean; period: number; at: number }[] = [];
  readonly #gaps: { name: Name; first: number; last: number }[] = [];
  readonly #due: { name: Name; tick: number }[] = [];
  readonly #downtimes: { from: number; until: number; variant: number }[] = [];
  readonly #forgotten: { from: number; until: number }[] = [];
  readonly #pauses: { from: number; until: number }[] = [];
  #instances: Instance[] = [];
  /** The `runNow()` that is waiting or running. */
  #manual: { readonly succeeds: boolean; lock?: current.Tick } | undefined;
  #variant: 0 | 1 = 0;
  #isChanging = false;
  #hasQuorum = true;
  #stoppedAt = 0;
  #dueUntil: number;

  constructor(open: OpenTestCluster, observer: current.LockClient, bodies: World['bodies']) {
    this.#open = open;
    this.#observer = observer;
    this.bodies = bodies;
    this.#dueUntil = this.#now;
  }

  get #now(): number {
    return this.#open.cluster.date.getTime();
  }

  async start(version: Version): Promise<Instance> {
    if (version !== 'current') {
      const old = await release.client();
      vi.mocked(connectFor).mockImplementationOnce((_, options) => old.connect(options));
    }
    const { cluster } = this.#open;
    const client = await cluster.advanceUntil(
      cluster.connect({ sessionTtl: '4s', releaseTimeout: '1s', onReleaseError: () => {} }),
    );
    const instance = { client, jobs: new Map(), isDead: false };
    this.#instances.push(instance);
    for (const name of NAMES) {
      const period = JOBS[name].periods[this.#variant];
      const onError: current.ScheduleOptions['onError'] = (error, { scheduledAt }) => {
        // The other failures are noted when they happen.
        if (/catchUp|crashed/.test(String(error))) this.#end({ name, tick: scheduledAt.getTime(), period }, false);
        else if (!/planned|maxHold/.test(String(error))) this.problems.push(String(error));
      };
      const options = {
        onError,
        timeZone: 'UTC',
        catchUp: 40 * SECOND,
        ...(name === 'limited' && { maxHold: MAX_HOLD }),
      };
      const isInterval = JOBS[name].interval === this.#variant;
      const pattern = isInterval ? `@every ${period / SECOND}s` : JOBS[name].patterns[this.#variant];
      const job = client.schedule(name, pattern, options, (lock) => {
        const tick = lock.scheduledAt.getTime();
        return this.#work({ name, tick, period, instance, lock, start: this.#now, heldUntil: this.#now });
      });
      instance.jobs.set(name, job);
    }
    return instance;
  }

  async #work(run: Run): Promise<void> {
    const { name, tick, lock, instance } = run;
    const manual = name === 'limited' ? this.#manual : undefined;
    if (this.#running(name) !== undefined || manual?.lock?.held) this.problems.push(`${label(name, tick)} overlaps`);
    const holder = manual && (await instance.client.inspect(name)).holders[0];
    if (manual !== undefined && holder?.metadata?.[HOLD_METADATA.purpose] === 'runNow') {
      manual.lock = lock;
      await this.#open.cluster.sleep(2300);
      if (!manual.succeeds) throw new Error('only for the caller');
      return this.#end(run, true);
    }
    if (this.#hasEnded(name, tick)) this.problems.push(`${label(name, tick)} runs again`);
    const body = this.bodies[this.runs.push(run) % this.bodies.length];
    const canRecord = (): boolean => lock.held && !instance.isDead && this.#hasQuorum;
    const aborted = new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
    void aborted.then(() => lock.signal.reason.reason === 'max-hold' && canRecord() && this.#end(run, false));
    const slept = this.#open.cluster.sleep(body === 'short' || body === 'throws' ? 2300 : 43_300);
    await (body === 'hangs' ? never() : body === 'long' ? Promise.race([slept, aborted]) : slept);
    lock.signal.throwIfAborted();
    if (canRecord()) this.#end(run, body !== 'throws');
    if (body === 'throws') throw new Error('planned');
  }

  #end({ name, tick, period }: Pick<Run, 'name' | 'tick' | 'period'>, isSuccess: boolean): void {
    this.#results.push({ name, tick, period, isSuccess, at: this.#now });
  }

  #hasEnded(name: Name, tick: number): boolean {
    return this.#results.some((result) => result.name === name && result.tick === tick);
  }

  #running(name: Name): Run | undefined {
    return this.runs.findLast((run) => run.name === name && run.lock.held);
  }

  /** Lets time pass, and notes the ticks that fall due. While patterns change, an instance of either may be missing. */
  async pass(ms: number): Promise<void> {
    for (let rest = ms; rest > 0; rest -= SECOND) {
      await this.#open.cluster.advance(SECOND);
      for (const name of NAMES) {
        const run = this.#running(name);
        if (run !== undefined) run.heldUntil = this.#now;
        const period = JOBS[name].periods[this.#variant];
        for (let tick = after(this.#dueUntil, period); tick <= this.#now; tick += period)
          if (!this.#isChanging) this.#due.push({ name, tick });
      }
      this.#dueUntil = this.#now;
    }
  }

  async #stop(instances: readonly Instance[], options: current.CloseOptions): Promise<void> {
    this.#instances = this.#instances.filter((instance) => !instances.includes(instance));
    this.#stoppedAt = this.#now;
    for (const { client } of instances) void client.close(options);
    await this.pass(RECOVERY);
  }

  async inject(
    fault: (typeof FAULTS)[number],
    ms: number,
    version: Version,
    check: () => Promise<void>,
  ): Promise<void> {
    const { cluster, internet, nodes, hostOf } = this.#open;
    const from = this.#now;
    const isDowntime = fault === 'downtime' || fault === 'shared name';
    if (fault === 'crash') {
      const victim = (this.#running('unlimited') ?? this.#running('limited'))?.instance ?? this.#instances.at(0);
      if (victim === undefined) throw new Error('no instance is running');
      victim.isDead = true;
      for (const node of nodes) {
        internet.cut(hostOf(victim.client), node);
        internet.cut(node, hostOf(victim.client));
      }
      await this.start(version);
      await this.#stop([victim], { force: true });
    } else if (isDowntime) {
      await this.#stop(this.#instances, {});
      if (fault === 'shared name') await this.#recordOtherJobs();
      await this.pass(ms);
      await check();
      for (const _ of [1, 2]) await this.start(version);
    } else if (fault === 'outage') {
      await cluster.killLeader();
      await this.pass(2 * SECOND);
      await cluster.killLeader();
      this.#hasQuorum = false;
      await this.pass(ms);
      await cluster.restartNodes();
      this.#hasQuorum = true;
      // A function that hangs without a limit blocks its instance's schedule, even after the loss of its lock.
      await this.start(version);
      await this.#stop(this.#instances.slice(0, 1), {});
    } else if (fault === 'restart loop') await this.#restartOften(version);
    else if (fault === 'manual run') await this.#runNow(version, ms % 3000 !== 0);
    else if (fault === 'forget') await this.#forget(ms, version);
    else if (fault === 'pause') await this.#pause(ms / SECOND, version);
    else if (fault === 'fail tick') await this.#failTick(version);
    else {
      this.#isChanging = fault === 'new pattern';
      if (this.#isChanging) this.#variant = this.#variant === 0 ? 1 : 0;
      for (const instance of [...this.#instances]) {
        await this.start(version);
        await this.pass(RECOVERY);
        await this.#stop([instance], { drain: '3s', force: fault === 'forced deploy' });
      }
      this.#isChanging = false;
    }
    await this.pass(RECOVERY);
    if (isDowntime || fault === 'outage') this.#downtimes.push({ from, until: this.#now, variant: this.#variant });
  }

  async #replaceAll(version: Version): Promise<Instance> {
    const earlier = [...this.#instances];
    await this.start(version);
    const instance = await this.start(version);
    await this.#stop(earlier, {});
    return instance;
  }

  /** Records more jobs under each schedule's name than `inspect` shows. */
  async #recordOtherJobs(): Promise<void> {
    const keys = Array.from({ length: 25 }, (_, job) => `job ${job} at ${this.#now}`);
    const jobs = NAMES.flatMap((name) => keys.map((key) => this.#observer.once(name, { key, keep: '1d' }, () => {})));
    let isDone = false;
    void Promise.all(jobs).then(() => (isDone = true));
    await this.#passUntil(() => isDone);
  }

  async #passUntil(isDone: () => boolean): Promise<void> {
    for (const start = this.#now; !isDone(); await this.pass(SECOND))
      expect(this.#now - start).toBeLessThan(5 * MINUTE);
  }

  async #row(name: Name): Promise<current.ScheduleInfo | undefined> {
    return (await this.#open.cluster.advanceUntil(this.#observer.listSchedules(name)))[0];
  }

  /** Restarts faster than a run can end, in alternating versions. The same tick must be resumed each time. */
  async #restartOften(version: Version): Promise<void> {
    const { bodies } = this;
    this.bodies = ['long'];
    await this.#replaceAll('current');
    await this.#passUntil(() => this.#running('limited') !== undefined);
    const tick = this.#running('limited')?.tick;
    for (const each of [version, 'current', version, 'current'] as const) {
      await this.#replaceAll(each);
      expect(this.#running('limited')?.tick).toBe(tick);
    }
    this.bodies = bodies;
  }

  async #runNow(version: Version, succeeds: boolean): Promise<void> {
    const { jobs } = await this.#replaceAll(version);
    this.#manual = { succeeds };
    const settled = Promise.allSettled([jobs.get('limited')?.runNow()]);
    await this.#passUntil(() => this.#manual?.lock !== undefined);
    expect((await this.#row('limited'))?.latestRun?.outcome).toBe('running');
    await this.pass(3 * SECOND);
    expect(await settled).toMatchObject([{ status: succeeds ? 'fulfilled' : 'rejected' }]);
    this.#manual = undefined;
  }

  /** Removes both jobs for `ms`. Neither their return nor a further start may report the ticks of that time. */
  async #forget(ms: number, version: Version): Promise<void> {
    const from = this.#now;
    await this.#stop(this.#instances, {});
    for (const name of NAMES)
      expect(await this.#open.cluster.advanceUntil(this.#observer.forgetSchedule(name))).toBe(true);
    await this.pass(ms);
    for (const name of NAMES) expect(await this.#row(name)).toBeUndefined();
    this.#forgotten.push({ from, until: this.#now });
    const warn = vi.spyOn(process, 'emitWarning').mockClear();
    for (const _ of [1, 2]) {
      await this.start('current');
      await this.pass(SECOND);
    }
    expect(warn.mock.calls.map(([, options]) => options?.code)).not.toContain('LOCKD_SCHEDULE_GAP');
    expect(this.#results.filter(({ tick }) => tick > from)).toEqual([]);
    await this.#replaceAll(version);
  }

  /** Races pauses and resumes with a tick and with each other. Then pauses through a failover and a deploy. */
  async #pause(seconds: number, version: Version): Promise<void> {
    const { cluster, internet, hostOf } = this.#open;
    const { bodies } = this;
    const period = JOBS.limited.periods[this.#variant];
    const runsSince = (time: number): Run[] =>
      this.runs.filter(({ name, start }) => name === 'limited' && start > time);
    this.bodies = ['short'];
    await this.#replaceAll(version);
    const from = this.#now;
    await this.#passUntil(() => after(this.#now, period) - this.#now <= SECOND);
    const leadMs = after(this.#now, period) - this.#now - 100;
    let pending = 5;
    const moves = fc.record({ isPause: fc.boolean(), ms: fc.integer({ min: 0, max: 150 }) });
    const races = (await fc.sample(moves, { seed: seconds, numRuns: pending })).map(async ({ isPause, ms }) => {
      await using client = await cluster.connect();
      internet.lag(hostOf(client), 'in', 1000 * (ms % 20));
      await cluster.sleep(Math.max(0, leadMs + ms));
      const call = isPause ? client.pauseSchedule('limited', { for: '1h' }) : client.resumeSchedule('limited');
      await call.catch((error) => expect(error).toMatchObject({ code: 'LOCKD_CONFLICT' })).finally(() => pending--);
    });
    await this.#passUntil(() => pending === 0);
    await cluster.advanceUntil(Promise.all([...races, this.#observer.resumeSchedule('limited')]));

    const isResumed = seconds % 2 === 0;
    await cluster.advanceUntil(this.#observer.pauseSchedule('limited', { for: isResumed ? '1h' : '95s' }));
    const pausedAt = this.#now;
    expect(runsSince(from).filter(({ lock }) => lock.signal.reason?.reason === 'stolen')).toEqual([]);
    await cluster.killLeader();
    await cluster.restartNodes();
    await this.#replaceAll(version);
    await this.pass(pausedAt + 93 * SECOND - this.#now);
    const row = await this.#row('limited');
    expect([runsSince(pausedAt), row?.pausedBy, row?.state === 'overdue']).toEqual([[], 'pauseSchedule()', false]);
    const until = isResumed ? this.#now : pausedAt + 95 * SECOND;
    if (isResumed) await cluster.advanceUntil(Promise.all([1, 2].map(() => this.#observer.resumeSchedule('limited'))));
    this.#pauses.push({ from, until });
    await this.pass(period + 2 * RECOVERY);
    expect(runsSince(pausedAt)[0]?.tick).toBe(after(until, period));
    const gaps = notesOf(await this.#observer.inspect('limited')).filter(
      (note) => note.type === 'gap' && note.last > from,
    );
    expect(gaps).toEqual([]);
    // The histories are checked half a second away from the ticks.
    await cluster.advance((1500 - (this.#now % SECOND)) % SECOND);
    this.bodies = bodies;
  }

  async #failTick(version: Version): Promise<void> {
    const unfinished = (): Run | undefined =>
      this.runs.find(({ name, tick, lock }) => lock.held && !this.#hasEnded(name, tick));
    await this.#passUntil(() => unfinished() !== undefined);
    const run = unfinished() as Run;
    const stopping = failTick(this.#observer, run.name, { breakMs: 2 * SECOND, nowMs: this.#now });
    expect((await this.#open.cluster.advanceUntil(stopping)).tick).toBe(run.tick);
    this.#end(run, false);
    const row = await this.#row(run.name);
    expect([row?.latestRun?.outcome, row?.lastError]).toEqual(['failed', undefined]);
    // A function that ignores its signal goes on until its process is stopped.
    await this.start(version);
    await this.#stop([run.instance], {});
  }

  /** The model of the listing. */
  #stateOf(name: Name): current.ScheduleState {
    const running = this.#running(name);
    if (running !== undefined && this.#now - running.start > 60 * MINUTE) return 'stuck';
    if (running !== undefined && this.#hasLateTick(running)) return 'overdue';
    const last = this.runs.findLast((run) => run.name === name);
    const result = this.#results.findLast((each) => each.name === name);
    if (this.#instances.length === 0) {
      const first = this.runs.find((run) => run.name === name && run.tick === result?.tick) ?? result;
      const next = Math.max(
        after(this.#stoppedAt, JOBS[name].periods[this.#variant]),
        first === undefined ? 0 : after(first.tick, first.period),
      );
      if (this.#now - (last === undefined || this.#hasEnded(name, last.tick) ? next : last.tick) > MINUTE)
        return 'overdue';
    }
    const isAfterGap = this.#gaps.some((gap) => gap.name === name && gap.last > (result?.at ?? 0));
    return isAfterGap || result?.isSuccess === false ? 'failed' : 'ok';
  }

  /** Whether a tick has waited over a minute for this run, which has no `maxHold` or has exceeded it. */
  #hasLateTick({ name, tick, start }: Run): boolean {
    if (name === 'limited' && this.#now - start <= MAX_HOLD) return false;
    const runs = this.runs.filter((run) => run.name === name && run.tick === tick);
    const next = after(tick, runs[0]?.period ?? 0);
    // Of two patterns, the later tick counts.
    const other = runs.length > 1 ? 0 : after(start, JOBS[name].periods[this.#variant]);
    return this.#now - Math.max(next, other) > MINUTE;
  }

  async checkListing(): Promise<void> {
    const { cluster } = this.#open;
    const listed = await cluster.advanceUntil(this.#observer.listSchedules());
    for (const name of NAMES) {
      const info = await this.#observer.inspect(name);
      for (const note of notesOf(info)) if (note.type === 'gap') this.#gaps.push({ name, ...note });
      const [state, expected] = [listed.find((row) => row.name === name)?.state, this.#stateOf(name)];
      const keys = info.completions?.map(({ key }) => key).join('\n');
      if (state !== expected) this.problems.push(`${label(name, this.#now)}: ${state}, not ${expected}\n${keys}`);
      this.seen.add(expected);
    }
  }

  checkTicks(): void {
    for (const { name, tick } of [...this.#due, ...this.runs]) {
      const fate = this.#fateOf(name, tick);
      if (fate !== undefined) this.seen.add(fate);
      else if (tick < this.#now - RECOVERY) this.problems.push(`${label(name, tick)} is lost`);
    }
    for (const { name, first, last } of this.#gaps)
      if (this.runs.some((run) => run.name === name && first <= run.tick && run.tick <= last))
        this.problems.push(`the gap from ${label(name, first)} includes a run`);
  }

  #fateOf(name: Name, tick: number): string | undefined {
    if (this.#hasEnded(name, tick)) return 'ended';
    const runs = this.runs.filter((run) => run.name === name);
    if (runs.some((run) => run.tick === tick)) return undefined;
    if (this.#gaps.some((gap) => gap.name === name && gap.first <= tick && tick <= gap.last)) return 'in a gap';
    // A resumed run also skips the tick that was the latest at its start.
    if (runs.some((run) => run.tick < tick && run.start - run.period < tick && tick <= run.heldUntil + RECOVERY))
      return 'skipped';
    if (this.#forgotten.some(({ from, until }) => from <= tick && tick <= until)) return 'forgotten';
    if (name === 'limited' && this.#pauses.some(({ from, until }) => from <= tick && tick <= until)) return 'paused';
    const isBrief = this.#downtimes.some(
      ({ from, until }) => from <= tick && tick <= until && until - tick <= MINUTE + 2 * RECOVERY,
    );
    return isBrief && name === 'limited' ? 'superseded within a minute' : undefined;
  }
}

async function inWorld(bodies: World['bodies'], action: (world: World) => Promise<void>): Promise<World> {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const open = await TestCluster.open();
  await using cluster = open.cluster;
  await cluster.setDate('2027-03-01T02:59:50.500Z');
  const world = new World(open, await cluster.connect(), bodies);
  await action(world);
  expect(world.problems).toEqual([]);
  return world;
}

type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never;

function play({ steps, bodies }: History, old: Version): Promise<World> {
  return inWorld(bodies, async (world) => {
    const check = (): Promise<void> => world.checkListing();
    for (const version of [old, 'current'] as const) await world.start(version);
    await world.pass(SECOND);
    for (const { fault, seconds, isOld } of steps) {
      await world.inject(fault, seconds * SECOND, isOld ? old : 'current', check);
      await check();
      await world.pass((seconds % 60) * SECOND);
      await check();
    }
    world.bodies = ['short'];
    await world.inject('deploy', 0, 'current', check);
    await check();
    await world.pass(3 * MINUTE + RECOVERY);
    await world.checkListing();
    world.checkTicks();
  });
}

/** Set `SCHEDULE_HISTORIES` to search more histories. They start from `FC_SEED`, which CI takes from the commit. */
const RUNS = { numRuns: Number(process.env['SCHEDULE_HISTORIES'] ?? 1), endOnFailure: true, plugins: [fc.unbiased()] };
vi.setConfig({ testTimeout: RUNS.numRuns * 5 * MINUTE });

test.each(
  firstUnlessFull<[string, Version]>([
    ['every due tick ends, is skipped or is reported, and the listed states agree with a model', 'current'],
    ['the model also holds through upgrades from the last release and rollbacks', 'the last release'],
  ]),
)('%s', async (_, old) => {
  await fc.assert(
    fc.property(histories, async (history) => {
      await play(history, old);
    }),
    RUNS,
  );
});

test('a history with every fault reaches each outcome of the model', async () => {
  const steps = FAULTS.map((fault) => ({ fault, seconds: 170, isOld: false }));
  const { seen } = await play({ steps, bodies: [...BODIES] }, 'current');
  expect([...seen]).toEqual(
    expect.arrayContaining(['ok', 'failed', 'overdue', 'ended', 'skipped', 'in a gap', 'forgotten', 'paused']),
  );
});

test.each(
  firstUnlessFull<[Version, number]>([
    ['current', 63],
    ['the last release', 64],
  ]),
)('instances of %s obey a pause', async (version, seconds) => {
  const { runs } = await inWorld(['short'], (world) =>
    world.inject('pause', seconds * SECOND, version, async () => {}),
  );
  expect(runs).not.toEqual([]);
});

test('a hung job is listed as overdue, and after an hour as stuck, or as failed if it has maxHold', async () => {
  const { seen } = await inWorld(['hangs'], async (world) => {
    await world.start('current');
    for (const minutes of [3, 1, 58]) {
      await world.pass(minutes * MINUTE);
      await world.checkListing();
    }
  });
  expect([...seen]).toEqual(['failed', 'ok', 'overdue', 'stuck']);
});
