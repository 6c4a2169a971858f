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
   * Returns the lines of LevelDB's diagnostic log that report dropped data or corruption. That log covers only the last
   * two times the database was opened, so the caller must persist what it finds.
   */
  databaseComplaints(): Promise<readonly string[]>;

  /** Returns the whole content, at most 1 MiB. Returns undefined if the file does not exist. */
  readFile(name: string): Promise<Uint8Array | undefined>;
  /**
   * Atomically creates or replaces the file. Both content and directory entry are durable when the promise resolves.
   */
  writeFile(name: string, bytes: Uint8Array): Promise<void>;
  /** Removes the file if it exists. The removal is durable at some later time. */
  removeFile(name: string): Promise<void>;
  /** Renames a file, and replaces any of the new name. The change is durable at some later time. */
  renameFile(from: string, to: string): Promise<void>;
  /** Names of all files, without the database's own. */
  listFiles(): Promise<readonly string[]>;

  /**
   * Returns an id of at most 60 characters that differs between this file and any copy of it, for as long as the file
   * exists. Cannot detect a copy of the whole device. Returns undefined if the file system provides no such id.
   */
  identify?(name: string): Promise<string | undefined>;
  /** Opens a file made by `writeFile`, to write in place. */
  openSlots(name: string): Promise<SlotFile>;
  /**
   * Creates a file that is not visible under its name before `commit`. With `over`, it uses up that existing file, and
   * writes only the pages that differ from it.
   */
  createStream(name: string, over?: string): Promise<FileSink>;
  /** Opens a file for reading. It stays readable if it is deleted later. Returns undefined if it does not exist. */
  openStream(name: string): Promise<FileSource | undefined>;

  /**
   * Space that this process could still use on the device, in bytes. Rejects with `STORAGE_DAMAGED` if the open
   * database is no longer in the directory: writes to it are lost without an error.
   */
  freeBytes(): Promise<number>;
  /** Rejects like `freeBytes`, but measures nothing. Without it, `freeBytes` is called instead. */
  checkDirectory?(): Promise<void>;
}

export type DatabaseOperation =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string };

/**
 * An ordered database. Its keys are short ASCII strings.
 *
 * `LevelDatabase` implements it on real files.
 */
export interface LogDatabase {
  /**
   * Applies the operations atomically. With `sync`, they are durable when the promise resolves, and otherwise after the
   * next synced batch. The caller may reuse the value buffers after the call.
   */
  batch(operations: readonly DatabaseOperation[], options: { readonly sync: boolean }): Promise<void>;
  /**
   * Like a synced `batch`, for any number of operations. Awaits `pause` regularly, so as not to block the event loop.
   */
  largeBatch(operations: Iterable<DatabaseOperation>, pause: () => Promise<void>): Promise<void>;
  /** Visits every record in the order of keys, beginning at `from` if it is given. `visit` may keep the values. */
  scan(visit: (key: string, value: Uint8Array) => void, from?: string): Promise<void>;
  /** Frees the space of deleted records between two keys. This is slow. Other calls continue meanwhile. */
  reclaim(from: string, to: string): Promise<void>;
  /** Deletes the keys from `first` to `last`, both included, in order and without a sync. A cheaper form of `batch`. */
  deleteRange?(first: string, last: string): Promise<void>;
  close(): Promise<void>;
}

export interface SlotFile {
  /**
   * Overwrites bytes in place, and resolves when they are durable. A crash before that may leave any mix of old and new
   * bytes. The caller may reuse the buffer once the promise has settled.
   */
  write(offset: number, bytes: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

export interface FileSink {
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Publishes the file under its name. Both content and directory entry are durable when the promise resolves. A
   * rejection needs no `abort`.
   */
  commit(): Promise<void>;
  abort(): Promise<void>;
}

export interface FileSource {
  readonly byteLength: number;
  /** Returns `length` bytes from `offset`, or fewer at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}
