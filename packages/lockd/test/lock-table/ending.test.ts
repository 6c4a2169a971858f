import { expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { Bench, chunksOf, restored } from './bench-client.ts';

test('an ending session loses its waits and gets no grants, but keeps its locks until it expires', () => {
  const bench = new Bench({ ...TABLE_LIMITS, maxWorkPerEntry: 2 });
  const [victim, other] = [bench.open('victim'), bench.open('other')];
  victim.acquire('held');
  victim.acquire('permits', 0, { permits: 1 });
  const names = ['a', 'b', 'c', 'd', 'e'];
  for (const name of names) for (const client of [other, victim]) client.acquire(name);
  other.acquire('held');
  const attachment = bench.table.attachmentOf(victim.id);
  bench.apply([OP.beginEnding, victim.id, ['by', 'ops']]);
  // The wait for this name has not been cancelled yet.
  other.release(names.length);
  bench.finishWork();
  expect(names.flatMap((name) => bench.waiters(name))).toEqual([]);
  expect(bench.holders('e')).toEqual([]);
  victim.acquire('free');
  expect(bench.said(victim.id, victim.seq)).toMatchObject({ refused: 'LOCKD_SESSION_EXPIRED' });

  const heard = bench.count('sessionHeard');
  victim.detach();
  expect(victim.attach()).toBe(true);
  expect(bench.count('sessionHeard')).toBe(heard);
  for (const table of [bench.table, restored(chunksOf(bench.table.beginSnapshot()))]) {
    expect(table.isRenewable(victim.id)).toBe(false);
    expect(table.sessionInfo(victim.id, 0)).toMatchObject({ held: 2, waiting: 0, ending: { by: 'ops' } });
    expect([...table.contended()].map(({ name }) => name)).toEqual(['held']);
  }
  victim.expire(bench.term, attachment);
  bench.finishWork();
  expect([bench.table.firstHolder('held')?.session, bench.holders('permits')]).toEqual([other.id, []]);
});

test('an ending session gets no lock of the Redis adapter, but can release one', () => {
  const bench = new Bench();
  const victim = bench.open('victim');
  const head = () => [victim.id, victim.epoch, ++victim.seq, 0] as const;
  bench.apply([OP.redisAcquire, ...head(), ['earlier'], 'value', 0]);
  bench.apply([OP.beginEnding, victim.id, []]);
  bench.apply([OP.redisAcquire, ...head(), ['later'], 'value', 0]);
  expect(bench.said(victim.id, victim.seq)).toMatchObject({ refused: 'LOCKD_SESSION_EXPIRED' });
  bench.apply([OP.redisRelease, ...head(), ['earlier'], 'value', 0]);
  expect(bench.table.counters().held).toBe(0);
});
