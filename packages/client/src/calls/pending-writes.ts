/** One or more lock names, in the escaped form that is sent to the server. */
export type WireNames = string | readonly string[];

/** Blocks its waiters until one write and all earlier writes have been acknowledged or have failed. */
export interface Barrier<Waiter> {
  isPassed: boolean;
  readonly waiters: Set<Waiter>;
}

/**
 * Unacknowledged writes that later calls must observe: the releases that `withLock` did not wait for (`awaitRelease:
 * false`), or the commands of the Redis adapter. Sending them first is not enough: a read bypasses the log, and a write
 * that is retried takes effect later. Barriers pass in the order of their writes, so calls on one name keep their
 * order.
 */
export class PendingWrites<Waiter> {
  readonly #woken: Set<Waiter>;
  /** The lock names of each unacknowledged write, by the write's sequence number. */
  readonly #pending = new Map<number, WireNames>();
  /** The lock names of the writes that were acknowledged while an earlier write was still pending. */
  readonly #settledEarly = new Map<number, WireNames>();
  readonly #lastByName = new Map<string, number>();
  readonly #barriers = new Map<number, Barrier<Waiter>>();
  /** All writes up to this number have settled. */
  #settledNumber = 0;
  #lastNumber = 0;

  /** When a barrier passes, its waiters are added to `woken`. */
  constructor(woken: Set<Waiter>) {
    this.#woken = woken;
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** Registers a pending write on these names. Returns its sequence number, to pass to `settled`. */
  add(names: WireNames): number {
    const number = ++this.#lastNumber;
    this.#pending.set(number, names);
    if (typeof names === 'string') this.#lastByName.set(names, number);
    else for (const name of names) this.#lastByName.set(name, number);
    return number;
  }

  /** Called when the write has a final response, or its session is over. */
  settled(number: number): void {
    let names = this.#pending.get(number);
    if (names === undefined) return;
    this.#pending.delete(number);
    if (number > this.#settledNumber + 1) this.#settledEarly.set(number, names);
    else for (; names !== undefined; names = this.#settledEarly.get(this.#settledNumber + 1)) this.#pass(names);
  }

  #pass(names: WireNames): void {
    const number = ++this.#settledNumber;
    this.#settledEarly.delete(number);
    for (const name of typeof names === 'string' ? [names] : names)
      if (this.#lastByName.get(name) === number) this.#lastByName.delete(name);
    const barrier = this.#barriers.get(number);
    if (barrier === undefined) return;
    this.#barriers.delete(number);
    barrier.isPassed = true;
    for (const waiter of barrier.waiters) this.#woken.add(waiter);
  }

  /**
   * Returns a barrier that passes when the latest write, or the latest write on `names`, is acknowledged. Undefined if
   * there is nothing to wait for.
   */
  barrier(names?: WireNames): Barrier<Waiter> | undefined {
    if (this.isEmpty) return undefined;
    const number =
      names === undefined
        ? this.#lastNumber
        : [names].flat().reduce((last, name) => Math.max(last, this.#lastByName.get(name) ?? 0), 0);
    if (number === 0) return undefined;
    if (!this.#barriers.has(number)) this.#barriers.set(number, { isPassed: false, waiters: new Set() });
    return this.#barriers.get(number);
  }
}
