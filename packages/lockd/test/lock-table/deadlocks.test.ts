import { describe, expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { Bench } from './bench-client.ts';

function three() {
  const bench = new Bench();
  return { bench, a: bench.open('a'), b: bench.open('b'), c: bench.open('c') };
}

const holding = (...handles: number[]) => ({ holding: handles });

/** Searches for a deadlock and breaks it, as the leader does. Returns whether there was one. */
function breakUp(bench: Bench): boolean {
  const waits = bench.table.findDeadlock(bench.index);
  if (waits === undefined) return false;
  bench.apply([OP.breakDeadlock, bench.term, waits]);
  return true;
}

describe('callers that wait for each other', () => {
  test('the newest wait of the cycle is refused, and the others proceed', () => {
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

  test('no wait is refused if the cycle has dissolved since it was detected', () => {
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

  test('a wait for a permit is deadlocked only if all permit holders are', () => {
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

  test('a shared request for a name that a waiting caller holds shared is granted', () => {
    const { bench, a, b } = three();
    const shared = { mode: 'shared' } as const;
    a.acquire('x', 0, shared);
    b.acquire('y');
    a.acquire('y', 60_000, holding(1));
    expect(b.acquire('x', 60_000, { ...shared, ...holding(1) })).toHaveProperty('granted');
    expect(breakUp(bench)).toBe(false);
  });
});

test('a request overtakes an acquire-all that is waiting for a lock which the same caller holds', () => {
  const { bench, a, b, c } = three();
  a.acquire('x');
  b.acquireAll(['x', 'y'], 60_000);
  // A caller that holds nothing does wait.
  expect(c.acquire('y', 60_000)).toMatchObject({ waiting: 2 });
  expect(a.acquire('y', 60_000, holding(1))).toHaveProperty('granted');
  a.release(2);
  c.acquire('z');
  a.release(1);
  expect(bench.holders('y')).toEqual([`${b.id}/1`]);
});

test('a queued request overtakes an acquire-all that is blocked by its caller, once the name is released', () => {
  const { bench, a, b, c } = three();
  a.acquire('x');
  c.acquire('y');
  b.acquireAll(['x', 'y'], 60_000);
  expect(a.acquire('y', 60_000, holding(1))).toMatchObject({ waiting: 2 });
  c.release(1);
  expect(bench.holders('y')).toEqual([`${a.id}/2`]);
});

describe('programs that lock in the same order are never refused', () => {
  test('if an acquire-all is queued behind another acquire-all', () => {
    const { bench, a, b, c } = three();
    a.acquire('x');
    b.acquireAll(['x', 'z'], 60_000);
    c.acquireAll(['y', 'z'], 60_000);
    a.acquire('y', 60_000, holding(1));
    expect(breakUp(bench)).toBe(true);
    expect(bench.holders('y')).toEqual([`${a.id}/2`]);
    expect(breakUp(bench)).toBe(false);
  });

  test('if an acquire-all needs a lock whose holder is queued behind another acquire-all', () => {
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

test('a deadlock is resolved by letting a reader overtake a waiting writer that holds nothing', () => {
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
  test('a wait is deadlocked if the callers that are not blocked hold too few permits', () => {
    const { bench, a, b, c } = three();
    a.acquire('x');
    b.acquire('jobs', 0, { permits: 3, count: 2 });
    c.acquire('jobs', 0, { permits: 3 });
    a.acquire('jobs', 60_000, { permits: 3, count: 2, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(bench)).toBe(true);
    expect(bench.said(b.id, 2)).toMatchObject({ refused: 'LOCKD_DEADLOCK' });
  });

  test('callers that together hold all permits and each wait for another are deadlocked', () => {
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

  test.each(['a waiter in the cycle', 'another client'])('if %s will steal a lock of the cycle', (who) => {
    const bench = new Bench(undefined, level);
    const [a, b, c] = [bench.open('a'), bench.open('b'), bench.open('c')];
    const steal = { steal: true, stealAfterMs: 8000 };
    a.acquire('x');
    b.acquire('y');
    a.acquire('y', 60_000, { ...holding(1), ...(who === 'another client' ? {} : steal) });
    b.acquire('x', 60_000, holding(1));
    if (who === 'another client') c.acquire('y', 60_000, steal);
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
