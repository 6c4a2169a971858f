import type { Random } from '../core/options.ts';
import type { DatabaseOperation, Disk, FileSink, FileSource, LogDatabase, SlotFile } from '../log/disk.ts';
import { StorageError } from '../log/storage-error.ts';
import type { Clock } from '../node/clock.ts';

/** The operations into which a fault can be injected. */
export type DiskOperation = 'batch' | 'slot' | 'file';

export interface SimulatedDiskOptions {
  readonly clock: Clock;
  /** Decides which unsynced data survives a power failure. */
  readonly random: Random;
  /** How long a sync takes, in milliseconds; asked once for each. Default 0. */
  readonly syncDelayMs?: () => number;
  /**
   * Whether the database switches to a new write-ahead file with this synced batch, as LevelDB does now and then. Later
   * syncs then do not cover the unsynced data at the end of the old file. Default: never.
   */
  readonly changesFile?: () => boolean;
  /** An id that distinguishes this disk's files from copies on other disks (`Disk.identify`). Default: '1'. */
  readonly identity?: string;
}

/** Bugs that a test may enable, to show that it would detect them. */
export interface DiskSabotage {
  /** Acknowledges a batch before it is durable. */
  readonly acknowledgesBeforeSync: boolean;
}

/**
 * A disk that outlives the processes that use it. `mount` returns a process's view of it. `kill` ends the process and
 * keeps all that it wrote. `losePower` keeps the synced data and a random part of the rest: a prefix of the batches in
 * each file, slots that are complete, torn or unwritten, and files with or without their directory entries.
 */
export class SimulatedDisk {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #syncDelayMs: () => number;
  readonly #changesFile: () => boolean;
  readonly identity: string;
  sabotage: DiskSabotage = { acknowledgesBeforeSync: false };
  freeBytes: number = Number.MAX_SAFE_INTEGER;

  #generation = 0;
  #isClaimed = false;
  #database: Map<string, Uint8Array> | undefined;
  /** Batches that no sync has covered yet, oldest first. */
  #unsynced: (readonly DatabaseOperation[])[] = [];
  /** Unsynced batches in an earlier write-ahead file, which later syncs do not cover. Oldest first. */
  #left: (readonly DatabaseOperation[])[] = [];
  #history: (readonly DatabaseOperation[])[] = [];
  #complaints: string[] = [];
  #files = new Map<string, Uint8Array>();
  #pendingSlots: { readonly name: string; readonly offset: number; readonly bytes: Uint8Array }[] = [];
  #pendingFiles = new Map<string, Uint8Array | undefined>();
  readonly #failures: { readonly operation: DiskOperation; readonly error: StorageError }[] = [];
  #isHeld = false;
  #waiting: (() => void)[] = [];
  /** The operations that wait for a thread. Undefined unless the pool is full. */
  #poolQueue: (() => void)[] | undefined;
  /** Syncs that completed: one for each durable batch, slot or file. */
  syncs = 0;
  /** Called with every batch as it becomes durable, or with undefined if the whole database was replaced. */
  onDurable: ((operations: readonly DatabaseOperation[] | undefined) => void) | undefined;

