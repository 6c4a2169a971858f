import { completionBytes } from './footprint.ts';
import type { ShardedMap } from './sharded-map.ts';

type Shards = Pick<ShardedMap<string, Parameters<typeof completionBytes>[0]>, 'maps' | 'shardOf'>;

/** Divides all names into groups, which are numbered from 0. */
export interface NameGroups {
  readonly count: number;
  groupOf(name: string): number;
}

/**
 * Counts the job completion records and latches of each group of lock names. The counts are local to a replica, and
 * never affect `apply`. Existing records are counted one shard at a time. A concurrent change is added only if its
 * shard was already counted, so the result is exact although the table changes in between.
 */
export class RecordTally {
  readonly groups: NameGroups;
  readonly #completions: Shards;
  readonly #nameOf: (key: string) => string;
  readonly #counts: Float64Array;
  readonly #bytes: Float64Array;
  /** The next shard of completion records to count. Undefined once all shards are counted. */
  #nextShard: number | undefined = 0;
  /** The shards that `#nextShard` refers to. */
  #shards: ReturnType<Shards['maps']> | undefined;

  /** `nameOf` returns the name in a record's key. */
  constructor(groups: NameGroups, completions: Shards, nameOf: (key: string) => string) {
    this.#nameOf = nameOf;
    this.groups = groups;
    this.#completions = completions;
    this.#counts = new Float64Array(groups.count);
    this.#bytes = new Float64Array(groups.count);
  }

  /** Whether all existing records have been counted. Until then, the totals are too low. */
  get isComplete(): boolean {
    return this.#nextShard === undefined;
  }

  recordsOf(group: number): number {
    return this.#counts[group] as number;
  }

  bytesOf(group: number): number {
    return this.#bytes[group] as number;
  }

  /** Counts the records of the next shard: a few thousand at most. */
  step(): void {
    if (this.#nextShard === undefined) return;
    const shards = this.#completions.maps();
    // Start again if the records have moved to other shards.
    if (shards !== this.#shards) {
      this.#shards = shards;
      this.#nextShard = 0;
      this.#counts.fill(0);
      this.#bytes.fill(0);
    }
    for (const record of shards[this.#nextShard]?.values() ?? []) this.#add(record.key, 1, completionBytes(record));
    this.#nextShard = this.#nextShard + 1 < shards.length ? this.#nextShard + 1 : undefined;
  }

  /** Notes a change of the record with this key. */
  change(key: string, records: number, bytes: number): void {
    if (this.#nextShard === undefined || this.#completions.shardOf(key) < this.#nextShard)
      this.#add(key, records, bytes);
  }

  #add(key: string, records: number, bytes: number): void {
    const group = this.groups.groupOf(this.#nameOf(key));
    (this.#counts[group] as number) += records;
    (this.#bytes[group] as number) += bytes;
  }
}
