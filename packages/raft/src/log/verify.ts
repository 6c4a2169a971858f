import { stat } from 'node:fs/promises';
import path from 'node:path';
import { walk } from '@nodelib/fs.walk';
import { FIRST_FORMAT } from '../core/format-entry.ts';
import type { LogIndex, Term } from '../core/ids.ts';
import { openUsed } from '../node/stopped-node.ts';
import { LevelDisk } from './level-disk.ts';
import type { NewFiles } from './new-files.ts';
import { isLeftover, readQuarantine } from './recovery.ts';
import { StorageError } from './storage-error.ts';

/** What a data directory holds, or why it must not be used. */
export type Verdict =
  /** The directory was never used. */
  | { readonly type: 'empty' }
  | {
      readonly type: 'whole';
      readonly instanceId: string;
      readonly clusterId: string | undefined;
      /** Number of times that a node was started with the directory. */
      readonly starts: number;
      readonly term: Term;
      readonly votedFor: string | undefined;
      readonly snapshotIndex: LogIndex;
      readonly lastIndex: LogIndex;
      /** Term of the entry at `lastIndex`. Compare logs by it, because a node can learn a later `term` without entries. */
      readonly lastTerm?: Term;
      /** Number of entries after the snapshot. */
      readonly entries: number;
      readonly files: number;
      readonly byteLength: number;
      /** Names of files that an interrupted write has left. The next start removes them. */
      readonly leftovers: readonly string[];
      /** Why a node refuses to serve from this directory, if it is quarantined. Otherwise undefined. */
      readonly quarantine: string | undefined;
    }
  | { readonly type: 'damaged'; readonly reason: string }
  /** The directory cannot be verified now: it is in use, a later version wrote it, or the disk fails. */
  | { readonly type: 'unknown'; readonly code: string; readonly reason: string };

/**
 * Runs all startup checks on the data directory of a stopped node. Like a start, it records any damage in the
 * directory, so that it is reported again. A directory with a data format newer than `latestFormat` is `unknown`.
 */
export async function verifyDirectory(
  directory: string,
  latestFormat: number = FIRST_FORMAT,
  newFiles?: NewFiles,
): Promise<Verdict> {
  const disk = new LevelDisk(directory, newFiles);
  try {
    const found = await openUsed(disk, latestFormat);
    if (found === undefined) return { type: 'empty' };
    if ('damage' in found) return { type: 'damaged', reason: found.damage.reason };
    await found.database.close();
    const { instanceId, clusterId, hardState, list, snapshot, marker, runs } = found;
    const files = await filesBelow(directory);
    return {
      type: 'whole',
      instanceId,
      clusterId,
      starts: marker.incarnation,
      term: hardState.term,
      votedFor: hardState.votedFor,
      snapshotIndex: snapshot?.metadata.index ?? (0 as LogIndex),
      lastIndex: list.lastIndex,
      lastTerm: list.lastTerm,
      entries: runs.reduce((sum, run) => sum + run.count, 0),
      files: files.length,
      byteLength: files.reduce((sum, file) => sum + file.byteLength, 0),
      leftovers: files.map((file) => file.name).filter((name) => isLeftover(name, snapshot)),
      quarantine: (await readQuarantine(disk))?.reason,
    };
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return error.code === 'STORAGE_DAMAGED'
      ? { type: 'damaged', reason: error.message }
      : { type: 'unknown', code: error.code, reason: `${error.message}. ${error.remedy}` };
  }
}

async function filesBelow(
  directory: string,
): Promise<readonly { readonly name: string; readonly byteLength: number }[]> {
  const entries = await new Promise<readonly { readonly path: string }[]>((resolve, reject) => {
    walk(directory, { entryFilter: (entry) => entry.dirent.isFile() }, (error, found) => {
      if (error !== null) reject(error);
      else resolve(found);
    });
  });
  return Promise.all(
    entries.map(async (entry) => ({
      name: path.relative(directory, entry.path),
      byteLength: (await stat(entry.path)).size,
    })),
  );
}
