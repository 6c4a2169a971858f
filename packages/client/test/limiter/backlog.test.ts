import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Backlog, BacklogEntry } from '../../src/limiter/backlog.ts';
import { sum } from './fake-semaphore.ts';

const GROUPS = ['a', 'b', 'c'] as const;
const loads = fc.constantFrom(0.01, 0.05, 0.3, 1, 4);
const calls = fc.record({ group: fc.constantFrom(...GROUPS), load: loads });

function enter(backlog: Backlog, group: string, load: number, concurrency: number): BacklogEntry {
  const entry = new BacklogEntry(group, () => ({ concurrency, load }), 0);
  backlog.enter(entry, false);
  return entry;
}

const loadOf = (entries: readonly BacklogEntry[]): number => sum(entries.map((entry) => entry.demand().load));

test('a backlog admits the calls of a group in order, within its bounds, and never stalls', async () => {
  const steps = fc.array(fc.oneof(calls, calls, fc.record({ leave: fc.nat(), wasQueued: fc.boolean() })), {
    maxLength: 60,
    size: 'max',
  });
  await fc.assert(
    fc.property(steps, fc.constantFrom(1, 3, 100_000), (all, concurrency) => {
      const backlog = new Backlog();
      const present: BacklogEntry[] = [];
      for (const step of all) {
        if ('group' in step) present.push(enter(backlog, step.group, step.load, concurrency));
        else for (const entry of present.splice(step.leave % present.length, 1)) backlog.leave(entry, step.wasQueued);
        const admitted = present.filter((entry) => entry.admitted !== undefined);
        expect(backlog.size).toBe(present.length);
        expect(admitted.length).toBeGreaterThanOrEqual(Math.min(1, present.length));
        expect(admitted.length).toBeLessThanOrEqual(concurrency);
        // The last call that is admitted may exceed the full load.
        expect(loadOf(admitted) - Math.max(0, ...admitted.map((entry) => entry.demand().load))).toBeLessThan(1);
        for (const group of GROUPS) {
          const waits = present.filter(({ groupName }) => groupName === group).map((entry) => !entry.admitted);
          expect(waits).toEqual(waits.toSorted((a, b) => Number(a) - Number(b)));
          expect(backlog.sizeOf(group)).toBe(waits.filter(Boolean).length);
        }
      }
    }),
  );
});

test('while two groups wait, their admitted loads differ by at most a call of each, however late one has come', async () => {
  const queue = fc.array(loads, { minLength: 1, maxLength: 40, size: 'max' });
  await fc.assert(
    fc.property(queue, queue, fc.nat(20), (early, late, headStart) => {
      const backlog = new Backlog();
      let present = early.map((load) => enter(backlog, 'early', load, 1));
      const served: BacklogEntry[] = [];
      const serve = (): void => {
        const entry = present.find(({ admitted }) => admitted !== undefined)!;
        present = present.filter((other) => other !== entry);
        served.push(entry);
        backlog.leave(entry, true);
      };
      while (served.length < Math.min(headStart, early.length - 1)) serve();
      present.push(...late.map((load) => enter(backlog, 'late', load, 1)));
      // This call was admitted before the late group came.
      serve();
      served.length = 0;
      const servedOf = (group: string) => loadOf(served.filter(({ groupName }) => groupName === group));
      while (new Set(present.map(({ groupName }) => groupName)).size === 2) {
        serve();
        const bound = Math.max(...early) + Math.max(...late) + 1e-6;
        expect(Math.abs(servedOf('early') - servedOf('late'))).toBeLessThanOrEqual(bound);
      }
    }),
  );
});

test('groups with one call of the same load are admitted in their order of arrival', async () => {
  await fc.assert(
    fc.property(loads, fc.integer({ min: 2, max: 50 }), (load, count) => {
      const backlog = new Backlog();
      const entries = Array.from({ length: count }, (_, n) => enter(backlog, `tenant ${n}`, load, 1));
      for (const entry of entries) {
        expect(entry.admitted).toBeDefined();
        backlog.leave(entry, true);
      }
    }),
  );
});
