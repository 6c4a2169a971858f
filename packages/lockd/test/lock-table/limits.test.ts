import { describe, expect, test } from 'vitest';
import { Bench } from './bench-client.ts';

function three() {
  const bench = new Bench();
  return { bench, a: bench.open('a'), b: bench.open('b'), c: bench.open('c') };
}

const of = (permits: number) => ({ permits });

describe('never more permits are out than the smallest limit among holders and newcomer', () => {
  test('with a new release that allows more than the old one', () => {
    const { bench, a, b, c } = three();
    a.acquire('jobs', 0, of(2));
    expect(b.acquire('jobs', 0, of(3))).toHaveProperty('granted');
    expect(c.acquire('jobs', 1000, of(3))).toMatchObject({ waiting: 1 });
    expect(bench.table.inspect('jobs')).toMatchObject({ kind: 'semaphore', limit: 2 });
    // The last of the old release is gone.
    a.release(1);
    expect(bench.holders('jobs')).toEqual([`${b.id}/1`, `${c.id}/1`]);
    expect(a.acquire('jobs', 0, of(3))).toHaveProperty('granted');
    expect(a.acquire('jobs', 0, of(5))).toHaveProperty('refused', 'LOCKD_BUSY');
  });

  test('with one that allows less', () => {
    const { a, b } = three();
    for (let count = 0; count < 3; count++) a.acquire('jobs', 0, of(5));
    expect(b.acquire('jobs', 0, of(3))).toHaveProperty('refused', 'LOCKD_BUSY');
    expect(b.acquire('jobs', 0, of(5))).toHaveProperty('granted');
  });

  test('with one that makes a semaphore of a lock, and back', () => {
    const { bench, a, b, c } = three();
    a.acquire('jobs');
    expect(b.acquire('jobs', 1000, of(2))).toMatchObject({ waiting: 1 });
    expect(bench.table.inspect('jobs')).toMatchObject({ kind: 'lock', limit: null });
    expect(c.acquire('jobs')).toMatchObject({ waiting: 2 });
    a.release(1);
    expect(bench.holders('jobs')).toEqual([`${b.id}/1`]);
    b.release(1);
    expect(bench.holders('jobs')).toEqual([`${c.id}/1`]);
    expect(a.acquireAll(['jobs', 'mails'])).toMatchObject({ waiting: 1 });
  });

  test('also of permits that are only reserved', () => {
    const { a, b } = three();
    a.acquire('api', 0, { ...of(1), minHoldMs: 1000 });
    a.release(1);
    expect(b.acquire('api', 0, of(5))).toMatchObject({ refusal: { because: 'minHold' } });
  });
});

test('setLimit counts for all who hold or wait, and not for later requests', () => {
  const { bench, a, b, c } = three();
  a.acquire('jobs', 0, of(1));
  b.acquire('jobs', 1000, of(1));
  c.setLimit('jobs', 3);
  expect(bench.holders('jobs')).toEqual([`${a.id}/1`, `${b.id}/1`]);
  expect(c.acquire('jobs', 0, of(2))).toHaveProperty('refused', 'LOCKD_BUSY');
  expect(c.acquire('jobs', 0, of(3))).toHaveProperty('granted');
});

test('permits of the first level go on with the limit of their name', () => {
  const bench = new Bench();
  const [a, b] = [bench.open('a'), bench.open('b')];
  a.acquire('jobs', 0, of(2));
  b.acquire('jobs', 0, of(2));
  a.acquire('jobs', 1000, of(2));
  bench.table.raiseLevel(2, ++bench.index, bench.term);
  expect(b.acquire('jobs', 1000, of(3))).toMatchObject({ waiting: 2 });
  a.release(1);
  expect(bench.holders('jobs')).toEqual([`${b.id}/1`, `${a.id}/2`]);
  b.release(1);
  a.release(2);
  expect(bench.table.inspect('jobs')).toMatchObject({ limit: 3 });
});

describe('several permits in one acquire', () => {
  test('are granted at once or not yet, in the order asked', () => {
    const { bench, a, b, c } = three();
    expect(a.acquire('jobs', 0, { ...of(5), count: 3 }).detail).toEqual({ slot: 1, slots: [1, 2, 3] });
    expect(b.acquire('jobs', 1000, { ...of(5), count: 3 })).toMatchObject({ waiting: 1 });
    // Two are free, but somebody waits for them.
    expect(c.acquire('jobs', 1000, of(5))).toMatchObject({ waiting: 2 });
    a.release(1);
    expect(bench.said(b.id, 1).detail).toEqual({ slot: 1, slots: [1, 2, 3] });
    expect(bench.said(c.id, 1).detail).toEqual({ slot: 4 });
    expect(bench.table.inspect('jobs')?.holders[0]).toMatchObject({ permits: 3 });
  });

  test('are refused once the limit has sunk below what is asked for', () => {
    const { bench, a, b, c } = three();
    a.acquire('jobs', 0, of(3));
    b.acquire('jobs', 1000, { ...of(3), count: 3 });
    c.setLimit('jobs', 2);
    expect(bench.said(b.id, 1)).toHaveProperty('refused', 'LOCKD_LIMIT');
  });
});
