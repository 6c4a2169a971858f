import { isMember, type NodeId, nodeId } from '@lockd/raft';
import type { PeerPayload } from '@lockd/raft/node';
import { Chance, type World } from '@lockd/raft/testing';
import type { InjectedFault, Limits, Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import type { Counters } from '../world/counters.ts';
import { Founding } from '../world/founding.ts';
import { Network } from '../world/network.ts';
import { activeNoise, limited } from '../world/noise.ts';
import { type Run, type RunParts, runOnce } from '../world/run.ts';
import type { Trace } from '../world/trace.ts';
import { Violation } from '../world/violation.ts';
import { RaftChecker } from './checker.ts';
import { Clients } from './clients.ts';
import { drawCore, NOT_JUDGED } from './core.ts';
import { FAULTS, Faults } from './faults.ts';
import { describe } from './member.ts';
import { drawProfile, type Profile, RAFT_NOISE } from './profile.ts';
import { type SimContext, SimNode } from './sim-node.ts';

/** After a quorum is healed, it must serve requests again within this many election timeouts. */
const LIVENESS_TIMEOUTS = 40;

/** Runs a whole Raft cluster from one seed. */
export function simulateRaft(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  const { seed, limits = {} } = request;
  const profile = limited(drawProfile(Chance.of(seed, 'profile'), FAULTS, request.nodes), RAFT_NOISE, request);
  // Determine the background noise before the run, because faults modify the profile's network settings.
  const noise = activeNoise(profile, RAFT_NOISE);
  return runOnce(request, print, { ...profile, noise }, (parts) => new RaftSimulation(seed, parts, profile, limits));
}

class RaftSimulation implements Run {
  readonly #world: World;
  readonly #trace: Trace;
  readonly #counters: Counters;
  readonly #checker = new RaftChecker();
  readonly #context: SimContext;
  readonly #nodes: SimNode[];
  readonly #clients: Clients;
  readonly #faults: Faults;
  readonly #chance: Chance;

  constructor(seed: number, { world, trace, counters }: RunParts, profile: Profile, limits: Limits) {
    this.#world = world;
    this.#trace = trace;
    this.#counters = counters;
    this.#chance = Chance.of(seed, 'end');
    const network = new Network<PeerPayload>(world, Chance.of(seed, 'network'), profile.network, counters);
    this.#context = {
      world,
      trace,
      counters,
      network,
      checker: this.#checker,
      profile,
      founding: new Founding(seed, world, counters),
      diskChance: Chance.of(seed, 'disk'),
      clockChance: Chance.of(seed, 'clocks'),
      nodeChance: Chance.of(seed, 'nodes'),
      isUnderLoad: () => this.#clients.waiting > 0,
      onTransition: (node, event) => this.#faults.onTransition(node, event),
    };
    const names = (from: number, count: number): NodeId[] =>
      Array.from({ length: count }, (_, position) => nodeId(`n${from + position}`));
    const members = names(1, profile.nodes);
    const spares = names(profile.nodes + 1, profile.spares);
    this.#nodes = [
      ...members.map((id) => new SimNode(id, members, this.#context)),
      ...spares.map((id) => new SimNode(id, members, this.#context)),
    ];
    this.#clients = new Clients({
      world,
      trace,
      counters,
      checker: this.#checker,
      chance: Chance.of(seed, 'workload'),
      profile,
      nodes: () => this.#nodes,
    });
    this.#faults = new Faults(this.#context, this.#nodes, {
      chance: Chance.of(seed, 'faults'),
      ambushChance: Chance.of(seed, 'ambushes'),
      limits,
    });
    this.#checker.founded();
  }

  /** The injected faults, in order. */
  get injectedFaults(): readonly InjectedFault[] {
    return this.#faults.injectedFaults;
  }

  abandon(): void {}

  /** The fault phase: the cluster bootstraps, clients work, and faults are injected. */
  async chaos(untilUs: number): Promise<void> {
    for (const node of this.#nodes) this.#world.in(this.#chance.below(200_000), () => node.start());
    this.#context.founding.disturb(this.#nodes);
    this.#clients.start();
    this.#faults.start();
    await this.#world.run(untilUs);
    this.#counters.add('writes acknowledged', this.#clients.writesDone);
    this.#counters.add('reads answered', this.#clients.readsDone);
  }

  /**
   * Checks liveness: heals only a quorum, which must then serve requests and catch up within a time limit. The other
   * nodes stay broken, because healing them could hide a cluster that waits for them forever.
   */
  async conclude(): Promise<void> {
    const core = drawCore(this.#nodes, this.#faults.losses, this.#checker, this.#chance);
    if (core === undefined) {
      this.#counters.add(NOT_JUDGED, 1);
      this.#trace.event(this.#world.nowUs, 'nemesis', 'has destroyed more than a cluster can lose');
      return;
    }
    const rest = this.#nodes.filter((node) => !core.includes(node));
    this.#faults.heal();
    this.#trace.event(
      this.#world.nowUs,
      'nemesis',
      'heals',
      () => `${core.map((node) => node.id).join(' ')}; ${rest.map((node) => node.id).join(' ')} stay broken`,
      core.length,
    );
    this.#startRecoveryPhase(core);
    const tend = (): void => {
      this.#faults.tend();
      this.#world.in(500_000, tend);
    };
    tend();
    const ways = ['dead', 'cut off', 'deaf', 'mute', 'frozen', 'half deaf', 'stuck disk'];
    for (const node of rest) this.#breakForGood(node, core, this.#chance.pick(ways));
    for (const node of core) {
      node.process?.wakeUp();
      if (!node.isUp) node.start();
    }
    const { electionTimeoutMs, network } = this.#context.profile;
    const boundUs = LIVENESS_TIMEOUTS * (2_000 * electionTimeoutMs + 4 * network.maxDelayUs) + 4_000_000;
    this.#clients.askForBoth();
    const before = { writes: this.#clients.writesDone, reads: this.#clients.readsDone };
    const startUs = this.#world.nowUs;
    await this.#world.run(
      startUs + boundUs,
      () => this.#clients.writesDone > before.writes + 2 && this.#clients.readsDone > before.reads + 1,
    );
    if (this.#clients.writesDone <= before.writes + 2 || this.#clients.readsDone <= before.reads + 1)
      throw new Violation(
        'liveness',
        `no service ${Math.floor(boundUs / 1000)} ms after a quorum was healed: ${describe(core)}`,
      );
    this.#clients.close();
    const target = this.#clients.floor;
    const isConverged = (): boolean =>
      core.every(
        (node) => this.#isBystander(node) || !this.#isHeard(node) || (node.machine?.state.index ?? 0) >= target,
      );
    await this.#world.run(this.#world.nowUs + boundUs, isConverged);
    if (!isConverged())
      throw new Violation('liveness', `not everyone has caught up with index ${target} in time: ${describe(core)}`);
    for (const node of core) {
      if (
        !this.#isBystander(node) &&
        this.#isHeard(node) &&
        !this.#checker.hasAll(node.id, Math.min(target, node.status?.stableIndex ?? 0))
      )
        throw new Violation('durability', `${node.id} has caught up, but its disk lacks committed entries`);
    }
  }

  /** Whether the node need not catch up: it is not a member, or its data is lost. */
  #isBystander(node: SimNode): boolean {
    if (this.#faults.losses.lost.has(node)) return true;
    const { configuration } = this.#checker;
    return configuration === undefined || !isMember(configuration, node.id);
  }

  /**
   * Whether the node's messages reach every node that is leader. A leader that cannot hear this node may still serve
   * clients, but cannot bring the node up to date.
   */
  #isHeard(node: SimNode): boolean {
    const { network } = this.#context;
    return this.#nodes.every((leader) => !leader.isLeader || !network.cuts.has(node.id, leader.id));
  }

  #startRecoveryPhase(core: readonly SimNode[]): void {
    const { shape } = this.#context.network;
    shape.lossPerMille = 0;
    shape.duplicatePerMille = 0;
    shape.reorderPerMille = 0;
    shape.extraDelayUs = 0;
    for (const node of core) node.diskFactor = 1;
  }

  #breakForGood(node: SimNode, core: readonly SimNode[], how: string): void {
    const { cuts } = this.#context.network;
    if (this.#faults.leave(node, how)) return;
    core.forEach((other, position) => {
      if (how !== 'mute' && (how !== 'half deaf' || position % 2 === 0)) cuts.cut(other.id, node.id);
      if (how === 'cut off' || how === 'mute') cuts.cut(node.id, other.id);
    });
  }
}
