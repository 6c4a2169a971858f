import { itemNameOf, type PastHold } from '@lockd/client/protocol';

interface UnownedQuery {
  /** `SPREAD/` */
  readonly prefix: string;
  readonly after: string;
  readonly limit: number;
  /** All pages together have only this many items, those of the highest rank. */
  readonly most?: number | undefined;
  readonly isHeld: (name: string) => boolean;
}

interface Item {
  readonly name: string;
  readonly rank: number;
  readonly read: () => PastHold | undefined;
}

/** Selects the latest hold of each item of a spread that has no holder now. Holds are offered latest first. */
export class UnownedItems {
  readonly isFull = false;
  readonly #query: UnownedQuery;
  readonly #items = new Map<string, Item>();

  constructor(query: UnownedQuery) {
    this.#query = query;
  }

  /** `spread` is set for the lock of an item. `rank` is the hold's fencing token, or the time of its end. */
  offer(spread: string | undefined, read: () => PastHold | undefined, name: string, rank: number): void {
    const { prefix, isHeld } = this.#query;
    const isItem = spread !== undefined && itemNameOf(spread, '') === prefix;
    if (isItem && !this.#items.has(name) && !isHeld(name)) this.#items.set(name, { name, rank, read });
  }

  /** Regardless of `most`. */
  get count(): number {
    return this.#items.size;
  }

  /** The lowest rank on any page. Undefined if there are fewer than `most` items. */
  get minRank(): number | undefined {
    const { most } = this.#query;
    return most === undefined ? undefined : this.#selected[most - 1]?.rank;
  }

  /** One page, by name. */
  get holds(): PastHold[] {
    const { after, limit } = this.#query;
    const names = this.#selected.flatMap(({ name }) => (name > after ? name : [])).sort();
    return names.slice(0, limit).flatMap((name) => this.#items.get(name)?.read() ?? []);
  }

  get #selected(): Item[] {
    return [...this.#items.values()].sort((a, b) => b.rank - a.rank).slice(0, this.#query.most);
  }
}
