import { itemNameOf, type PastHold } from '@lockd/client/protocol';

interface UnownedQuery {
  /** `SPREAD/` */
  readonly prefix: string;
  readonly after: string;
  readonly limit: number;
  readonly isHeld: (name: string) => boolean;
}

/** Selects the latest hold of each item of a spread that has no holder now. Holds are offered latest first. */
export class UnownedItems {
  readonly isFull = false;
  readonly #query: UnownedQuery;
  readonly #reads = new Map<string, () => PastHold | undefined>();

  constructor(query: UnownedQuery) {
    this.#query = query;
  }

  /** `spread` is set for the lock of an item. */
  offer(spread: string | undefined, read: () => PastHold | undefined, name: string): void {
    const { prefix, isHeld } = this.#query;
    const isItem = spread !== undefined && itemNameOf(spread, '') === prefix;
    if (isItem && !this.#reads.has(name) && !isHeld(name)) this.#reads.set(name, read);
  }

  /** On all pages. */
  get count(): number {
    return this.#reads.size;
  }

  /** One page, by name. */
  get holds(): PastHold[] {
    const { after, limit } = this.#query;
    const names = [...this.#reads.keys()].filter((name) => name > after).sort();
    return names.slice(0, limit).flatMap((name) => this.#reads.get(name)?.() ?? []);
  }
}
