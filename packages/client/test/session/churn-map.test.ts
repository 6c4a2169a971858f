import { expect, test } from 'vitest';
import { ChurnMap, ChurnSet } from '../../src/session/churn-map.ts';

test('ChurnMap, a Map for frequent deletions, keeps its remaining entries in order through 20,000 deletions', () => {
  const map = new ChurnMap<number, string>();
  for (let key = 0; key < 20_000; key++) {
    map.set(key, `value ${key}`);
    if (key % 7000 !== 0) map.delete(key);
  }
  expect([...map.values()]).toEqual(['value 0', 'value 7000', 'value 14000']);
  expect([map.size, map.get(7000), map.delete(1)]).toEqual([3, 'value 7000', false]);
});

test('an iteration of a ChurnSet that deletes each value visits all 20,000 once, in order', () => {
  const values = Array.from({ length: 20_000 }, (_, number) => ({ number }));
  const set = new ChurnSet<object>();
  for (const value of values) set.add(value);
  const deleted = Array.from(set, (value) => set.delete(value) && value);
  expect(deleted).toEqual(values);
  expect([set.size, values.some((value) => set.has(value))]).toEqual([0, false]);
});