  constructor(options: SimulatedDiskOptions) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.#syncDelayMs = options.syncDelayMs ?? (() => 0);
    this.#changesFile = options.changesFile ?? (() => false);
    this.identity = options.identity ?? '1';
  }

  /** The disk as one process sees it. */
  mount(): Disk {
    return new Mount(this, this.#generation);
  }

  /** Kills the process. Its writes survive, as they do in the operating system's cache. */
  kill(): void {
    this.#endProcess();
    for (const batch of [...this.#left, ...this.#unsynced]) this.#applyDurably(batch);
    for (const { name, offset, bytes } of this.#pendingSlots) this.#files.get(name)?.set(bytes, offset);
    for (const [name, bytes] of this.#pendingFiles) this.#settleFile(name, bytes);
    this.#forgetPending();
  }

  losePower(): void {
    this.#endProcess();
    if (this.#left.length > 0)
      for (const batch of this.#left.slice(0, this.#random(this.#left.length + 1))) this.#applyDurably(batch);
    const kept = this.#random(this.#unsynced.length + 1);
    for (const batch of this.#unsynced.slice(0, kept)) this.#applyDurably(batch);
    for (const { name, offset, bytes } of this.#pendingSlots) {
      // An unsynced write of the marker file survives completely, in part, or not at all.
      const from = this.#random(bytes.length + 1);
      const to = this.#random(2) === 0 ? bytes.length : from;
      this.#files.get(name)?.set(bytes.subarray(from, to), offset + from);
    }
    for (const [name, bytes] of this.#pendingFiles) if (this.#random(2) === 0) this.#settleFile(name, bytes);
    this.#forgetPending();
  }

  /** Makes the next operation of this kind fail. Its data may or may not reach the disk. */
  failNext(
    operation: DiskOperation,
    error: StorageError = new StorageError('STORAGE_IO', 'simulated: input/output error'),
  ): void {
    this.#failures.push({ operation, error });
  }

  /** Makes all syncs wait until `releaseSyncs`. */
  holdSyncs(): void {
    this.#isHeld = true;
  }

  releaseSyncs(): void {
    this.#isHeld = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resume of waiting) resume();
  }

  /**
   * Lets no operation begin, not even a read, until `drainPool` or the end of the process. Unlike with `holdSyncs`, a
   * waiting write has not reached the operating system, so `kill` loses it.
   */
  fillPool(): void {
    this.#poolQueue ??= [];
  }

  drainPool(): void {
    const queue = this.#poolQueue ?? [];
    this.#poolQueue = undefined;
    for (const resume of queue) resume();
  }

  /** Resolves when the pool is not full. It never does if the process ends before that. */
  freeThread(): Promise<void> {
    const queue = this.#poolQueue;
    return queue === undefined ? Promise.resolve() : new Promise((resolve) => queue.push(resolve));
  }

  /** Drops the last durable batches, as LevelDB can after corruption, with or without a line in its own log. */
  forgetBatches(count: number, options: { readonly complains: boolean }): void {
    const kept = this.#history.slice(0, Math.max(0, this.#history.length - count));
    this.#database = new Map();
    this.#history = [];
    this.onDurable?.(undefined);
    for (const batch of kept) this.#applyDurably(batch);
    if (options.complains) this.#complaints.push('dropping 1 bytes; Corruption: simulated');
  }

  /**
   * Saves all durable data, and returns a function that restores it. Call that function only after the process has
   * ended.
   */
  backUp(): () => void {
    const database = this.#database && new Map(this.#database);
    const history = [...this.#history];
    const files = new Map([...this.#files].map(([name, bytes]) => [name, Uint8Array.from(bytes)]));
    return () => {
      this.#database = database && new Map(database);
      this.#history = [...history];
      this.#files = new Map([...files].map(([name, bytes]) => [name, Uint8Array.from(bytes)]));
      this.onDurable?.(undefined);
    };
  }

  /** Copies the other disk's current content, including unsynced data, as `cp -r` of an idle directory would. */
  copyFrom(other: SimulatedDisk): void {
    this.#database = other.#database && new Map(other.records());
    this.#history = [...other.#history, ...other.#left, ...other.#unsynced];
    this.#files = new Map(
      other.fileNames().map((name) => [name, Uint8Array.from(other.file(name) as Uint8Array)] as const),
    );
    for (const { name, offset, bytes } of other.#pendingSlots) this.#files.get(name)?.set(bytes, offset);
    this.onDurable?.(undefined);
  }

  /** Every durable record, in the order of keys. */
  durableRecords(): [string, Uint8Array][] {
    return [...(this.#database ?? [])].sort(([left], [right]) => (left < right ? -1 : 1));
  }

  /** The keys and file names of all durable data, so that a test can choose what to corrupt. */
  names(): { readonly keys: readonly string[]; readonly files: readonly string[] } {
    return { keys: [...(this.#database?.keys() ?? [])].sort(), files: [...this.#files.keys()].sort() };
  }

  /** Changes one bit of a durable record or file. */
  flipBit(target: { readonly key: string } | { readonly file: string }, byte: number): void {
    const found = 'key' in target ? this.#database?.get(target.key) : this.#files.get(target.file);
    if (found === undefined) throw new Error(`nothing to spoil under ${JSON.stringify(target)}`);
    const copy = Uint8Array.from(found);
    const at = byte % copy.length;
    copy[at] = (copy[at] as number) ^ 1;
    if ('key' in target) this.#database?.set(target.key, copy);
    else this.#files.set(target.file, copy);
  }

  remove(target: { readonly key: string } | { readonly file: string } | 'database'): void {
    if (target === 'database') this.#database = undefined;
    else if ('key' in target) this.#database?.delete(target.key);
    else this.#files.delete(target.file);
  }

  /** Runs a disk call for a process. If that process has ended (`generation` is old), the call never settles. */
  async guard<Result>(generation: number, action: () => Promise<Result> | Result): Promise<Result> {
    if (this.#poolQueue !== undefined) await this.freeThread();
    if (generation !== this.#generation) return new Promise(() => undefined);
    const result = await action();
    return generation === this.#generation ? result : new Promise(() => undefined);
  }

  claim(options: { readonly create: boolean }): void {
    if (this.#isClaimed) throw new StorageError('STORAGE_LOCKED', 'another process uses the simulated disk');
    if (this.#database === undefined && !options.create) {
      throw new StorageError('STORAGE_DAMAGED', "the log's database does not open: it does not exist");
    }
    this.#database ??= new Map();
    this.#isClaimed = true;
  }

  unclaim(): void {
    this.#isClaimed = false;
    for (const batch of [...this.#left, ...this.#unsynced]) this.#applyDurably(batch);
    this.#left = [];
    this.#unsynced = [];
  }

  get hasDatabase(): boolean {
    return this.#database !== undefined;
  }

  get complaints(): readonly string[] {
    return this.#complaints;
  }

  async batch(operations: readonly DatabaseOperation[], isSynced: boolean): Promise<void> {
    const copy = operations.map((operation) =>
      operation.type === 'put' ? { ...operation, value: new Uint8Array(operation.value) } : operation,
    );
    if (isSynced && this.#changesFile()) this.#left.push(...this.#unsynced.splice(0));
    this.#unsynced.push(copy);
    if (!isSynced) return;
    const isEarly = this.sabotage.acknowledgesBeforeSync;
    const synced = this.#sync('batch').then(() => {
      const upTo = this.#unsynced.indexOf(copy) + 1;
      for (const batch of this.#unsynced.splice(0, upTo)) this.#applyDurably(batch);
    });
    if (!isEarly) await synced;
  }

  /** Returns the records that the process reads back, including those that are not synced. */
  records(): [string, Uint8Array][] {
    const view = new Map(this.#database);
    for (const batch of [...this.#left, ...this.#unsynced]) applyTo(view, batch);
    return [...view].sort(([left], [right]) => (left < right ? -1 : 1));
  }

  file(name: string): Uint8Array | undefined {
    if (this.#pendingFiles.has(name)) return this.#pendingFiles.get(name);
    return this.#files.get(name);
  }

  fileNames(): string[] {
    const names = new Set([...this.#files.keys(), ...this.#pendingFiles.keys()]);
    return [...names].filter((name) => this.file(name) !== undefined).sort();
  }

  async putFile(name: string, bytes: Uint8Array): Promise<void> {
    this.#pendingFiles.set(name, Uint8Array.from(bytes));
    await this.#sync('file');
    for (const [pending, content] of this.#pendingFiles) this.#settleFile(pending, content);
    this.#pendingFiles.clear();
  }

  removeFile(name: string): void {
    this.#pendingFiles.set(name, undefined);
  }

  renameFile(from: string, to: string): void {
    const bytes = this.file(from);
    if (bytes === undefined) throw new StorageError('STORAGE_IO', `simulated: ${from} does not exist`);
    this.#pendingFiles.set(to, bytes);
    this.removeFile(from);
  }

  async writeSlot(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    const write = { name, offset, bytes: new Uint8Array(bytes) };
    // Drop an earlier failed write at the same offset, so that a crash cannot bring it back over this write.
    this.#pendingSlots = this.#pendingSlots.filter((pending) => pending.name !== name || pending.offset !== offset);
    this.#pendingSlots.push(write);
    await this.#sync('slot');
    this.#pendingSlots = this.#pendingSlots.filter((pending) => pending !== write);
    this.#files.get(name)?.set(write.bytes, offset);
  }

  async #sync(operation: DiskOperation): Promise<void> {
    const generation = this.#generation;
    const delayMs = this.#syncDelayMs();
    if (delayMs > 0) await new Promise<void>((resolve) => this.#clock.after(delayMs, resolve));
    if (this.#isHeld) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (generation !== this.#generation) await new Promise(() => undefined);
    const failure = this.#failures.findIndex((candidate) => candidate.operation === operation);
    if (failure >= 0) throw (this.#failures.splice(failure, 1)[0] as { readonly error: StorageError }).error;
    this.syncs += 1;
  }

  #endProcess(): void {
    this.#generation += 1;
    this.#isClaimed = false;
    this.#isHeld = false;
    this.#waiting = [];
    this.#poolQueue = undefined;
    this.#failures.length = 0;
  }

  #forgetPending(): void {
    this.#left = [];
    this.#unsynced = [];
    this.#pendingSlots = [];
    this.#pendingFiles.clear();
  }

  #applyDurably(batch: readonly DatabaseOperation[]): void {
    this.#database ??= new Map();
    this.#history.push(batch);
    applyTo(this.#database, batch);
    this.onDurable?.(batch);
  }

  #settleFile(name: string, bytes: Uint8Array | undefined): void {
    if (bytes === undefined) this.#files.delete(name);
    else this.#files.set(name, bytes);
  }
}

function applyTo(records: Map<string, Uint8Array>, batch: readonly DatabaseOperation[]): void {
  for (const operation of batch) {
    if (operation.type === 'put') records.set(operation.key, operation.value);
    else records.delete(operation.key);
  }
}

class Mount implements Disk {
  readonly #disk: SimulatedDisk;
  readonly #generation: number;

  constructor(disk: SimulatedDisk, generation: number) {
    this.#disk = disk;
    this.#generation = generation;
  }

  async openDatabase(options: { readonly create: boolean }): Promise<LogDatabase> {
    return this.#guard(() => {
      this.#disk.claim(options);
      return {
        batch: (operations, { sync }) => this.#guard(() => this.#disk.batch(operations, sync)),
        largeBatch: (operations) => this.#guard(() => this.#disk.batch([...operations], true)),
        scan: (visit, from = '') =>
          this.#guard(() => {
            for (const [key, value] of this.#disk.records()) if (key >= from) visit(key, Uint8Array.from(value));
          }),
        reclaim: () => this.#disk.freeThread(),
        close: () => this.#guard(() => this.#disk.unclaim()),
      };
    });
  }

  async hasDatabase(): Promise<boolean> {
    return this.#guard(() => this.#disk.hasDatabase);
  }

  async databaseComplaints(): Promise<readonly string[]> {
    return this.#guard(() => this.#disk.complaints);
  }

  async readFile(name: string): Promise<Uint8Array | undefined> {
    return this.#guard(() => {
      const bytes = this.#disk.file(name);
      return bytes === undefined ? undefined : Uint8Array.from(bytes);
    });
  }

  async writeFile(name: string, bytes: Uint8Array): Promise<void> {
    return this.#guard(() => this.#disk.putFile(name, bytes));
  }

  async removeFile(name: string): Promise<void> {
    return this.#guard(() => this.#disk.removeFile(name));
  }

  async renameFile(from: string, to: string): Promise<void> {
    return this.#guard(() => this.#disk.renameFile(from, to));
  }

  async listFiles(): Promise<readonly string[]> {
    return this.#guard(() => this.#disk.fileNames());
  }

  async identify(): Promise<string | undefined> {
    return this.#guard(() => this.#disk.identity);
  }

  async openSlots(name: string): Promise<SlotFile> {
    return this.#guard(() => ({
      write: (offset: number, bytes: Uint8Array) => this.#guard(() => this.#disk.writeSlot(name, offset, bytes)),
      close: () => this.#disk.freeThread(),
    }));
  }

  async createStream(name: string, over?: string): Promise<FileSink> {
    await (over === undefined ? this.#disk.freeThread() : this.removeFile(over));
    const chunks: Uint8Array[] = [];
    return {
      write: (bytes) =>
        this.#guard(() => {
          chunks.push(Uint8Array.from(bytes));
        }),
      commit: () => this.#guard(() => this.#disk.putFile(name, Buffer.concat(chunks))),
      abort: () => this.#disk.freeThread(),
    };
  }

  async openStream(name: string): Promise<FileSource | undefined> {
    return this.#guard(() => {
      const bytes = this.#disk.file(name);
      if (bytes === undefined) return undefined;
      return {
        byteLength: bytes.length,
        read: (offset: number, length: number) =>
          this.#guard(() => Uint8Array.from(bytes.subarray(offset, offset + length))),
        close: () => this.#disk.freeThread(),
      };
    });
  }

  async freeBytes(): Promise<number> {
    return this.#guard(() => this.#disk.freeBytes);
  }

  #guard<Result>(action: () => Promise<Result> | Result): Promise<Result> {
    return this.#disk.guard(this.#generation, action);
  }
}
