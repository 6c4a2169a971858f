import { GATEWAY_LIMITS } from './limits.ts';

/**
 * A batch is full at this fraction of the commands that were recently in flight. It is below 1 because, with many
 * clients, some client is always late.
 */
const FULL_SHARE = 0.85;
/** With fewer commands in flight than this, commands are proposed without delay. */
const FEWEST = 8;
/** For this long, the size of the previous batch is used to predict the size of the next batch. */
const REMEMBERED_MS = 20;
/** Cap for the backoff. After `n` batches in a row time out before they fill, the next 2^n - 1 are not delayed. */
const MOST_FAILURES = 6;

/**
 * Group commit: decides whether the leader delays commands to propose them in a larger batch.
 *
 * Clients that wait for answers fall into two halves: while the commands of one half are written, the other half gets
 * its answers and sends the next commands. A write costs each node about the same, whatever its size. So on busy
 * machines it is best to wait for the next commands of the other half, and to write all of them together. Commands wait
 * a few milliseconds at most (`gatherMs`). If no others come in that time, because clients are far away or do not wait
 * for answers, waiting is tried less and less often.
 */
export class GroupCommit {
  #sinceMs: number | undefined;
  /** Peak number of commands in flight since the previous batch was proposed, or that batch's size if it is larger. */
  #most = 0;
  #last = 0;
  #lastMs = 0;
  #failures = 0;
  /** Number of batches to propose without delay before group commit is tried again. */
  #backoffBatches = 0;

  /** Number of commands that make a full batch, or 0 if none wait. */
  get fullCount(): number {
    return this.#sinceMs === undefined ? 0 : Math.ceil(this.#most * FULL_SHARE);
  }

  /** Latest time at which the waiting commands are proposed. Undefined if none wait. */
  get deadlineMs(): number | undefined {
    return this.#sinceMs === undefined ? undefined : this.#sinceMs + GATEWAY_LIMITS.gatherMs;
  }

  /**
   * Returns true if the `count` commands should be proposed now. Returns false if they should wait until there are
   * `fullCount` of them, or until `deadlineMs`. `uncommitted` is the number of entries that were proposed earlier and
   * are not committed.
   */
  shouldFlush(count: number, uncommitted: number, nowMs: number): boolean {
    if (this.#backoffBatches > 0) this.#backoffBatches--;
    else if (this.#isWorthWaiting(count, uncommitted, nowMs)) return false;
    this.#sinceMs = undefined;
    this.#most = 0;
    this.#last = count;
    this.#lastMs = nowMs;
    return true;
  }

  #isWorthWaiting(count: number, uncommitted: number, nowMs: number): boolean {
    const last = nowMs - this.#lastMs <= REMEMBERED_MS ? this.#last : 0;
    this.#most = Math.max(this.#most, last, uncommitted + count);
    if (this.#most < FEWEST) return false;
    if (count >= this.#most * FULL_SHARE) {
      if (this.#sinceMs !== undefined) this.#failures = 0;
      return false;
    }
    this.#sinceMs ??= nowMs;
    if (nowMs - this.#sinceMs < GATEWAY_LIMITS.gatherMs) return true;
    this.#failures = Math.min(this.#failures + 1, MOST_FAILURES);
    this.#backoffBatches = 2 ** this.#failures - 1;
    return false;
  }
}
