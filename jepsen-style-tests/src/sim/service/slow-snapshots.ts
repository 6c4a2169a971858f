/**
 * A simulated disk writes a file in no time, and a small table fits into one block. With small blocks and slow writes,
 * the table changes while its snapshot is written, as a large one does in production.
 */
import type { LogStorage } from '@lockd/raft/node';
import type { Chance, SimulatedProcess } from '@lockd/raft/testing';

/** The records in one block of a slow snapshot. */
export const SMALL_BLOCK_RECORDS = 8;
const MAX_WRITE_MS = 60;

/** Returns `storage`, except that each write to a snapshot takes a random time. */
export function withSlowSnapshots(storage: LogStorage, { clock }: SimulatedProcess, chance: Chance): LogStorage {
  const createSnapshot: LogStorage['createSnapshot'] = async (metadata) => {
    const sink = await storage.createSnapshot(metadata);
    return {
      write: async (chunk) => {
        await sink.write(chunk);
        await new Promise<void>((resolve) => clock.after(chance.between(1, MAX_WRITE_MS), resolve));
      },
      commit: (options) => sink.commit(options),
      abort: () => sink.abort(),
      contentHash: () => sink.contentHash(),
    };
  };
  return new Proxy(storage, {
    get: (_, key) => {
      if (key === 'createSnapshot') return createSnapshot;
      const member: unknown = Reflect.get(storage, key);
      return typeof member === 'function' ? member.bind(storage) : member;
    },
  });
}
