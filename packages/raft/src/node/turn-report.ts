import type { ReadRound } from '../core/ids.ts';
import type { RaftStatus } from '../core/options.ts';
import type { NodeCondition } from './driver-api.ts';

/** The state changes of a driver since its previous call of `turn`. */
export interface TurnReport {
  /** The node's condition changes, oldest first. The last element is the current condition. */
  readonly conditions: readonly { readonly condition: NodeCondition; readonly reason: string | undefined }[];
  /** Whether the member registry changed, so that `instanceOf` and `addressOf` may return different results. */
  readonly areMembersChanged: boolean;
  /**
   * Set if the role, term, leader, readiness or active configuration changed. Read rounds of an earlier term that are
   * still unconfirmed will never be confirmed.
   */
  readonly status: RaftStatus | undefined;
  /**
   * A quorum has confirmed leadership for all reads and lease renewals up to this round, and their read index is
   * applied. Only set on a leader that is ready to serve.
   */
  readonly confirmed: ReadRound | undefined;
  /** Set if `isDiskStalled` of the driver has changed. */
  readonly isDiskStalled?: boolean;
  /** Set if the event loop has stalled, so that `lastStall` and `standing` may return different results. */
  readonly hasStalled?: true;
}

const NOTHING: TurnReport = { conditions: [], areMembersChanged: false, status: undefined, confirmed: undefined };

/** Collects state changes for the next `TurnReport`. Wakes the main loop if a change happens outside it. */
export class TurnReporter {
  readonly #wake: () => void;
  #report: TurnReport = NOTHING;
  #isInTurn = false;

  constructor(wake: () => void) {
    this.#wake = wake;
  }

  add(happened: Partial<TurnReport>): void {
    const { conditions } = this.#report;
    this.#report = { ...this.#report, ...happened, conditions: [...conditions, ...(happened.conditions ?? [])] };
    if (!this.#isInTurn) this.#wake();
  }

  turnBegins(): void {
    this.#isInTurn = true;
  }

  /** Returns and clears the collected changes. Called at the end of each turn. */
  take(): TurnReport {
    const report = this.#report;
    this.#report = NOTHING;
    this.#isInTurn = false;
    return report;
  }
}
