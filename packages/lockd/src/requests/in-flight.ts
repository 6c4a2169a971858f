/** Sums the amounts that admitted requests will add to the lock table, from their admission until they are applied. */
export class InFlight {
  #requests: { readonly amount: number; readonly isPending: () => boolean }[] = [];
  #total = 0;
  /** The caller's `turn` counter (see `add`) at the last time that applied requests were removed from `#requests`. */
  #turn = -1;

  /**
   * Adds `amount` to the total for as long as `isPending` returns true. `turn` is a counter that the caller must change
   * whenever log entries were applied, so that `isPending` is checked again.
   */
  add(turn: number, amount: number, isPending: () => boolean): void {
    this.#total = this.total(turn) + amount;
    this.#requests.push({ amount, isPending });
  }

  total(turn: number): number {
    if (turn === this.#turn) return this.#total;
    this.#requests = this.#requests.filter(({ isPending }) => isPending());
    this.#total = this.#requests.reduce((sum, { amount }) => sum + amount, 0);
    this.#turn = turn;
    return this.#total;
  }
}
