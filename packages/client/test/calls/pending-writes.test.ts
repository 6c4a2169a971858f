import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Barrier, PendingWrites } from '../../src/calls/pending-writes.ts';

const names = fc.subarray(['a', 'b', 'c'], { minLength: 1 });
const steps = fc.array(fc.tuple(fc.constantFrom('write', 'settle', 'wait', 'wait for all'), names, fc.nat()), {
  size: 'medium',
});

test('a barrier passes exactly when the last write on its names, and all earlier writes, have settled', async () => {
  await fc.assert(
    fc.property(steps, (script) => {
      const woken = new Set<number>();
      const pending = new PendingWrites(woken);
      const writes: { number: number; names: string[]; isSettled: boolean }[] = [];
      const waits: { barrier: Barrier<number> | undefined; awaited: typeof writes }[] = [];
      for (const [step, chosen, pick] of script) {
        const given = chosen.length === 1 ? chosen[0]! : chosen;
        const open = writes.filter(({ isSettled }) => !isSettled);
        const picked = open[pick % open.length];
        if (step === 'write') writes.push({ number: pending.add(given), names: chosen, isSettled: false });
        else if (step !== 'settle') {
          const last = writes.findLastIndex((each) => step !== 'wait' || each.names.some((n) => chosen.includes(n)));
          const barrier = pending.barrier(step === 'wait' ? given : undefined);
          barrier?.waiters.add(waits.length);
          waits.push({ barrier, awaited: writes.slice(0, last + 1) });
        } else if (picked !== undefined) {
          picked.isSettled = true;
          pending.settled(picked.number);
        }
        expect(
          waits.map(({ barrier }, at) => barrier === undefined || (barrier.isPassed && woken.has(at))).join(),
        ).toBe(waits.map(({ awaited }) => awaited.every(({ isSettled }) => isSettled)).join());
      }
    }),
    { numRuns: 50 },
  );
});
