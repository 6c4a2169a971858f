import { FIRST_INDEX_MIN } from '../commands/levels.ts';

/**
 * Maximum number of timestamps that are kept. Older timestamps are thinned out, so that ages stay accurate to a few
 * percent.
 */
const NOTES_MAX = 300;

/**
 * Maps log indexes to wall-clock times, by the clocks of leaders. This is for display, never for a decision. A lock's
 * fencing token is the index of its entry, so a few timestamps show since when each lock is held.
 */
export class TimeNotes {
  readonly #indexes: number[];
  readonly #times: number[];

  /** `flat` is a list that `toFlat` has returned. */
  constructor(flat: readonly number[] = []) {
    this.#indexes = flat.filter((_, place) => place % 2 === 0);
    this.#times = flat.filter((_, place) => place % 2 === 1);
  }

  get isEmpty(): boolean {
    return this.#indexes.length === 0;
  }

  /** Returns the timestamps as a flat list: index, time, index, time. */
  toFlat(): number[] {
    return this.#indexes.flatMap((index, place) => [index, this.#times[place] as number]);
  }

  /**
   * Whether the log entry's age is unknown, because it predates the upgrade to cluster level 2, which added timestamps.
   * A cluster that started at that level has its first timestamp within seconds.
   */
  isTooOld(index: number): boolean {
    return index < FIRST_INDEX_MIN && index < (this.#indexes[0] ?? 0);
  }

  add(index: number, wallMs: number): void {
    this.#indexes.push(index);
    this.#times.push(wallMs);
    if (this.#indexes.length > NOTES_MAX) this.#leaveOutOne(wallMs);
  }

  /**
   * Returns the first timestamp after the log entry `index`, in milliseconds since 1970, or undefined if the entry is
   * newer than all timestamps.
   */
  timeOf(index: number): number | undefined {
    let low = 0;
    let high = this.#indexes.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#indexes[middle] as number) > index) high = middle;
      else low = middle + 1;
    }
    return this.#times[low];
  }

  /**
   * Removes the timestamp whose loss causes the smallest error relative to its age. The log entries that it covered get
   * the next timestamp.
   */
  #leaveOutOne(nowMs: number): void {
    let place = 1;
    let least = Number.POSITIVE_INFINITY;
    for (let candidate = 1; candidate < this.#times.length - 1; candidate++) {
      const before = this.#times[candidate - 1] as number;
      const error = Math.abs((this.#times[candidate + 1] as number) - before) / (Math.abs(nowMs - before) + 1);
      if (error >= least) continue;
      least = error;
      place = candidate;
    }
    this.#indexes.splice(place, 1);
    this.#times.splice(place, 1);
  }
}
