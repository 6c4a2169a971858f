import type { Configuration } from '../core/configuration.ts';
import type { LogIndex, Term } from '../core/ids.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import type { HardState } from '../core/ready.ts';
import { Registry } from '../members/registry.ts';
import type { SnapshotReader } from '../node/state-machine.ts';
import type { LogStorage, SnapshotSink } from './storage.ts';
import { StorageError } from './storage-error.ts';

/** The initial snapshot of a log that does not begin at entry 1, as if all entries up to `index` had been applied. */
export interface LogBeginning {
  readonly clusterId: string;
  /** ID of the original cluster in the chain of recoveries that this cluster continues. Undefined if there is none. */
  readonly family: string | undefined;
  /**
   * If the state was recovered from another cluster: that cluster's ID, or empty if it is unknown. The configuration
   * must then have one voter, which owns this directory and does not serve before `OpenDriver.activate`.
   */
  readonly source?: string | undefined;
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
  /** The data format that the state needs. */
  readonly format: number;
  /** The content of the state machine at log index `index`. */
  readonly state: SnapshotReader;
}

/**
 * Writes the initial snapshot of a log into an unused storage, and closes the storage. Call this for exactly one member
 * of a cluster. All others receive the snapshot from the leader, because two initial snapshots are two different logs.
 * Rejects with a `StorageError`, after which the storage is unusable.
 */
export async function beginLog(storage: LogStorage, beginning: LogBeginning): Promise<void> {
  const recovered = await storage.recover();
  if ('damage' in recovered) throw new StorageError('STORAGE_DAMAGED', recovered.damage.reason);
  try {
    if (!recovered.isEmpty) throw new StorageError('STORAGE_MISPLACED', 'the directory holds a log already');
    await writeBeginning(storage, beginning, recovered.instanceId);
  } finally {
    await storage.close();
  }
}

/** Durably writes a log's initial snapshot into a storage that is open and empty. */
export async function writeBeginning(
  storage: LogStorage,
  beginning: LogBeginning,
  instanceId: string,
): Promise<{ readonly snapshot: SnapshotMetadata; readonly hardState: HardState }> {
  const { clusterId, family, source, index, term, configuration, format, state } = beginning;
  const succession = family === undefined ? undefined : { family, firstIndex: index };
  const registry = Registry.of(clusterId, format, succession);
  const [founder] = configuration.voters;
  if (source !== undefined && founder !== undefined)
    registry.recoverFrom({ source, firstIndex: index }, founder, instanceId);
  const snapshot = { index, term, configuration };
  const hardState = { term, votedFor: undefined, commitIndex: index };
  await replaceLog(() => storage.createSnapshot(snapshot), registry.preamble(), state);
  await storage.persist({ write: 0, hardState, runs: [], term, lastIndex: index });
  await storage.rememberClusterId(clusterId);
  return { snapshot, hardState };
}

/**
 * Replaces the whole log by a snapshot of this state, atomically and durably. Awaits `pause` for each empty chunk.
 * Resolves to the snapshot's size.
 */
export async function replaceLog(
  createSnapshot: () => Promise<SnapshotSink>,
  preamble: Uint8Array,
  state: SnapshotReader,
  pause?: () => Promise<void>,
): Promise<number> {
  let sink: SnapshotSink | undefined;
  let byteLength = 0;
  try {
    sink = await createSnapshot();
    for (let chunk: Uint8Array | undefined = preamble; chunk !== undefined; chunk = state.next()) {
      byteLength += chunk.length;
      await (chunk.length > 0 ? sink.write(chunk) : pause?.());
    }
  } catch (error) {
    // On a full disk, the partial file would take the room that a restart waits for.
    await sink?.abort().catch(() => undefined);
    throw error;
  } finally {
    state.cancel();
  }
  await sink.commit({ replaceLog: true });
  return byteLength;
}
