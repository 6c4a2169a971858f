/** Running items move only after the members have stayed the same for this long, so that a deploy moves each once. */
const BALANCE_DELAY_MS = 30_000;
/** Members that keep changing delay that at most this long. */
const MAX_BALANCE_DELAY_MS = 300_000;
/** After an item has failed that had worked elsewhere, this member waits this long before it asks for another. */
const AFTER_FAILED_MOVE_MS = 60_000;
/** The pause after a survey is this long, or a millisecond for each lock that it has listed, which limits the traffic. */
const MIN_GAP_MS = 250;

const NEVER = Number.POSITIVE_INFINITY;

/** When a member next lists the locks of the items, which is called a survey. Times are those of the monotonic clock. */
export class Pace {
  #surveyAtMs = NEVER;
  #notBeforeMs = 0;
  #isUrgent = false;
  #balanceAtMs = NEVER;
  #latestBalanceMs = NEVER;

  /** Infinite while nothing is to be done. */
  get dueMs(): number {
    return this.#isUrgent ? 0 : Math.max(this.#notBeforeMs, Math.min(this.#surveyAtMs, this.#balanceAtMs));
  }

  surveyAt(timeMs: number): void {
    this.#surveyAtMs = Math.min(this.#surveyAtMs, timeMs);
  }

  /** Skips the pause. */
  surveyAtOnce(): void {
    this.#isUrgent = true;
  }

  began(): void {
    this.#surveyAtMs = NEVER;
    this.#isUrgent = false;
  }

  ended(nowMs: number, lockCount: number): void {
    this.#notBeforeMs = nowMs + Math.max(MIN_GAP_MS, lockCount);
  }

  /** Plans a survey in which this member may ask for running items, unless one is planned. */
  balanceLater(nowMs: number): void {
    if (this.#balanceAtMs !== NEVER) return;
    this.#balanceAtMs = nowMs + BALANCE_DELAY_MS;
    this.#latestBalanceMs = nowMs + MAX_BALANCE_DELAY_MS;
  }

  membersChanged(nowMs: number): void {
    this.balanceLater(nowMs);
    this.#balanceAtMs = Math.min(nowMs + BALANCE_DELAY_MS, this.#latestBalanceMs);
  }

  moveFailed(nowMs: number): void {
    this.balanceLater(nowMs);
    this.#balanceAtMs = nowMs + AFTER_FAILED_MOVE_MS;
  }

  /** Returns whether the time of `balanceLater` has come. That is true only once. */
  takeBalance(nowMs: number): boolean {
    if (nowMs < this.#balanceAtMs) return false;
    this.#balanceAtMs = NEVER;
    return true;
  }
}
