import type { RequestSpec } from './request-spec.ts';

type Names = RequestSpec['wireNames'];

/**
 * The unacknowledged releases that `withLock` did not wait for (`awaitRelease: false`). Sending them first is not enough
 * for later calls to observe them: a read bypasses the log, and a release that is retried takes effect later.
 */
export class BackgroundReleases {
  /** The names of each pending release, by ascending number. */
  readonly #pending = new Map<number, Names>();
  readonly #countByName = new Map<string, number>();
  #lastNumber = 0;

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** Returns the number to pass to `settled`. */
  add(names: Names): number {
    this.#pending.set(++this.#lastNumber, names);
    this.#count(names, 1);
    return this.#lastNumber;
  }

  /** Called when the release has a final response, or its session is over. */
  settled(number: number): void {
    const names = this.#pending.get(number);
    if (names === undefined) return;
    this.#pending.delete(number);
    this.#count(names, -1);
  }

  /**
   * Returns a function that is true until all releases that are pending now have settled. Returns undefined if none is
   * pending, or if `names` is given and none of them is being released.
   */
  barrier(names?: Names): (() => boolean) | undefined {
    if (this.#pending.size === 0) return undefined;
    if (names !== undefined && ![names].flat().some((name) => this.#countByName.has(name))) return undefined;
    const last = this.#lastNumber;
    return () => (this.#pending.keys().next().value ?? Number.POSITIVE_INFINITY) <= last;
  }

  #count(names: Names, change: 1 | -1): void {
    if (typeof names !== 'string') {
      for (const name of names) this.#count(name, change);
      return;
    }
    const count = (this.#countByName.get(names) ?? 0) + change;
    if (count === 0) this.#countByName.delete(names);
    else this.#countByName.set(names, count);
  }
}
