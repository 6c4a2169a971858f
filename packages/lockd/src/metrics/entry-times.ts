/** Notes in one tier. A power of two. */
const NOTES = 1024;
/** Time between the notes of each tier. A tier reaches back at least 32 steps of the next one. */
const STEPS_MS = [1, 32, 1024, 32_768, 1_048_576];

/** A ring of notes. Each states that the entries from its index on were applied at its time, or within `stepMs` after it. */
class Tier {
  readonly #stepMs: number;
  readonly #indexes = new Float64Array(NOTES);
  readonly #times = new Float64Array(NOTES);
  /** The notes are at the positions from `#first` up to `#end`, modulo `NOTES`. */
  #first = 0;
  #end = 0;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(stepMs: number) {
    this.#stepMs = stepMs;
  }

  note(index: number, nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + this.#stepMs;
    this.#indexes[this.#end % NOTES] = index;
    this.#times[this.#end % NOTES] = nowMs;
    if (++this.#end - this.#first <= NOTES || ++this.#first < NOTES) return;
    this.#first -= NOTES;
    this.#end -= NOTES;
  }

  timeOf(index: number): number | undefined {
    let low = this.#first;
    let high = this.#end - 1;
    if (high < low || index < (this.#indexes[low % NOTES] as number)) return undefined;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((this.#indexes[middle % NOTES] as number) <= index) low = middle;
      else high = middle - 1;
    }
    return this.#times[low % NOTES];
  }
}

/**
 * Maps log indexes to the monotonic times at which this node applied them, in 80 KiB. A request knows the index at
 * which it was queued or granted, so its age needs no timestamp of its own. An age is exact to the millisecond up to
 * one second, and to about 3% for at least 12 days.
 */
export class EntryTimes {
  readonly #tiers = STEPS_MS.map((stepMs) => new Tier(stepMs));
  #lastMs = Number.NEGATIVE_INFINITY;

  /** Records that the entries from `index` on are applied at `nowMs`. */
  note(index: number, nowMs: number): void {
    if (nowMs === this.#lastMs) return;
    this.#lastMs = nowMs;
    for (const tier of this.#tiers) tier.note(index, nowMs);
  }

  /** Returns undefined if the entry is older than all notes. */
  timeOf(index: number): number | undefined {
    for (const tier of this.#tiers) {
      const timeMs = tier.timeOf(index);
      if (timeMs !== undefined) return timeMs;
    }
    return undefined;
  }
}
