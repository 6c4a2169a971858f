import { describe, expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { Bench } from './bench-client.ts';

function three() {
  const bench = new Bench();
  return { bench, a: bench.open('a'), b: bench.open('b'), c: bench.open('c') };
}

const holding = (...handles: number[]) => ({ holding: handles });

/** Refuses one, as the leader does that finds them. */
function breakUp(bench: Bench): boolean {
  const waits = bench.table.findDeadlock(bench.index);
  if (waits === undefined) return false;
  bench.apply([OP.breakDeadlock, bench.term, waits]);
  return true;
}

describe('callers that wait for each other', () => {
  test('the last call is refused, and the others go on', () => {
    const { bench, a, b, c } = three();
    a.acquire('x');
    b.acquire('y');
    c.acquire('z');
    a.acquire('y', 60_000, holding(1));
    b.acquire('z', 60_000, holding(1));
    expect(breakUp(bench)).toBe(false);
    c.acquire('x', 60_000, holding(1));
    expect(bench.table.findDeadlock(bench.index - 1)).toBeUndefined();
    expect(breakUp(bench)).toBe(true);
    expect(bench.said(c.id, 2)).toMatchObject({
      refused: 'LOCKD_DEADLOCK',
      refusal: { cycle: expect.arrayContaining(['x', 'y', 'z']) },
    });
    expect(breakUp(bench)).toBe(false);
    c.release(1);
    expect(bench.holders('z')).toEqual([`${b.id}/2`]);
  });

  test('nobody is refused for a cycle that has dissolved meanwhile', () => {
    const { bench, a, b } = three();
    a.acquire('x');
    b.acquire('y');
    a.acquire('y', 60_000, holding(1));
    b.acquire('x', 60_000, holding(1));
    const waits = bench.table.findDeadlock(bench.index) ?? [];
    a.cancel(2);
    bench.apply([OP.breakDeadlock, bench.term, waits]);
    expect(b.state(2)).toEqual([2, 'waiting', 1]);
  });

  test('a wait for a permit is stuck only when all who have permits are', () => {
    const { bench, a, b, c } = three();
    const permit = { permits: 2 };
    a.acquire('x');
    b.acquire('jobs', 0, permit);
    c.acquire('jobs', 0, permit);
    a.acquire('jobs', 60_000, { ...permit, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(bench)).toBe(false);
    c.acquire('x', 60_000, holding(1));
    expect(breakUp(bench)).toBe(true);
  });

  test('who only shares a name with a waiting caller is not stuck', () => {
    const { bench, a, b } = three();
    const shared = { mode: 'shared' } as const;
    a.acquire('x', 0, shared);
    b.acquire('y');
    a.acquire('y', 60_000, holding(1));
    expect(b.acquire('x', 60_000, { ...shared, ...holding(1) })).toHaveProperty('granted');
    expect(breakUp(bench)).toBe(false);
  });
});

test('nobody waits behind an acquire-all that waits for what the caller holds', () => {
  const { bench, a, b, c } = three();
  a.acquire('x');
  b.acquireAll(['x', 'y'], 60_000);
  // Another one does wait.
  expect(c.acquire('y', 60_000)).toMatchObject({ waiting: 2 });
  expect(a.acquire('y', 60_000, holding(1))).toHaveProperty('granted');
  a.release(2);
  c.acquire('z');
  a.release(1);
  expect(bench.holders('y')).toEqual([`${b.id}/1`]);
});

test('nor does who comes while the name is taken', () => {
  const { bench, a, b, c } = three();
  a.acquire('x');
  c.acquire('y');
  b.acquireAll(['x', 'y'], 60_000);
  expect(a.acquire('y', 60_000, holding(1))).toMatchObject({ waiting: 2 });
  c.release(1);
  expect(bench.holders('y')).toEqual([`${a.id}/2`]);
});

describe('programs that lock in the same order are never refused', () => {
  test('where an acquire-all has its turn only after another one', () => {
    const { bench, a, b, c } = three();
    a.acquire('x');
    b.acquireAll(['x', 'z'], 60_000);
    c.acquireAll(['y', 'z'], 60_000);
    a.acquire('y', 60_000, holding(1));
    expect(breakUp(bench)).toBe(true);
    expect(bench.holders('y')).toEqual([`${a.id}/2`]);
    expect(breakUp(bench)).toBe(false);
  });

  test('where an acquire-all wants the name of a caller that waits behind another one', () => {
    const { bench, a, b, c } = three();
    const d = bench.open('d');
    a.acquire('w');
    d.acquire('y');
    b.acquireAll(['w', 'z'], 60_000);
    c.acquireAll(['x', 'y'], 60_000);
    d.acquire('z', 60_000, holding(1));
    a.acquire('x', 60_000, holding(1));
    expect(breakUp(bench)).toBe(true);
    expect(breakUp(bench)).toBe(false);
    expect([...bench.holders('x'), ...bench.holders('z')]).toHaveLength(1);
  });
});

test('a reader behind a writer that holds nothing is granted out of turn', () => {
  const { bench, a, b, c } = three();
  a.acquire('a', 0, { mode: 'shared' });
  c.acquire('c');
  b.acquire('a', 60_000);
  c.acquire('a', 60_000, { mode: 'shared', ...holding(1) });
  a.acquire('c', 60_000, holding(1));
  expect(breakUp(bench)).toBe(true);
  expect(bench.holders('a')).toEqual([`${a.id}/1`, `${c.id}/2`]);
});

describe('with several permits', () => {
  test('a wait is stuck if the permits of callers that can go on are too few', () => {
    const { bench, a, b, c } = three();
    a.acquire('x');
    b.acquire('jobs', 0, { permits: 3, count: 2 });
    c.acquire('jobs', 0, { permits: 3 });
    a.acquire('jobs', 60_000, { permits: 3, count: 2, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(bench)).toBe(true);
    expect(bench.said(b.id, 2)).toMatchObject({ refused: 'LOCKD_DEADLOCK' });
  });

  test('callers that each hold a part of a semaphore and want more are stuck', () => {
    const { bench, a, b } = three();
    for (const client of [a, b]) client.acquire('jobs', 0, { permits: 2 });
    a.acquire('jobs', 60_000, { permits: 2, ...holding(1) });
    expect(breakUp(bench)).toBe(false);
    b.acquire('jobs', 60_000, { permits: 2, ...holding(1) });
    expect(breakUp(bench)).toBe(true);
    expect(bench.said(b.id, 2)).toMatchObject({ refused: 'LOCKD_DEADLOCK' });
  });
});

describe.each([2, 3])('at level %i, no deadlock is reported', (level) => {
  test('if a reservation will free a permit', () => {
    const bench = new Bench(undefined, level);
    const [a, b, c] = [bench.open('a'), bench.open('b'), bench.open('c')];
    c.release(c.acquire('jobs', 0, { permits: 2, minHoldMs: 8000 }).handle);
    a.acquire('x');
    b.acquire('jobs', 0, { permits: 2 });
    a.acquire('jobs', 60_000, { permits: 2, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(bench)).toBe(false);
  });

  test.each(['a wait of the cycle', 'somebody else'])('if %s will steal a lock of the cycle', (who) => {
    const bench = new Bench(undefined, level);
    const [a, b, c] = [bench.open('a'), bench.open('b'), bench.open('c')];
    const steal = { steal: true, stealAfterMs: 8000 };
    a.acquire('x');
    b.acquire('y');
    a.acquire('y', 60_000, { ...holding(1), ...(who === 'somebody else' ? {} : steal) });
    b.acquire('x', 60_000, holding(1));
    if (who === 'somebody else') c.acquire('y', 60_000, steal);
    expect(breakUp(bench)).toBe(false);
  });

  test('if the waiting caller needs only a shared re-entry of an exclusive hold', () => {
    const bench = new Bench(undefined, level);
    const [a, b] = [bench.open('a'), bench.open('b')];
    a.acquire('x');
    a.acquire('x', 0, { mode: 'shared', reenter: [1] });
    b.acquire('y');
    a.acquire('y', 60_000, holding(2));
    b.acquire('x', 60_000, { mode: 'shared', ...holding(1) });
    expect(breakUp(bench)).toBe(false);
  });
});

test('one search finds all independent deadlocks, also behind thousands of other waits', () => {
  const { bench, a, b, c } = three();
  bench.checkedCount = 0;
  c.acquire('popular');
  const own = a.acquire('own').handle;
  b.acquire('own', 60_000);
  for (let count = 0; count < 3000; count++) {
    a.acked = a.seq;
    a.acquire('popular', 60_000, holding(own));
  }
  for (let pair = 0; pair < 60; pair++) {
    const [x, y] = [a.acquire(`x${pair}`).handle, b.acquire(`y${pair}`).handle];
    a.acquire(`y${pair}`, 60_000, holding(x));
    b.acquire(`x${pair}`, 60_000, holding(y));
  }
  const found = [...bench.table.searchDeadlocks(bench.index)].filter((step) => step !== undefined);
  expect(found).toHaveLength(60);
  for (const waits of found) {
    bench.apply([OP.breakDeadlock, bench.term, waits]);
    expect(bench.count('refused')).toBe(1);
  }
});

test('a search survives entries that are applied between its slices', () => {
  const { bench, a, b } = three();
  bench.checkedCount = 0;
  const names = Array.from({ length: 1000 }, (_, number) => `n${number}`);
  a.acquireAll(names);
  b.acquire('y');
  for (let count = 0; count < 20; count++) b.acquireAll(names.slice(count), 60_000, holding(1));
  a.acquire('y', 60_000, holding(1));
  let handle = 2;
  for (const found of bench.table.searchDeadlocks(bench.index)) {
    b.cancel(handle++);
    if (found !== undefined) bench.apply([OP.breakDeadlock, bench.term, found]);
  }
  while (breakUp(bench));
  expect(bench.waiters('y').length * bench.waiters('n999').length).toBe(0);
});
