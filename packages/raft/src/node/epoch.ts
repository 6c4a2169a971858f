/** A counter that increases when a node is replaced or stopped. Late callbacks from an earlier epoch are dropped. */
export class Epoch {
  #current = 0;

  get current(): number {
    return this.#current;
  }

  advance(): number {
    this.#current += 1;
    return this.#current;
  }
}
