import { stat, truncate } from 'node:fs/promises';
import path from 'node:path';

/** Bytes that are preallocated at a time at the end of LevelDB's write-ahead file. */
const STEP_BYTES = 1024 * 1024;
/** Approximate overhead of one record in LevelDB's write-ahead file. */
const RECORD_OVERHEAD_BYTES = 40;

/**
 * Preallocates space at the end of LevelDB's write-ahead file. If a synced write changes a file's length, the file
 * system must also write its journal, which takes a fifth of the time on ext4. LevelDB skips trailing zeros.
 */
export class LogRoom {
  readonly #directory: string;
  readonly #namesIn: (directory: string) => Promise<readonly string[]>;
  #leftBytes = 0;
  /** Number of writes that are in progress. */
  #writing = 0;
  /** The preallocation in progress. Writes wait for it, because `truncate` would cut off data written since `stat`. */
  #extending: Promise<void> | undefined;

  constructor(directory: string, namesIn: (directory: string) => Promise<readonly string[]>) {
    this.#directory = directory;
    this.#namesIn = namesIn;
  }

  /**
   * Runs a write of about this many bytes, after preallocating more space if needed. All writes must go through here.
   */
  async write(valueBytes: number, write: () => Promise<void>): Promise<void> {
    this.#leftBytes -= valueBytes + RECORD_OVERHEAD_BYTES;
    // Preallocation is only an optimization, so errors are ignored. A real disk fault also fails the write.
    if (this.#leftBytes < 0 && this.#writing === 0) this.#extending ??= this.#extend().catch(() => undefined);
    if (this.#extending !== undefined) await this.#extending;
    this.#extending = undefined;
    this.#writing++;
    try {
      await write();
    } finally {
      this.#writing--;
    }
  }

  /** Call this after a flush, with which LevelDB begins a write-ahead file that has no preallocated space. */
  onNewFile(): void {
    this.#leftBytes = 0;
  }

  async #extend(): Promise<void> {
    this.#leftBytes = STEP_BYTES;
    // Skip preallocation on Windows, where LevelDB has a different file implementation that may not tolerate it.
    if (process.platform === 'win32') return;
    const numbers = (await this.#namesIn(this.#directory)).map((name) => /^(\d+)\.log$/.exec(name)?.[1]);
    const newest = numbers.filter((number) => number !== undefined).sort((a, b) => Number(b) - Number(a))[0];
    const file = path.join(this.#directory, `${newest}.log`);
    const { size } = await stat(file);
    await truncate(file, size + STEP_BYTES);
  }
}
