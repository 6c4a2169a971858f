import type { Configuration, NodeId } from '@lockd/raft';
import type { RaftChecker } from './checker.ts';
import type { Member } from './member.ts';

/** A configuration change that a leader has accepted. It may not be on any disk yet. */
interface Proposed {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
}

/**
 * Tracks which nodes have lost their data, and decides whether a fault may destroy the data of another. Only a minority
 * may be lost, because no Raft cluster survives more.
 */
export class Losses<Node extends Member> {
  readonly #checker: RaftChecker;
  readonly #nodes: readonly Node[];
  /** Nodes whose data is lost or corrupt, until the cluster has removed them. */
  readonly lost: Set<Node> = new Set();
  #proposed: Proposed[] = [];

  constructor(checker: RaftChecker, nodes: readonly Node[]) {
    this.#checker = checker;
    this.#nodes = nodes;
  }

  /**
   * Records a configuration change that a leader has accepted. `canLose` considers it until another entry is committed
   * at its index.
   */
  proposed(change: Proposed): void {
    this.#proposed.push(change);
  }

  /** The accepted changes that are neither committed nor replaced. Behind stalled disks, they are only in memory. */
  get undecided(): readonly Configuration[] {
    return this.#proposed
      .filter(({ index }) => this.#checker.committedTerm(index) === undefined)
      .map(({ configuration }) => configuration);
  }

  /** Whether the cluster can lose this node's data. */
  canLose(node: Node): boolean {
    if (this.lost.has(node)) return false;
    this.#proposed = this.#proposed.filter(({ index, term }) => (this.#checker.committedTerm(index) ?? term) === term);
    const proposed = this.#proposed.map(({ configuration }) => configuration);
    const configurations = this.#checker.possibleConfigurations();
    return configurations.length > 0 && this.isQuorumLeft([...configurations, ...proposed], [node]);
  }

  /**
   * Whether a quorum of each configuration still has its data without these nodes. A new member without a log does not
   * count.
   */
  isQuorumLeft(configurations: readonly Configuration[], without: readonly Node[]): boolean {
    const hollow = this.#nodes.filter((other) => other.durable.lastIndex === 0);
    const lost = new Set<string>([...this.lost, ...hollow, ...without].map(({ id }) => id));
    return configurations.every(({ voters, outgoing }) =>
      [voters, outgoing].every(
        (half: readonly NodeId[]) =>
          half.length === 0 || half.filter((voter) => lost.has(voter)).length * 2 < half.length,
      ),
    );
  }
}
