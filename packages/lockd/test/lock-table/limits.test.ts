import { describe, expect, test } from 'vitest';
import { TableFixture } from './table-fixture.ts';

function three() {
  const fixture = new TableFixture();
  return { fixture, a: fixture.open('a'), b: fixture.open('b'), c: fixture.open('c') };
}

const of = (permits: number) => ({ permits });

describe('different limits on one semaphore', () => {
  test('a semaphore holder’s smaller limit also applies to a request with a larger limit', () => {
    const { fixture, a, b, c } = three();
    a.acquire('jobs', 0, of(2));
    expect(b.acquire('jobs', 0, of(3))).toHaveProperty('granted');
    expect(c.acquire('jobs', 1000, of(3))).toMatchObject({ waiting: 1 });
    expect(fixture.table.inspect('jobs')).toMatchObject({ kind: 'semaphore', limit: 2 });
    // Releases the last permit with the smaller limit.
    a.release(1);
    expect(fixture.holders('jobs')).toEqual([`${b.id}/1`, `${c.id}/1`]);
    expect(a.acquire('jobs', 0, of(3))).toHaveProperty('granted');
    expect(a.acquire('jobs', 0, of(5))).toHaveProperty('refused', 'LOCKD_BUSY');
  });

  test('a semaphore request’s smaller limit applies although the holders gave a larger limit', () => {
    const { a, b } = three();
    for (let count = 0; count < 3; count++) a.acquire('jobs', 0, of(5));
    expect(b.acquire('jobs', 0, of(3))).toHaveProperty('refused', 'LOCKD_BUSY');
    expect(b.acquire('jobs', 0, of(5))).toHaveProperty('granted');
  });

  test('lock requests and semaphore requests for the same name exclude each other', () => {
    const { fixture, a, b, c } = three();
    a.acquire('jobs');
    expect(b.acquire('jobs', 1000, of(2))).toMatchObject({ waiting: 1 });
    expect(fixture.table.inspect('jobs')).toMatchObject({ kind: 'lock', limit: null });
    expect(c.acquire('jobs')).toMatchObject({ waiting: 2 });
    a.release(1);
    expect(fixture.holders('jobs')).toEqual([`${b.id}/1`]);
    b.release(1);
    expect(fixture.holders('jobs')).toEqual([`${c.id}/1`]);
    expect(a.acquireAll(['jobs', 'mails'])).toMatchObject({ waiting: 1 });
  });

  test('the smaller limit of a released semaphore permit still applies while minHold reserves its slot', () => {
    const { a, b } = three();
    a.acquire('api', 0, { ...of(1), minHoldMs: 1000 });
    a.release(1);
    expect(b.acquire('api', 0, of(5))).toMatchObject({ refusal: { because: 'minHold' } });
  });
});

test('setLimit() on a semaphore applies to current holders and waiters, but not to later requests', () => {
  const { fixture, a, b, c } = three();
  a.acquire('jobs', 0, of(1));
  b.acquire('jobs', 1000, of(1));
  c.setLimit('jobs', 3);
  expect(fixture.holders('jobs')).toEqual([`${a.id}/1`, `${b.id}/1`]);
  expect(c.acquire('jobs', 0, of(2))).toHaveProperty('refused', 'LOCKD_BUSY');
  expect(c.acquire('jobs', 0, of(3))).toHaveProperty('granted');
});

test('existing semaphore permits keep their limit when the cluster feature level is raised to 2', () => {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  a.acquire('jobs', 0, of(2));
  b.acquire('jobs', 0, of(2));
  a.acquire('jobs', 1000, of(2));
  fixture.table.raiseLevel(2, ++fixture.index, fixture.term);
  expect(b.acquire('jobs', 1000, of(3))).toMatchObject({ waiting: 2 });
  a.release(1);
  expect(fixture.holders('jobs')).toEqual([`${b.id}/1`, `${a.id}/2`]);
  b.release(1);
  a.release(2);
  expect(fixture.table.inspect('jobs')).toMatchObject({ limit: 3 });
});

describe('several permits in one acquire', () => {
  test('several semaphore permits in one acquire are granted together, in FIFO order', () => {
    const { fixture, a, b, c } = three();
    expect(a.acquire('jobs', 0, { ...of(5), count: 3 }).detail).toEqual({ slot: 1, slots: [1, 2, 3] });
    expect(b.acquire('jobs', 1000, { ...of(5), count: 3 })).toMatchObject({ waiting: 1 });
    // Two permits are free, but an earlier request is waiting for them.
    expect(c.acquire('jobs', 1000, of(5))).toMatchObject({ waiting: 2 });
    a.release(1);
    expect(fixture.outcomeOf(b.id, 1).detail).toEqual({ slot: 1, slots: [1, 2, 3] });
    expect(fixture.outcomeOf(c.id, 1).detail).toEqual({ slot: 4 });
    expect(fixture.table.inspect('jobs')?.holders[0]).toMatchObject({ permits: 3 });
  });

  test('a wait for several semaphore permits fails with LOCKD_LIMIT when setLimit() lowers the limit below their number', () => {
    const { fixture, a, b, c } = three();
    a.acquire('jobs', 0, of(3));
    b.acquire('jobs', 1000, { ...of(3), count: 3 });
    c.setLimit('jobs', 2);
    expect(fixture.outcomeOf(b.id, 1)).toHaveProperty('refused', 'LOCKD_LIMIT');
  });
});
