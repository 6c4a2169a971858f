import { membersOf, type NodeId, nodeId } from '@lockd/raft';
import { Chance, type World } from '@lockd/raft/testing';
import { clientUrlOf, Internet } from 'lockd/service';
import { Collector } from '../../jepsen/collector.ts';
import { judgeRun } from '../../jepsen/run-checks.ts';
import { WORKLOADS, type WorkloadName } from '../../workload/messages.ts';
import { RaftChecker } from '../raft/checker.ts';
import { drawCore, NOT_JUDGED } from '../raft/core.ts';
import { describe } from '../raft/member.ts';
import type { InjectedFault, Limits, Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import type { Counters } from '../world/counters.ts';
import { FencedAccount } from '../world/fenced-account.ts';
import { Founding } from '../world/founding.ts';
import { activeNoise, limited } from '../world/noise.ts';
import { type Run, type RunParts, runOnce } from '../world/run.ts';
import type { Trace } from '../world/trace.ts';
import { requirePassed } from '../world/verdicts.ts';
import { Violation } from '../world/violation.ts';
import { Beliefs } from './beliefs.ts';
import { BoundClient } from './bound-client.ts';
import { CrowdClient } from './crowd-client.ts';
import { FollowerClients } from './follower-clients.ts';
import { LogEffects } from './log-effects.ts';
import { LogTrace } from './log-trace.ts';
import { KeyedClaims } from './mixed/keyed-claims.ts';
import { LatchBook } from './mixed/latch-book.ts';
import { CLOCKS_CORRECTED, LEADER_LIMITED, SERVICE_FAULTS, ServiceNemesis } from './nemesis.ts';
import type { OutcomeCheck } from './outcome-check.ts';
import { OverlappingCalls } from './overlapping-calls.ts';
import { CORRECTION_PPM, drawServiceProfile, SERVICE_NOISE, type ServiceProfile, WAITER_RESET } from './profile.ts';
import { RawClient } from './raw-client.ts';
import { relaxed } from './relaxed.ts';
import { type NodeContext, ServiceNode } from './service-node.ts';
import { SimClient } from './sim-client.ts';
import { lowerBounds } from './small-bounds.ts';
import { Truth } from './truth.ts';
import { Versions } from './versions.ts';

/** The recovery phase: how long clients continue after a quorum was healed. */
const RECOVERY_PHASE_US = 4_000_000;
/** The longest time for which a fault, including its aftereffects, can disturb the service. */
const LONGEST_FAULT_US = 20_000_000;
/** The longest `wait` option that any workload uses. */
const LONGEST_WAIT_MS = 20_000;
/** How long a cancel may take to arrive when there is a quorum. */
const LONGEST_CANCEL_US = 60_000_000;
/** After a quorum is healed, it must serve requests again within this many election timeouts. */
const LIVENESS_TIMEOUTS = 40;
const MIN_OPERATIONS = 200;
/** After this idle time, no work may still be pending on any node. */
const QUIET_US = 20_000_000;

/** The workloads of the simulator. The two that need the external data store run only with real processes. */
const LANE_NAMES: readonly WorkloadName[] = WORKLOADS.filter((name) => name !== 'fenced' && name !== 'unfenced');

/** Runs a whole cluster with its clients from one seed. */
export function simulateService(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  const { seed, limits = {} } = request;
  const drawn = drawServiceProfile(seed, SERVICE_FAULTS, request.nodes);
  const profile = limited(drawn, SERVICE_NOISE, request);
  const noise = activeNoise(profile, SERVICE_NOISE);
  return runOnce(request, print, { ...profile, noise }, (parts) => new ServiceSimulation(seed, parts, profile, limits));
}

class ServiceSimulation implements Run {
  readonly #world: World;
  readonly #trace: Trace;
  readonly #counters: Counters;
  readonly #profile: ServiceProfile;
  readonly #chance: Chance;
  readonly #checker = new RaftChecker();
  readonly #internet: Internet;
  readonly #collector = new Collector();
  readonly #beliefs: Beliefs;
  readonly #truth: Truth;
  readonly #effects: LogEffects;
  readonly #outcomes: OutcomeCheck[] = [];
  readonly #nodes: readonly ServiceNode[];
  readonly #versions: Versions;
  readonly #founding: Founding;
  readonly #clients: readonly SimClient[];
  readonly #raw: RawClient;
  readonly #crowd: CrowdClient;
  readonly #atFollowers: FollowerClients;
  readonly #bound: readonly BoundClient[];
  readonly #overlapping: readonly OverlappingCalls[];
  readonly #nemesis: ServiceNemesis;
  /**
   * Whether shrinking has left the run's length and clients intact. Only then is a minimum number of operations
   * required.
   */
  readonly #isWhole: boolean;
  readonly #restoreBounds: () => void;
  readonly #leadersSinceNs: number[] = [];
  #healedNs = 0;

  constructor(seed: number, { world, trace, counters }: RunParts, profile: ServiceProfile, limits: Limits) {
    this.#restoreBounds = lowerBounds(profile.smallBounds);
    this.#isWhole = limits.untilMs === undefined && limits.clients === undefined;
    this.#world = world;
    this.#trace = trace;
    this.#counters = counters;
    this.#profile = profile;
    this.#chance = Chance.of(seed, 'service end');
    const internet = new Internet(world, Chance.of(seed, 'internet'), profile.streams, counters);
    this.#internet = internet;
    const checker = this.#checker;
    this.#beliefs = new Beliefs(
      world,
      profile,
      () => this.#clients,
      () => this.#truth,
    );
    this.#effects = new LogEffects(world);
    this.#truth = new Truth(new LogTrace(world, trace, this.#beliefs), counters, this.#effects);
    this.#versions = new Versions(world, Chance.of(seed, 'service versions'), profile.isUpgrade);
    this.#founding = new Founding(seed, world, counters);
    const nodes: NodeContext = {
      world,
      trace,
      counters,
      internet,
      checker,
      truth: this.#truth,
      versions: this.#versions,
      profile,
      founding: this.#founding,
      diskChance: Chance.of(seed, 'service disk'),
      clockChance: Chance.of(seed, 'service clocks'),
      nodeChance: Chance.of(seed, 'service nodes'),
      onTransition: (node, event) => {
        if (event.type === 'role' && event.state.role === 'leader') this.#leadersSinceNs.push(world.nowUs * 1000);
        this.#nemesis.onTransition(node, event);
      },
      onExpiryStored: (node, session) => this.#nemesis.onExpiryStored(node, session),
      onOldExpiries: (node) => this.#nemesis.onOldExpiries(node),
    };
    const members = Array.from({ length: profile.nodes }, (_, position): NodeId => nodeId(`n${position + 1}`));
    const spares = Array.from(
      { length: profile.spares },
      (_, position): NodeId => nodeId(`n${profile.nodes + position + 1}`),
    );
    const all = [...members, ...spares];
    this.#nodes = all.map((id) => new ServiceNode(id, members, nodes));
    const lanes = Chance.of(seed, 'service lanes');
    const kinds = lanes.sample(LANE_NAMES, lanes.between(3, LANE_NAMES.length));
    const latches = new LatchBook();
    const keyedClaims = new KeyedClaims();
    const account = new FencedAccount('account');
    const endpoints = all.map(clientUrlOf);
    this.#clients = Array.from(
      { length: profile.clients },
      (_, position) =>
        new SimClient(`c${position + 1}`, lanes.split(`c${position + 1}`).sample(kinds, profile.lanesPerClient), {
          seed,
          world,
          trace,
          counters,
          internet,
          profile,
          collector: this.#collector,
          endpoints,
          latches,
          keyedClaims,
          account,
          truth: this.#truth,
          outcomes: this.#outcomes,
          onReceived: (client) => this.#beliefs.received(client),
          onWait: (client, waitMs, isWaiting) => this.#nemesis.onWait(client, waitMs, isWaiting),
        }),
    );
    const lone = { seed, world, counters, internet, ttlMs: profile.ttlMs, outcomes: this.#outcomes };
    this.#raw = new RawClient('r1', { ...lone, nodes: all });
    this.#crowd = new CrowdClient('m1', { ...lone, nodes: all, truth: this.#truth });
    this.#atFollowers = new FollowerClients('f1', { ...lone, nodes: all, truth: this.#truth });
    this.#bound = ['b1', 'b2'].map((host) => new BoundClient(host, { ...lone, endpoints }));
    const { electionTimeoutMs } = profile;
    this.#overlapping = (profile.faults.has(WAITER_RESET) ? endpoints : []).map(
      (endpoint, position) => new OverlappingCalls(`o${position + 1}`, { ...lone, endpoint, electionTimeoutMs }),
    );
    this.#nemesis = new ServiceNemesis(
      { world, trace, counters, checker, internet, profile },
      this.#nodes,
      this.#clients,
      this.#crowd,
      this.#atFollowers,
      { chance: Chance.of(seed, 'service faults'), ambushChance: Chance.of(seed, 'service ambushes'), limits },
    );
    checker.founded();
  }

  /** The fault phase: the cluster bootstraps, clients work, and faults are injected. */
  async chaos(lastsUs: number): Promise<void> {
    for (const node of this.#nodes) this.#world.in(this.#chance.below(200_000), () => node.start());
    this.#founding.disturb(this.#nodes);
    for (const client of this.#clients) this.#world.in(this.#chance.below(1_000_000), () => client.start());
    this.#world.in(1_500_000, () => this.#raw.start());
    for (const client of [...this.#bound, ...this.#overlapping]) this.#world.in(1_000_000, () => client.start());
    this.#nemesis.start();
    this.#versions.start(this.#nodes);
    await this.#world.run(lastsUs);
    // If the clients have made too few requests, let them continue after the faults have ended.
    for (let more = 0; more < 40 && this.#isWhole && this.#asked < MIN_OPERATIONS; more += 1)
      await this.#world.run(this.#world.nowUs + RECOVERY_PHASE_US);
  }

  get injectedFaults(): readonly InjectedFault[] {
    return this.#nemesis.injectedFaults;
  }

  async conclude(): Promise<void> {
    const core = drawCore(this.#nodes, this.#nemesis.losses, this.#checker, this.#chance);
    if (core !== undefined) await this.#liveness(core);
    else {
      this.#counters.add(NOT_JUDGED);
      this.#trace.event(this.#world.nowUs, 'nemesis', 'has destroyed more than a cluster can lose');
    }
    for (const node of this.#nodes) node.takeCounters();
    for (const check of this.#outcomes) {
      this.#counters.add('judged: true outcomes', check.deniedCount);
      check.judge(this.#effects);
    }
    this.#judge(core !== undefined);
  }

  /**
   * Checks liveness. Heals a quorum, leaves all other nodes broken, and removes some clients for good. The remaining
   * clients must be served, and the locks of the removed ones must come free.
   */
  async #liveness(core: readonly ServiceNode[]): Promise<void> {
    const { electionTimeoutMs, ttlMs, streams } = this.#profile;
    const rest = this.#nodes.filter((node) => !core.includes(node));
    const gone = this.#clients.filter((_client, position) => position > 0 && this.#chance.oneIn(3));
    const left = this.#clients.filter((client) => !gone.includes(client));
    this.#nemesis.heal();
    this.#healedNs = this.#world.nowUs * 1000;
    this.#trace.event(
      this.#world.nowUs,
      'nemesis',
      'heals',
      () =>
        `${core.map((node) => node.id).join(' ')} ${left.map((client) => client.host).join(' ')}; the others stay broken`,
      core.length,
    );
    // End all network delays, so that sessions can expire. With only a quorum running, a long delay would cause a
    // leader change, and each new leader restarts the TTL of every session.
    Object.assign(this.#internet.shape, { extraDelayUs: 0, retransmitPerMille: 0 });
    const tend = (): void => {
      this.#nemesis.tend();
      this.#world.in(500_000, tend);
    };
    tend();
    for (const node of rest)
      this.#nemesis.leave(node, this.#chance.pick(['dead', 'dark', 'cut off', 'mute', 'frozen']));
    for (const client of gone) this.#nemesis.vanish(client, this.#chance.pick(['dead', 'dark', 'cut off', 'frozen']));
    this.#versions.finish(core);
    for (const node of core) {
      node.process?.wakeUp();
      if (!node.isUp) node.start();
    }
    for (const client of left) {
      client.wakeUp();
      if (!client.isUp) client.start();
    }
    const serveMs = LIVENESS_TIMEOUTS * (2 * electionTimeoutMs + streams.maxDelayUs / 250) + 4_000;
    await this.#world.run(this.#world.nowUs + RECOVERY_PHASE_US);
    for (const client of left) client.finish();
    this.#raw.finish();
    this.#crowd.finish();
    this.#atFollowers.finish();
    for (const client of [...this.#bound, ...this.#overlapping]) client.finish();
    const boundMs = serveMs + LONGEST_WAIT_MS + 2 * ttlMs;
    const areDone = (): boolean => left.every((client) => client.isDone);
    await this.#world.run(this.#world.nowUs + boundMs * 1000, areDone);
    if (!areDone())
      throw new Violation(
        'liveness',
        `${left
          .filter((client) => !client.isDone)
          .map((client) => client.name)
          .join(', ')} still waits for an answer ${boundMs} ms after a quorum was healed: ${describe(core)}`,
      );
    // Allow two more TTLs, because the last leader change may have restarted the TTL of the removed clients' sessions.
    const freedMs = serveMs + 2 * ttlMs;
    const isFree = (): boolean => {
      const { sessions, held, waiting } = this.#truth.table.counters();
      return sessions + held + waiting === 0;
    };
    await this.#world.run(this.#world.nowUs + freedMs * 1000, isFree);
    if (!isFree())
      throw new Violation(
        'expiry upper bound',
        `${JSON.stringify(this.#truth.table.counters())} ${freedMs} ms after everybody has left`,
      );
    await this.#quiet(core);
  }

  /** Checks that nothing is pending once the cluster is idle. Anything still counted then is a leak. */
  async #quiet(core: readonly ServiceNode[]): Promise<void> {
    // Bytes for a node that stays broken can never be delivered.
    const undeliverable = this.#nodes.filter((node) => !core.includes(node)).map(({ id }) => `bytes for ${id}`);
    const left = (): string[] =>
      core.flatMap((node) => {
        if (node.condition !== 'serving' || node.service === undefined) return [];
        const stuck = this.#isShutOut(node) ? ['entries', 'ends of connections'] : undeliverable;
        return Object.entries(node.service.underWay())
          .filter(([what, count]) => count !== 0 && !stuck.includes(what))
          .map(([what, count]) => `${node.id} has ${count} ${what}`);
      });
    await this.#world.run(this.#world.nowUs + QUIET_US, () => left().length === 0);
    if (left().length > 0)
      throw new Violation(
        'nothing stays under way',
        `${left().join(', ')} ${QUIET_US / 1000} ms after the last lock was free`,
      );
  }

  /**
   * A member that was removed before its data directory was registered is refused as unknown, not as removed. It must
   * report that refusal, but no leader will commit its entries or its detaches. The same holds for a learner that met
   * a copy of the only voter before its own demotion, and so refuses the original.
   */
  #isShutOut({ id, driver, supersededPeers }: ServiceNode): boolean {
    const { configuration } = this.#checker;
    if (configuration === undefined) return false;
    if (!membersOf(configuration).includes(id)) return driver?.conditionReason() !== undefined;
    const { voters } = configuration;
    return voters.length === 1 && driver?.status().leader === undefined && supersededPeers.has(voters[0] as string);
  }

  /** Checks the history of all clients with the same checkers as the tests with real processes. */
  #judge(isServed: boolean): void {
    for (const client of this.#clients) if (!client.isDone) this.#collector.died(client.name);
    this.#collector.completeThefts();
    const { lines } = this.#collector;
    const { ttlMs } = this.#profile;
    const areCorrected = this.injectedFaults.some(({ what }) => what === CLOCKS_CORRECTED);
    const driftPpm = areCorrected ? CORRECTION_PPM : this.#profile.driftPpm;
    for (const [at, line] of lines.entries()) lines[at] = relaxed(line, driftPpm, 2 * ttlMs * 1e6);
    this.#counters.add('beliefs checked', this.#beliefs.checked);
    this.#counters.add('answered operations', this.#collector.operationCount);
    const verdicts = judgeRun({
      collector: this.#collector,
      // The trace counts from 0.
      originNs: 0,
      expiry: {
        ttlNs: ttlMs * 1e6,
        leadersSinceNs: this.#leadersSinceNs,
        exemptions: [
          ...this.injectedFaults
            .filter(({ what }) => what !== CLOCKS_CORRECTED && what !== LEADER_LIMITED)
            .map(({ atUs }) => ({ fromNs: 1000 * atUs, toNs: 1000 * (atUs + LONGEST_FAULT_US) })),
          { fromNs: this.#healedNs, toNs: this.#healedNs + 1000 * RECOVERY_PHASE_US },
        ],
      },
      // A cancellation cannot be committed without a quorum, which may be missing until the faults end.
      settleNs: this.#healedNs + 1000 * (RECOVERY_PHASE_US + LONGEST_CANCEL_US),
      stored: new Map(),
      frozenUnfencedHolders: 0,
      leftovers: [],
      silentClients: [],
      troubles: [],
    });
    for (const { check, judged } of verdicts) this.#counters.add(`judged: ${check}`, judged);
    requirePassed(verdicts);
    if (isServed && this.#isWhole && this.#asked < MIN_OPERATIONS)
      throw new Violation('enough happens', `clients asked ${this.#asked} times, and ${MIN_OPERATIONS} are the least`);
  }

  get #asked(): number {
    return this.#counters.get('client operations');
  }

  /** Ends the run, and frees its memory. */
  abandon(): void {
    for (const client of this.#clients) client.abandon();
    this.#restoreBounds();
  }
}
