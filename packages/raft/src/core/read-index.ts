import type { LogIndex, ReadRound } from './ids.ts';

/** The newest ReadIndex round that a quorum has confirmed. Its reads must wait until `index` is applied. */
export interface ConfirmedReads {
  readonly round: ReadRound;
  readonly index: LogIndex;
}

/**
 * Confirms reads in rounds (ReadIndex, thesis §6.4). Heartbeats carry the number of the newest round. An answer
 * confirms that its sender was still in this term when it got the heartbeat, and so confirms every round up to that
 * number. At most one round is in progress. It serves all reads that were requested before it started. The numbers rise
 * over all terms of the process, so a late answer never confirms a later round (known bug 32).
 */
export class ReadRounds {
  #started = 0 as ReadRound;
  #isUnderWay = false;
  #isWanted = false;
  #index = 0 as LogIndex;
  #confirmed: ConfirmedReads | undefined;

  /** Number of the most recently started ReadIndex round. */
  get newest(): ReadRound {
    return this.#started;
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  /** Requests a ReadIndex round that starts after this call, and returns its number. */
  request(): ReadRound {
    this.#isWanted = true;
    return (this.#started + 1) as ReadRound;
  }

  /**
   * Starts the next round if one was requested and none is in progress. Its reads must see everything up to
   * `commitIndex`, and at least the first entry of this term: before that is committed, the leader may not know the
   * true commit index (§8, known bug 31).
   */
  start(commitIndex: LogIndex, termStartIndex: LogIndex): boolean {
    if (!this.#isWanted || this.#isUnderWay) return false;
    this.#isWanted = false;
    this.#isUnderWay = true;
    this.#started = (this.#started + 1) as ReadRound;
    this.#index = commitIndex > termStartIndex ? commitIndex : termStartIndex;
    return true;
  }

  /** Records that a quorum has confirmed all ReadIndex rounds up to `round`. */
  confirm(round: number): void {
    if (!this.#isUnderWay || round < this.#started) return;
    this.#isUnderWay = false;
    this.#confirmed = { round: this.#started, index: this.#index };
  }

  /**
   * Returns the newest ReadIndex round confirmed since the last call, which implies all earlier rounds, or undefined.
   */
  take(): ConfirmedReads | undefined {
    const confirmed = this.#confirmed;
    this.#confirmed = undefined;
    return confirmed;
  }

  /** Cancels the running and the requested ReadIndex round when leadership ends. Their numbers are never used again. */
  abandon(): void {
    this.#started = (this.#started + 1) as ReadRound;
    this.#isUnderWay = false;
    this.#isWanted = false;
    this.#confirmed = undefined;
  }
}
