import { expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { completionKey } from '../../../src/lock-table/state/completions.ts';
import { TABLE_LIMITS } from '../../../src/lock-table/state/limits.ts';
import { SILENT_SINK } from '../../../src/lock-table/state/state.ts';
import { chunksOf, restored, TableFixture } from '../table-fixture.ts';

test('a new leader remembers a completed once() job for the full `keep` duration, even if the old leader’s once-a-minute timer fired just after the job completed', () => {
  const fixture = new TableFixture();
  const a = fixture.open('a');
  const lock = a.acquire('job', 0, { onceKey: 'today' });
  // The fixture completes with a `keep` of one minute.
  a.complete(lock.handle, 'today');
  // The leader's minute timer fires right afterwards, and then its term ends.
  fixture.apply([OP.countMinute]);
  const lengths: number[] = [];
  for (const _ of {
    [Symbol.iterator]: () =>
      fixture.table.deadlines((kind, _session, _handle, _key, lengthMs) => {
        if (kind === 'once') lengths.push(lengthMs);
      }),
  });
  expect(lengths).toEqual([60_000]);
});

test('completing a once() job answers all waiters with the same key, at any position in the queue', () => {
  const fixture = new TableFixture({ ...TABLE_LIMITS, maxWorkPerEntry: 2 });
  const [a, b, away] = [fixture.open('a'), fixture.open('b'), fixture.open('away')];
  a.acquire('job', 0, { onceKey: 'today', minHoldMs: 300_000 });
  b.acquire('job', 1000, { onceKey: 'tomorrow' });
  away.acquire('job', 1000, { onceKey: 'today' });
  away.detach();
  for (let count = 0; count < 5; count++) b.acquire('job', 1000, { onceKey: 'today' });
  a.complete(1, 'today');
  expect(fixture.outcomeOf(b.id, 2)).toEqual({ ok: { done: true } });
  expect(fixture.finishWork()).toBeGreaterThan(0);
  expect(fixture.waiters('job')).toEqual([`${b.id}/1`, `${away.id}/1`]);
  away.attach();
  expect(fixture.outcomeOf(away.id, 1)).toEqual({ ok: { done: true } });
});

test('a lock table that is restored from a snapshot reports the same latest completed jobs', () => {
  const fixture = new TableFixture();
  const a = fixture.open('a');
  const { handle } = a.acquire('job', 0);
  // With this many completions, the snapshot stores them in hash order.
  for (let day = 1; day <= 5000; day++) {
    const command = [OP.complete, a.id, a.epoch, day + 1, day, handle, `day ${day}`, 60_000] as const;
    fixture.table.apply(command, fixture.table.index + 1, fixture.term, SILENT_SINK);
  }
  const shown = fixture.table.inspectJobs('job', 0);
  expect([shown.completionCount, shown.completions?.[0]?.key]).toEqual([5000, 'day 5000']);
  expect(restored(chunksOf(fixture.table.beginSnapshot())).inspectJobs('job', 0)).toEqual(shown);
});

test('only the holder of its lock can record a once() job (guarantee 3)', () => {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  for (const client of [a, b]) client.acquire('job', 1000, { onceKey: 'today' });
  expect(b.complete(1, 'today')).toHaveProperty('refused', 'LOCKD_NOT_HELD');
  a.release(1);
  expect(a.complete(1, 'today')).toHaveProperty('refused', 'LOCKD_NOT_HELD');
  expect(fixture.table.isCompleted('job', 'today')).toBe(false);
});

test('the expiry of an earlier record does not remove a newer one with the same key (guarantee 4)', () => {
  const fixture = new TableFixture();
  const a = fixture.open('a');
  a.acquire('job');
  a.complete(1, 'today');
  const first = fixture.index;
  a.complete(1, 'today');
  const second = fixture.index;
  const remains = [first, second].map((generation) => {
    fixture.apply([OP.endOnce, completionKey('job', 'today'), generation, fixture.term]);
    return fixture.table.isCompleted('job', 'today');
  });
  expect(remains).toEqual([true, false]);
});

test('a record counts only for its own name and key, although others concatenate to the same string (guarantee 1)', () => {
  const a = new TableFixture().open('a');
  a.complete(a.acquire('a').handle, 'bc');
  expect(a.acquire('ab', 0, { onceKey: 'c' })).toHaveProperty('granted');
});
