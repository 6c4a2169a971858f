const BITS = 32;
const FULL = -1;

/** The slots of a semaphore, numbered from 1, as a bitmap of those in use. */
export class Slots {
  /** The non-zero words of the bitmap, by position. An array would have to allocate all words below one high slot. */
  readonly #words: Map<number, number> = new Map();
  /** Where the search for a free slot starts: all earlier words of the bitmap are full. */
  #firstFreeWord = 0;

  /** Takes the `count` lowest free slots and returns their numbers, ascending. */
  takeLowest(count: number): number[] {
    const slots: number[] = [];
    for (let word = this.#firstFreeWord; slots.length < count; word++) {
      let bits = this.#words.get(word) ?? 0;
      this.#firstFreeWord = word;
      if (bits === FULL) continue;
      while (bits !== FULL && slots.length < count) {
        // The lowest zero bit of `bits` is the lowest set bit of its complement.
        const lowest = ~bits & -~bits;
        bits |= lowest;
        slots.push(word * BITS + BITS - Math.clz32(lowest));
      }
      this.#words.set(word, bits);
    }
    return slots;
  }

  take(slots: readonly number[]): void {
    forEachWord(slots, (word, mask) => this.#words.set(word, (this.#words.get(word) ?? 0) | mask));
  }

  free(slots: readonly number[]): void {
    forEachWord(slots, (word, mask) => {
      const bits = (this.#words.get(word) ?? 0) & ~mask;
      if (bits === 0) this.#words.delete(word);
      else this.#words.set(word, bits);
      if (word < this.#firstFreeWord) this.#firstFreeWord = word;
    });
  }
}

/** Calls `visit` once for each run of slots that share a word. One entry can free a million slots. */
function forEachWord(slots: readonly number[], visit: (word: number, mask: number) => void): void {
  let mask = 0;
  for (let place = 0; place < slots.length; place++) {
    const slot = slots[place] as number;
    mask |= 1 << ((slot - 1) % BITS);
    const word = wordOf(slot);
    if (place + 1 < slots.length && wordOf(slots[place + 1] as number) === word) continue;
    visit(word, mask);
    mask = 0;
  }
}

function wordOf(slot: number): number {
  return Math.floor((slot - 1) / BITS);
}
