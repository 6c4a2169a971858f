/**
 * The storage primitives that `LogStore` builds on: an ordered database with atomic synced batches, small files, one
 * file of fixed-size slots, and streamed files. So the same blocks, marker, recovery and snapshot code runs on real
 * files (level-disk.ts) and on a disk with injected faults (../testing/simulated-disk.ts).
 *
 * File names have no directories. After any rejection, it is unknown whether the data was written.
 */
export interface Disk {
  /**
   * Opens the database and thereby claims the directory for this process. Rejects with a `StorageError`:
   * `STORAGE_LOCKED`, `STORAGE_DAMAGED` (it does not open, or is missing and `create` is false), or a device's error.
   */
  openDatabase(options: { readonly create: boolean }): Promise<LogDatabase>;
  hasDatabase(): Promise<boolean>;
  /**
   * Lines of the database's own log that report dropped data or corruption. Only the latest openings are covered, so
   * the caller must persist any finding.
   */
  databaseComplaints(): Promise<readonly string[]>;

  /** Returns the whole content, at most 1 MiB. Returns undefined if the file does not exist. */
  readFile(name: string): Promise<Uint8Array | undefined>;
  /** Creates or replaces the file. A crash leaves either the old content or the new. Durable with its name. */
  writeFile(name: string, bytes: Uint8Array): Promise<void>;
  /** Removes the file if it exists. The removal is durable at some later time. */
  removeFile(name: string): Promise<void>;
  /** Names of all files, without the database's own. */
  listFiles(): Promise<readonly string[]>;

  /**
   * Returns a text of at most 60 characters that differs between this file and any copy of it, for as long as the file
   * exists. Cannot detect a copy of the whole device. Returns undefined if the system does not know.
   */
  identify?(name: string): Promise<string | undefined>;
  /** Opens a file made by `writeFile`, to write in place. */
  openSlots(name: string): Promise<SlotFile>;
  /** Creates a file that is not visible under its name before `commit`. */
  createStream(name: string): Promise<FileSink>;
  /** Opens a file for reading, even if it is removed meanwhile. Returns undefined if it does not exist. */
  openStream(name: string): Promise<FileSource | undefined>;

  /**
   * Space that this process could still use on the device, in bytes. Rejects with `STORAGE_DAMAGED` if the open database is no longer in the directory: writes
   * to it are lost without an error.
   */
  freeBytes(): Promise<number>;
}

export type DatabaseOperation =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string };

/** An ordered database. Its keys are short ASCII strings. */
export interface LogDatabase {
  /** Does all operations or none. Durable when resolved with `sync`, else with the next synced batch. Values may be reused after the call. */
  batch(operations: readonly DatabaseOperation[], options: { readonly sync: boolean }): Promise<void>;
  /** A synced batch of any number of operations, collected in short pieces; `pause` is awaited between two of them. */
  largeBatch(operations: Iterable<DatabaseOperation>, pause: () => Promise<void>): Promise<void>;
  /** Visits every record in the order of keys, beginning at `from` if it is given. `visit` may keep the values. */
  scan(visit: (key: string, value: Uint8Array) => void, from?: string): Promise<void>;
  /** Frees the space of deleted records between two keys. This is slow. Other calls continue meanwhile. */
  reclaim(from: string, to: string): Promise<void>;
  close(): Promise<void>;
}

export interface SlotFile {
  /**
   * Resolves when the bytes are durable. A crash before that may leave any part of them old and any part new. The caller may use the
   * buffer again when it has settled.
   */
  write(offset: number, bytes: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

export interface FileSink {
  write(bytes: Uint8Array): Promise<void>;
  /** Content and name are durable when resolved. */
  commit(): Promise<void>;
  abort(): Promise<void>;
}

export interface FileSource {
  readonly byteLength: number;
  /** Returns `length` bytes from `offset`, or fewer at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}
