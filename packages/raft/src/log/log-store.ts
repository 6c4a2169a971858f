import type { Configuration } from '../core/configuration.ts';
import { ENTRY_KIND, type EntryRun } from '../core/entry-run.ts';
import { FIRST_FORMAT, formatIn } from '../core/format-entry.ts';
import { type LogIndex, type Term, ZERO_INDEX, ZERO_TERM } from '../core/ids.ts';
import { InvariantViolation, invariant } from '../core/invariant.ts';
import type { LogPoint } from '../core/log.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import type { PersistDuty } from '../core/ready.ts';
import { bootstrapState } from '../members/founding.ts';
import { Registry } from '../members/registry.ts';
import type { Clock } from '../node/clock.ts';
import type { SnapshotOptions } from '../node/state-machine.ts';
import type { BlockList } from './block-list.ts';
import { ContentHash } from './digest.ts';
import type { DatabaseOperation, Disk, FileSink, FileSource, LogDatabase } from './disk.ts';
import {
  blockKey,
  encodeHardState,
  encodeIdentity,
  encodeNamedSnapshot,
  encodeText,
  KEYS,
  type NamedSnapshot,
} from './log-records.ts';
import { BEHIND, ELSEWHERE, isAtHome, MarkerWriter, STARTS_KEPT } from './marker.ts';
import {
  FILES,
  isLeftover,
  openDirectory,
  readQuarantine,
  rememberDamage,
  SPARE_SNAPSHOT,
  snapshotFileName,
  writeQuarantine,
} from './recovery.ts';
import type { Damage, LogStorage, Quarantine, Recovered, SnapshotSink, SnapshotSource } from './storage.ts';
import { StorageError, toStorageError } from './storage-error.ts';

export interface LogStoreOptions {
  /** Returns a random id of at most 40 characters, without spaces. Called for a new directory, and at each start. */
  readonly newInstanceId: () => string;
  /** Maximum size of a database record of log entries. Larger writes are split. Default 1 MiB. */
  readonly maxBlockBytes?: number;
  /**
   * How long the marker file, which records the last synced write, may lag behind acknowledged entries. With 0, it is
   * synced before they are acknowledged. Default 10 ms.
   */
  readonly markerLagMs?: number;
  /** The newest data format that this program reads. Default 1. */
  readonly latestFormat?: number;
}

const DEFAULT_MAX_BLOCK_BYTES = 1024 * 1024;
const DEFAULT_MARKER_LAG_MS = 10;
/** Database records that log compaction deletes in one batch. This many take at most 2 ms. */
const COMPACTION_STEP_BLOCKS = 256;
/** Deleted records slow down recovery until they are reclaimed. This many are worth another flush of the database. */
const RECLAIM_AGAIN_BLOCKS = 4096;
/** An only member replaces its log at every start, and may never compact it. Fewer records are not worth a flush. */
const RECLAIM_AT_START_BLOCKS = 256;

/** The state that exists only while the directory is open. */
interface OpenStore {
  readonly database: LogDatabase;
  readonly marker: MarkerWriter;
  readonly list: BlockList;
  readonly incarnation: number;
  readonly instanceId: string;
  /** The highest data format that the directory may contain, according to its identity file. */
  format: number;
  /** File system id of the marker file, used to detect a copied directory. Undefined if the system provides none. */
  readonly place: string | undefined;
  snapshot: NamedSnapshot | undefined;
  hasSpare: boolean;
}

/**
 * The log, hard state and snapshots of one node on a {@link Disk}; see block-codec.ts and recovery.ts for the layout.
 */
export class LogStore implements LogStorage {
  readonly latestFormat: number;
  readonly checkDirectory: LogStorage['checkDirectory'];
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #newInstanceId: () => string;
  readonly #maxBlockBytes: number;
  readonly #markerLagMs: number;
  readonly #formats = new LogFormats();
  #open: OpenStore | undefined;
  #failure: StorageError | undefined;
  /** Resolves when the last change to the database is done. Undefined if no change is in progress. */
  #lastChange: Promise<void> | undefined;
  #snapshotAttempts = 0;
  #isReclaiming = false;
  #unreclaimedBlocks = 0;
  #compactedTo: LogIndex = ZERO_INDEX;

  constructor(disk: Disk, clock: Clock, options: LogStoreOptions) {
    this.checkDirectory = disk.checkDirectory?.bind(disk);
    this.#disk = disk;
    this.#clock = clock;
    this.#newInstanceId = options.newInstanceId;
    this.#maxBlockBytes = options.maxBlockBytes ?? DEFAULT_MAX_BLOCK_BYTES;
    this.#markerLagMs = options.markerLagMs ?? DEFAULT_MARKER_LAG_MS;
    this.latestFormat = options.latestFormat ?? FIRST_FORMAT;
  }

