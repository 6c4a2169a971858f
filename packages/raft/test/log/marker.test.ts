import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { LogIndex, Term } from '../../src/core/ids.ts';
import { decodeMarkerFile, MarkerWriter } from '../../src/log/marker.ts';
import { ManualClock } from '../../src/testing/clock.ts';

const LAG_MS = 10;
const TERM = 1 as Term;

/** Claims one entry after each gap, on a disk whose writes take `writeMs`. */
async function claimAfter(gapsMs: readonly number[], writeMs: number) {
  const clock = new ManualClock();
  const writes: { atMs: number; index: number }[] = [];
  const write = (_: number, bytes: Uint8Array): Promise<void> => {
    writes.push({ atMs: clock.nowMs(), index: decodeMarkerFile(bytes)?.marker.lastIndex ?? 0 });
    return new Promise((resolve) => clock.after(writeMs, resolve));
  };
  const hardState = { term: TERM, votedFor: undefined, commitIndex: 0 as LogIndex };
  const marker = new MarkerWriter({
    file: { write, close: async () => {} },
    clock,
    lagMs: LAG_MS,
    sequence: 2,
    current: { incarnation: 1, starts: [], lastIndex: 0 as LogIndex, lastTerm: TERM, hardState },
    onFailure: (error) => expect.fail(error.message),
  });
  const claimedMs: number[] = [];
  for (const gapMs of gapsMs) {
    await clock.advance(gapMs);
    marker.claim(claimedMs.push(clock.nowMs()) as LogIndex, TERM);
  }
  await clock.advance(1000);
  return { writes, claimedMs };
}

test('commits that end during a write of the marker do not make it write without a pause', async () => {
  const { writes } = await claimAfter(
    Array.from({ length: 100 }, () => 1),
    2,
  );
  expect(writes).toHaveLength(100 / LAG_MS);
});

test('the write of each claim begins within the lag, or as soon as the previous write has ended', () =>
  fc.assert(
    fc.property(fc.array(fc.nat(15), { minLength: 1 }), fc.nat(30), async (gapsMs, writeMs) => {
      const { writes, claimedMs } = await claimAfter(gapsMs, writeMs);
      for (const [before, atMs] of claimedMs.entries()) {
        const at = writes.findIndex(({ index }) => index > before);
        const freeMs = (writes[at - 1]?.atMs ?? -writeMs) + writeMs;
        expect(writes[at]?.atMs).toBeGreaterThanOrEqual(freeMs);
        expect(writes[at]?.atMs).toBeLessThanOrEqual(Math.max(atMs + LAG_MS, freeMs));
      }
    }),
  ));
