/** Generates histories of deploys and faults, and checks that no tick is lost in silence or runs twice. */
import * as current from '@lockd/client';
import { notesOf } from '@lockd/client/protocol';
import { Release } from '@lockd/testkit';
import fc from 'fast-check';
import { type OpenTestCluster, TestCluster } from 'lockd/service';
import { afterAll, expect, test, vi } from 'vitest';
import { never } from './schedule-fixture.ts';

// The test cluster supplies a client's network and clock. This lets it supply them to a released client too.
vi.mock('@lockd/client', async (original) => {
  const sdk = await original<typeof current>();
  return { ...sdk, connect: vi.fn<typeof sdk.connect>(sdk.connect) };
});
const release = new Release('45778d6');
afterAll(() => release.remove());

const SECOND = 1000;
const MINUTE = 60 * SECOND;
/** Within this time, the lock of a dead instance is free, or a client has reconnected. */
const RECOVERY = 10 * SECOND;
const MAX_HOLD = 47 * SECOND;
/** Each job has two patterns, which the model knows by their periods. */
const JOBS = {
  limited: { periods: [20 * SECOND, 30 * SECOND], patterns: ['*/20 * * * * *', '*/30 * * * * *'] },
  unlimited: { periods: [2 * MINUTE, 3 * MINUTE], patterns: ['*/2 * * * *', '*/3 * * * *'] },
} as const;
type Name = keyof typeof JOBS;
const NAMES = Object.keys(JOBS) as Name[];
const FAULTS = ['deploy', 'forced deploy', 'new pattern', 'crash', 'downtime', 'outage'] as const;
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
  readonly #downtimes: { from: number; until: number }[] = [];
  #instances: Instance[] = [];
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

  async start(isOld: boolean): Promise<void> {
    if (isOld) vi.mocked(current.connect).mockImplementationOnce((await release.client()).connect);
    const { cluster } = this.#open;
    const client = await cluster.advanceUntil(
      cluster.connect({ sessionTtl: '4s', releaseTimeout: '1s', onReleaseError: () => {} }),
    );
    const instance = { client, isDead: false };
    this.#instances.push(instance);
    for (const name of NAMES) {
      const period = JOBS[name].periods[this.#variant];
      const onError: current.ScheduleOptions['onError'] = (error, { scheduledAt }) => {
        // The other failures are noted when they happen.
        if (/catchUp|crashed/.test(String(error))) this.#end({ name, tick: scheduledAt.getTime(), period }, false);
        else if (!/planned|maxHold/.test(String(error))) this.problems.push(String(error));
      };
      const options = { onError, catchUp: 40 * SECOND, ...(name === 'limited' && !isOld && { maxHold: MAX_HOLD }) };
      const job = client.schedule(name, JOBS[name].patterns[this.#variant], options, (lock) => {
        const tick = lock.scheduledAt.getTime();
        return this.#work({ name, tick, period, instance, lock, start: this.#now, heldUntil: this.#now });
      });
      if ('runNow' in job === isOld) this.problems.push('an instance has the wrong version');
    }
  }

  async #work(run: Run): Promise<void> {
    const { name, tick, lock, instance } = run;
    if (this.#hasEnded(name, tick)) this.problems.push(`${label(name, tick)} runs again`);
    if (this.#running(name) !== undefined) this.problems.push(`${label(name, tick)} overlaps`);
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

  async inject(fault: (typeof FAULTS)[number], ms: number, isOld: boolean, check: () => Promise<void>): Promise<void> {
    const { cluster, internet, nodes, hostOf } = this.#open;
    const from = this.#now;
    if (fault === 'crash') {
      const victim = (this.#running('unlimited') ?? this.#running('limited'))?.instance ?? this.#instances.at(0);
      if (victim === undefined) throw new Error('no instance is running');
      victim.isDead = true;
      for (const node of nodes) {
        internet.cut(hostOf(victim.client), node);
        internet.cut(node, hostOf(victim.client));
      }
      await this.start(isOld);
      await this.#stop([victim], { force: true });
    } else if (fault === 'downtime') {
      await this.#stop(this.#instances, {});
      await this.pass(ms);
      await check();
      for (const _ of [1, 2]) await this.start(isOld);
    } else if (fault === 'outage') {
      await cluster.killLeader();
      await this.pass(2 * SECOND);
      await cluster.killLeader();
      this.#hasQuorum = false;
      await this.pass(ms);
      await cluster.restartNodes();
      this.#hasQuorum = true;
      // A function that hangs without a limit blocks its instance's schedule, even after the loss of its lock.
      await this.start(isOld);
      await this.#stop(this.#instances.slice(0, 1), {});
    } else {
      this.#isChanging = fault === 'new pattern';
      if (this.#isChanging) this.#variant = this.#variant === 0 ? 1 : 0;
      for (const instance of [...this.#instances]) {
        await this.start(isOld);
        await this.pass(RECOVERY);
        await this.#stop([instance], { drain: '3s', force: fault === 'forced deploy' });
      }
      this.#isChanging = false;
    }
    await this.pass(RECOVERY);
    if (fault === 'downtime' || fault === 'outage') this.#downtimes.push({ from, until: this.#now });
  }

  /** The model of the listing. */
  #stateOf(name: Name): current.ScheduleState {
    const running = this.#running(name);
    if (running !== undefined && this.#now - running.start > 60 * MINUTE) return 'stuck';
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

function play({ steps, bodies }: History, isMixed: boolean): Promise<World> {
  return inWorld(bodies, async (world) => {
    const check = async (): Promise<void> => (isMixed ? undefined : world.checkListing());
    for (const isOld of [isMixed, false]) await world.start(isOld);
    await world.pass(SECOND);
    for (const { fault, seconds, isOld } of steps) {
      await world.inject(fault, seconds * SECOND, isMixed && isOld, check);
      await check();
      await world.pass((seconds % 60) * SECOND);
      await check();
    }
    world.bodies = ['short'];
    await world.inject('deploy', 0, false, check);
    await check();
    await world.pass(3 * MINUTE + RECOVERY);
    await world.checkListing();
    if (!isMixed) world.checkTicks();
  });
}

/**
 * Set `SCHEDULE_HISTORIES` to search that many histories from `FC_SEED`. The default seed is fixed, because the model
 * only estimates when a record is committed, so a new failure may be the model's.
 */
const searched = process.env['SCHEDULE_HISTORIES'];
const RUNS = {
  ...(searched ? { numRuns: Number(searched) } : { numRuns: 1, seed: 11 }),
  endOnFailure: true,
  unbiased: true,
};

test('every due tick ends, is skipped or is reported, and the listed states agree with a model', async () => {
  await fc.assert(
    fc.asyncProperty(histories, async (history) => void (await play(history, false))),
    RUNS,
  );
});

test('through upgrades from 0.4.0 and rollbacks, no tick runs after it has ended, and no runs overlap', async () => {
  await fc.assert(
    fc.asyncProperty(histories, async (history) => void (await play(history, true))),
    RUNS,
  );
});

test('a history with every fault reaches each outcome of the model', async () => {
  const steps = FAULTS.map((fault) => ({ fault, seconds: 170, isOld: false }));
  const { seen } = await play({ steps, bodies: [...BODIES] }, false);
  expect([...seen]).toEqual(expect.arrayContaining(['ok', 'failed', 'overdue', 'ended', 'skipped', 'in a gap']));
});

test('after an hour, a hung job is listed as stuck, or as failed if it has maxHold', async () => {
  const { seen } = await inWorld(['hangs'], async (world) => {
    await world.start(false);
    await world.pass(62 * MINUTE);
    await world.checkListing();
  });
  expect([...seen]).toEqual(['failed', 'stuck']);
});
