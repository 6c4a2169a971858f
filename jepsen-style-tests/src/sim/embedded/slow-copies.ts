import type { LogStorage } from '@lockd/raft/node';
import type { ControllerEnvironment } from './context.ts';

/** A copy advances in this many steps, so that the leader sees its progress. */
const PIECES = 12;

/**
 * Makes a small snapshot behave like that of a large table: sending it takes `copyMs()`, and concurrent copies share
 * the sender's time.
 */
export function withSlowCopies(
  storage: LogStorage,
  clock: Pick<ControllerEnvironment['node']['clock'], 'nowMs' | 'after'>,
  copyMs: () => number,
): LogStorage {
  const openSnapshot = storage.openSnapshot.bind(storage);
  let busyUntilMs = 0;
  storage.openSnapshot = async () => {
    const source = await openSnapshot();
    if (source === undefined || copyMs() === 0) return source;
    const { metadata, byteLength, contentHash } = source;
    return {
      metadata,
      byteLength,
      contentHash,
      close: () => source.close(),
      async read(offset, length) {
        const bytes = await source.read(offset, Math.min(length, Math.ceil(byteLength / PIECES)));
        busyUntilMs = Math.max(busyUntilMs, clock.nowMs()) + copyMs() / PIECES;
        await new Promise<void>((resolve) => clock.after(Math.ceil(busyUntilMs - clock.nowMs()), resolve));
        return bytes;
      },
    };
  };
  return storage;
}