  get formatInUse(): number {
    return this.#formats.latest;
  }

  get logBytes(): number {
    return this.#open?.list.byteLength ?? 0;
  }

  async recover(): Promise<Recovered | { readonly damage: Damage }> {
    invariant(this.#open === undefined, 'the storage is open');
    this.#formats.clear();
    this.#failure = undefined;
    const directory = await openDirectory(this.#disk, this.#newInstanceId, this.latestFormat);
    if ('damage' in directory) return directory;
    const { database, instanceId, format, clusterId, hardState, list, runs, snapshot } = directory;
    let marker: MarkerWriter | undefined;
    try {
      const files = await this.#disk.listFiles();
      for (const name of files) if (isLeftover(name, snapshot)) await this.#disk.removeFile(name);
      const quarantine = files.includes(FILES.quarantine) ? await readQuarantine(this.#disk) : undefined;
      const incarnation = directory.marker.incarnation + 1;
      const starts = [this.#newInstanceId(), ...directory.marker.starts].slice(0, STARTS_KEPT);
      const isEmpty = list.lastIndex === 0 && hardState.term === 0;
      const { home } = directory.marker;
      const place = await this.#disk.identify?.(FILES.marker);
      // A copy of an empty directory is harmless, because it has never voted or acknowledged anything.
      const isInDoubt = !isEmpty && (directory.isCalledDamaged || !isAtHome(home, place));
      marker = new MarkerWriter({
        file: await this.#disk.openSlots(FILES.marker),
        clock: this.#clock,
        lagMs: this.#markerLagMs,
        sequence: directory.markerSequence,
        // Persist the suspicion that this directory is a copy, so that it survives restarts until `setDoubt(false)`.
        current: { ...directory.marker, incarnation, starts, home: isInDoubt ? (home ?? ELSEWHERE) : place },
        onFailure: (error) => this.#fail(error, 'writing the marker'),
      });
      // Persist this start's id before any peer sees it. Also bring the marker file up to date with the recovered log.
      marker.claim(list.lastIndex, list.lastTerm, hardState);
      await marker.flush();
      const hasSpare = files.includes(SPARE_SNAPSHOT);
      const open: OpenStore = { database, marker, list, incarnation, instanceId, format, place, snapshot, hasSpare };
      for (const run of runs) this.#formats.write(run);
      // A directory that is marked as format 1 may have an entry of a newer data format. Update the identity file
      // now.
      if (this.formatInUse > format) await this.#stamp(open, this.formatInUse);
      this.#open = open;
      const log = { hardState, runs, snapshot: snapshot?.metadata, isEmpty };
      const outdatedBy = home?.startsWith(BEHIND) === true ? home.slice(BEHIND.length) : undefined;
      return { ...log, instanceId, incarnation, starts, clusterId, isInDoubt, outdatedBy, quarantine };
    } catch (error) {
      await marker?.discard().catch(() => undefined);
      await database.close().catch(() => undefined);
      throw toStorageError(error, 'recovering');
    }
  }

  async bootstrap(configuration: Configuration): Promise<void> {
    const { list } = this.#opened();
    invariant(list.lastIndex === 0, 'only an empty log can be bootstrapped');
    const { run, hardState } = bootstrapState(configuration);
    await this.persist({ write: 0, hardState, runs: [run], term: run.term, lastIndex: run.lastIndex });
  }

  async persist(duty: PersistDuty): Promise<void> {
    for (const run of duty.runs) this.#formats.write(run);
    const format = this.formatInUse;
    await this.#change('writing the log', async (open) => {
      const { database, marker, list, snapshot } = open;
      if (format > open.format) await this.#stamp(open, format);
      let operations: DatabaseOperation[] = [];
      const [first] = duty.runs;
      if (first !== undefined) {
        const { firstIndex } = first;
        invariant(
          firstIndex <= list.lastIndex + 1,
          () => `a write at index ${firstIndex} leaves a gap after the last log index ${list.lastIndex}`,
        );
        const before = (firstIndex - 1) as LogIndex;
        const termBefore = termBeforeWrite(list, snapshot, before);
        if (marker.current.lastIndex > before) {
          // The marker file, which records the last synced entry, points at entries that this write replaces. Lower it
          // first, so that it is valid for both the old and the new log, because a crash may leave either.
          marker.claim(before, termBefore);
          await marker.flush();
        }
        operations = list.write(duty.runs, termBefore, this.#maxBlockBytes);
      }
      if (duty.hardState !== undefined) {
        operations.push({ type: 'put', key: KEYS.hardState, value: encodeHardState(duty.hardState) });
      }
      if (operations.length === 0) return;
      await database.batch(operations, { sync: true });
      const { lastIndex, lastTerm } = list;
      marker.claim(lastIndex, lastTerm, duty.hardState);
      if (duty.hardState !== undefined || this.#markerLagMs === 0) await marker.flush();
    });
  }

  pointBefore(index: LogIndex, records: number): LogPoint | undefined {
    return this.#open?.list.pointBefore(index, records);
  }

  async compact(index: LogIndex, _term: Term): Promise<void> {
    for (let isDone = false; !isDone;) {
      // Delete in small batches, so that a write of new entries never waits for thousands of deletions.
      await this.#change('compacting the log', async ({ database, list, snapshot }) => {
        const upTo = Math.min(index, snapshot?.metadata.index ?? 0) as LogIndex;
        const operations = list.dropBefore(upTo, COMPACTION_STEP_BLOCKS);
        isDone = operations.length < COMPACTION_STEP_BLOCKS;
        const [first, last] = [operations[0], operations.at(-1)];
        if (first === undefined || last === undefined) return;
        // No sync is needed: the oldest blocks are deleted first, so those that reappear after a crash are harmless.
        await (database.deleteRange?.(first.key, last.key) ?? database.batch(operations, { sync: false }));
        this.#unreclaimedBlocks += operations.length;
      });
    }
    if (index > this.#compactedTo) this.#compactedTo = index;
    await this.#reclaim(index);
  }

  /**
   * Frees the disk space of deleted blocks. By itself LevelDB would keep much of it forever, because new blocks always
   * have larger keys. Does nothing while an earlier call is running, because each call occupies a thread of the pool
   * that writes the log. The next call frees the rest, unless that is a lot.
   */
  async #reclaim(upTo: LogIndex): Promise<void> {
    const database = this.#open?.database;
    if (database === undefined || this.#isReclaiming) return;
    this.#isReclaiming = true;
    this.#unreclaimedBlocks = 0;
    // Ignore errors, because reclaiming space never changes the log. If the disk is at fault, the next write fails.
    await database.reclaim(blockKey(0), blockKey(upTo)).catch(() => undefined);
    this.#isReclaiming = false;
    if (this.#compactedTo > upTo && this.#unreclaimedBlocks >= RECLAIM_AGAIN_BLOCKS)
      await this.#reclaim(this.#compactedTo);
  }

  async createSnapshot(metadata: SnapshotMetadata, { isInPlace = false }: SnapshotOptions = {}): Promise<SnapshotSink> {
    const open = this.#opened();
    const { incarnation, hasSpare } = open;
    open.hasSpare = false;
    this.#snapshotAttempts += 1;
    const name = snapshotFileName(metadata.index, metadata.term, incarnation, this.#snapshotAttempts);
    // The directory never needs room for more than two snapshots.
    if (hasSpare && !isInPlace) await this.#disk.removeFile(SPARE_SNAPSHOT);
    const file = await this.#disk.createStream(name, hasSpare && isInPlace ? SPARE_SNAPSHOT : undefined);
    return new StoredSnapshotSink(file, async (byteLength, contentHash, replaceLog) => {
      const previous = await this.#nameSnapshot({ metadata, file: name, byteLength, contentHash }, replaceLog);
      // Only the start of an only member writes in place. A follower's install must not wait for the flush.
      if (isInPlace && this.#unreclaimedBlocks >= RECLAIM_AT_START_BLOCKS) await this.#reclaim(metadata.index);
      // The previous snapshot's file is now unreferenced. If this fails, the next start deletes it.
      if (previous === undefined) return;
      await (isInPlace ? this.#keepAsSpare(previous) : this.#disk.removeFile(previous.file)).catch(() => undefined);
    });
  }

  async openSnapshot(): Promise<SnapshotSource | undefined> {
    const { snapshot } = this.#opened();
    if (snapshot === undefined) return undefined;
    const file = await this.#disk.openStream(snapshot.file);
    if (file !== undefined) return sourceIn(file, snapshot);
    // The file is missing. Retry if a newer snapshot has replaced it in the meantime.
    if (this.#opened().snapshot !== snapshot) return this.openSnapshot();
    throw new StorageError('STORAGE_DAMAGED', `the snapshot file ${snapshot.file} is missing`);
  }

  async rememberClusterId(clusterId: string): Promise<void> {
    await this.#change('writing the log', ({ database }) =>
      database.batch([{ type: 'put', key: KEYS.clusterId, value: encodeText(clusterId) }], { sync: false }),
    );
  }

  async markDamaged(reason: string): Promise<void> {
    await rememberDamage(this.#disk, reason);
    await this.close().catch(() => undefined);
  }

  async markQuarantined(quarantine: Quarantine): Promise<void> {
    await writeQuarantine(this.#disk, quarantine);
  }

  async setDoubt(isInDoubt: boolean, outdatedBy?: string): Promise<void> {
    await this.#change('writing the marker', async ({ marker, place }) => {
      const doubt = outdatedBy === undefined ? ELSEWHERE : BEHIND + outdatedBy;
      marker.moveTo(isInDoubt ? doubt : place);
      await marker.flush();
      // A `damaged` file with one of `PEER_REASONS` stands for the same doubt, and ends with it.
      if (!isInDoubt) await this.#disk.removeFile(FILES.damaged);
    });
  }

  async freeBytes(): Promise<number> {
    return this.#disk.freeBytes();
  }

  async close(): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    this.#open = undefined;
    await this.#lastChange;
    const failure = this.#failure;
    let markerFailure: unknown;
    try {
      // After a storage failure, do not flush the marker file: it must never record a write that may not be durable.
      if (failure === undefined) await open.marker.close();
      else await open.marker.discard();
    } catch (error) {
      markerFailure = error;
    }
    await open.database.close();
    if (markerFailure !== undefined) throw toStorageError(markerFailure, 'writing the marker');
  }

  /**
   * Records a new data format in the identity file, before any data of that format is written. A program without that
   * format then refuses the directory as too new, instead of reporting it as damaged.
   */
  async #stamp(open: OpenStore, format: number): Promise<void> {
    if (format > this.latestFormat) {
      throw new StorageError(
        'STORAGE_FORMAT_NEWER',
        `the cluster's log now uses data format ${format}, and this version reads formats up to ${this.latestFormat}`,
      );
    }
    await this.#disk.writeFile(FILES.identity, encodeIdentity(open.instanceId, format));
    open.format = format;
  }

  /** Resolves to the snapshot that `next` replaces. */
  #nameSnapshot(next: NamedSnapshot, replaceLog: boolean): Promise<NamedSnapshot | undefined> {
    return this.#change('naming the snapshot', async (open) => {
      const { database, marker, list, snapshot } = open;
      const { index, term } = next.metadata;
      invariant(index > (snapshot?.metadata.index ?? 0), 'snapshots are named in order');
      const naming: DatabaseOperation = { type: 'put', key: KEYS.snapshot, value: encodeNamedSnapshot(next) };
      if (replaceLog) {
        this.#formats.clear();
        const format = await this.#formatOf(next);
        if (format > open.format) await this.#stamp(open, format);
        // Lower the marker file's record of the last synced entry first, so that it is valid for both the old log and
        // the snapshot, because a crash may leave either.
        marker.claim(snapshot?.metadata.index ?? ZERO_INDEX, snapshot?.metadata.term ?? ZERO_TERM);
        await marker.flush();
        this.#unreclaimedBlocks += list.count;
        await database.largeBatch(followedBy(list.clear(index, term), naming), () => this.#pause());
      } else {
        invariant(index <= list.lastIndex, () => `the log ends at ${list.lastIndex}, before the snapshot at ${index}`);
        await database.batch([naming], { sync: true });
      }
      open.snapshot = next;
      if (replaceLog || this.#markerLagMs === 0) {
        marker.claim(list.lastIndex, list.lastTerm);
        await marker.flush();
      }
      return snapshot;
    });
  }

  async #keepAsSpare({ file }: NamedSnapshot): Promise<void> {
    const open = this.#opened();
    await this.#disk.renameFile(file, SPARE_SNAPSHOT);
    open.hasSpare = true;
  }

  /** Returns the data format that a received snapshot needs, from the member registry at the start of its file. */
  async #formatOf({ file }: NamedSnapshot): Promise<number> {
    const source = await this.#disk.openStream(file);
    if (source === undefined) throw new StorageError('STORAGE_DAMAGED', `the snapshot file ${file} is missing`);
    try {
      const registry = new Registry();
      await registry.restore((offset, length) => source.read(offset, length));
      return registry.format;
    } catch {
      // The snapshot is invalid. Ignore that here, because restoring the snapshot reports the error later.
      return FIRST_FORMAT;
    } finally {
      await source.close();
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#clock.endOfTurn(resolve));
  }

  #opened(): OpenStore {
    if (this.#failure !== undefined) throw new StorageError('STORAGE_CLOSED', 'the storage has failed', this.#failure);
    if (this.#open === undefined) throw new StorageError('STORAGE_CLOSED', 'the storage is closed');
    return this.#open;
  }

  /**
   * Runs changes to the database one at a time. If none is in progress, `action` starts synchronously, so that the disk
   * works while the caller continues: a follower applies entries while the next ones are written.
   */
  #change<Result>(what: string, action: (open: OpenStore) => Promise<Result>): Promise<Result> {
    const change =
      this.#lastChange === undefined
        ? this.#attempt(what, action)
        : this.#lastChange.then(() => this.#attempt(what, action));
    const end = (): void => {
      if (this.#lastChange === done) this.#lastChange = undefined;
    };
    const done: Promise<void> = change.then(end, end);
    this.#lastChange = done;
    return change;
  }

  /**
   * Runs one change to the database. An error fails all later changes too, because the state on disk is then unknown.
   */
  async #attempt<Result>(what: string, action: (open: OpenStore) => Promise<Result>): Promise<Result> {
    const open = this.#opened();
    try {
      return await action(open);
    } catch (error) {
      throw this.#fail(error, what);
    }
  }

  #fail(error: unknown, what: string): Error {
    const failure = toStorageError(error, what);
    this.#failure ??= failure;
    this.#open?.marker.abandon();
    return error instanceof InvariantViolation ? error : failure;
  }
}

function* followedBy<Item>(items: Iterable<Item>, last: Item): Generator<Item, void, void> {
  yield* items;
  yield last;
}

function termBeforeWrite(list: BlockList, snapshot: NamedSnapshot | undefined, before: LogIndex): Term {
  if (before === 0) return ZERO_TERM;
  if (before === snapshot?.metadata.index) return snapshot.metadata.term;
  const found = list.termAt(before);
  invariant(found !== undefined, () => `no entry before ${before + 1} in the log`);
  return found;
}

class StoredSnapshotSink implements SnapshotSink {
  readonly #file: FileSink;
  readonly #name: (byteLength: number, contentHash: string, replaceLog: boolean) => Promise<void>;
  readonly #hash = new ContentHash();
  #byteLength = 0;

