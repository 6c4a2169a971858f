import type { NodeId } from '@lockd/raft';
import type { Chance, World } from '@lockd/raft/testing';
import { FIRST_LEVEL, LATEST_LEVEL } from 'lockd/service';

interface UpgradedNode {
  readonly level: number;
  stop(): void;
  kill(): void;
}

/**
 * Which version each node runs. In a run with an upgrade, each start of a node may bring the earlier or the later
 * version, until the upgrade is finished. The earlier version is a node that understands only a lower cluster level.
 */
export class Versions {
  readonly #world: World;
  readonly #chance: Chance;
  /** When the last nodes get the later version. */
  readonly #finishedUs: number;
  readonly #earlierLevel: number;
  #isFinished: boolean;
  readonly #starts = new Map<NodeId, Chance>();
  /** Nodes whose earlier version has refused the data of the later one. */
  readonly #cannotGoBack = new Set<NodeId>();

  constructor(world: World, chance: Chance, isUpgrade: boolean) {
    this.#world = world;
    this.#chance = chance;
    this.#isFinished = !isUpgrade;
    this.#finishedUs = chance.between(5, 45) * 1_000_000;
    this.#earlierLevel = chance.split('earlier level').between(FIRST_LEVEL, LATEST_LEVEL - 1);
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

  /** The cluster level that the node's next version understands. */
  levelAtStart(node: NodeId): number {
    const chance = this.#starts.get(node) ?? this.#chance.split(node);
    this.#starts.set(node, chance);
    const isEarlier = !this.#isFinished && chance.oneIn(2) && !this.#cannotGoBack.has(node);
    return isEarlier ? this.#earlierLevel : LATEST_LEVEL;
  }

  /** The earlier version has refused the node's data. */
  refused(node: NodeId): void {
    this.#cannotGoBack.add(node);
  }

  /** Finishes the upgrade, because the faults are over. */
  finish(nodes: readonly UpgradedNode[]): void {
    this.#isFinished = true;
    for (const node of nodes) if (node.level < LATEST_LEVEL) node.kill();
  }
}
