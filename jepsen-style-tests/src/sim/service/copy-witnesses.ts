import type { SimulatedProcess } from '@lockd/raft/testing';
import type { NemesisContext, ServiceNode } from './service-node.ts';

/** Shorter than the shortest pause or outage that matters to a handshake. */
const SAMPLE_US = 50_000;
/** A copy that asks gets an answer from a node that is reachable for this long, also after a lost segment. */
const ANSWER_US = 2_000_000;
/** With more delay or loss than this, a handshake may time out. */
const CALM = { extraDelayUs: 100_000, retransmitPerMille: 5 } as const;

/**
 * Knows whether a copy of an only voter may serve: only if the original is paused or unreachable, and no learner could
 * report a later commit. It reads the nodes' true state, so it also catches a copy that does not ask.
 */
export class CopyWitnesses {
  readonly #context: NemesisContext;
  readonly #original: ServiceNode;
  /** The original and the learners whose addresses the copy has. */
  readonly #nodes: readonly ServiceNode[];
  /** The witnesses that would contradict the copy now, and since when. */
  readonly #sinceUs = new Map<ServiceNode, number>();
  #startedUs = 0;
  #outdatedBy: ServiceNode | undefined;

  /** Call this when the directory is copied. */
  constructor(context: NemesisContext, original: ServiceNode, nodes: readonly ServiceNode[]) {
    this.#context = context;
    this.#original = original;
    this.#nodes = nodes.filter(({ id }) => original.driver?.addressOf(id)?.peer !== undefined);
  }

  /** Samples the witnesses while the copy runs. */
  follow(copy: SimulatedProcess, lastIndex: number): void {
    const { world } = this.#context;
    this.#startedUs = world.nowUs;
    const sample = (): void => {
      for (const node of this.#nodes) {
        const sinceUs = this.#sinceUs.get(node) ?? world.nowUs;
        this.#sinceUs.delete(node);
        if (!this.#contradicts(node, lastIndex)) continue;
        this.#sinceUs.set(node, sinceUs);
        if (node !== this.#original && world.nowUs - sinceUs >= ANSWER_US) this.#outdatedBy = node;
      }
      if (copy.isAlive) world.in(SAMPLE_US, sample);
    };
    sample();
  }

  /** Returns why the copy must not begin to serve now. */
  objection(): string | undefined {
    const latestUs = Math.max(this.#startedUs, this.#context.world.nowUs - ANSWER_US);
    const witness = this.#sinceUs.entries().find(([, sinceUs]) => sinceUs <= latestUs)?.[0] ?? this.#outdatedBy;
    if (witness === undefined) return undefined;
    return witness === this.#original ? 'the original runs' : `${witness.id} has committed beyond its log`;
  }

  #contradicts(node: ServiceNode, lastIndex: number): boolean {
    const { extraDelayUs, retransmitPerMille } = this.#context.internet.shape;
    if (extraDelayUs > CALM.extraDelayUs || retransmitPerMille > CALM.retransmitPerMille) return false;
    if (node.condition !== 'serving' || node.process?.isStalled !== false) return false;
    if (node.driver?.clusterId() === undefined) return false;
    return node === this.#original || (node.status?.commitIndex ?? 0) > lastIndex;
  }
}
