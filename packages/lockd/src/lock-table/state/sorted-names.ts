const MAX_CHUNK = 512;

/** A set of names, ordered by UTF-16 code units. It is split into chunks, so that a change moves few entries. */
export class SortedNames {
  /** No chunk is empty. */
  readonly #chunks: string[][] = [];

  /** `name` must not be in the set. */
  add(name: string): void {
    const at = Math.min(this.#chunkOf(name), this.#chunks.length - 1);
    const chunk = this.#chunks[at];
    if (chunk === undefined) return void this.#chunks.push([name]);
    chunk.splice(placeIn(chunk, name), 0, name);
    if (chunk.length > MAX_CHUNK) this.#chunks.splice(at + 1, 0, chunk.splice(MAX_CHUNK / 2));
  }

  /** `name` must be in the set. */
  delete(name: string): void {
    const at = this.#chunkOf(name);
    const chunk = this.#chunks[at] as string[];
    chunk.splice(placeIn(chunk, name), 1);
    if (chunk.length === 0) this.#chunks.splice(at, 1);
  }

  /** Returns the next few names from `first` on, or none at the end of the set. */
  from(first: string): string[] {
    const chunk = this.#chunks[this.#chunkOf(first)] ?? [];
    return chunk.slice(placeIn(chunk, first));
  }

  #chunkOf(name: string): number {
    return partitionPoint(this.#chunks, (chunk) => (chunk.at(-1) as string) < name);
  }
}

function placeIn(chunk: readonly string[], name: string): number {
  return partitionPoint(chunk, (each) => each < name);
}

/** Returns the index of the first item for which `isBefore` is false, by binary search. */
function partitionPoint<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}
