import type { TraceEvent } from '@lockd/raft';
import type { InjectedFault } from '../simulation.ts';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import { ClusterFaults, type FaultDrawing } from './cluster-faults.ts';
import type { Losses } from './losses.ts';
import { type MemberFaults, SECOND_US } from './member-faults.ts';
import { OlderCopies } from './older-copies.ts';
import type { SimContext, SimNode } from './sim-node.ts';

/**
 * The kinds of faults in the Raft simulation. Each has a case in `#inject`. A fault must use only its own random stream
 * (`chance`) and call `FaultInjector.struck` when it takes effect, so that shrinking can omit it. Lasting effects are
 * undone through `FaultInjector.later`. A fault that destroys data checks `Losses.canLose` first.
 */
export const FAULTS: readonly string[] = [
  'isolation',
  'one-way cut',
  'halves',
  'ring',
  'bridge',
  'closed link',
  'closed link that cannot be dialled',
  'kill',
  'loss of power',
  'kill of the leader',
  'loss of power at the leader',
  'minority down',
  'all down at once',
  'pause',
  'event-loop stall',
  'leader wakes up out of reach',
  'disk stall',
  'slow disk',
  'write error',
  'full disk',
  'lossy network',
  'duplicating network',
  'reordering network',
  'slow network',
  'leadership transfer',
  'membership change',
  'restart',
  'bit rot',
  'wiped directory',
  'rolled-back directory',
];

/** Extra message delay, in microseconds, for faults that need responses to be in flight. */
const SLOW_US = 80_000;

/** Injects random faults into the Raft simulation. Each fault ends after its duration, or when `heal()` is called. */
export class Faults {
  readonly #context: SimContext;
  readonly #nodes: readonly SimNode[];
  readonly #cluster: ClusterFaults<SimNode>;
  readonly #injector: FaultInjector;
  readonly #members: MemberFaults<SimNode>;
  readonly #olderCopies: OlderCopies;

  constructor(context: SimContext, nodes: readonly SimNode[], drawing: FaultDrawing) {
    this.#context = context;
    this.#nodes = nodes;
    const cluster = new ClusterFaults(context, nodes, context.profile, FAULTS, drawing, {
      replaced: (node) => this.#olderCopies.replaced(node),
      added: () => undefined,
      tended: () => undefined,
    });
    this.#cluster = cluster;
    this.#injector = cluster.injector;
    this.#members = cluster.members;
    this.#olderCopies = new OlderCopies(context, cluster.injector, cluster.members, cluster.losses, nodes);
  }

  /** The injected faults, in order. */
  get injectedFaults(): readonly InjectedFault[] {
    return this.#cluster.cameAbout;
  }

  get losses(): Losses<SimNode> {
    return this.#cluster.losses;
  }

  start(): void {
    this.#cluster.start((drawn) => this.#inject(drawn));
  }

  /** Ends all active faults, and stops injecting new ones. */
  heal(): void {
    this.#injector.end();
    this.#context.network.cuts.mendAll();
  }

  /**
   * Marks members as lost if the cluster rejects their new data directory, so that the simulated operator removes and
   * re-adds them.
   */
  tend(): void {
    this.#cluster.membership.tend();
  }

  /**
   * Breaks the node for the rest of the run in the way that `how` names. Returns false for network faults, which the
   * caller must inject itself.
   */
  leave(node: SimNode, how: string): boolean {
    this.#context.counters.add(`left ${how}`);
    return this.#members.leave(node, how);
  }

