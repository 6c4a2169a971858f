import type { NodeId } from '@lockd/raft';
import type { Chance, World } from '@lockd/raft/testing';
import { BASE_LEVEL, LATEST_LEVEL } from 'lockd/service';

interface UpgradedNode {
  readonly level: number;
  stop(): void;
  kill(): void;
}

/**
 * Decides which lockd version each simulated node runs. During an upgrade, each start picks the earlier or the later
 * version at random. The earlier version is simulated by a node that supports only a lower cluster feature level.
 */
export class Versions {
  readonly #world: World;
  readonly #chance: Chance;
  /** The simulated time from which all nodes start with the later version. */
  readonly #finishedUs: number;
  #isFinished: boolean;
  readonly #starts = new Map<NodeId, Chance>();
  /** Nodes that can no longer be rolled back, because the earlier version has refused their data format. */
  readonly #cannotGoBack = new Set<NodeId>();

  constructor(world: World, chance: Chance, isUpgrade: boolean) {
    this.#world = world;
    this.#chance = chance;
    this.#isFinished = !isUpgrade;
    this.#finishedUs = chance.between(5, 45) * 1_000_000;
  }

  /** Starts the upgrade. At its end the operator restarts the remaining nodes with the later version, one by one. */
  start(nodes: readonly UpgradedNode[]): void {
    if (this.#isFinished) return;
    this.#world.at(this.#finishedUs, () => {
      this.#isFinished = true;
      for (const [position, node] of nodes.entries()) {
        this.#world.in(position * this.#chance.between(100_000, 3_000_000), () => {
          if (node.level < LATEST_LEVEL) node.stop();
        });
      }
    });
  }

  /** Chooses the version for a node that is starting. Returns the highest cluster feature level that it supports. */
  levelAtStart(node: NodeId): number {
    const chance = this.#starts.get(node) ?? this.#chance.split(node);
    this.#starts.set(node, chance);
    const isEarlier = !this.#isFinished && chance.oneIn(2) && !this.#cannotGoBack.has(node);
    return isEarlier ? BASE_LEVEL : LATEST_LEVEL;
  }

  /**
   * Records that the earlier version has refused the node's data, so that the node starts with the later one from now
   * on.
   */
  refused(node: NodeId): void {
    this.#cannotGoBack.add(node);
  }

  /** Finishes the upgrade at the end of the fault phase, by killing the nodes that still run the earlier version. */
  finish(nodes: readonly UpgradedNode[]): void {
    this.#isFinished = true;
    for (const node of nodes) if (node.level < LATEST_LEVEL) node.kill();
  }
}
