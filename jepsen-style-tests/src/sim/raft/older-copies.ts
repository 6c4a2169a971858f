import { quorumVote } from '@lockd/raft';
import type { Drawn, FaultInjector } from '../world/fault-injector.ts';
import type { Losses } from './losses.ts';
import { type MemberFaults, SECOND_US } from './member-faults.ts';
import type { SimContext, SimNode } from './sim-node.ts';

/** Rolls directories back to copies from an earlier start, but only when the cluster is able to detect that. */
export class OlderCopies {
  readonly #context: SimContext;
  readonly #injector: FaultInjector;
  readonly #faults: MemberFaults<SimNode>;
  readonly #losses: Losses<SimNode>;
  /** Nodes whose data directory was rolled back, for as long as every running peer can detect the rollback. */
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
   * Replaces a node's data directory with a copy from an earlier start. This happens only if every peer has seen a
   * later start of the node, so that the rollback must be detected. The first call for a node only makes the copy.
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
   * Called when a process ends. It forgets which starts of its peers it has seen, so a rollback may become
   * undetectable. Each rolled-back node therefore gets an empty disk, unless it already suspects the rollback.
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
