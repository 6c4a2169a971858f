import { StorageError } from '@lockd/raft/node';
import type { Chance, World } from '@lockd/raft/testing';
import type { FaultInjector } from '../world/fault-injector.ts';
import type { Member } from './member.ts';

export const SECOND_US = 1_000_000;
/** A duration that is longer than any simulated run. */
export const FOR_EVER_US = 1_000_000_000_000;

/** How long a CPU-throttled leader runs between two pauses. */
const LEADER_RUNS_US = 30_000;

/** Faults of a single member. Each ends by itself. */
export class MemberFaults<Node extends Member> {
  readonly #world: World;
  readonly #injector: FaultInjector;
  readonly #nodes: readonly Node[];
  readonly #heldDown = new Set<Node>();
  /** The length of each pause of a CPU-throttled leader (see `limitLeader`). 0 if the leader is not throttled. */
  #leaderStoppedUs = 0;
  #isLeaderLimited = false;
  /** When each crashed node may restart. If several faults have crashed it, the latest of their times applies. */
  readonly #startsUs = new Map<Node, number>();

  constructor(world: World, injector: FaultInjector, nodes: readonly Node[]) {
    this.#world = world;
    this.#injector = injector;
    this.#nodes = nodes;
    // A supervisor restarts a process that ended by itself.
    for (const node of nodes) node.onExit = () => this.restartSoon(node, 2 * SECOND_US);
  }

  others(node: Node): Node[] {
    return this.#nodes.filter((other) => other !== node);
  }

  crash(node: Node, isPowerLost: boolean, downUs: number): void {
    if (!node.isUp) return;
    if (isPowerLost) node.losePower();
    else node.kill();
    this.restartSoon(node, downUs);
  }

  restartSoon(node: Node, downUs: number): void {
    const startsUs = Math.max(this.#world.nowUs + downUs, this.#startsUs.get(node) ?? 0);
    this.#startsUs.set(node, startsUs);
    this.#world.at(startsUs, () => {
      if (!node.isUp && !this.#heldDown.has(node) && this.#startsUs.get(node) === startsUs) node.start();
    });
  }

  pause(node: Node, lastsUs: number): void {
    this.#injector.log('stalls', `${node.id} for ${Math.floor(lastsUs / 1000)} ms`, lastsUs);
    node.process?.stall(lastsUs);
  }

  /** Throttles the leader, as a container's CPU limit does: it is repeatedly paused for `stoppedUs`. */
  limitLeader(stoppedUs: number, lastsUs: number): void {
    this.#injector.log('limits', `the leader: stopped for ${Math.floor(stoppedUs / 1000)} ms at a time`, stoppedUs);
    this.#injector.hold(this, 'stopped', stoppedUs, lastsUs, (longestUs) => {
      this.#leaderStoppedUs = longestUs;
      if (!this.#isLeaderLimited) this.#stopLeader();
    });
  }

  #stopLeader(): void {
    this.#isLeaderLimited = this.#leaderStoppedUs > 0;
    if (!this.#isLeaderLimited) return;
    this.#nodes.find((node) => node.isLeader)?.process?.stall(this.#leaderStoppedUs);
    this.#world.in(this.#leaderStoppedUs + LEADER_RUNS_US, () => this.#stopLeader());
  }

  stallDisk(node: Node, lastsUs: number): void {
    const { disk } = node;
    this.#injector.log('stalls the disk of', node.id, lastsUs);
    this.#injector.hold(disk, 'syncs', 1, lastsUs, (isHeld) => {
      if (isHeld > 0) {
        disk.holdSyncs();
        return;
      }
      disk.releaseSyncs();
      this.#world.touch();
    });
  }

  /** Suspends the node's host, so that its monotonic clock stands still too. */
  suspend(node: Node, lastsUs: number): void {
    this.#injector.log('suspends', `${node.id} for ${Math.floor(lastsUs / 1000)} ms`, lastsUs);
    node.process?.suspend(lastsUs);
  }

  slowDisk(node: Node, chance: Chance, lastsUs: number): void {
    this.#injector.raise(node, 'diskFactor', chance.pick([10, 50, 200]), lastsUs);
  }

  /** Makes the node's next disk write of a random kind fail. The data may reach the disk despite the error. */
  failWrite(node: Node, chance: Chance): void {
    node.disk.failNext(chance.pick(['batch', 'batch', 'slot', 'file']));
  }

  /** Makes the node's disk report no free space for `lastsUs`. Sometimes the next write fails too. */
  fillDisk(node: Node, chance: Chance, lastsUs: number): void {
    const { disk } = node;
    this.#injector.hold(disk, 'full', 1, lastsUs, (isFull) => {
      disk.freeBytes = isFull > 0 ? 0 : Number.MAX_SAFE_INTEGER;
    });
    if (chance.oneIn(2)) disk.failNext('batch', new StorageError('STORAGE_FULL', 'simulated: no space left on device'));
  }

  /** Prevents the node from being restarted for the rest of the run. */
  holdDown(node: Node): void {
    node.onExit = () => undefined;
    this.#heldDown.add(node);
  }

  /**
   * Breaks the node for the rest of the run in the way that `how` names. Returns false for network faults, which the
   * caller must inject itself.
   */
  leave(node: Node, how: string): boolean {
    this.#injector.log('leaves', `${node.id} ${how}`);
    switch (how) {
      case 'dead':
        this.holdDown(node);
        node.kill();
        return true;
      case 'dark':
        this.holdDown(node);
        node.losePower();
        return true;
      case 'frozen':
        node.process?.stall(FOR_EVER_US);
        return true;
      case 'stuck disk':
        node.disk.holdSyncs();
        return true;
      default:
        return false;
    }
  }
}
