import { quorumVote } from '@lockd/raft';
import type { Drawn, Strikes } from '../world/strikes.ts';
import type { Losses } from './losses.ts';
import { type MemberFaults, SECOND_US } from './member-faults.ts';
import type { SimContext, SimNode } from './sim-node.ts';

/** Replaces directories by copies of an earlier start. It strikes only if the cluster must notice that. */
export class OlderCopies {
  readonly #context: SimContext;
  readonly #strikes: Strikes;
  readonly #faults: MemberFaults<SimNode>;
  readonly #losses: Losses<SimNode>;
  /** Nodes with an older copy of their directory, as long as every running node knows a later start of it. */
  readonly #rolledBack = new Set<SimNode>();

  constructor(
    context: SimContext,
    strikes: Strikes,
    faults: MemberFaults<SimNode>,
    losses: Losses<SimNode>,
    nodes: readonly SimNode[],
  ) {
    this.#context = context;
    this.#strikes = strikes;
    this.#faults = faults;
    this.#losses = losses;
    for (const node of nodes) node.onEnd = () => this.#forgetsOthers(node);
  }

  /**
   * Replaces a node's directory by an older copy. The copy is of an earlier start, and every node that may answer knows
   * a later one, so it must be noticed. The first strike at a node only makes the copy.
   */
  rollBack(node: SimNode, strike: Drawn): void {
    const { copy, driver } = node;
    const configuration = node.status?.configuration;
    if (copy === undefined) {
      // A node that is a quorum alone needs no votes, so nobody would notice.
      const isAlone = configuration === undefined || quorumVote(configuration, (id) => id === node.id) === 'won';
      if (node.condition === 'serving' && !isAlone && driver?.isConfigurationConfirmed() === true) node.copyDirectory();
      return;
    }
    const { instanceId, incarnation } = copy;
    const mayAnswer = this.#faults.others(node).filter((other) => other.condition !== 'damaged');
    const isRemembered = mayAnswer.every((other) => other.isUp && other.hasSeenAfter(instanceId, incarnation));
    if (!isRemembered || !this.#losses.canLose(node)) return;
    this.#strikes.struck(strike);
    this.#losses.lost.add(node);
    node.kill();
    node.rollBack();
    this.#rolledBack.add(node);
    this.#context.checker.rolledBack(node.id);
    this.#faults.restartSoon(node, strike.chance.between(1_000, SECOND_US));
  }

  /** The node has another disk, so its directory is no older copy any more. */
  replaced(node: SimNode): void {
    this.#rolledBack.delete(node);
  }

  /**
   * A process that ends forgets which directories it has seen. If it was needed to notice an older copy, that copy is
   * no longer a fair fault. So the node with the copy gets an empty disk, unless it already knows that its directory is
   * in doubt.
   */
  #forgetsOthers(ended: SimNode): void {
    for (const node of this.#rolledBack) {
      if (node === ended || node.driver?.identity()?.isInDoubt === true) continue;
      this.#rolledBack.delete(node);
      if (!this.#context.checker.lacksCommitted(node.id)) continue;
      node.kill();
      node.replace();
      this.#faults.restartSoon(node, SECOND_US);
    }
  }
}
