import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { sortedInSteps } from '../../src/lock-table/snapshot/sorted-in-steps.ts';
import { LimitTally } from '../../src/lock-table/state/limit-tally.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { ShardedMap } from '../../src/lock-table/state/sharded-map.ts';
import { TableFixture } from './table-fixture.ts';

const LIMITS = { ...TABLE_LIMITS, maxWorkPerEntry: 4 };

test.each([
  [2, 10],
  [3, 4],
])(
  'at cluster feature level %i, lowering a semaphore’s limit rejects %i of 10 oversized waiters at once, and the rest in later log entries',
  (level, count) => {
    const fixture = new TableFixture(LIMITS, level);
    const client = fixture.open('client');
    for (let request = 0; request <= 10; request++) client.acquire('pool', 1000, { permits: 2, count: 2 });
    client.setLimit('pool', 1);
    expect(fixture.count('refused')).toBe(count);
    fixture.finishWork();
    expect(fixture.waiters('pool')).toEqual([]);
  },
);

test.each([
  [2, 0],
  [3, 3],
])(
  'reconnecting a session with three waiting acquireAll requests takes extra log entries only from feature level 3 on (level %i, %i extra entries)',
  (level, entries) => {
    const fixture = new TableFixture(LIMITS, level);
    const [holder, waiter] = [fixture.open('holder'), fixture.open('waiter')];
    const held = holder.acquire('d');
    const first = waiter.acquireAll(['a', 'b', 'c', 'd']);
    for (let more = 0; more < 2; more++) waiter.acquireAll(['a', 'b', 'c', 'd']);
    waiter.detach();
    fixture.finishWork();
    waiter.attach();
    expect(fixture.finishWork()).toBe(entries);
    holder.release(held.handle);
    expect(fixture.holders('a')).toEqual([`${waiter.id}/${first.handle}`]);
  },
);

test('hashing a lock table with large metadata is split into several slices of bounded work', () => {
  const fixture = new TableFixture(undefined, 2);
  fixture.checkedCount = 0;
  const client = fixture.open('client');
  for (let name = 0; name < 100; name++) client.acquire(`${name}`, 0, { metadata: ['note', 'x'.repeat(4000)] });
  fixture.apply([OP.compareState]);
  expect(fixture.table.sum?.advance(1000)).toBeUndefined();
  expect(fixture.table.sum?.advance(1000)).toBeDefined();
});

test.each([
  ['names with a common start and end', (place: number) => `user:${place}:profile-lock`],
  ['log indexes at a fixed distance', (place: number) => 1_800_000_000_000_000 + 256 * place],
])('the lock table’s sharded hash map spreads similar keys (%s) evenly over its shards', (_, keyAt) => {
  const map = new ShardedMap<string | number, number>();
  for (let place = 0; place < 25_600; place++) map.set(keyAt(place), place);
  expect([map.size, map.get(keyAt(7))]).toEqual([25_600, 7]);
  expect(Math.max(...map.maps().map(({ size }) => size))).toBeLessThan(200);
});

test('a semaphore’s limit counter reports the smallest limit among the remaining permits as they are released', () => {
  const tally = new LimitTally();
  for (const limit of [5, 3, 9, 3, 7]) tally.add(limit, 1);
  const smallest = [7, 3, 3, 5, 9].map((limit) => {
    tally.remove(limit, 1);
    return tally.smallest;
  });
  expect(smallest).toEqual([3, 3, 5, 9, Number.POSITIVE_INFINITY]);
});

test('the incremental merge sort gives the same result as a stable sort', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(50), { maxLength: 500, size: 'max' }), (keys) => {
      const items = keys.map((key, place) => ({ key, place }));
      const compare = (a: { key: number }, b: { key: number }): number => a.key - b.key;
      const steps = sortedInSteps([...items], compare);
      let step = steps.next();
      while (step.done !== true) step = steps.next();
      expect(step.value).toEqual(items.sort(compare));
    }),
    { numRuns: 50 },
  );
});
