import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { type Disk, type ReplayedLog, replayDisk, replayLog, replayStoppedNode, StorageError } from '@lockd/raft/node';
import { LATEST_LEVEL } from '../lock-table/commands/levels.ts';
import { LockTable } from '../lock-table/lock-table.ts';
import { SILENT_SINK } from '../lock-table/state/state.ts';
import { directoriesNear, logDirectory } from '../storage/data-directory.ts';
import { asOwnerOf, TO_OWNER } from '../storage/directory-owner.ts';
import { LockStateMachine } from '../storage/lock-state-machine.ts';
import { isListeningInDirectory } from '../this-machine/directory-socket.ts';
import { BackupFileError, type BackupHeader, openBackup } from './backup-file.ts';
import { budgetForRecovery } from './recovered-state.ts';

const USE_A_FILE = 'Write the backup into a plain file, and give its path';

/** What is known of a cluster from a backup, or from the data directory of one of its members. */
export interface RecoverySource {
  /** Header of the backup file. Undefined if the source is a data directory. */
  readonly header: BackupHeader | undefined;
  readonly clusterId: string | undefined;
  /** Id of the original cluster in the chain of recoveries that led to this cluster, or else this cluster's own id. */
  readonly family: string | undefined;
  readonly index: number;
  readonly term: number;
  readonly table: LockTable;
  /** Client addresses of the members, by name. */
  readonly clientAddresses: ReadonlyMap<string, string>;
  /** Peer addresses of the members, by name. */
  readonly peerAddresses: ReadonlyMap<string, string>;
}

/** Thrown if a backup or data directory cannot be used for a recovery. The message is meant for the operator. */
export class RecoverySourceError extends Error {
  override readonly name = 'RecoverySourceError';
}

/** Reads a backup file, or the data directory of a stopped node. Rejects with a {@link RecoverySourceError}. */
export async function readSource(path: string): Promise<Required<RecoverySource>> {
  try {
    const found = await stat(path);
    if (found.isDirectory()) return await readDataDirectory(path);
    // A backup is read twice: to verify it, and to load it.
    if (!found.isFile()) throw new RecoverySourceError(`${path} is a pipe or device. ${USE_A_FILE}`);
    return await readBackup(path);
  } catch (error) {
    if (error instanceof RecoverySourceError) throw error;
    throw new RecoverySourceError(describe(path, error), { cause: error });
  }
}

/** Like {@link readSource}, and also returns the table budget that a restore needs. */
export async function readForRestore(path: string): Promise<{ source: RecoverySource; neededBytes: number }> {
  const source = await readSource(path);
  return { source, neededBytes: budgetForRecovery(source.table) };
}

/** Rejects with a {@link BackupFileError}, a `StorageError`, or an error of the file system. */
async function readBackup(path: string): Promise<Required<RecoverySource>> {
  const { header, snapshot } = await openBackup(path);
  const { table, machine } = unusedTable();
  return { header, ...describeLog(await replayLog(snapshot, [], machine), table) };
}

async function readDataDirectory(path: string): Promise<Required<RecoverySource>> {
  // A host may have lost its file lock: see host-claim.ts.
  if (await isListeningInDirectory(path)) throw new StorageError('STORAGE_LOCKED', 'a process hosts the directory');
  const directory = logDirectory(path);
  const source = await asOwnerOf(directory, () => readDirectory(directory));
  if (source === undefined) {
    const near = await directoriesNear(path);
    const meant = near.length === 0 ? '' : `. Give a data directory: ${near.join(' or ')}`;
    throw new RecoverySourceError(`${path} contains no node data${meant}`);
  }
  return source;
}

/** Like {@link readDisk}, but takes the path of a node's Raft log directory. */
export async function readDirectory(directory: string): Promise<Required<RecoverySource> | undefined> {
  const { table, machine } = unusedTable();
  const log = await replayStoppedNode(directory, LATEST_LEVEL, machine, TO_OWNER);
  return log === undefined ? undefined : { header: undefined, ...describeLog(log, table) };
}

/**
 * Reads the data that a stopped node left on this disk. Resolves to undefined if there is none. Rejects with a
 * `StorageError`.
 */
export async function readDisk(disk: Disk): Promise<Required<RecoverySource> | undefined> {
  const { table, machine } = unusedTable();
  const log = await replayDisk(disk, LATEST_LEVEL, machine);
  return log === undefined ? undefined : { header: undefined, ...describeLog(log, table) };
}

function unusedTable(): { readonly table: LockTable; readonly machine: LockStateMachine } {
  const table = new LockTable();
  const events = { onApply: () => undefined, onReplaced: () => undefined };
  return { table, machine: new LockStateMachine(table, SILENT_SINK, events) };
}

function describeLog(
  { registry, index, term }: ReplayedLog,
  table: LockTable,
): Omit<Required<RecoverySource>, 'header'> {
  const clientAddresses = new Map<string, string>();
  const peerAddresses = new Map<string, string>();
  for (const [name, { client, peer }] of registry.addresses()) {
    if (client !== undefined) clientAddresses.set(name, client);
    if (peer !== undefined) peerAddresses.set(name, peer);
  }
  const { clusterId, succession } = registry;
  return { clusterId, family: succession?.family ?? clusterId, index, term, table, clientAddresses, peerAddresses };
}

function describe(path: string, error: unknown): string {
  if (error instanceof BackupFileError) return error.message;
  if (error instanceof StorageError) {
    if (error.code === 'STORAGE_LOCKED') return `${path} is in use: stop the node that uses it first`;
    if (error.code === 'STORAGE_DAMAGED')
      return `${path} is damaged: ${error.message}. Use another member, or a backup`;
    return `${path}: ${error.message}. ${error.remedy}`;
  }
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT' && basename(path) === '-') return `a backup cannot be read from stdin. ${USE_A_FILE}`;
  return code === 'ENOENT' ? `${path} does not exist` : `${path} cannot be read: ${message}`;
}
