import type { ReadRound } from '../core/ids.ts';
import type { RaftStatus } from '../core/options.ts';
import type { NodeCondition } from './driver-api.ts';

/** What happened in a turn of a driver, and since the turn before. */
export interface TurnReport {
  /** The conditions that the node has passed through. The last one is in force. */
  readonly conditions: readonly { readonly condition: NodeCondition; readonly reason: string | undefined }[];
  /** Whether `instanceOf` and `addressOf` may answer differently now. */
  readonly areMembersChanged: boolean;
  /**
   * Set if role, term, leader, readiness or the configuration in force changed. Unconfirmed rounds of an earlier term
   * will never be confirmed.
   */
  readonly status: RaftStatus | undefined;
  /** Reads and renewals up to this round are confirmed, and what they must see is applied. Only on a ready leader. */
  readonly confirmed: ReadRound | undefined;
  /** Set if `isDiskStalled` of the driver has changed. */
  readonly isDiskStalled?: boolean;
}

const NOTHING: TurnReport = { conditions: [], areMembersChanged: false, status: undefined, confirmed: undefined };

/** Collects the next report. Asks for a turn if something happens between two turns. */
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

  /** Ends the turn, and returns everything since the last report. */
  take(): TurnReport {
    const report = this.#report;
    this.#report = NOTHING;
    this.#isInTurn = false;
    return report;
  }
}
