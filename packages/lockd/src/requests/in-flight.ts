/** Sums the amounts that admitted requests will add to the lock table, from their admission until they are applied. */
export class InFlight {
  #requests: { readonly amount: number; readonly isPending: () => boolean }[] = [];
  #total = 0;
  /** Value of `turn` when applied requests were last removed from `#requests`. */
  #turn = -1;

  /** Counts `amount` while `isPending` returns true. `turn` must change whenever entries were applied. */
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
