import { expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { TimeNotes } from '../../src/lock-table/state/time-notes.ts';
import { TableFixture } from './table-fixture.ts';

test('the wall-clock time shown for a log entry is the first timestamp logged after that entry, or undefined if none follows', () => {
  const notes = new TimeNotes([10, 5000, 20, 9000]);
  expect([1, 9, 10, 19, 20].map((index) => notes.timeOf(index))).toEqual([5000, 5000, 9000, 9000, undefined]);
});

test('lock ages stay accurate to 6 % although fewer than 1,000 of 200,000 logged timestamps are kept', {
  tags: 'thorough',
}, () => {
  const notes = new TimeNotes();
  const end = 200_000;
  for (let index = 1; index <= end; index++) notes.add(index, index * 5000);
  expect(notes.toFlat().length).toBeLessThan(1000);
  for (let index = 1; index < end; index += 997) {
    const age = (end - index) * 5000;
    const told = end * 5000 - (notes.timeOf(index) as number);
    expect(Math.abs(told - age)).toBeLessThanOrEqual(5000 + age * 0.06);
  }
});

test('inspect reports since when each holder has held and each waiter has waited', () => {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  const shared = { mode: 'shared' } as const;
  fixture.apply([OP.noteTime, 500]);
  a.acquire('x', 0, shared);
  fixture.apply([OP.noteTime, 1000]);
  b.acquire('x', 0, shared);
  fixture.apply([OP.noteTime, 2000]);
  a.acquire('x');
  const info = fixture.table.inspect('x', 3000);
  expect(info?.holders.map(({ since }) => since)).toEqual([1000, 2000]);
  expect(info?.waiters.map(({ since }) => since)).toEqual([3000]);
});

test('inspect reports no start time for a lock that was acquired before the upgrade to cluster feature level 2', () => {
  const fixture = new TableFixture();
  const client = fixture.open('a');
  client.acquire('x');
  fixture.table.raiseLevel(2, ++fixture.index, 1);
  fixture.apply([OP.noteTime, 1000]);
  client.acquire('y');
  const sinceOf = (name: string): unknown => fixture.table.inspect(name, 3000)?.holders[0]?.since;
  expect([sinceOf('x'), sinceOf('y')]).toEqual([undefined, 3000]);
});

test('inspect reports the locks that a holder is itself waiting for', () => {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  a.acquire('x');
  b.acquire('y');
  a.acquire('y', 1000, { holding: [1] });
  b.acquire('x', 1000);
  b.detach();
  expect(fixture.table.inspect('x')?.holders).toMatchObject([{ waitsFor: [{ name: 'y', isCertain: true }] }]);
  expect(fixture.table.inspect('y')?.holders).toMatchObject([
    { isDisconnected: true, waitsFor: [{ name: 'x', isCertain: false }] },
  ]);
});
