import type { LogIndex } from '../ids.ts';
import type { NodeState } from '../node-state.ts';
import type { Replication } from '../replication.ts';

/** The other voters could do better if they store an entry this many times faster than the leader. */
const FASTER_BY = 3;
/** They must also store it within this many election timeouts, because no lease is renewed during their election. */
const SLOWEST_TIMEOUTS = 2;

/**
 * Measures whether the other voters could do better than a leader whose log write is overdue. It times an empty entry,
 * because earlier acknowledgements prove nothing: stalls with a common cause begin at slightly different times, and an
 * election that meets one leaves the cluster without a leader until it ends.
 */
export class WriteProbe {
  readonly #state: NodeState;
  readonly #replication: Replication;
  /** When the leader's overdue write began. */
  readonly #writeSinceMs: number;
  #entry: { readonly index: LogIndex; readonly sentMs: number } | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;
  /** Whether the others were faster. The probe is then over. */
  areOthersFaster = false;

  constructor(state: NodeState, replication: Replication, writeSinceMs: number) {
    this.#state = state;
    this.#replication = replication;
    this.#writeSinceMs = writeSinceMs;
  }

  /** Whether the leader should append an entry, and call `appended`. */
  get isDue(): boolean {
    return this.#entry === undefined && this.#state.nowMs >= this.#dueMs;
  }

  appended(index: LogIndex): void {
    this.#entry = { index, sentMs: this.#state.nowMs };
  }

  /** Ends the measurement if the others have stored the entry. Returns true if that shows them to be faster. */
  conclude(): boolean {
    const entry = this.#entry;
    if (entry === undefined || !this.#replication.mayOthersElect(({ match }) => match >= entry.index)) return false;
    const { nowMs, options } = this.#state;
    const limitMs = Math.min((nowMs - this.#writeSinceMs) / FASTER_BY, SLOWEST_TIMEOUTS * options.electionTimeoutMs);
    this.areOthersFaster = nowMs - entry.sentMs <= limitMs;
    this.#entry = undefined;
    // If a common stall has just ended for the others, it may end here too.
    this.#dueMs = nowMs + options.electionTimeoutMs;
    return this.areOthersFaster;
  }
}
