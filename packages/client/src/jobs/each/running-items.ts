/**
 * The running items of one step, by their positions in its list. It also tells whether this run has advanced beyond the
 * place of an earlier crash. An item that crashes its process has fewer than `concurrency` unrecorded items before it.
 * So it has ended if that many new items are recorded, and no earlier one is still running.
 */
export class RunningItems {
  readonly #concurrency: number;
  /** Ascending, because a Set keeps the order of insertion. */
  readonly #positions = new Set<number>();
  /** The lowest positions that this run has recorded, ascending. At most `concurrency`. */
  readonly #firstRecorded: number[] = [];
  #hasAdvanced = false;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  get count(): number {
    return this.#positions.size;
  }

  get hasAdvanced(): boolean {
    return this.#hasAdvanced;
  }

  started(position: number): void {
    this.#positions.add(position);
  }

  recorded(position: number): void {
    if (this.#hasAdvanced) return;
    const first = this.#firstRecorded;
    first.splice(first.findLastIndex((other) => other < position) + 1, 0, position);
    if (first.length > this.#concurrency) first.pop();
  }

  ended(position: number): void {
    this.#positions.delete(position);
    const last = this.#firstRecorded[this.#concurrency - 1];
    if (this.#hasAdvanced || last === undefined) return;
    const [oldest = Number.POSITIVE_INFINITY] = this.#positions;
    this.#hasAdvanced = oldest > last;
  }
}
