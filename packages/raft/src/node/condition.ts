import type { NodeCondition } from './driver-api.ts';
import type { TurnReporter } from './turn-report.ts';

/** Tracks the node's operational state (such as `serving` or `disk-full`) and its reason. Reports each change once. */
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

  /** Updates the reason without reporting a change. For reasons that contain a changing figure, such as free space. */
  updateReason(reason: string): void {
    this.#reason = reason;
  }

  /** Sets the condition to `stopped`. Reports no change, because the application itself asked the node to stop. */
  close(): void {
    this.#current = 'stopped';
  }
}