  /** Sometimes injects a fault into a node right after a critical Raft event, such as a vote or an election win. */
  onTransition(node: SimNode, event: TraceEvent): void {
    const { ambushPerMille } = this.#context.profile;
    if (ambushPerMille === 0) return;
    const occasion = occasionOf(event);
    if (occasion === undefined) return;
    const drawn = this.#injector.ambush(node.id, occasion, ambushPerMille);
    if (drawn === undefined) return;
    const { name, chance } = drawn;
    const what = chance.pick(['kill', 'power', 'power', 'pause', 'isolate', 'mute', 'disk']);
    const { process } = node;
    this.#context.world.in(chance.pick([0, 0, 200, 1_000, 5_000, 20_000]), () => {
      if (node.process !== process || this.#injector.isOver) return;
      this.#injector.struck({ name, fault: `ambush: ${what}` });
      if (what === 'kill') this.#members.crash(node, false, chance.pick([1_000, 20_000, SECOND_US]));
      else if (what === 'power') this.#members.crash(node, true, chance.pick([1_000, 20_000, SECOND_US]));
      else if (what === 'pause') this.#members.pause(node, chance.between(100_000, 2 * SECOND_US));
      else if (what === 'isolate') this.#isolate(node, chance.between(100_000, 3 * SECOND_US));
      else if (what === 'mute') this.#mute(node, chance.between(100_000, 3 * SECOND_US));
      else this.#members.stallDisk(node, chance.between(20_000, SECOND_US));
    });
  }

  #inject(drawn: Drawn): void {
    const { fault, chance } = drawn;
    const { network } = this.#context;
    const up = this.#nodes.filter((node) => node.isUp);
    const node = chance.pick(this.#nodes);
    const running = up.length > 0 ? chance.pick(up) : undefined;
    const leader = up.find((candidate) => candidate.isLeader);
    const lastsUs = chance.pick([50_000, 300_000, SECOND_US, 3 * SECOND_US, 8 * SECOND_US]);
    switch (fault) {
      case 'isolation':
        this.#injector.struck(drawn);
        this.#isolate(chance.oneIn(2) ? (leader ?? node) : node, lastsUs);
        break;
      case 'one-way cut': {
        this.#injector.struck(drawn);
        const others = chance.sample(this.#members.others(node), chance.between(1, this.#nodes.length - 1));
        const isInbound = chance.oneIn(2);
        this.#cutAll(
          others.map((other) => (isInbound ? [other, node] : [node, other])),
          lastsUs,
        );
        break;
      }
      case 'halves': {
        this.#injector.struck(drawn);
        const some = chance.sample(this.#nodes, chance.between(1, this.#nodes.length - 1));
        const rest = this.#nodes.filter((other) => !some.includes(other));
        this.#cutBetween(some, rest, lastsUs);
        break;
      }
      case 'ring': {
        this.#injector.struck(drawn);
        const ring = chance.sample(this.#nodes, this.#nodes.length);
        const pairs: [SimNode, SimNode][] = [];
        ring.forEach((left, position) => {
          ring.forEach((right, other) => {
            const distance = Math.abs(position - other);
            if (distance > 1 && distance < ring.length - 1) pairs.push([left, right]);
          });
        });
        this.#cutAll(pairs, lastsUs);
        break;
      }
      case 'bridge': {
        this.#injector.struck(drawn);
        const [, ...rest] = chance.sample(this.#nodes, this.#nodes.length);
        const half = rest.length >> 1;
        this.#cutBetween(rest.slice(0, half), rest.slice(half), lastsUs);
        break;
      }
      case 'closed link': {
        this.#injector.struck(drawn);
        const other = chance.pick(this.#members.others(node));
        network.close(node.id, other.id);
        break;
      }
      case 'closed link that cannot be dialled': {
        this.#injector.struck(drawn);
        const other = chance.pick(this.#members.others(node));
        network.close(node.id, other.id);
        // Cut the link a moment later, so that the other node first notices that the connection has closed.
        this.#context.world.in(1, () => this.#cutAll([[node, other]], lastsUs));
        break;
      }
      case 'kill':
      case 'loss of power':
        if (running === undefined) return;
        this.#injector.struck(drawn);
        this.#members.crash(running, fault !== 'kill', lastsUs);
        break;
      case 'kill of the leader':
      case 'loss of power at the leader':
        if (leader === undefined) return;
        this.#injector.struck(drawn);
        this.#members.crash(leader, fault !== 'kill of the leader', lastsUs);
        break;
      case 'minority down': {
        this.#injector.struck(drawn);
        const some = chance.sample(this.#nodes, Math.max(1, (this.#nodes.length - 1) >> 1));
        for (const member of some) this.#members.crash(member, chance.oneIn(2), chance.between(1_000, lastsUs));
        break;
      }
      case 'all down at once':
        this.#injector.struck(drawn);
        for (const member of this.#nodes) this.#members.crash(member, true, chance.between(1_000, SECOND_US));
        break;
      case 'pause':
      case 'event-loop stall':
        if (running === undefined) return;
        this.#injector.struck(drawn);
        this.#members.pause(
          running,
          fault === 'pause' ? chance.between(300_000, 4 * SECOND_US) : chance.between(20_000, 400_000),
        );
        break;
      case 'leader wakes up out of reach':
        if (leader === undefined) return;
        this.#injector.struck(drawn);
        this.#wakesUpOutOfReach(
          leader,
          this.#context.profile.electionTimeoutMs * chance.between(3_000, 6_000),
          lastsUs,
        );
        break;
      case 'disk stall':
        this.#injector.struck(drawn);
        this.#members.stallDisk(chance.oneIn(2) ? (leader ?? node) : node, chance.between(50_000, 3 * SECOND_US));
        break;
      case 'slow disk':
        this.#injector.struck(drawn);
        this.#members.slowDisk(node, chance, lastsUs);
        break;
      case 'write error':
        if (running === undefined) return;
        this.#injector.struck(drawn);
        this.#members.failWrite(running, chance);
        break;
      case 'full disk':
        if (running === undefined) return;
        this.#injector.struck(drawn);
        this.#members.fillDisk(running, chance, lastsUs);
        break;
      case 'lossy network':
        this.#injector.struck(drawn);
        this.#injector.raise(network.shape, 'lossPerMille', chance.pick([50, 200, 500]), lastsUs);
        break;
      case 'duplicating network':
        this.#injector.struck(drawn);
        this.#injector.raise(network.shape, 'duplicatePerMille', chance.pick([200, 700]), lastsUs);
        break;
      case 'reordering network':
        this.#injector.struck(drawn);
        this.#injector.raise(network.shape, 'reorderPerMille', chance.pick([200, 700]), lastsUs);
        break;
      case 'slow network':
        this.#injector.struck(drawn);
        this.#injector.raise(network.shape, 'extraDelayUs', chance.pick([20_000, 200_000, 800_000]), lastsUs);
        break;
      case 'leadership transfer': {
        if (leader === undefined) return;
        this.#injector.struck(drawn);
        const to = chance.oneIn(3) ? undefined : chance.pick(this.#members.others(leader)).id;
        leader.process?.arrive(() => leader.driver?.transferLeadership(to));
        if (chance.oneIn(4)) this.#mute(leader, lastsUs);
        break;
      }
      case 'membership change':
        if (leader !== undefined) this.#cluster.membership.change(leader, drawn);
        break;
      case 'restart':
        if (running?.driver === undefined || running.condition === 'damaged') return;
        this.#injector.struck(drawn);
        running.stop();
        break;
      case 'bit rot':
        this.#cluster.lostData.rot(node, drawn);
        break;
      case 'wiped directory':
        this.#cluster.lostData.wipe(node, drawn);
        break;
      case 'rolled-back directory':
        this.#olderCopies.rollBack(node, drawn);
        break;
      default:
        throw new Error(`unknown fault ${fault}`);
    }
  }

  /**
   * Sets up a stale read: pauses a leader while heartbeat responses are on their way to it, and then partitions it. The
   * other nodes elect a new leader. When the old leader resumes, it receives client requests together with the outdated
   * responses, which wrongly suggest that it still leads.
   */
  #wakesUpOutOfReach(leader: SimNode, sleepsUs: number, lastsUs: number): void {
    const { network, world } = this.#context;
    this.#injector.raise(network.shape, 'extraDelayUs', SLOW_US, 5 * SLOW_US);
    const soon = (run: () => void): void => {
      world.in(SLOW_US, () => {
        if (!this.#injector.isOver && leader.isUp) run();
      });
    };
    // Wait for one message delay, so that heartbeat responses are on their way to the leader when it is paused.
    soon(() => {
      this.#members.pause(leader, sleepsUs);
      soon(() => this.#isolate(leader, sleepsUs + lastsUs));
    });
  }

  // Partitions -----------------------------------------------------------------------------------------------

  #isolate(node: SimNode, lastsUs: number): void {
    this.#cutBetween([node], this.#members.others(node), lastsUs);
  }

  /** Cuts the node's outgoing links only. */
  #mute(node: SimNode, lastsUs: number): void {
    this.#cutAll(
      this.#members.others(node).map((other) => [node, other]),
      lastsUs,
    );
  }

  #cutBetween(some: readonly SimNode[], rest: readonly SimNode[], lastsUs: number): void {
    this.#cutAll(
      some.flatMap((left) =>
        rest.flatMap((right): [SimNode, SimNode][] => [
          [left, right],
          [right, left],
        ]),
      ),
      lastsUs,
    );
  }

  #cutAll(pairs: readonly (readonly [SimNode, SimNode])[], lastsUs: number): void {
    const { network } = this.#context;
    this.#injector.log('cuts', pairs.map(([from, to]) => `${from.id}>${to.id}`).join(' '), pairs.length);
    const mends = pairs.map(([from, to]) => network.cuts.cut(from.id, to.id));
    this.#injector.later(lastsUs, () => {
      for (const mend of mends) mend();
    });
  }
}

/**
 * Returns a short name for a critical Raft event, after which a fault may be injected. `undefined` for other events.
 */
function occasionOf(event: TraceEvent): string | undefined {
  switch (event.type) {
    case 'role':
      if (event.state.role === 'leader') return 'leads';
      return event.state.role === 'candidate' ? 'stands' : undefined;
    case 'snapshot':
      return 'snapshot';
    case 'configuration':
      return 'members';
    case 'send':
      if (event.message.type === 'timeout-now') return 'hands-over';
      return event.message.type === 'vote-response' && event.message.granted && !event.message.preVote
        ? 'votes'
        : undefined;
    case 'commit':
      return event.state.role === 'leader' && event.state.commitIndex % 32 === 0 ? 'commits' : undefined;
    default:
      return undefined;
  }
}
