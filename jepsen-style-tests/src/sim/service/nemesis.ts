import { membersOf, type NodeId, type TraceEvent } from '@lockd/raft';
import type { Chance } from '@lockd/raft/testing';
import { clientUrlOf, LATEST_LEVEL, peerAddressOf } from 'lockd/service';
import { ClusterFaults, type FaultDrawing } from '../raft/cluster-faults.ts';
import type { Losses } from '../raft/losses.ts';
import { type MemberFaults, SECOND_US } from '../raft/member-faults.ts';
import type { InjectedFault } from '../simulation.ts';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import { ClientFaults } from './client-faults.ts';
import { Copies } from './copies.ts';
import type { CrowdClient } from './crowd-client.ts';
import type { FollowerClients } from './follower-clients.ts';
import { COPIES, CORRECTION_PPM, LONG_STALLS, WAITER_RESET } from './profile.ts';
import type { NemesisContext, ServiceNode } from './service-node.ts';
import type { SimClient } from './sim-client.ts';
import { StreamCuts } from './stream-cuts.ts';

/**
 * The names of two faults that, unlike all others, do not excuse a late lease expiry. Leases must expire in time even
 * while clocks are being slewed, or while the leader is CPU-throttled.
 */
export const CLOCKS_CORRECTED = 'clocks corrected by a twelfth';
export const LEADER_LIMITED = 'leader with a CPU limit';

const SCHEDULED_FAULTS: readonly string[] = [
  'node isolated',
  'node isolated with its clients',
  'node mute',
  'halves',
  'links between nodes closed',
  'node killed',
  'node without power',
  'leader killed',
  'leader without power',
  'all nodes down at once',
  'node paused',
  'leader stalled beyond the TTL',
  'node suspended',
  'disk stalled',
  'all disks stalled',
  'slow disk',
  'write error',
  'full disk',
  'membership change',
  'bit rot',
  'wiped directory',
  'segments lost',
  'slow network',
  'leadership handed over',
  'node restarted',
  'client cut off',
  'client hears nobody',
  'client is not heard',
  'client hears late, and is not heard then',
  'client connections closed',
  'client refused',
  'client stalled',
  'client stalled beyond the TTL',
  'client wakes up at the last moment',
  'client behind a follower that is not heard',
  'client suspended',
  'client killed',
  'client without power',
  'client wall clock set',
  'crowd of acquires',
  COPIES,
  CLOCKS_CORRECTED,
  LEADER_LIMITED,
  ...Object.values(LONG_STALLS),
];

export const SERVICE_FAULTS: readonly string[] = [...SCHEDULED_FAULTS, WAITER_RESET];

/** How clocks are corrected: not at all, slowed down, or sped up. */
const CORRECTIONS_PPM: readonly number[] = [0, -CORRECTION_PPM, CORRECTION_PPM];

/**
 * Injects random faults into nodes, clients and their links. Each fault ends after its duration, or when `heal()` is
 * called.
 */
export class ServiceNemesis {
  readonly #context: NemesisContext;
  readonly #nodes: readonly ServiceNode[];
  readonly #clients: readonly SimClient[];
  readonly #crowd: CrowdClient;
  readonly #atFollowers: FollowerClients;
  readonly #cluster: ClusterFaults<ServiceNode>;
  readonly #injector: FaultInjector;
  readonly #members: MemberFaults<ServiceNode>;
  readonly #cuts: StreamCuts;
  readonly #clientFaults: ClientFaults;
  readonly #copies: Copies;

