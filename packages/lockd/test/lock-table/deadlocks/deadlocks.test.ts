import { describe, expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { TableFixture } from '../table-fixture.ts';

function three() {
  const fixture = new TableFixture();
  return { fixture, a: fixture.open('a'), b: fixture.open('b'), c: fixture.open('c') };
}

const holding = (...handles: number[]) => ({ holding: handles });

/** Searches for a deadlock and breaks it, as the leader does. Returns whether there was one. */
function breakUp(fixture: TableFixture): boolean {
  const waits = fixture.table.findDeadlock(fixture.index);
  if (waits === undefined) return false;
  fixture.apply([OP.breakDeadlock, fixture.term, waits]);
  return true;
}

describe('callers that wait for each other', () => {
  test('in a deadlock of three callers, the newest wait fails with LOCKD_DEADLOCK and the others proceed', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquire('y');
    c.acquire('z');
    a.acquire('y', 60_000, holding(1));
    b.acquire('z', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(false);
    c.acquire('x', 60_000, holding(1));
    expect(fixture.table.findDeadlock(fixture.index - 1)).toBeUndefined();
    expect(breakUp(fixture)).toBe(true);
    expect(fixture.outcomeOf(c.id, 2)).toMatchObject({
      refused: 'LOCKD_DEADLOCK',
      refusal: { cycle: expect.arrayContaining(['x', 'y', 'z']) },
    });
    expect(breakUp(fixture)).toBe(false);
    c.release(1);
    expect(fixture.holders('z')).toEqual([`${b.id}/2`]);
  });

  test('no wait is aborted if its deadlock has dissolved since it was detected', () => {
    const { fixture, a, b } = three();
    a.acquire('x');
    b.acquire('y');
    a.acquire('y', 60_000, holding(1));
    b.acquire('x', 60_000, holding(1));
    const waits = fixture.table.findDeadlock(fixture.index) ?? [];
    a.cancel(2);
    fixture.apply([OP.breakDeadlock, fixture.term, waits]);
    expect(b.state(2)).toEqual([2, 'waiting', 1]);
  });

  test('a wait for a semaphore permit counts as deadlocked only if all permit holders are deadlocked', () => {
    const { fixture, a, b, c } = three();
    const permit = { permits: 2 };
    a.acquire('x');
    b.acquire('jobs', 0, permit);
    c.acquire('jobs', 0, permit);
    a.acquire('jobs', 60_000, { ...permit, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(false);
    c.acquire('x', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(true);
  });

  test('a shared request is granted, and no deadlock is reported, if the lock’s shared holder is waiting for the requester', () => {
    const { fixture, a, b } = three();
    const shared = { mode: 'shared' } as const;
    a.acquire('x', 0, shared);
    b.acquire('y');
    a.acquire('y', 60_000, holding(1));
    expect(b.acquire('x', 60_000, { ...shared, ...holding(1) })).toHaveProperty('granted');
    expect(breakUp(fixture)).toBe(false);
  });
});

test('a request overtakes an acquireAll that is waiting for a lock which the same caller holds', () => {
  const { fixture, a, b, c } = three();
  a.acquire('x');
  b.acquireAll(['x', 'y'], 60_000);
  // A caller that holds no lock cannot overtake.
  expect(c.acquire('y', 60_000)).toMatchObject({ waiting: 2 });
  expect(a.acquire('y', 60_000, holding(1))).toHaveProperty('granted');
  a.release(2);
  c.acquire('z');
  a.release(1);
  expect(fixture.holders('y')).toEqual([`${b.id}/1`]);
});

test('a client that holds x gets y when y is released, ahead of an earlier acquireAll that needs both x and y', () => {
  const { fixture, a, b, c } = three();
  a.acquire('x');
  c.acquire('y');
  b.acquireAll(['x', 'y'], 60_000);
  expect(a.acquire('y', 60_000, holding(1))).toMatchObject({ waiting: 2 });
  c.release(1);
  expect(fixture.holders('y')).toEqual([`${a.id}/2`]);
});

describe('callers that lock in the same order', () => {
  test('callers that lock in the same order get no deadlock error if an acquireAll is queued behind another acquireAll', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquireAll(['x', 'z'], 60_000);
    c.acquireAll(['y', 'z'], 60_000);
    a.acquire('y', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(true);
    expect(fixture.holders('y')).toEqual([`${a.id}/2`]);
    expect(breakUp(fixture)).toBe(false);
  });

  test('clients that lock in the same order get no deadlock error if the queue order of two waiting acquireAll requests creates a wait cycle', () => {
    const { fixture, a, b, c } = three();
    const d = fixture.open('d');
    a.acquire('w');
    d.acquire('y');
    b.acquireAll(['w', 'z'], 60_000);
    c.acquireAll(['x', 'y'], 60_000);
    d.acquire('z', 60_000, holding(1));
    a.acquire('x', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(true);
    expect(breakUp(fixture)).toBe(false);
    expect([...fixture.holders('x'), ...fixture.holders('z')]).toHaveLength(1);
  });
});

test('a deadlock is resolved by letting a reader overtake a waiting writer that holds nothing', () => {
  const { fixture, a, b, c } = three();
  a.acquire('a', 0, { mode: 'shared' });
  c.acquire('c');
  b.acquire('a', 60_000);
  c.acquire('a', 60_000, { mode: 'shared', ...holding(1) });
  a.acquire('c', 60_000, holding(1));
  expect(breakUp(fixture)).toBe(true);
  expect(fixture.holders('a')).toEqual([`${a.id}/1`, `${c.id}/2`]);
});

describe('deadlocks over several permits', () => {
  test('a wait for several permits is deadlocked if the holders that are not blocked cannot free enough permits', () => {
    const { fixture, a, b, c } = three();
    a.acquire('x');
    b.acquire('jobs', 0, { permits: 3, count: 2 });
    c.acquire('jobs', 0, { permits: 3 });
    a.acquire('jobs', 60_000, { permits: 3, count: 2, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(true);
    expect(fixture.outcomeOf(b.id, 2)).toMatchObject({ refused: 'LOCKD_DEADLOCK' });
  });

  test('two callers that together hold all permits of a semaphore, and each wait for one more, are deadlocked', () => {
    const { fixture, a, b } = three();
    for (const client of [a, b]) client.acquire('jobs', 0, { permits: 2 });
    a.acquire('jobs', 60_000, { permits: 2, ...holding(1) });
    expect(breakUp(fixture)).toBe(false);
    b.acquire('jobs', 60_000, { permits: 2, ...holding(1) });
    expect(breakUp(fixture)).toBe(true);
    expect(fixture.outcomeOf(b.id, 2)).toMatchObject({ refused: 'LOCKD_DEADLOCK' });
  });
});

describe.each([2, 3])('cycles that resolve by themselves, at level %i', (level) => {
  test('no deadlock is reported if the end of a minHold period will free a semaphore permit', () => {
    const fixture = new TableFixture(undefined, level);
    const [a, b, c] = [fixture.open('a'), fixture.open('b'), fixture.open('c')];
    c.release(c.acquire('jobs', 0, { permits: 2, minHoldMs: 8000 }).handle);
    a.acquire('x');
    b.acquire('jobs', 0, { permits: 2 });
    a.acquire('jobs', 60_000, { permits: 2, ...holding(1) });
    b.acquire('x', 60_000, holding(1));
    expect(breakUp(fixture)).toBe(false);
  });

  test.each(['a waiter in the cycle', 'another client'])(
    'no deadlock is reported if a client (%s) is about to steal one of the locks in a wait cycle',
    (who) => {
      const fixture = new TableFixture(undefined, level);
      const [a, b, c] = [fixture.open('a'), fixture.open('b'), fixture.open('c')];
      const steal = { steal: true, stealAfterMs: 8000 };
      a.acquire('x');
      b.acquire('y');
      a.acquire('y', 60_000, { ...holding(1), ...(who === 'another client' ? {} : steal) });
      b.acquire('x', 60_000, holding(1));
      if (who === 'another client') c.acquire('y', 60_000, steal);
      expect(breakUp(fixture)).toBe(false);
    },
  );

  test('no deadlock is reported if a reader waits for an exclusive lock that can still become shared while its holder is blocked', () => {
    const fixture = new TableFixture(undefined, level);
    const [a, b] = [fixture.open('a'), fixture.open('b')];
    a.acquire('x');
    a.acquire('x', 0, { mode: 'shared', reenter: [1] });
    b.acquire('y');
    a.acquire('y', 60_000, holding(2));
    b.acquire('x', 60_000, { mode: 'shared', ...holding(1) });
    expect(breakUp(fixture)).toBe(false);
  });
});

test('one deadlock search finds all of 60 independent deadlocks among thousands of other waits', () => {
  const { fixture, a, b, c } = three();
  fixture.checkedCount = 0;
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
  const found = [...fixture.table.searchDeadlocks(fixture.index)].filter((step) => step !== undefined);
  expect(found).toHaveLength(60);
  for (const waits of found) {
    fixture.apply([OP.breakDeadlock, fixture.term, waits]);
    expect(fixture.count('refused')).toBe(1);
  }
});

test('an incremental deadlock search tolerates log entries that cancel waits while it runs', () => {
  const { fixture, a, b } = three();
  fixture.checkedCount = 0;
  const names = Array.from({ length: 1000 }, (_, number) => `n${number}`);
  a.acquireAll(names);
  b.acquire('y');
  for (let count = 0; count < 20; count++) b.acquireAll(names.slice(count), 60_000, holding(1));
  a.acquire('y', 60_000, holding(1));
  let handle = 2;
  for (const found of fixture.table.searchDeadlocks(fixture.index)) {
    b.cancel(handle++);
    if (found !== undefined) fixture.apply([OP.breakDeadlock, fixture.term, found]);
  }
  while (breakUp(fixture));
  expect(fixture.waiters('y').length * fixture.waiters('n999').length).toBe(0);
});

test('a deadlock is not broken by a grant for which the holders leave no room (guarantee 1)', () => {
  const { fixture, a, b, c } = three();
  const writer = fixture.open('writer');
  const permit = { permits: 2 };
  for (const client of [a, c]) client.acquire('x', 0, permit);
  b.acquire('y');
  writer.acquire('x', 60_000);
  a.acquire('y', 60_000, holding(1));
  b.acquire('x', 60_000, { ...permit, ...holding(1) });
  const waits = [b.id, 2, writer.id, 1, a.id, 2];
  fixture.apply([OP.breakDeadlock, fixture.term, waits]);
  expect(fixture.holders('x')).toEqual([`${a.id}/1`, `${c.id}/1`]);
  c.release(1);
  fixture.apply([OP.breakDeadlock, fixture.term, waits]);
  expect(fixture.holders('x')).toEqual([`${a.id}/1`, `${b.id}/2`]);
});
