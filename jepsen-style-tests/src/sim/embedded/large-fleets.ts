/** Scenarios with more instances than a cluster has seats, and with many instances that stop together. */
import { expectThat } from '../world/violation.ts';
import type { Fleet, Scenario } from './fleet.ts';
import type { Pod } from './pod.ts';
import { Records, withOption } from './restarts.ts';

const FAILED_HANDOVER = 'LOCKD_HANDOVER_FAILED';
const READY_MS = 180_000;
const MAX_CONNECTIONS_PER_INSTANCE = 4;
/** For each instance, while there is no leader. */
const MAX_CONNECTIONS_PER_SECOND = 4;
/** Only the ten members and the new one take part in this, however large the fleet is. */
const MAX_CONNECTIONS_FOR_REPLACEMENT = 80;

export interface Conditions {
  /** While instances stop, every node stalls at each step, for between a third of this time and all of it. */
  readonly stallMs: number;
  /** How much of the leader's time it takes to copy the log to one new member. */
  readonly copyMs: number;
  /** The time within which the instances get SIGTERM. */
  readonly spreadMs: number;
  readonly handoverMs: number;
  /** Each wall clock is wrong by up to this, in either direction. */
  readonly skewMs: number;
}

/** `handoverMs` is that of the documented shutdown handler. */
export const EASY: Conditions = { stallMs: 0, copyMs: 0, spreadMs: 400, handoverMs: 8000, skewMs: 0 };
const HARSH: Conditions = { ...EASY, stallMs: 300, copyMs: 3000 };
/** Leaders do not last, and most requests on a new connection time out. */
export const OVERLOADED: Conditions = { ...EASY, stallMs: 750 };

type Change = (orchestrator: Orchestrator, fleet: Fleet) => Promise<void>;

/** Starts and stops many instances at once. Their disks end with them. */
class Orchestrator {
  readonly #fleet: Fleet;
  readonly conditions: Conditions;

  constructor(fleet: Fleet, conditions: Conditions) {
    this.#fleet = fleet;
    this.conditions = conditions;
  }

  /** Starts instances, and waits until `ready` of them have been ready. */
  async add(count: number, ready: number = count): Promise<Pod[]> {
    const fleet = this.#fleet;
    const { skewMs } = this.conditions;
    const start = (): Pod => fleet.start({ wallOffsetMs: fleet.chance.below(2 * skewMs + 1) - skewMs });
    const pods = Array.from({ length: count }, start);
    let pending = pods;
    await fleet.until('the new instances', READY_MS, () => {
      pending = pending.filter(({ state }) => state !== 'ready');
      return count - pending.length >= ready;
    });
    return pods;
  }

  /** Stops instances in order. Resolves to the longest time from a signal to the exit. */
  async stop(pods: readonly Pod[]): Promise<number> {
    const fleet = this.#fleet;
    const { world, chance } = fleet;
    const { stallMs, spreadMs, handoverMs } = this.conditions;
    const isOver = (): boolean => pods.every(({ isAlive }) => !isAlive);
    const stall = (pod: Pod): void => {
      if (isOver() || !pod.isAlive) return;
      const stallUs = chance.between(Math.floor((1000 * stallMs) / 3), 1000 * stallMs);
      pod.thread?.process.stall(stallUs);
      world.in(stallUs + 5000, () => stall(pod));
    };
    if (stallMs > 0) for (const pod of fleet.pods) stall(pod);
    await fleet.pass(chance.below(1000));
    const signals = pods.map((pod) => ({ pod, atUs: world.nowUs + chance.below(1000 * spreadMs) }));
    for (const { pod, atUs } of signals) {
      for (const application of pod.applications) application.handoverMs = handoverMs;
      world.at(atUs, () => pod.terminate());
    }
    await fleet.until('the instances to exit', spreadMs + handoverMs + 10_000, isOver);
    return Math.max(...signals.map(({ pod, atUs }) => ((pod.exitedUs ?? atUs) - atUs) / 1000));
  }
}

function byAge(pods: readonly Pod[]): Pod[] {
  return pods.toSorted((one, other) => one.hostedUs - other.hostedUs);
}

export const blueGreen: Change = async (orchestrator, { pods: blue }) => {
  await orchestrator.add(blue.length);
  await orchestrator.stop(blue);
};

const earlyBlueGreen: Change = async (orchestrator, { pods: blue }) => {
  await orchestrator.add(blue.length, 3);
  await orchestrator.stop(blue);
};

export const oldestFirst: Change = async (orchestrator, { pods }) => {
  await orchestrator.stop(byAge(pods).slice(0, -3));
};