  constructor(
    context: NemesisContext,
    nodes: readonly ServiceNode[],
    clients: readonly SimClient[],
    crowd: CrowdClient,
    atFollowers: FollowerClients,
    drawing: FaultDrawing,
  ) {
    this.#context = context;
    this.#nodes = nodes;
    this.#clients = clients;
    this.#crowd = crowd;
    this.#atFollowers = atFollowers;
    const cluster = new ClusterFaults(context, nodes, context.profile, SCHEDULED_FAULTS, drawing, {
      replaced: () => undefined,
      added: giveAddress,
      tended: (leader) => this.#giveAddresses(leader),
    });
    this.#cluster = cluster;
    this.#injector = cluster.injector;
    this.#members = cluster.members;
    this.#cuts = new StreamCuts(context.internet, cluster.injector);
    this.#clientFaults = new ClientFaults(context, cluster.injector, this.#cuts, cluster.members, nodes);
    const founders = nodes.slice(0, context.profile.nodes).map(({ id }) => id);
    this.#copies = new Copies(context, cluster.injector, founders);
  }

  /** The injected faults, in order. */
  get injectedFaults(): readonly InjectedFault[] {
    return this.#cluster.cameAbout;
  }

  get losses(): Losses<ServiceNode> {
    return this.#cluster.losses;
  }

  start(): void {
    this.#cluster.start((drawn) => this.#inject(drawn));
  }

  /** Ends all active faults, and stops injecting new ones. */
  heal(): void {
    this.#injector.end();
    this.#context.internet.mendAll();
  }

  /**
   * Marks members as lost if the cluster rejects their new data directory, so that the simulated operator removes and
   * re-adds them.
   */
  tend(): void {
    this.#cluster.membership.tend();
  }

