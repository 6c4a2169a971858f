import { expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { Bench } from './bench-client.ts';

function three() {
  const bench = new Bench();
  return { bench, a: bench.open('a'), b: bench.open('b'), c: bench.open('c') };
}

test('a request that is queued behind an acquire-all gets its free name when the acquire-all is cancelled', () => {
  const { bench, a, b, c } = three();
  a.acquire('x');
  const all = b.acquireAll(['x', 'y']);
  expect(all).toMatchObject({ waiting: 1 });
  // `y` is free, but b is ahead in its queue.
  expect(c.acquire('y')).toMatchObject({ waiting: 2 });
  b.cancel(all.handle);
  expect(bench.holders('y')).toEqual([`${c.id}/1`]);
});

test('an upgrade of an acquire-all fails if another client shares any of its names', () => {
  const { a, b } = three();
  const all = a.acquireAll(['x', 'y']);
  a.downgrade(all.handle);
  expect(b.acquire('y', 0, { mode: 'shared' }).granted).toBeDefined();
  expect(a.upgrade(all.handle)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
});

test('the slot of a released permit is free again when its reservation ends', () => {
  const { bench, a, b, c } = three();
  const rate = { permits: 2, minHoldMs: 1000 } as const;
  const first = a.acquire('s', 0, rate);
  expect(c.acquire('s', 0, rate).detail).toEqual({ slot: 2 });
  a.release(first.handle);
  // The first grant's minHold is over.
  bench.apply([OP.endReserve, 4, bench.term]);
  expect(b.acquire('s', 0, rate).detail).toEqual({ slot: 1 });
});

test('maxHold ends a hold that only a re-entry still keeps', () => {
  const { bench, a } = three();
  const first = a.acquire('x', 0, { maxHoldMs: 1000 });
  a.acquire('x', 0, { reenter: [first.handle] });
  a.release(first.handle);
  expect(bench.holders('x')).toHaveLength(1);
  bench.apply([OP.endMaxHold, a.id, first.handle, bench.term]);
  expect(bench.holders('x')).toEqual([]);
});
