import { expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { TableFixture } from '../table-fixture.ts';

function three() {
  const fixture = new TableFixture();
  return { fixture, a: fixture.open('a'), b: fixture.open('b'), c: fixture.open('c') };
}

test('a request that is queued behind an acquireAll gets its free lock when the acquireAll is cancelled', () => {
  const { fixture, a, b, c } = three();
  a.acquire('x');
  const all = b.acquireAll(['x', 'y']);
  expect(all).toMatchObject({ waiting: 1 });
  // `y` is free, but b is ahead in its queue.
  expect(c.acquire('y')).toMatchObject({ waiting: 2 });
  b.cancel(all.handle);
  expect(fixture.holders('y')).toEqual([`${c.id}/1`]);
});

test('upgrading a downgraded acquireAll fails if another client shares any of its names', () => {
  const { a, b } = three();
  const all = a.acquireAll(['x', 'y']);
  a.downgrade(all.handle);
  expect(b.acquire('y', 0, { mode: 'shared' }).granted).toBeDefined();
  expect(a.upgrade(all.handle)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
});

test('the slot of a released semaphore permit is free again when its minHold ends', () => {
  const { fixture, a, b, c } = three();
  const rate = { permits: 2, minHoldMs: 1000 } as const;
  const first = a.acquire('s', 0, rate);
  expect(c.acquire('s', 0, rate).detail).toEqual({ slot: 2 });
  a.release(first.handle);
  // The first grant's minHold is over.
  fixture.apply([OP.endReserve, 4, fixture.term]);
  expect(b.acquire('s', 0, rate).detail).toEqual({ slot: 1 });
});

test('maxHold ends a lock whose outer acquire was released while a re-entry still holds it', () => {
  const { fixture, a } = three();
  const first = a.acquire('x', 0, { maxHoldMs: 1000 });
  a.acquire('x', 0, { reenter: [first.handle] });
  a.release(first.handle);
  expect(fixture.holders('x')).toHaveLength(1);
  fixture.apply([OP.endMaxHold, a.id, first.handle, fixture.term]);
  expect(fixture.holders('x')).toEqual([]);
});

test('an acquireAll does not overtake an earlier one, although all its names are free (guarantee 5)', () => {
  const { fixture, a, b, c } = three();
  a.acquire('x');
  b.acquireAll(['x', 'y']);
  expect(c.acquireAll(['y', 'z'])).toMatchObject({ waiting: 2 });
  // The cancel makes the table process the queue of `z`, in which c is first.
  a.cancel(a.acquire('z').handle);
  expect(fixture.holders('z')).toEqual([]);
});

test.each(['exclusive', 'shared'] as const)(
  'a caller does not overtake an acquireAll that waits for none of its locks, if those are %s (guarantee 5)',
  (mode) => {
    const { a, b, c } = three();
    a.acquire('x');
    b.acquireAll(['x', 'y']);
    const { handle } = c.acquire('z', 0, { mode });
    expect(c.acquire('y', 1000, { holding: [handle] })).toMatchObject({ waiting: 2 });
  },
);
