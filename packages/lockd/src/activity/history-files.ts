import { appendFile, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';

/** Where a node keeps the lines of its history. The oldest lines are dropped to make room. */
export interface HistoryStore {
  /** Appends whole lines. Call it only when the previous call has settled. If it rejects, some may have been written. */
  append(lines: string): Promise<void>;
  /** Yields the stored lines in chunks, the newest chunk first. `isCut` means that the lines before the chunk are gone. */
  chunks(): AsyncIterable<{ readonly bytes: Buffer; readonly isCut: boolean }>;
}

const LIMITS: { readonly fileBytes: number; readonly totalBytes: number } = {
  fileBytes: 1_048_576,
  totalBytes: 128 * 1_048_576,
};

/** Keeps the history in `DIR/history`, as numbered files of JSON lines. They are not synced, and may be deleted at any time. */
export class HistoryFiles implements HistoryStore {
  readonly #directory: string;
  readonly #limits: typeof LIMITS;
  /** Oldest first. Undefined before the first write, and after a failed one. */
  #files: { readonly number: number; bytes: number }[] | undefined;

  constructor(dataDir: string, limits: typeof LIMITS = LIMITS) {
    this.#directory = join(dataDir, 'history');
    this.#limits = limits;
  }

  async append(lines: string): Promise<void> {
    // A crash or a failed write may have left half a line.
    const text = this.#files === undefined ? `\n${lines}` : lines;
    const files = this.#files ?? (await this.#open());
    this.#files = undefined;
    let last = files.at(-1);
    if (last === undefined || last.bytes >= this.#limits.fileBytes) {
      last = { number: (last?.number ?? 0) + 1, bytes: 0 };
      files.push(last);
    }
    last.bytes += Buffer.byteLength(text);
    while (files.length > 1 && files.reduce((sum, { bytes }) => sum + bytes, 0) > this.#limits.totalBytes)
      await rm(this.#pathOf(files.shift()?.number ?? 0), { force: true });
    await appendFile(this.#pathOf(last.number), text, { mode: 0o600 });
    this.#files = files;
  }

  async *chunks(): AsyncGenerator<{ readonly bytes: Buffer; readonly isCut: boolean }, void, void> {
    const numbers = await this.#numbers().catch((): number[] => []);
    for (const number of numbers.toReversed()) {
      const bytes = await readFile(this.#pathOf(number)).catch(() => undefined);
      if (bytes !== undefined) yield { bytes, isCut: number > 1 && !numbers.includes(number - 1) };
    }
  }

  async #open(): Promise<{ readonly number: number; bytes: number }[]> {
    // Not recursive: a data directory that was moved away must not reappear.
    await mkdir(this.#directory, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
    const numbers = await this.#numbers();
    return Promise.all(numbers.map(async (number) => ({ number, bytes: (await stat(this.#pathOf(number))).size })));
  }

  async #numbers(): Promise<number[]> {
    const names = (await readdir(this.#directory)).filter((name) => /^\d{10}\.jsonl$/.test(name));
    return names.sort().map((name) => Number.parseInt(name, 10));
  }

  #pathOf(number: number): string {
    return join(this.#directory, `${String(number).padStart(10, '0')}.jsonl`);
  }
}