const anyOrder: Change = async (orchestrator, { pods, chance }) => {
  const orders = [
    byAge(pods),
    byAge(pods).toReversed(),
    chance.sample(pods, pods.length),
    chance.sample(pods, pods.length),
  ];
  await orchestrator.stop(chance.pick(orders).slice(3));
};

export const membersFirst: Change = async (orchestrator, { pods }) => {
  const spares = pods.filter(({ volume }) => volume.record === undefined).slice(0, 3);
  await orchestrator.stop(pods.filter((pod) => !spares.includes(pod)));
};

const allMembers: Change = async (orchestrator, { pods }) => {
  await orchestrator.stop(pods.filter(({ volume }) => volume.record !== undefined));
};

function withSlowWrites(change: Change): Change {
  return async (orchestrator, fleet) => {
    for (const { volume } of fleet.pods) volume.slowMs = 700;
    await change(orchestrator, fleet);
    for (const { volume } of fleet.pods) volume.slowMs = 0;
  };
}

export const stopOfAll: Change = async (orchestrator, fleet) => {
  const { pods } = fleet;
  // A member that an earlier scenario has killed counts as staying until it is removed.
  await fleet.until('dead members to be removed', READY_MS, () =>
    pods.some(({ leads, controller }) => leads && controller?.service?.peers().every(({ isConnected }) => isConnected)),
  );
  const longestMs = await orchestrator.stop(pods);
  const isOverloaded = orchestrator.conditions.stallMs > HARSH.stallMs;
  expectThat(isOverloaded || longestMs <= 10_000, `a stop of all fits into 10 s, but took ${longestMs} ms`);
  for (const { volume, domain } of pods) fleet.start({ volume, domain });
};

/** A release replaces the oldest quarter. It crashes after `livesMs`, keeps crashing, and is rolled back. */
function crashingRelease(livesMs: number): Change {
  return async (orchestrator, fleet) => {
    const old = byAge(fleet.pods);
    const surge = Math.ceil(old.length / 4);
    // Votes go to a release that is alone in its zone, however new it is.
    fleet.domains = [...new Set(old.slice(surge).flatMap(({ domain }) => domain ?? []))];
    for (let round = 0; round < 3; round++) {
      const bad = await orchestrator.add(surge);
      if (round === 0) await orchestrator.stop(old.slice(0, surge));
      await fleet.pass(round === 0 ? livesMs : 2000);
      for (const pod of bad) pod.crash();
      expectThat(fleet.voters.length >= 2, 'a release that crashes does not have the quorum');
      await fleet.pass(3000);
    }
    await orchestrator.add(surge);
  };
}

const failover: Change = async (_, fleet) => {
  const { internet, counters } = fleet.context;
  // Members also probe other instances every 10 s, so a period with the failover is compared with one without it.
  const countConnections = async (): Promise<{ early: number; late: number }> => {
    const before = internet.accepted.length;
    await fleet.pass(2000);
    expectThat(
      fleet.pods.every(({ state }) => state === 'ready'),
      'all instances have a leader',
    );
    const early = internet.accepted.length - before;
    await fleet.pass(8500);
    return { early, late: internet.accepted.length - before - early };
  };
  const usual = await countConnections();
  fleet.pods.find(({ leads }) => leads)?.crash();
  const after = await countConnections();
  const connections = after.early - usual.early;
  const forReplacement = after.late - usual.late;
  counters.add('connections after a failover', connections);
  counters.add('connections to replace a member', forReplacement);
  expectThat(
    connections <= MAX_CONNECTIONS_PER_INSTANCE * fleet.pods.length,
    `a failover opens few connections, but ${fleet.pods.length} instances opened ${connections}`,
  );
  expectThat(
    forReplacement <= MAX_CONNECTIONS_FOR_REPLACEMENT,
    `replacing the dead member opens few connections, but it opened ${forReplacement}`,
  );
};

const longElection: Change = async (_, fleet) => {
  const { accepted } = fleet.context.internet;
  const { pods, voters } = fleet;
  const spares = pods.filter(({ volume }) => volume.record === undefined).map(({ host }) => host);
  const before = accepted.length;
  const seconds = 8;
  for (const { thread } of voters) thread?.process.stall(6_000_000);
  await fleet.pass(1000 * seconds);
  const hosts = accepted.slice(before);
  const toSpares = hosts.filter((host) => spares.includes(host)).length / pods.length;
  // A full search dials every spare instance, and a quiet one a random address now and then.
  expectThat(
    toSpares < spares.length / 3,
    `the instances do not all dial each other, but each opened ${toSpares} connections to spare instances`,
  );
  // Most of the others are those of clients, which try the members in turn until one has a leader.
  const perSecond = hosts.length / pods.length / seconds;
  expectThat(
    perSecond <= MAX_CONNECTIONS_PER_SECOND,
    `the instances dial the members at a bounded rate, but each opened ${perSecond} connections a second`,
  );
};

