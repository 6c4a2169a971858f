import { quorumVote } from '@lockd/raft';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import type { Losses } from './losses.ts';
import { type MemberFaults, SECOND_US } from './member-faults.ts';
import type { SimContext, SimNode } from './sim-node.ts';

/**
 * The fault that replaces a node's data directory with an older copy. It is injected only if the node's peers can
 * detect the rollback.
 */
export class OlderCopies {
  readonly #context: SimContext;
  readonly #injector: FaultInjector;
  readonly #faults: MemberFaults<SimNode>;
  readonly #losses: Losses<SimNode>;
  /**
   * The nodes whose data directory was replaced with an older copy. A node is removed from the set once some running
   * peer can no longer detect that.
   */
  readonly #rolledBack = new Set<SimNode>();

  constructor(
    context: SimContext,
    injector: FaultInjector,
    faults: MemberFaults<SimNode>,
    losses: Losses<SimNode>,
    nodes: readonly SimNode[],
  ) {
    this.#context = context;
    this.#injector = injector;
    this.#faults = faults;
    this.#losses = losses;
    for (const node of nodes) node.onEnd = () => this.#forgetsOthers(node);
  }

  /**
   * Replaces a node's data directory with a copy that was taken before its latest restart. It does so only if every
   * peer has seen that restart, because peers detect a rollback by the node's lower restart count. The first call for a
   * node only takes the copy.
   */
  rollBack(node: SimNode, drawn: Drawn): void {
    const { copy, driver } = node;
    const configuration = node.status?.configuration;
    if (copy === undefined) {
      // Skip a node that is a quorum by itself. It needs no votes, so no peer could detect its rollback.
      const isAlone = configuration === undefined || quorumVote(configuration, (id) => id === node.id) === 'won';
      if (node.condition === 'serving' && !isAlone && driver?.isConfigurationConfirmed() === true) node.copyDirectory();
      return;
    }
    const { instanceId, incarnation } = copy;
    const mayAnswer = this.#faults.others(node).filter((other) => other.condition !== 'damaged');
    const isRemembered = mayAnswer.every((other) => other.isUp && other.hasSeenAfter(instanceId, incarnation));
    if (!isRemembered || !this.#losses.canLose(node)) return;
    this.#injector.struck(drawn);
    this.#losses.lost.add(node);
    node.kill();
    node.rollBack();
    this.#rolledBack.add(node);
    this.#context.checker.rolledBack(node.id);
    this.#faults.restartSoon(node, drawn.chance.between(1_000, SECOND_US));
  }

  /** Records that the node has a new disk, so its data directory no longer counts as rolled back. */
  replaced(node: SimNode): void {
    this.#rolledBack.delete(node);
  }

  /**
   * Called when a node's process ends. That node forgets its peers' restart counts, so it can no longer detect that a
   * peer's data was rolled back. To keep the run fair, each rolled-back node gets an empty disk, unless it already
   * suspects the rollback.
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
