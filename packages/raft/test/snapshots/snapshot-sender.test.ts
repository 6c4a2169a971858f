import { expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../src/core/ids.ts';
import { configurationOf } from '../../src/core/membership.ts';
import type { SnapshotSource } from '../../src/log/storage.ts';
import { SNAPSHOT_CHUNK_BYTES, SnapshotSender } from '../../src/snapshots/snapshot-sender.ts';
import { ManualClock } from '../../src/testing/clock.ts';

const PEER = nodeId('n2');
const CHUNKS = 40;
const RESEND_MS = 500;

function sourceOf(chunks: number): SnapshotSource {
  return {
    metadata: { index: logIndex(10), term: term(2), configuration: configurationOf([PEER]) },
    contentHash: '',
    byteLength: chunks * SNAPSHOT_CHUNK_BYTES,
    read: async (_offset, length) => new Uint8Array(length),
    close: async () => undefined,
  };
}

test.each([100, 600, 1500])(
  'the snapshot sender does not flood a link that takes %i ms per chunk with retransmissions',
  async (chunkMs) => {
    const clock = new ManualClock();
    const link: number[] = [];
    let sent = 0;
    let nextOffset = 0;
    let isDone = false;
    const deliver = (): void => {
      if (link.shift() === nextOffset) nextOffset += SNAPSHOT_CHUNK_BYTES;
      if (link.length > 0) clock.after(chunkMs, deliver);
      sender.progress(
        PEER,
        { type: 'snapshot-progress', term: 2, index: 10, nextOffset, refused: false },
        clock.nowMs(),
      );
    };
    const sender = new SnapshotSender({
      send: (_to, transfer) => {
        if (transfer.type !== 'snapshot-chunk') return;
        sent += 1;
        if (link.push(transfer.offset) === 1) clock.after(chunkMs, deliver);
      },
      onAdvanced: () => undefined,
      onDone: (_to, _index, ok) => {
        isDone = ok;
      },
      onReadError: () => undefined,
      resendMs: RESEND_MS,
    });
    const tick = (): void => {
      sender.tick(clock.nowMs());
      clock.after(50, tick);
    };
    sender.start(PEER, sourceOf(CHUNKS), term(2), clock.nowMs());
    tick();
    await clock.advanceUntil(() => isDone, 1.25 * CHUNKS * chunkMs);
    expect(isDone).toBe(true);
    expect(sent).toBeLessThan(1.25 * CHUNKS);
  },
);
