import type { EntryRun } from '../core/entry-run.ts';
import type { HardState } from '../core/ready.ts';
import { decodeBlock } from '../log/block-codec.ts';
import type { DatabaseOperation } from '../log/disk.ts';
import { decodeHardState, decodeNamedSnapshot, firstIndexOfKey, KEYS } from '../log/log-records.ts';
import type { SimulatedDisk } from './simulated-disk.ts';

/**
 * The log that a simulated disk would hold after a power failure. It tracks each batch as it becomes durable, so that
 * durability can be checked without trusting the code under test.
 */
export class DurableLog {
  readonly #disk: SimulatedDisk;
  readonly #onRun: (run: EntryRun, previousTerm: number) => void;
  /** Term of each entry, by index. 0 if the entry is not stored. */
  #terms: number[] = [];
  /** Index of the first entry of each block, ascending. */
  #firsts: number[] = [];
  #snapshotIndex = 0;
  #hardState: HardState | undefined;

  /** `onRun` is called with each block of entries that becomes durable, and the term of the entry before it. */
  constructor(disk: SimulatedDisk, onRun: (run: EntryRun, previousTerm: number) => void = () => undefined) {
    this.#disk = disk;
    this.#onRun = onRun;
    disk.onDurable = (operations) => {
      if (operations === undefined) this.#reread();
      else this.#take(operations);
    };
    this.#reread();
  }

  /** Index of the last entry that the snapshot covers. */
  get snapshotIndex(): number {
    return this.#snapshotIndex;
  }

  get hardState(): HardState | undefined {
    return this.#hardState;
  }

  get lastIndex(): number {
    return Math.max(this.#snapshotIndex, this.#terms.length - 1);
  }

  /** Returns the term of an entry in the log. Returns undefined for any other entry, even if the snapshot has it. */
  termAt(index: number): number | undefined {
    const found = this.#terms[index];
    return found === undefined || found === 0 ? undefined : found;
  }

  /** Whether the disk has this committed entry: in the log, or as part of the snapshot. */
  hasCommitted(index: number, term: number): boolean {
    return index <= this.#snapshotIndex || this.#terms[index] === term;
  }

  #reread(): void {
    this.#terms = [];
    this.#firsts = [];
    this.#snapshotIndex = 0;
    this.#hardState = undefined;
    for (const [key, value] of this.#disk.durableRecords()) this.#put(key, value);
  }

  #take(operations: readonly DatabaseOperation[]): void {
    for (const operation of operations) {
      if (operation.type === 'put') this.#put(operation.key, operation.value);
      else this.#delete(operation.key);
    }
  }

  #put(key: string, value: Uint8Array): void {
    if (key === KEYS.hardState) this.#hardState = decodeHardState(value);
    else if (key === KEYS.snapshot) this.#snapshotIndex = decodeNamedSnapshot(value)?.metadata.index ?? 0;
    const first = firstIndexOfKey(key);
    if (first === undefined) return;
    const block = decodeBlock(value, first);
    if (typeof block === 'string') return;
    this.#cut(first);
    this.#firsts.push(first);
    while (this.#terms.length < first) this.#terms.push(0);
    for (let count = block.run.count; count > 0; count -= 1) this.#terms.push(block.run.term);
    this.#onRun(block.run, block.previousTerm);
  }

  #delete(key: string): void {
    const first = firstIndexOfKey(key);
    const position = first === undefined ? -1 : this.#firsts.lastIndexOf(first);
    if (position < 0) return;
    const next = this.#firsts[position + 1];
    if (next === undefined) this.#cut(first as number);
    else {
      this.#terms.fill(0, first, next);
      this.#firsts.splice(position, 1);
    }
  }

  /** Drops all entries from `index` on, and the blocks that begin there or later. */
  #cut(index: number): void {
    while ((this.#firsts.at(-1) ?? -1) >= index) this.#firsts.pop();
    if (this.#terms.length > index) this.#terms.length = index;
  }
}
