import { existsSync } from 'node:fs';
import { appendFile, mkdir, readdir, readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { giveToOwner } from '../storage/directory-owner.ts';
import { realClock } from '../support/clock.ts';
import { compact, type HistoryStore, sizesIn } from './history-lines.ts';

const LIMITS: { readonly fileBytes: number; readonly totalBytes: number } = {
  fileBytes: 1_048_576,
  totalBytes: 128 * 1_048_576,
};
const TEMPORARY_FILE = 'compacting';

/**
 * The parsed name of a history file. `NUMBER.jsonl` has lines as they were appended. `FIRST-LAST.jsonl` is the
 * compacted result of the files with those numbers.
 */
interface Numbers {
  readonly first: number;
  readonly last: number;
  readonly isCompacted: boolean;
}

interface HistoryFile extends Numbers {
  bytes: number;
  /** Bytes that each share's records take in this file. Computed only when the history must shrink. */
  sizes?: ReadonlyMap<string, number>;
}

/**
 * Stores the lock history in `DIR/history`, as numbered files of JSON lines. The files are not synced, and may be
 * deleted at any time. At the size limit, the oldest records of the largest share (see `shareOf`) are removed.
 *
 * Compacted files precede all others.
 */
export class HistoryFiles implements HistoryStore {
  readonly #directory: string;
  readonly #limits: typeof LIMITS;
  /** Oldest first. Undefined before the first write, and after a failed one. */
  #files: HistoryFile[] | undefined;

  constructor(dataDir: string, limits: typeof LIMITS = LIMITS) {
    this.#directory = join(dataDir, 'history');
    this.#limits = limits;
  }

  async append(lines: string): Promise<void> {
    // Begin with a line feed, because a crash or a failed write may have left half a line.
    const text = this.#files === undefined ? `\n${lines}` : lines;
    const files = this.#files ?? (await this.#open());
    this.#files = undefined;
    let last = files.at(-1);
    if (last === undefined || last.isCompacted || last.bytes >= this.#limits.fileBytes) {
      const number = (last?.last ?? 0) + 1;
      last = { first: number, last: number, isCompacted: false, bytes: 0 };
      files.push(last);
    }
    last.bytes += Buffer.byteLength(text);
    while (files.length > 1 && files.reduce((sum, { bytes }) => sum + bytes, 0) > this.#limits.totalBytes)
      await this.#shrink(files);
    await appendFile(this.#pathOf(last), text, { mode: 0o600 }).finally(() => giveToOwner(this.#pathOf(last)));
    this.#files = files;
  }

  async *chunks(): AsyncGenerator<{ readonly bytes: Buffer; readonly isCut: boolean }, void, void> {
    const files = (await this.#list().catch((): Numbers[] => [])).filter(isCurrent);
    for (const [place, file] of [...files.entries()].toReversed()) {
      const bytes = await readFile(this.#pathOf(file)).catch(() => undefined);
      yield bytes === undefined ? { bytes: Buffer.alloc(0), isCut: true } : { bytes, isCut: followsLoss(files, place) };
    }
  }

  pause(): Promise<void> {
    return new Promise((resolve) => realClock.endOfTurn(resolve));
  }

  /** Moves the lines of a later history to the end of this one, and deletes that history. Neither may be in use. */
  async absorb(later: HistoryFiles): Promise<void> {
    if (!existsSync(later.#directory)) return;
    if (!existsSync(this.#directory)) return rename(later.#directory, this.#directory);
    const files = (await later.#list()).filter(isCurrent);
    for (const [place, file] of files.entries()) {
      const bytes = await readFile(later.#pathOf(file));
      // The file numbers change, so a line must record what a missing number showed.
      await this.append(
        `${followsLoss(files, place) ? compact(bytes, undefined, true).toString() : bytes.toString()}\n`,
      );
      await rm(later.#pathOf(file));
    }
    await later.delete();
  }

  /** Deletes only the history's own files, because an application may have a folder of the same name in `dataDir`. */
  async delete(): Promise<void> {
    this.#files = undefined;
    if (!existsSync(this.#directory)) return;
    for (const file of await this.#list()) await rm(this.#pathOf(file), { force: true });
    await rm(join(this.#directory, TEMPORARY_FILE), { force: true });
    await rmdir(this.#directory).catch(() => undefined);
  }

  /** Deletes or compacts one file, but never the newest. */
  async #shrink(files: HistoryFile[]): Promise<void> {
    const largest = await this.#largestShare(files.slice(0, -1));
    const place = files.findIndex((file) => !file.isCompacted || largest === undefined || file.sizes?.has(largest));
    const file = files[place] as HistoryFile;
    const hasOthers = [...(file.sizes?.keys() ?? [])].some((share) => share !== largest);
    // Delete the whole oldest file only if a later history search can detect that it is missing. A search cannot detect
    // that if the next file is a compacted one.
    if (place === 0 && !hasOthers && (largest === undefined || files[1]?.isCompacted === false)) {
      await rm(this.#pathOf(file), { force: true });
      files.shift();
      return;
    }
    const isCut = followsGap(files, place) && !file.isCompacted;
    let bytes = compact(await readFile(this.#pathOf(file)), largest, isCut);
    const before = files[place - 1];
    const isMerged =
      before !== undefined && before.bytes + bytes.length <= this.#limits.fileBytes && !followsGap(files, place);
    if (isMerged) bytes = compact(Buffer.concat([await readFile(this.#pathOf(before)), bytes]), undefined, false);
    const { first } = isMerged ? before : file;
    const compacted = { first, last: file.last, isCompacted: true, bytes: bytes.length, sizes: sizesIn(bytes) };
    const temporary = join(this.#directory, TEMPORARY_FILE);
    await writeFile(temporary, bytes, { mode: 0o600 }).finally(() => giveToOwner(temporary));
    await rename(temporary, this.#pathOf(compacted));
    for (const replaced of isMerged ? files.splice(place - 1, 2, compacted) : files.splice(place, 1, compacted))
      if (this.#pathOf(replaced) !== this.#pathOf(compacted)) await rm(this.#pathOf(replaced), { force: true });
  }

  /** Returns the share whose records take the most space, or undefined if the files have no records. */
  async #largestShare(files: readonly HistoryFile[]): Promise<string | undefined> {
    const totals = new Map<string, number>();
    for (const file of files) {
      file.sizes ??= sizesIn(await readFile(this.#pathOf(file)));
      for (const [share, size] of file.sizes) totals.set(share, (totals.get(share) ?? 0) + size);
    }
    return [...totals].sort(([, a], [, b]) => b - a)[0]?.[0];
  }

  async #open(): Promise<HistoryFile[]> {
    // Not recursive: a data directory that was moved away must not reappear.
    await mkdir(this.#directory, { mode: 0o700 }).then(
      () => giveToOwner(this.#directory),
      (error: NodeJS.ErrnoException) => {
        if (error.code !== 'EEXIST') throw error;
      },
    );
    const all = await this.#list();
    const files = all.filter(isCurrent);
    for (const file of all) if (!files.includes(file)) await rm(this.#pathOf(file), { force: true });
    return Promise.all(files.map(async (file) => ({ ...file, bytes: (await stat(this.#pathOf(file))).size })));
  }

  /** Lists the history files, oldest first. A compacted file comes before the files that it replaces. */
  async #list(): Promise<Numbers[]> {
    const files = (await readdir(this.#directory)).flatMap((name) => {
      const [, first, last] = /^(\d{10})(?:-(\d{10}))?\.jsonl$/.exec(name) ?? [];
      return first === undefined
        ? []
        : [{ first: Number(first), last: Number(last ?? first), isCompacted: last !== undefined }];
    });
    return files.sort((a, b) => a.first - b.first || b.last - a.last || Number(b.isCompacted) - Number(a.isCompacted));
  }

  #pathOf({ first, last, isCompacted }: Numbers): string {
    const numbers = (isCompacted ? [first, last] : [first]).map((number) => String(number).padStart(10, '0'));
    return join(this.#directory, `${numbers.join('-')}.jsonl`);
  }
}

/** Returns false for a file that a compacted file has replaced, but that is not deleted yet. */
function isCurrent(file: Numbers, place: number, files: readonly Numbers[]): boolean {
  return !files.slice(0, place).some(({ last }) => last >= file.last);
}

function followsGap(files: readonly Numbers[], place: number): boolean {
  return files[place]?.first !== (files[place - 1]?.last ?? 0) + 1;
}

/**
 * Whether lines before this file are lost without a record. The oldest compacted file has a line that describes them.
 */
function followsLoss(files: readonly Numbers[], place: number): boolean {
  return followsGap(files, place) && !(place === 0 && files[place]?.isCompacted === true);
}
