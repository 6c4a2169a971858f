import { expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { Bench, chunksOf, restored } from './bench-client.ts';

test('a new leader keeps a completion for its full `keep` if a `countMinute` entry directly followed it', () => {
  const bench = new Bench();
  const a = bench.open('a');
  const lock = a.acquire('job', 0, { onceKey: 'today' });
  // The fixture completes with a `keep` of one minute.
  a.complete(lock.handle, 'today');
  // The leader's minute timer fires right afterwards, and then its term ends.
  bench.apply([OP.countMinute]);
  const lengths: number[] = [];
  for (const _ of {
    [Symbol.iterator]: () =>
      bench.table.deadlines(
        (kind, _session, _handle, _key, lengthMs) => void (kind === 'once' && lengths.push(lengthMs)),
      ),
  });
  expect(lengths).toEqual([60_000]);
});

test('a completion answers all waiters with its key, at any position in the queue', () => {
  const bench = new Bench({ ...TABLE_LIMITS, maxWorkPerEntry: 2 });
  const [a, b, away] = [bench.open('a'), bench.open('b'), bench.open('away')];
  a.acquire('job', 0, { onceKey: 'today', minHoldMs: 300_000 });
  b.acquire('job', 1000, { onceKey: 'tomorrow' });
  away.acquire('job', 1000, { onceKey: 'today' });
  away.detach();
  for (let count = 0; count < 5; count++) b.acquire('job', 1000, { onceKey: 'today' });
  a.complete(1, 'today');
  expect(bench.said(b.id, 2)).toEqual({ ok: { done: true } });
  expect(bench.finishWork()).toBeGreaterThan(0);
  expect(bench.waiters('job')).toEqual([`${b.id}/1`, `${away.id}/1`]);
  away.attach();
  expect(bench.said(away.id, 1)).toEqual({ ok: { done: true } });
});

test('a restored table shows the same latest completions', () => {
  const bench = new Bench();
  const a = bench.open('a');
  const { handle } = a.acquire('job', 0);
  // With this many completions, the snapshot stores them in hash order.
  for (let day = 1; day <= 5000; day++) {
    const command = [OP.complete, a.id, a.epoch, day + 1, day, handle, `day ${day}`, 60_000] as const;
    bench.table.apply(command, bench.table.index + 1, bench.term, SILENT_SINK);
  }
  const shown = bench.table.inspectJobs('job', 0);
  expect([shown.completionCount, shown.completions?.[0]?.key]).toEqual([5000, 'day 5000']);
  expect(restored(chunksOf(bench.table.beginSnapshot())).inspectJobs('job', 0)).toEqual(shown);
});
