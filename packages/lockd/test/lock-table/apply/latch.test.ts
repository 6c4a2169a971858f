import { expect, test } from 'vitest';
import { TableFixture } from '../table-fixture.ts';

function two() {
  const fixture = new TableFixture();
  return { fixture, a: fixture.open('a'), b: fixture.open('b') };
}

test('a countdown latch opens for all waiters when its count of distinct keys is reached, and stays open', () => {
  const { fixture, a, b } = two();
  expect(a.acquire('parts', 1000, { latch: 2 })).toMatchObject({ waiting: 1 });
  expect(b.acquire('parts', 1000, { latch: 2 })).toMatchObject({ waiting: 2 });
  expect(b.countDown('parts', 'one')).toMatchObject({ ok: { counted: 1 } });
  // A restarted worker counts the same key again.
  expect(b.countDown('parts', 'one')).toMatchObject({ ok: { counted: 1 } });
  expect(b.countDown('parts', 'two')).toMatchObject({ ok: { counted: 2 } });
  for (const { id } of [a, b]) expect(fixture.outcomeOf(id, 1)).toEqual({ ok: { done: true } });
  expect(a.acquire('parts', 0, { latch: 2 })).toMatchObject({ ok: { done: true } });
  expect(fixture.table.counters()).toMatchObject({ names: 0, held: 0, waiting: 0, completions: 1 });
});

test('a wait on a countdown latch is independent of waits for another count, and of a lock with the same name', () => {
  const { fixture, a, b } = two();
  a.acquire('parts', 1000, { latch: 3 });
  a.acquire('parts', 1000, { latch: 1 });
  expect(b.acquire('parts', 0)).toHaveProperty('granted');
  b.countDown('parts', 'one');
  expect(fixture.outcomeOf(a.id, 2)).toEqual({ ok: { done: true } });
  expect(a.state(1)).toEqual([1, 'waiting', 1]);
  expect(a.acquire('parts', 0, { latch: 3 })).toHaveProperty('refused', 'LOCKD_BUSY');
});

test('a key stays counted in a countdown latch after the session that counted it has expired', () => {
  const { a, b } = two();
  a.countDown('parts', 'one');
  a.expire();
  expect(b.acquire('parts', 0, { latch: 1 })).toMatchObject({ ok: { done: true } });
});

test('a lock named like the internal wait queue of a latch does not interfere with that latch', () => {
  const { fixture, a, b } = two();
  a.acquire('y', 1000, { latch: 1 });
  expect(b.acquire('latch:1:y', 0)).toHaveProperty('granted');
  a.acquire('latch:1:y');
  b.countDown('y', 'key');
  expect(fixture.outcomeOf(a.id, 1)).toEqual({ ok: { done: true } });
});

test('a wait on a countdown latch that began at cluster feature level 2 completes after the upgrade to level 3', () => {
  const fixture = new TableFixture(undefined, 2);
  const a = fixture.open('a');
  a.acquire('a:b', 1000, { latch: 1 });
  fixture.table.raiseLevel(3, ++fixture.index, fixture.term);
  a.acquire('a:b', 1000, { latch: 1 });
  a.countDown('a:b', 'key');
  expect([fixture.outcomeOf(a.id, 1), fixture.outcomeOf(a.id, 2)]).toEqual([
    { ok: { done: true } },
    { ok: { done: true } },
  ]);
});
