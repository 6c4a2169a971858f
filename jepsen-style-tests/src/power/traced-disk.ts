import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import type { Random } from '../random.ts';
import type { Call } from './trace.ts';

/**
 * What survives a power failure. In both models, the names on one machine's disk change in order. A sync of a file
 * commits the changes up to its creation, and a sync of a directory those up to its last one. Of what was not synced,
 * there survives:
 * - `synced`: nothing.
 * - `journal`: a random prefix of the changes of names, a file's old or new length, and each 512-byte sector with a
 *   chance of one half.
 */
export const MODELS = ['synced', 'journal'] as const;
export type Model = (typeof MODELS)[number];

const SECTOR_BYTES = 512;

interface File {
  /** Both buffers are replaced, and never changed. */
  content: Buffer;
  synced: Buffer;
  readonly descriptors: Map<number | undefined, { offset: number; readonly isSynced: boolean }>;
  /** The number of changes of names that a sync commits. */
  readonly changes: number;
}
interface Folder {
  readonly names: Map<string, Entry>;
  changes: number;
}
type Entry = File | Folder;
/** Gives a name to an entry, or removes the name. */
type Naming = readonly [parent: Folder, name: string, entry: Entry | undefined];

/** The file system of one machine, as a trace changes it. Its root is empty and durable at first. */
export class TracedDisk {
  /** For each model, a number that grows whenever a power failure can have a new outcome. */
  readonly versions: Record<Model, number> = { synced: 0, journal: 0 };
  readonly #path: string;
  readonly #root: Folder = { names: new Map(), changes: 0 };
  /** Each change is atomic. */
  readonly #changes: (readonly Naming[])[] = [];
  #committed = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Begins a call, and returns the function to call with its result if it succeeds. Ignores sockets and pipes. */
  begin({ effect, paths: [path = '', target = ''], ...call }: Call): ((result: number) => void) | undefined {
    if (effect === 'open') return (descriptor) => this.#open(path, descriptor, call.flags);
    if (effect === 'mkdir') return () => this.#name([path, { names: new Map(), changes: this.#changes.length + 1 }]);
    const entry = this.#find(path);
    if (entry === undefined) return undefined;
    if (effect === 'rename') return () => this.#name([path, undefined], [target, entry]);
    if (effect === 'link') return () => this.#name([target, entry]);
    if (effect === 'remove') return () => this.#name([path, undefined]);
    if (effect === 'sync') return this.#beginSync(entry);
    if ('names' in entry) return undefined;
    if (effect === 'truncate') return () => this.#fill(entry, Buffer.concat([entry.content], call.position));
    // An unknown descriptor is inherited, as stdout is.
    const opened = entry.descriptors.get(call.descriptor) ?? { offset: entry.content.length, isSynced: false };
    const offset = effect === 'write' ? opened.offset : call.position;
    const content = Buffer.concat([entry.content], Math.max(entry.content.length, offset + call.bytes.length));
    call.bytes.copy(content, offset);
    if (effect === 'write') opened.offset += call.bytes.length;
    this.#fill(entry, content);
    return opened.isSynced ? this.#beginSync(entry) : undefined;
  }

  /** Writes one outcome of a power failure into the new directory `target`. */
  build(target: string, model: Model, random: Random): void {
    const count = model === 'synced' ? this.#committed : random.between(this.#committed, this.#changes.length);
    const folders = new Map<Folder, Map<string, Entry | undefined>>();
    for (const [parent, name, entry] of this.#changes.slice(0, count).flat())
      folders.getOrInsertComputed(parent, () => new Map()).set(name, entry);
    const write = (path: string, entry: Entry): void => {
      if (!('names' in entry)) return writeFileSync(path, model === 'synced' ? entry.synced : torn(entry, random));
      mkdirSync(path, { recursive: true });
      for (const [name, child] of folders.get(entry) ?? []) if (child !== undefined) write(join(path, name), child);
    };
    write(target, this.#root);
  }

  /** Returns the paths at which the real directory differs. There are none if the trace had every change. */
  differences(path: string = this.#path, entry: Entry | undefined = this.#root): string[] {
    if (!('names' in entry)) return entry.content.equals(readFileSync(path)) ? [] : [path];
    const real = readdirSync(path, { withFileTypes: true }).filter((each) => each.isFile() || each.isDirectory());
    const names = new Set(real.map(({ name }) => name));
    return [...new Set([...names, ...entry.names.keys()])].flatMap((name) => {
      const child = entry.names.get(name);
      return child !== undefined && names.has(name) ? this.differences(join(path, name), child) : [join(path, name)];
    });
  }

  #open(path: string, descriptor: number, flags: readonly string[]): void {
    if (flags.includes('O_CREAT') && this.#find(path) === undefined) {
      const empty = Buffer.alloc(0);
      this.#name([path, { content: empty, synced: empty, descriptors: new Map(), changes: this.#changes.length + 1 }]);
    }
    const file = this.#find(path);
    if (file === undefined || 'names' in file || flags.includes('O_RDONLY')) return;
    if (flags.includes('O_TRUNC') && file.content.length > 0) this.#fill(file, Buffer.alloc(0));
    const offset = flags.includes('O_APPEND') ? file.content.length : 0;
    file.descriptors.set(descriptor, { offset, isSynced: flags.includes('O_DSYNC') });
  }

  /** A sync covers only what preceded its start, and guarantees nothing before its end. */
  #beginSync(entry: Entry): () => void {
    const { changes } = entry;
    const content = 'names' in entry ? undefined : entry.content;
    return () => {
      if (content !== undefined) Object.assign(entry, { synced: content });
      this.#committed = Math.max(this.#committed, changes);
      this.versions.synced++;
      this.versions.journal++;
    };
  }

  #fill(file: File, content: Buffer): void {
    file.content = content;
    this.versions.journal++;
  }

  #name(...steps: readonly (readonly [path: string, entry: Entry | undefined])[]): void {
    const change = steps.map(([path, entry]): Naming => {
      const parent = this.#find(dirname(path));
      if (parent === undefined || !('names' in parent)) throw new Error(`the trace lacks the directory of ${path}`);
      if (entry === undefined) parent.names.delete(basename(path));
      else parent.names.set(basename(path), entry);
      parent.changes = this.#changes.length + 1;
      return [parent, basename(path), entry];
    });
    this.#changes.push(change);
    this.versions.journal++;
  }

  #find(path: string): Entry | undefined {
    let entry: Entry | undefined = this.#root;
    for (const name of relative(this.#path, path).split(sep).filter(Boolean))
      entry = entry !== undefined && 'names' in entry ? entry.names.get(name) : undefined;
    return entry;
  }
}

/** Returns a file whose length, and each of whose sectors, is either the synced or the latest one. */
function torn({ content, synced }: File, random: Random): Buffer {
  if (content === synced) return synced;
  const bytes = Buffer.concat([synced], random.pick([synced, content]).length);
  for (let at = 0; at < Math.min(bytes.length, content.length); at += SECTOR_BYTES)
    if (random.chance(0.5)) content.copy(bytes, at, at, at + SECTOR_BYTES);
  return bytes;
}