  /** Breaks the node for the rest of the run. It is not restarted. */
  leave(node: ServiceNode, how: string): void {
    const { counters, internet } = this.#context;
    counters.add(`left ${how}`);
    this.#members.holdDown(node);
    if (this.#members.leave(node, how)) return;
    for (const host of this.#hosts()) {
      if (host === node.id) continue;
      internet.cut(node.id, host);
      if (how === 'cut off') internet.cut(host, node.id);
    }
  }

  /** Crashes, freezes or partitions a client for the rest of the run. */
  vanish(client: SimClient, how: string): void {
    this.#clientFaults.vanish(client, how);
  }

  /** Called when a client sends an acquire that may wait. */
  onWait(client: SimClient, waitMs: number, isWaiting: () => boolean): void {
    this.#clientFaults.resetAroundDeadline(client, waitMs, isWaiting);
  }

  /** Sometimes injects a fault into a node right after it becomes candidate or leader. */
  onTransition(node: ServiceNode, event: TraceEvent): void {
    if (event.type !== 'role' || (event.state.role !== 'leader' && event.state.role !== 'candidate')) return;
    this.#ambush(node, event.state.role, this.#context.profile.ambushPerMille);
    if (event.state.role === 'leader') this.#removeOneVersion(node);
  }

  /**
   * Called when a leader has stored a session's expiry. Sometimes injects a fault, because losing the leader now is
   * likely to expose a bug.
   */
  onExpiryStored(node: ServiceNode, session: number): void {
    if (!node.isLeader) return;
    const client = this.#clients.find((candidate) => candidate.sessionMayEndNs(session) !== undefined);
    if (this.#clientFaults.endDecided(node, client)) return;
    this.#ambush(node, 'end', 3 * this.#context.profile.ambushPerMille, client);
  }

  /**
   * Called when a new leader has uncommitted session expiries of an earlier leader in its log. Sometimes stalls the
   * other nodes' disks, so that those expiries stay undecided for longer.
   */
  onOldExpiries(node: ServiceNode): void {
    this.#clientFaults.oldEndFound();
    const drawn = this.#injector.ambush(node.id, 'old-end', 5 * this.#context.profile.ambushPerMille);
    if (drawn === undefined) return;
    this.#injector.struck({ name: drawn.name, fault: 'ambush: slow quorum' });
    for (const other of this.#members.others(node))
      this.#members.stallDisk(other, drawn.chance.between(50_000, 400_000));
  }

  #ambush(node: ServiceNode, occasion: string, perMille: number, client?: SimClient): void {
    const drawn = this.#injector.ambush(node.id, occasion, perMille);
    if (drawn === undefined) return;
    const { name, chance } = drawn;
    const isAboutClient = client !== undefined && chance.oneIn(2);
    const what = isAboutClient ? 'news' : chance.pick(['kill', 'power', 'pause', 'isolate', 'isolate', 'mute', 'disk']);
    const { process } = node;
    this.#context.world.in(isAboutClient ? 0 : chance.pick([0, 0, 0, 200, 1_000, 5_000]), () => {
      if (node.process !== process || this.#injector.isOver) return;
      this.#injector.struck({ name, fault: `ambush: ${what}` });
      if (what === 'kill') this.#members.crash(node, false, chance.pick([1_000, 20_000, SECOND_US]));
      else if (what === 'power') this.#members.crash(node, true, chance.pick([1_000, 20_000, SECOND_US]));
      else if (what === 'pause') this.#members.pause(node, chance.between(100_000, 3 * SECOND_US));
      else if (what === 'isolate') this.#cutFromNodes(node, 'both', chance.between(100_000, 3 * SECOND_US));
      else if (what === 'news') {
        // Provoke a race: stall the followers' disks and reconnect the client, so that its session renewal arrives
        // after the expiry was proposed but before it is committed.
        for (const other of this.#members.others(node)) this.#members.stallDisk(other, chance.between(50_000, 400_000));
        if (client !== undefined) this.#context.internet.mendHost(client.host);
      } else if (what === 'mute') this.#cutFromNodes(node, 'out', chance.between(100_000, 3 * SECOND_US));
      else this.#members.stallDisk(node, chance.between(20_000, SECOND_US));
    });
  }

  /**
   * Sometimes ends an upgrade or a rollback by removing the members of one version, mostly that of the new leader. Slow
   * disks prolong the change, so that the leader checks the cluster level during it.
   */
  #removeOneVersion(leader: ServiceNode): void {
    const { profile, world } = this.#context;
    if (!profile.faults.has('membership change') || this.#nodes.every(({ level }) => level === leader.level)) return;
    // Only a leader of the later version can raise the level.
    const drawn = this.#injector.ambush(leader.id, 'mixed-levels', leader.level === LATEST_LEVEL ? 900 : 200);
    if (drawn === undefined) return;
    const { name, chance } = drawn;
    world.in(chance.between(300_000, 2 * SECOND_US), () => {
      if (!leader.isLeader || this.#injector.isOver) return;
      this.#injector.struck({ name, fault: 'ambush: one version removed' });
      const isLeaderRemoved = !chance.oneIn(4);
      const leaving = this.#nodes.filter(({ level }) => (level === leader.level) === isLeaderRemoved);
      this.#cluster.membership.remove(leader, leaving, chance);
      for (const other of this.#members.others(leader))
        this.#injector.raise(other, 'diskFactor', Math.floor(1_500_000 / profile.syncMaxUs), 5 * SECOND_US);
    });
  }

  #inject(drawn: Drawn): void {
    const { fault, chance } = drawn;
    const { internet, profile } = this.#context;
    const node = chance.pick(this.#nodes);
    const leader = this.#nodes.find((candidate) => candidate.isLeader) ?? node;
    const client = chance.pick(this.#clients);
    const lastsUs = chance.pick([50_000, 300_000, SECOND_US, 3 * SECOND_US, 8 * SECOND_US]);
    const beyondTtlUs = profile.ttlMs * chance.between(1_100, 2_000);
    switch (fault) {
      // These faults are injected only if the cluster can tolerate them.
      case 'membership change':
        if (leader.isLeader) this.#cluster.membership.change(leader, drawn);
        return;
      case 'bit rot':
        this.#cluster.lostData.rot(node, drawn);
        return;
      case 'wiped directory':
        this.#cluster.lostData.wipe(node, drawn);
        return;
      case COPIES:
        this.#copies.inject(this.#nodes, drawn);
        if (profile.copiesOnlyVoter && leader.isLeader) this.#cluster.membership.demoteOthers(leader, chance);
        return;
      case 'crowd of acquires':
        // This fault is rare and happens at most once, because it costs as much CPU time as the rest of a run.
        if (this.#crowd.hasStarted || !chance.oneIn(8)) return;
        this.#injector.struck(drawn);
        this.#crowd.start();
        return;
      case LONG_STALLS.follower:
      case LONG_STALLS.lag: {
        const follower = chance.pick(this.#members.others(leader));
        const disturb = (): void => this.#disturbFollower(follower, drawn);
        this.#atFollowers.play({ follower: follower.id, chance, disturb });
        return;
      }
      case 'client suspended':
        if (client.suspend(chance.between(200_000, 2 * beyondTtlUs))) this.#injector.struck(drawn);
        return;
      case 'client wall clock set':
        if (client.setWallClock(chance.pick([-3_600_000, -1_000, 300, 5_000, 86_400_000])))
          this.#injector.struck(drawn);
        return;
      default:
        this.#injector.struck(drawn);
    }
    switch (fault) {
      case 'node isolated':
        this.#cutFromNodes(chance.oneIn(2) ? leader : node, 'both', lastsUs);
        break;
      case 'node isolated with its clients': {
        const cut = chance.oneIn(2) ? leader : node;
        const some = this.#clients.filter(() => chance.oneIn(2)).map(({ host }) => host);
        const rest = [...this.#hosts()].filter((host) => host !== cut.id && !some.includes(host));
        this.#cuts.between([cut.id, ...some], rest, 'both', lastsUs);
        break;
      }
      case 'node mute':
        this.#cutFromNodes(node, chance.oneIn(2) ? 'out' : 'in', lastsUs);
        break;
      case 'halves': {
        const some = chance.sample(this.#nodes, chance.between(1, this.#nodes.length - 1));
        const left = [
          ...some.map(({ id }) => id),
          ...this.#clients.filter(() => chance.oneIn(2)).map(({ host }) => host),
        ];
        this.#cuts.between(
          left,
          [...this.#hosts()].filter((host) => !left.includes(host)),
          'both',
          lastsUs,
        );
        break;
      }
      case 'links between nodes closed':
        for (const other of this.#members.others(node)) if (chance.oneIn(2)) internet.reset(node.id, other.id);
        break;
      case 'node killed':
      case 'node without power':
        this.#members.crash(node, fault !== 'node killed', lastsUs);
        break;
      case 'leader killed':
      case 'leader without power':
        this.#members.crash(leader, fault !== 'leader killed', lastsUs);
        break;
      case 'all nodes down at once':
        for (const one of this.#nodes) this.#members.crash(one, true, chance.between(1_000, SECOND_US));
        break;
      case 'node paused':
        this.#members.pause(chance.oneIn(2) ? leader : node, chance.between(50_000, 4 * SECOND_US));
        break;
      case 'leader stalled beyond the TTL':
        this.#members.pause(leader, beyondTtlUs);
        break;
      case 'disk stalled':
        this.#members.stallDisk(chance.oneIn(2) ? leader : node, chance.between(50_000, 3 * SECOND_US));
        break;
      case LONG_STALLS.leader: {
        const stalledUs = 2 * beyondTtlUs;
        this.#members.stallDisk(leader, stalledUs);
        // It has applied entries by then that its disk lacks.
        if (chance.oneIn(2)) this.#injector.later(stalledUs - 1, () => this.#members.crash(leader, true, lastsUs));
        break;
      }
      case 'all disks stalled':
        for (const each of this.#nodes) this.#members.stallDisk(each, chance.between(SECOND_US, beyondTtlUs));
        break;
      case 'node suspended':
        this.#members.suspend(chance.oneIn(2) ? leader : node, chance.between(200_000, 2 * beyondTtlUs));
        break;
      case 'slow disk':
        this.#members.slowDisk(node, chance, lastsUs);
        break;
      case 'write error':
        this.#members.failWrite(chance.oneIn(3) ? leader : node, chance);
        break;
      case 'full disk':
        this.#members.fillDisk(chance.oneIn(2) ? leader : node, chance, lastsUs);
        break;
      case 'segments lost':
        this.#injector.raise(internet.shape, 'retransmitPerMille', chance.pick([20, 100]), lastsUs);
        break;
      case 'slow network':
        this.#injector.raise(internet.shape, 'extraDelayUs', chance.pick([20_000, 100_000, 300_000]), lastsUs);
        break;
      case 'leadership handed over':
        leader.process?.arrive(() => leader.service?.driver.transferLeadership(undefined));
        if (chance.oneIn(3)) this.#cutFromNodes(leader, 'out', lastsUs);
        break;
      case CLOCKS_CORRECTED:
        this.#correctClocks(chance);
        break;
      case LEADER_LIMITED: {
        // Each pause is shorter than the election timeout, so that the followers do not elect another leader.
        const stoppedUs = profile.electionTimeoutMs * chance.between(200, 400);
        this.#members.limitLeader(stoppedUs, chance.between(5, 30) * SECOND_US);
        break;
      }
      case 'node restarted':
        (chance.oneIn(2) ? leader : node).stop();
        break;
      default:
        this.#clientFaults.inject(fault, client, leader, lastsUs, beyondTtlUs, chance);
    }
  }

  #disturbFollower(follower: ServiceNode, drawn: Drawn): void {
    if (this.#injector.isOver) return;
    this.#injector.struck(drawn);
    const { ttlMs, syncMaxUs } = this.#context.profile;
    const lastsUs = 3000 * ttlMs;
    const slowestSyncUs = drawn.chance.between(300_000, 1_800_000);
    if (drawn.fault === LONG_STALLS.follower) this.#members.stallDisk(follower, lastsUs);
    else this.#injector.raise(follower, 'diskFactor', Math.floor(slowestSyncUs / syncMaxUs), lastsUs);
  }

  /**
   * Speeds up or slows down clocks for some time, as NTP slewing does. Half of these faults are the worst case for
   * leases: fast nodes and slow clients.
   */
  #correctClocks(chance: Chance): void {
    const lastsUs = chance.between(5, 30) * SECOND_US;
    const isWorst = chance.oneIn(2);
    const correct = (machine: ServiceNode | SimClient, worst: number): void => {
      const way = isWorst ? worst : chance.below(CORRECTIONS_PPM.length);
      this.#injector.hold(machine, 'clock', way, lastsUs, (inForce) =>
        machine.correctClock(CORRECTIONS_PPM[inForce] as number),
      );
    };
    for (const node of this.#nodes) correct(node, 2);
    for (const client of this.#clients) correct(client, 1);
  }

  /**
   * Proposes a log entry with the address of each member whose address the leader does not know. The original entry,
   * proposed when the member was added, may have been lost.
   */
  #giveAddresses(leader: ServiceNode): void {
    leader.process?.arrive(() => {
      const { status } = leader;
      if (status?.role !== 'leader' || !status.isReady) return;
      for (const id of membersOf(status.configuration)) giveAddress(leader, id);
    });
  }

  #cutFromNodes(node: ServiceNode, direction: 'both' | 'in' | 'out', lastsUs: number): void {
    this.#cuts.between(
      [node.id],
      this.#members.others(node).map(({ id }) => id),
      direction,
      lastsUs,
    );
  }

  *#hosts(): Generator<string> {
    for (const { id } of this.#nodes) yield id;
    for (const { host } of this.#clients) yield host;
  }
}

/**
 * Proposes a log entry with a member's address, as `lockd member add` does, unless the leader already knows it. Nodes
 * learn the address of an added member only from the log.
 */
function giveAddress({ driver }: ServiceNode, id: NodeId): void {
  if (driver === undefined || driver.addressOf(id) !== undefined) return;
  driver.proposeAddress(id, { peer: peerAddressOf(id), client: clientUrlOf(id), isGiven: true });
}