  constructor(file: FileSink, name: (byteLength: number, contentHash: string, replaceLog: boolean) => Promise<void>) {
    this.#file = file;
    this.#name = name;
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#hash.update(chunk);
    this.#byteLength += chunk.length;
    await this.#file.write(chunk);
  }

  contentHash(): string {
    return this.#hash.value();
  }

  async commit(options: { readonly replaceLog: boolean }): Promise<void> {
    await this.#file.commit();
    await this.#name(this.#byteLength, this.#hash.value(), options.replaceLog);
  }

  async abort(): Promise<void> {
    await this.#file.abort();
  }
}

/** Wraps an open snapshot file and its metadata as a `SnapshotSource`. */
export function sourceIn(file: FileSource, { metadata, byteLength, contentHash }: NamedSnapshot): SnapshotSource {
  return {
    metadata,
    byteLength,
    contentHash,
    read: (offset, length) => file.read(offset, length),
    close: () => file.close(),
  };
}

/**
 * Tracks the data formats that a log's entries introduce. Uncommitted entries count too, because the node may become
 * leader and replicate them to every peer.
 */
class LogFormats {
  #begun: { readonly index: LogIndex; readonly format: number }[] = [];
  #latest = FIRST_FORMAT;

  /** The newest data format that the log introduces, or `FIRST_FORMAT` if it introduces none. */
  get latest(): number {
    return this.#latest;
  }

  /** Scans newly written entries for format changes, and forgets those in any entries that they overwrite. */
  write(run: EntryRun): void {
    const { bytes, ends, firstIndex } = run;
    const last = this.#begun.at(-1);
    let isChanged = last !== undefined && last.index >= firstIndex;
    if (isChanged) this.#begun = this.#begun.filter(({ index }) => index < firstIndex);
    let { start } = run;
    for (let position = 0; position < ends.length; position += 1) {
      const end = ends[position] as number;
      if (bytes[start] === ENTRY_KIND.format) {
        const format = formatIn(bytes.subarray(start + 1, end));
        if (format !== undefined) {
          this.#begun.push({ index: (firstIndex + position) as LogIndex, format });
          isChanged = true;
        }
      }
      start = end;
    }
    if (isChanged) this.#latest = Math.max(FIRST_FORMAT, ...this.#begun.map(({ format }) => format));
  }

  clear(): void {
    this.#begun = [];
    this.#latest = FIRST_FORMAT;
  }
}
