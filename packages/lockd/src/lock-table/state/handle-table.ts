const SMALLEST = 4;
/** 2^32 divided by the golden ratio. Multiples of it spread consecutive handles evenly. */
const SPREAD = 0x9e3779b1;

/**
 * A session's lock requests by their handle, in a hash table with linear probing. A Map needs up to three times the
 * memory. V8 also reallocates a Map whenever its last entry is deleted, and most sessions hold one lock at a time.
 */
export class HandleTable<Entry extends { readonly handle: number }> {
  /** The length is a power of two. At least a quarter is free, so every search ends soon. */
  #slots: (Entry | undefined)[] = emptySlots(SMALLEST);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(handle: number): Entry | undefined {
    return this.#slots[this.#find(handle)];
  }

  /** Adds a request. No other request in the table may have the same handle. */
  add(request: Entry): void {
    if (++this.#size * 4 > this.#slots.length * 3) this.#resize(this.#slots.length * 2);
    this.#slots[this.#find(request.handle)] = request;
  }

  /** Returns false if the table does not have `request`. */
  delete(request: Entry): boolean {
    const slots = this.#slots;
    const last = slots.length - 1;
    let gap = this.#find(request.handle);
    if (slots[gap] !== request) return false;
    // A lookup stops at the first free slot. So fill the gap with the next entry that a collision had displaced past it
    // (backward-shift deletion).
    for (let at = (gap + 1) & last; ; at = (at + 1) & last) {
      const next = slots[at];
      if (next === undefined) break;
      const distance = (at - this.#slotOf(next.handle)) & last;
      if (distance < ((at - gap) & last)) continue;
      slots[gap] = next;
      gap = at;
    }
    slots[gap] = undefined;
    if (--this.#size * 8 < slots.length && slots.length > SMALLEST) this.#resize(slots.length / 2);
    return true;
  }

  /** Returns a copy of the current entries, in no particular order. */
  values(): Entry[] {
    return this.#slots.filter((request) => request !== undefined);
  }

  /**
   * Returns the hash table slot of the request with this handle or, if there is no such request, the free slot for it.
   */
  #find(handle: number): number {
    const slots = this.#slots;
    let at = this.#slotOf(handle);
    for (let found = slots[at]; found !== undefined && found.handle !== handle; found = slots[at]) {
      at = (at + 1) & (slots.length - 1);
    }
    return at;
  }

  #slotOf(handle: number): number {
    // The highest bits of the product depend on all bits of the handle.
    return Math.imul(handle, SPREAD) >>> (Math.clz32(this.#slots.length) + 1);
  }

  #resize(length: number): void {
    const requests = this.values();
    this.#slots = emptySlots(length);
    for (const request of requests) this.#slots[this.#find(request.handle)] = request;
  }
}

function emptySlots(length: number): undefined[] {
  return new Array(length).fill(undefined);
}
