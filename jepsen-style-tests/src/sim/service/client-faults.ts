import type { Chance } from '@lockd/raft/testing';
import { FOR_EVER_US, type MemberFaults, SECOND_US } from '../raft/member-faults.ts';
import type { FaultInjector } from '../world/fault-injector.ts';
import { WAITER_RESET } from './profile.ts';
import type { NemesisContext, ServiceNode } from './service-node.ts';
import type { SimClient } from './sim-client.ts';
import type { StreamCuts } from './stream-cuts.ts';

/** Faults that affect one client, or its links to the nodes. */
export class ClientFaults {
  readonly #context: NemesisContext;
  readonly #injector: FaultInjector;
  readonly #cuts: StreamCuts;
  readonly #members: MemberFaults<ServiceNode>;
  readonly #nodes: readonly ServiceNode[];
  /**
   * Set during the fault that lets `client` reach only one follower. `rest` has all nodes except that follower and the
   * leader.
   */
  #hidden:
    | { readonly client: SimClient; readonly leader: ServiceNode; readonly rest: readonly ServiceNode[] }
    | undefined;

  constructor(
    context: NemesisContext,
    injector: FaultInjector,
    cuts: StreamCuts,
    members: MemberFaults<ServiceNode>,
    nodes: readonly ServiceNode[],
  ) {
    this.#context = context;
    this.#injector = injector;
    this.#cuts = cuts;
    this.#members = members;
    this.#nodes = nodes;
  }

  inject(
    fault: string,
    client: SimClient,
    leader: ServiceNode,
    lastsUs: number,
    beyondTtlUs: number,
    chance: Chance,
  ): void {
    const { internet } = this.#context;
    switch (fault) {
      case 'client cut off':
        this.#cuts.between([client.host], this.#nodeHosts, 'both', lastsUs);
        break;
      case 'client hears nobody':
        this.#cuts.between([client.host], this.#nodeHosts, 'in', lastsUs);
        break;
      case 'client is not heard':
        this.#cuts.between([client.host], this.#nodeHosts, 'out', lastsUs);
        break;
      case 'client hears late, and is not heard then':
        this.#hearsLate(client, chance);
        break;
      case 'client connections closed':
        for (const { id } of this.#nodes) internet.reset(client.host, id);
        if (chance.oneIn(3)) this.#refuse(client, chance.sample(this.#nodes, 1), lastsUs);
        break;
      case 'client refused':
        this.#refuse(client, chance.sample(this.#nodes, chance.between(1, this.#nodes.length)), lastsUs);
        for (const { id } of this.#nodes) internet.reset(client.host, id);
        break;
      case 'client stalled':
        client.stall(chance.between(20_000, 500_000));
        break;
      case 'client stalled beyond the TTL':
        client.stall(beyondTtlUs);
        break;
      case 'client wakes up at the last moment': {
        const { nowUs } = this.#context.world;
        const wakeUs = (client.givesUpAtUs ?? 0) - chance.between(1_000, 60_000);
        if (wakeUs <= nowUs) return;
        client.stall(wakeUs - nowUs);
        // Delay the client's renewal so that it arrives around the time when the leader proposes the session's expiry.
        // Stall the followers' disks, so that the expiry stays uncommitted for a while.
        const endsUs = client.endsAtUs ?? wakeUs;
        this.#lag(client, 'out', endsUs - wakeUs + chance.below(200_000), wakeUs - nowUs + SECOND_US);
        this.#context.world.at(endsUs - 20_000, () => {
          if (this.#injector.isOver) return;
          for (const one of this.#nodes)
            if (!one.isLeader) this.#members.stallDisk(one, chance.between(200_000, 500_000));
        });
        break;
      }
      case 'client behind a follower that is not heard':
        this.#hideBehindFollower(client, leader, chance);
        break;
      case 'client killed':
      case 'client without power':
        this.#injector.hold(client, 'down', 1, lastsUs, (isDown) => {
          if (isDown > 0) client.crash(fault === 'client without power');
          else client.start();
        });
        break;
      default:
        throw new Error(`unknown fault ${fault}`);
    }
  }

  /**
   * Sometimes cuts a waiter off for the end of its wait, and then resets its connections, so that it
   * misses what has happened to its request.
   */
  resetAroundDeadline(client: SimClient, waitMs: number, isWaiting: () => boolean): void {
    const { world, internet, profile } = this.#context;
    const drawn = this.#injector.ambush(client.host, 'wait', profile.faults.has(WAITER_RESET) ? 300 : 0);
    if (drawn === undefined) return;
    const { name, chance } = drawn;
    // After a longer silence, the client would close the connection itself before its deadline.
    const beforeUs = Math.min(900 * waitMs, chance.between(200_000, 500_000));
    const lastsUs = Math.max(0, beforeUs + chance.between(-50_000, 500_000));
    world.in(1000 * waitMs - beforeUs, () => {
      if (this.#injector.isOver || !isWaiting()) return;
      this.#injector.struck({ name, fault: WAITER_RESET });
      this.#injector.later(lastsUs, () => {
        for (const id of this.#nodeHosts) internet.reset(client.host, id);
      });
      this.#cuts.between([client.host], this.#nodeHosts, chance.pick(['in', 'both']), lastsUs + 1);
    });
  }

