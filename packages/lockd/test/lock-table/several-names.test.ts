import { expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { Bench } from './bench-client.ts';

function three() {
  const bench = new Bench();
  return { bench, a: bench.open('a'), b: bench.open('b'), c: bench.open('c') };
}

test('who waits behind an acquire-all gets the free name when that is given up', () => {
  const { bench, a, b, c } = three();
  a.acquire('x');
  const all = b.acquireAll(['x', 'y']);
  expect(all).toMatchObject({ waiting: 1 });
  // `y` is free, and kept for b, who came first.
  expect(c.acquire('y')).toMatchObject({ waiting: 2 });
  b.cancel(all.handle);
  expect(bench.holders('y')).toEqual([`${c.id}/1`]);
});

test('an upgrade of several names fails where others share any of them', () => {
  const { a, b } = three();
  const all = a.acquireAll(['x', 'y']);
  a.downgrade(all.handle);
  expect(b.acquire('y', 0, { mode: 'shared' }).granted).toBeDefined();
  expect(a.upgrade(all.handle)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
});

test('a permit whose reservation is over gives its slot back', () => {
  const { bench, a, b, c } = three();
  const rate = { permits: 2, minHoldMs: 1000 } as const;
  const first = a.acquire('s', 0, rate);
  expect(c.acquire('s', 0, rate).detail).toEqual({ slot: 2 });
  a.release(first.handle);
  // The first grant's minHold is over.
  bench.apply([OP.endReserve, 4, bench.term]);
  expect(b.acquire('s', 0, rate).detail).toEqual({ slot: 1 });
});

test('maxHold ends a hold that its first owner has released and a re-entry keeps', () => {
  const { bench, a } = three();
  const first = a.acquire('x', 0, { maxHoldMs: 1000 });
  a.acquire('x', 0, { reenter: [first.handle] });
  a.release(first.handle);
  expect(bench.holders('x')).toHaveLength(1);
  bench.apply([OP.endMaxHold, a.id, first.handle, bench.term]);
  expect(bench.holders('x')).toEqual([]);
});
