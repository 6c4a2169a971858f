import type { LogStorage } from '../log/storage.ts';
import { StorageError } from '../log/storage-error.ts';
import type { Registry } from '../members/registry.ts';
import type { SnapshotCounters } from '../node/driver-api.ts';
import type { StateMachine } from '../node/state-machine.ts';
import { SNAPSHOT_CHUNK_BYTES } from './snapshot-sender.ts';

/** Snapshot bytes that are passed to the state machine between two checks of whether to yield to the event loop. */
const RESTORE_PIECE_BYTES = 8 * 1024;

/**
 * Restores the registry and the state machine from the stored snapshot. Resolves to its size, or 0 if there is none.
 */
export async function restoreSnapshot(parts: {
  readonly storage: Pick<LogStorage, 'openSnapshot'>;
  readonly registry: Registry;
  readonly stateMachine: StateMachine;
  /** The restore yields to the event loop after this many milliseconds. */
  readonly sliceMs: number;
  readonly nowMs: () => number;
  readonly yieldToEventLoop: () => Promise<void>;
  readonly counters: Pick<SnapshotCounters, 'restored' | 'longestRestoreSliceMs'>;
}): Promise<number> {
  const { storage, registry, stateMachine, sliceMs, nowMs, yieldToEventLoop, counters } = parts;
  const source = await storage.openSnapshot();
  if (source === undefined) return 0;
  let sliceStartedMs = nowMs();
  // Yield regularly, so that a follower keeps receiving heartbeats during an installation.
  const inSlice = async <Result>(piece: () => Result): Promise<Result> => {
    if (nowMs() - sliceStartedMs >= sliceMs) {
      await yieldToEventLoop();
      sliceStartedMs = nowMs();
    }
    const startedMs = nowMs();
    const result = piece();
    counters.longestRestoreSliceMs = Math.max(counters.longestRestoreSliceMs, nowMs() - startedMs);
    return result;
  };
  try {
    let offset = await registry.restore((at, length) => source.read(at, length));
    const writer = stateMachine.beginRestore();
    while (offset < source.byteLength) {
      const chunk = await source.read(offset, SNAPSHOT_CHUNK_BYTES);
      if (chunk.length === 0) throw new StorageError('STORAGE_DAMAGED', 'the snapshot is truncated');
      for (let from = 0; from < chunk.length; from += RESTORE_PIECE_BYTES)
        await inSlice(() => writer.write(chunk.subarray(from, from + RESTORE_PIECE_BYTES)));
      offset += chunk.length;
    }
    while (writer.settle !== undefined && !(await inSlice(() => writer.settle?.() ?? true)));
    await inSlice(() => writer.finish());
    counters.restored += 1;
    return source.byteLength;
  } finally {
    await source.close();
  }
}