/** Waits until no member is added or removed, which fails if admission and removal alternate. */
async function untilSteady(fleet: Fleet): Promise<void> {
  const lastChange = (): number | undefined => fleet.context.judge.newest?.configurationIndex;
  for (let round = 0; ; round++) {
    expectThat(round < 20, 'the members stop changing');
    await fleet.heal(READY_MS);
    const before = lastChange();
    if (!(await fleet.within(1500, () => lastChange() !== before))) return;
  }
}

/** Applies a change to a fleet of `size`. It must keep its quorum and its records, without a warning. */
export async function survive(fleet: Fleet, size: number, change: Change, conditions: Conditions): Promise<void> {
  const { context, chance, domains } = fleet;
  const orchestrator = new Orchestrator(fleet, conditions);
  const records = new Records(fleet);
  await records.add(chance.pick(fleet.pods));
  await orchestrator.add(size - fleet.pods.length);
  await untilSteady(fleet);
  const warnings = context.counters.get(FAILED_HANDOVER);
  context.table.copyMs = conditions.copyMs;
  await change(orchestrator, fleet);
  context.table.copyMs = 0;
  fleet.domains = domains;
  await fleet.until('a leader', 30_000, () => fleet.pods.some(({ leads }) => leads));
  await untilSteady(fleet);
  await records.expectAllAt(chance.pick(fleet.pods));
  expectThat(context.counters.get(FAILED_HANDOVER) === warnings, 'no handover is reported as failed');
  await new Orchestrator(fleet, EASY).stop(byAge(fleet.pods).slice(0, -3));
  await fleet.heal();
}

/** Odd seeds have `minVoters: 3`. */
function scenario(run: Scenario['run']): Scenario {
  return { instances: 3, run: (fleet) => (fleet.seed % 2 === 1 ? withOption(run) : run)(fleet) };
}

function drawn(sizes: readonly number[], change: Change, fixed: Partial<Conditions> = {}): Scenario {
  return scenario((fleet) => {
    const { chance } = fleet;
    const conditions = {
      stallMs: chance.oneIn(2) ? HARSH.stallMs : 0,
      copyMs: chance.pick([0, 1000]),
      spreadMs: chance.pick([50, 400, 3000]),
    };
    return survive(fleet, chance.pick(sizes), change, { ...EASY, ...conditions, ...fixed });
  });
}

function exact(size: number, change: Change, conditions: Conditions = HARSH): Scenario {
  return scenario((fleet) => survive(fleet, size, change, conditions));
}

export const FULL_CLUSTER_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'full cluster: blue-green deploy': drawn([7, 11], blueGreen),
  'full cluster: scale-in': drawn([8, 10], anyOrder),
  'full cluster: only spare instances stay': drawn([13], membersFirst, { handoverMs: 25_000 }),
  'full cluster: stop of all': drawn([7, 12], stopOfAll, { spreadMs: 400 }),
};

/** These take long, and run only if `--fault` names them. */
export const LARGE_FLEET_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'blue-green 7': exact(7, blueGreen),
  'blue-green 12': exact(12, blueGreen),
  'blue-green 30': exact(30, blueGreen),
  'blue-green 12, after three are ready': exact(12, earlyBlueGreen),
  'blue-green 12, clocks off by an hour': exact(12, blueGreen, { ...HARSH, skewMs: 3_600_000, handoverMs: 25_000 }),
  'stop of 12, overloaded': exact(12, stopOfAll, OVERLOADED),
  'scale 10 to 3': exact(10, anyOrder),
  'scale 10 to 3, overloaded': exact(10, oldestFirst, OVERLOADED),
  'scale 10 to 3, slow writes': exact(10, withSlowWrites(oldestFirst), { ...EASY, spreadMs: 900 }),
  'scale 20 to its 10 spare instances': exact(20, allMembers, { ...EASY, copyMs: 1500 }),
  'scale 30 to 3': exact(30, oldestFirst),
  'crash loop among 12': exact(12, crashingRelease(2000)),
  // All seven older members stop, so the votes return to the old release only after further copies.
  'crash loop among 30': exact(30, crashingRelease(30_000)),
  'failover among 30': exact(30, failover, EASY),
  'stalled voters among 40': exact(40, longElection, EASY),
  'failover among 100': exact(100, failover, EASY),
  'failover among 300': exact(300, failover, EASY),
};
