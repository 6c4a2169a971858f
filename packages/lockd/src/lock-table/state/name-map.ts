import { textBytes } from './footprint.ts';
import { ShardedMap } from './sharded-map.ts';

/** Entries by name. */
export class NameMap<Entry extends { readonly name: string }> {
  /** Each function is called with every name that is added. */
  readonly observers: Set<(name: string) => void> = new Set();
  /** Estimated heap bytes of the names themselves. */
  nameBytes = 0;
  readonly #entries = new ShardedMap<string, Entry>();

  get size(): number {
    return this.#entries.size;
  }

  get(name: string): Entry | undefined {
    return this.#entries.get(name);
  }

  /** Adds an entry. No other entry may have the same name. */
  add(entry: Entry): void {
    const { name } = entry;
    this.#entries.set(name, entry);
    this.nameBytes += textBytes(name);
    if (this.observers.size > 0) for (const observer of this.observers) observer(name);
  }

  /** Puts `entry` in the place of the one that has its name. */
  replace(entry: Entry): void {
    this.#entries.set(entry.name, entry);
  }

  delete(name: string): void {
    if (this.#entries.delete(name)) this.nameBytes -= textBytes(name);
  }

  /** See `ShardedMap.values`. */
  values(): Generator<Entry, void, void> {
    return this.#entries.values();
  }

  maps(): readonly ReadonlyMap<string, Entry>[] {
    return this.#entries.maps();
  }
}
