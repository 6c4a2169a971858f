import type { EntryRun } from '../core/entry-run.ts';
import { type LogIndex, type Term, ZERO_INDEX, ZERO_TERM } from '../core/ids.ts';
import type { Disk } from '../log/disk.ts';
import { LevelDisk } from '../log/level-disk.ts';
import type { NamedSnapshot } from '../log/log-records.ts';
import { sourceIn } from '../log/log-store.ts';
import type { NewFiles } from '../log/new-files.ts';
import { openDirectory } from '../log/recovery.ts';
import type { SnapshotSource } from '../log/storage.ts';
import { StorageError } from '../log/storage-error.ts';
import { Registry } from '../members/registry.ts';
import { restoreSnapshot } from '../snapshots/snapshot-restore.ts';
import type { StateMachine } from './state-machine.ts';

/** The result of replaying a log: the member registry, and the index and term of the last entry. */
export interface ReplayedLog {
  readonly registry: Registry;
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * Restores the snapshot into a new state machine, and applies the entries after it, committed or not. Closes the
 * snapshot. Throws if the snapshot is invalid, or if the data needs a later version.
 */
export async function replayLog(
  snapshot: SnapshotSource | undefined,
  runs: readonly EntryRun[],
  stateMachine: StateMachine,
): Promise<ReplayedLog> {
  const registry = new Registry();
  await restoreSnapshot({
    storage: { openSnapshot: async () => snapshot },
    registry,
    stateMachine,
    // No other work is waiting, so there is no need to yield.
    sliceMs: Number.POSITIVE_INFINITY,
    nowMs: () => 0,
    yieldToEventLoop: async () => undefined,
    counters: { restored: 0, longestRestoreSliceMs: 0 },
  });
  let { index, term } = snapshot?.metadata ?? { index: ZERO_INDEX, term: ZERO_TERM };
  for (const run of runs) {
    // Compaction deletes only whole blocks of entries, so the log may still have entries that the snapshot covers.
    if (run.lastIndex <= index) continue;
    const fresh = run.firstIndex > index ? run : run.slice((index + 1) as LogIndex, run.lastIndex);
    registry.apply(fresh);
    stateMachine.apply(fresh);
    if (stateMachine.unreadable !== undefined) throw new StorageError('STORAGE_FORMAT_NEWER', stateMachine.unreadable);
    index = fresh.lastIndex;
    term = fresh.term;
  }
  return { registry, index, term };
}

/**
 * Replays the whole log of a stopped node, including entries not known to be committed, because a majority may have
 * them. It changes no more in the directory than `verifyDirectory` does. Rejects with a `StorageError` if the directory
 * is damaged, in use, or of a format newer than `latestFormat`. Resolves to undefined if it was never used.
 */
export function replayStoppedNode(
  directory: string,
  latestFormat: number,
  stateMachine: StateMachine,
  newFiles?: NewFiles,
): Promise<ReplayedLog | undefined> {
  return replayDisk(new LevelDisk(directory, newFiles), latestFormat, stateMachine);
}

/** Like `replayStoppedNode`, but reads from the given `Disk` instead of a directory path. */
export async function replayDisk(
  disk: Disk,
  latestFormat: number,
  stateMachine: StateMachine,
): Promise<ReplayedLog | undefined> {
  const found = await openUsed(disk, latestFormat);
  if (found === undefined) return undefined;
  if ('damage' in found) throw new StorageError('STORAGE_DAMAGED', found.damage.reason);
  const { database, list, runs, snapshot } = found;
  try {
    if (list.lastIndex === 0) return undefined;
    return await replayLog(snapshot === undefined ? undefined : await sourceOf(disk, snapshot), runs, stateMachine);
  } finally {
    await database.close();
  }
}

/** Thrown if the directory was never used, or if its creation was interrupted. */
class NeverUsed extends Error {}

/** Opens the data directory of a stopped node. Resolves to undefined if it was never used. */
export async function openUsed(
  disk: Disk,
  latestFormat: number,
): Promise<Awaited<ReturnType<typeof openDirectory>> | undefined> {
  if ((await disk.listFiles()).length === 0 && !(await disk.hasDatabase())) return undefined;
  try {
    const neverUsed = (): never => {
      throw new NeverUsed();
    };
    return await openDirectory(disk, neverUsed, latestFormat);
  } catch (error) {
    if (error instanceof NeverUsed) return undefined;
    throw error;
  }
}

async function sourceOf(disk: Disk, snapshot: NamedSnapshot): Promise<SnapshotSource> {
  const file = await disk.openStream(snapshot.file);
  if (file === undefined) throw new StorageError('STORAGE_DAMAGED', `the snapshot file ${snapshot.file} is missing`);
  return sourceIn(file, snapshot);
}
