import { expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { TableFixture } from '../table-fixture.ts';

/** Returns a table in which session `a` holds `x` twice: as handle 1, and by a re-entry as handle 2. */
function twice(outer = {}, inner = {}) {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  a.acquire('x', 0, outer);
  a.acquire('x', 0, { reenter: [1], ...inner });
  return { fixture, a, b };
}

const shared = { mode: 'shared' } as const;

test('a lock cannot be downgraded while it is re-entered', () => {
  const { a, b } = twice();
  for (const handle of [1, 2]) expect(a.downgrade(handle)).toMatchObject({ refused: 'LOCKD_CONFLICT' });
  a.release(2);
  expect(b.acquire('x', 0, shared)).toHaveProperty('refused', 'LOCKD_BUSY');
  expect(a.downgrade(1)).toHaveProperty('ok');
  expect(b.acquire('x', 0, shared)).toHaveProperty('granted');
});

test('releasing an exclusive lock whose only re-entry is shared admits other readers', () => {
  const { fixture, a, b } = twice({}, shared);
  b.acquire('x', 1000, shared);
  expect(fixture.holders('x')).toEqual([`${a.id}/1`]);
  a.release(1);
  expect(fixture.holders('x')).toContain(`${b.id}/1`);
  a.release(2);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
});

test('readers keep waiting after the outer lock is released while an exclusive re-entry remains', () => {
  const { fixture, a, b } = twice({}, shared);
  a.acquire('x', 0, { reenter: [1] });
  b.acquire('x', 1000, shared);
  a.release(1);
  expect(fixture.holders('x')).not.toContain(`${b.id}/1`);
  a.release(3);
  expect(fixture.holders('x')).toContain(`${b.id}/1`);
});

test('if a lock and its re-entry have different lockDelay values, the longer one applies', () => {
  const { fixture, a } = twice({ lockDelayMs: 10 }, { lockDelayMs: 2000 });
  a.expire();
  expect(fixture.table.inspect('x')?.reservations).toMatchObject([{ why: 'delay', restMs: 2000 }]);
});

test('the minHold of a re-entrant acquire keeps the lock reserved, counted from the re-entry', () => {
  const { fixture, a, b } = twice({}, { minHoldMs: 20_000 });
  for (let step = 0; step < 7; step++) fixture.apply([OP.countStep]);
  a.release(1);
  a.release(2);
  expect(b.acquire('x', 0)).toMatchObject({ refused: 'LOCKD_BUSY', refusal: { retryAfterMs: 10_000 } });
});

test('a shared re-entry that was upgraded stays exclusive when the outer lock is released', () => {
  const { a, b } = twice({}, { mode: 'shared' });
  a.upgrade(2);
  a.release(1);
  expect(b.acquire('x', 0, { mode: 'shared' })).toHaveProperty('refused', 'LOCKD_BUSY');
});

test('a reader’s second shared request for a lock bypasses a waiting writer, but cannot be used to chain a third one', () => {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  a.acquire('x', 0, { mode: 'shared' });
  b.acquire('x');
  expect(a.acquire('x', 1000, { mode: 'shared', holding: [1] })).toMatchObject({ detail: null });
  expect(a.upgrade(2)).toHaveProperty('refused', 'LOCKD_CONFLICT');
  a.release(1);
  expect(a.acquire('x', 1000, { mode: 'shared', holding: [2] })).toHaveProperty('refused', 'LOCKD_SELF_DEADLOCK');
  a.release(2);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
});

test('a shared lock cannot be re-entered exclusively (guarantee 1)', () => {
  const reader = new TableFixture().open('reader');
  reader.acquire('x', 0, shared);
  expect(reader.acquire('x', 0, { reenter: [1] })).toHaveProperty('refused', 'LOCKD_CONFLICT');
});

test('releasing the last re-entry leaves the lock to the outer acquire (guarantee 3)', () => {
  const { fixture, a, b } = twice();
  b.acquire('x');
  a.release(2);
  expect(fixture.holders('x')).toEqual([`${a.id}/1`]);
});
