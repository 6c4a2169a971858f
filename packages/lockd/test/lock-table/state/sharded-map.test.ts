import { expect, test } from 'vitest';
import { RecordTally } from '../../../src/lock-table/state/record-tally.ts';
import { ShardedMap } from '../../../src/lock-table/state/sharded-map.ts';

interface Entry {
  readonly key: string;
  readonly keys: undefined;
}

/** More entries than one Map takes. */
const MANY = 5000;

function keysOf(count: number): string[] {
  return Array.from({ length: count }, (_, number) => `kept/${number}`);
}

function mapWith(keys: readonly string[]): ShardedMap<string, Entry> {
  const map = new ShardedMap<string, Entry>();
  for (const key of keys) map.set(key, { key, keys: undefined });
  return map;
}

/** Adds and deletes enough entries for a small map to be copied. */
function churn(map: ShardedMap<string, Entry>): void {
  for (const key of keysOf(MANY).map((kept) => `brief/${kept}`)) {
    map.set(key, { key, keys: undefined });
    map.delete(key);
  }
}

test.each([
  ['has always been small', 10],
  ['was once spread over shards', MANY],
])('a busy ShardedMap that %s abandons the Maps that keep its deleted entries alive', (_history, peak) => {
  const map = mapWith(keysOf(peak));
  const before = map.maps();
  for (const key of keysOf(peak).slice(10)) map.delete(key);
  churn(map);
  expect(map.maps().map((now) => before.includes(now))).toEqual([false]);
  expect([...map.values()].map(({ key }) => key).sort()).toEqual(keysOf(10));
  expect(map.size).toBe(10);
});

test('a ShardedMap with many entries stays in its shards, because one copy would block the thread', () => {
  const map = mapWith(keysOf(MANY));
  const before = map.maps();
  for (let round = 0; round < 6; round++) churn(map);
  expect(map.maps()).toBe(before);
});

test.each([10, MANY])(
  'a scan of %i entries visits each remaining one once, although they move to a new Map',
  (peak) => {
    const map = mapWith(keysOf(peak));
    const visited: string[] = [];
    for (const { key } of map.values()) {
      if (visited.push(key) > 1) continue;
      for (const deleted of keysOf(peak).slice(10)) map.delete(deleted);
      churn(map);
    }
    expect(visited.filter((key) => map.has(key)).sort()).toEqual(keysOf(10));
  },
);

test('a tally of records is exact, although they move to a new Map while it counts', () => {
  const map = mapWith(keysOf(MANY));
  const tally = new RecordTally({ count: 1, groupOf: () => 0 }, map, (key) => key);
  for (let shard = 0; shard < 100; shard++) tally.step();
  for (const key of keysOf(MANY).slice(10)) {
    map.delete(key);
    tally.change(key, -1, 0);
  }
  churn(map);
  while (!tally.isComplete) tally.step();
  expect(tally.recordsOf(0)).toBe(10);
});