  /** Crashes, freezes or partitions a client for the rest of the run. */
  vanish(client: SimClient, how: string): void {
    const { counters, internet } = this.#context;
    this.#injector.log('takes away', `${client.host} ${how}`);
    counters.add(`client vanished: ${how}`);
    if (how === 'dead' || how === 'dark') client.crash(how === 'dark');
    else if (how === 'frozen') client.stall(FOR_EVER_US);
    else
      for (const { id } of this.#nodes) {
        internet.cut(client.host, id);
        internet.cut(id, client.host);
      }
  }

  /**
   * Called when the leader `node` has proposed to expire the session of `client`. If a fault currently lets that client
   * reach only a follower, kills the leader before the expiry commits, and returns true.
   */
  endDecided(node: ServiceNode, client: SimClient | undefined): boolean {
    if (this.#hidden?.client !== client || this.#hidden?.leader !== node) return false;
    for (const other of this.#hidden.rest) this.#members.stallDisk(other, 150_000);
    // Kill the node just after its last messages have been sent.
    this.#context.world.in(1, () => this.#members.crash(node, false, SECOND_US));
    return true;
  }

  /**
   * Called when a new leader finds an uncommitted session expiry of the previous leader in its log. If the fault of
   * `#hideBehindFollower` is active, performs its last step: stalls the other nodes' disks to delay the commit.
   */
  oldEndFound(): void {
    if (this.#hidden !== undefined) for (const other of this.#hidden.rest) this.#members.stallDisk(other, 300_000);
    this.#hidden = undefined;
  }

  /**
   * Lets a client reach only one follower, which cannot forward the client's session renewals to the leader. The leader
   * proposes to expire the session, and is killed before that commits. The aim is that this follower becomes leader
   * with both the uncommitted expiry and the pending renewals.
   */
  #hideBehindFollower(client: SimClient, leader: ServiceNode, chance: Chance): void {
    const { internet, profile } = this.#context;
    const others = this.#members.others(leader);
    const follower = chance.pick(others);
    const lastsUs = (profile.ttlMs + 2_000) * 1000;
    const farFrom = this.#nodeHosts.filter((id) => id !== follower.id);
    this.#cuts.between([client.host], farFrom, 'both', lastsUs);
    for (const id of farFrom) internet.reset(client.host, id);
    // Wait before cutting the follower's link, so that the client can connect to the follower and renew once more.
    this.#context.world.in(chance.between(700_000, 1_200_000), () => {
      if (this.#injector.isOver || !leader.isLeader) return;
      this.#cuts.between([follower.id], [leader.id], 'out', lastsUs);
      const hidden = { client, leader, rest: others.filter((other) => other !== follower) };
      this.#hidden = hidden;
      this.#injector.later(lastsUs, () => {
        if (this.#hidden === hidden) this.#hidden = undefined;
      });
    });
  }

  /**
   * Tests that a client counts its session TTL from when it sent a renewal, not from when the acknowledgement arrived.
   * The fault delays messages to the client, and then cuts its outgoing links while the delayed acknowledgements are
   * still arriving.
   */
  #hearsLate(client: SimClient, chance: Chance): void {
    const { profile, world } = this.#context;
    const ttlUs = 1000 * profile.ttlMs;
    const lateUs = chance.between(350_000, 450_000);
    const heardUs = lateUs + chance.below(ttlUs);
    this.#injector.log('delays', `what ${client.host} hears by ${Math.floor(lateUs / 1000)} ms`, lateUs);
    this.#lag(client, 'in', lateUs, heardUs + 2 * ttlUs);
    world.in(heardUs, () => {
      if (!this.#injector.isOver) this.#cuts.between([client.host], this.#nodeHosts, 'out', 2 * ttlUs);
    });
  }

  /** Delays what the client sends (`out`) or receives (`in`) by `us`. */
  #lag(client: SimClient, direction: 'in' | 'out', us: number, lastsUs: number): void {
    const { internet } = this.#context;
    this.#injector.hold(client, direction, us, lastsUs, (highest) => internet.lag(client.host, direction, highest));
  }

  #refuse(client: SimClient, nodes: readonly ServiceNode[], lastsUs: number): void {
    const { internet } = this.#context;
    const ends = nodes.map(({ id }) => internet.refuse(client.host, id));
    this.#injector.later(lastsUs, () => {
      for (const end of ends) end();
    });
  }

  get #nodeHosts(): readonly string[] {
    return this.#nodes.map(({ id }) => id);
  }
}
