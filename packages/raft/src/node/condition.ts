import type { NodeCondition } from './driver-api.ts';
import type { TurnReporter } from './turn-report.ts';

/** The node's condition, besides its role in Raft, and the reason for it. Reports each change once. */
export class Condition {
  readonly #reporter: TurnReporter;
  #current: NodeCondition = 'joining';
  #reason: string | undefined;

  constructor(reporter: TurnReporter) {
    this.#reporter = reporter;
  }

  get current(): NodeCondition {
    return this.#current;
  }

  /** Why the node is in its current condition, for the operator. */
  get reason(): string | undefined {
    return this.#reason;
  }

  /** Whether the node has stopped serving permanently. */
  get isFinal(): boolean {
    return this.#current === 'stopped' || this.#current === 'damaged' || this.#current === 'quarantined';
  }

  set(condition: NodeCondition, reason: string | undefined): void {
    if (this.#current === condition && this.#reason === reason) return;
    this.#current = condition;
    this.#reason = reason;
    this.#reporter.add({ conditions: [{ condition, reason }] });
  }

  /** Updates the reason without a report, for a figure in it that keeps changing. */
  updateReason(reason: string): void {
    this.#reason = reason;
  }

  /** Sets the condition to `stopped` without a report, because the caller itself stops the node. */
  close(): void {
    this.#current = 'stopped';
  }
}
