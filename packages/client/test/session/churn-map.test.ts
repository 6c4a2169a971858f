import { expect, test } from 'vitest';
import { ChurnMap } from '../../src/session/churn-map.ts';

test('ChurnMap, a Map for frequent deletions, keeps its remaining entries in order through 20,000 deletions', () => {
  const map = new ChurnMap<number, string>();
  for (let key = 0; key < 20_000; key++) {
    map.set(key, `value ${key}`);
    if (key % 7000 !== 0) map.delete(key);
  }
  expect([...map.values()]).toEqual(['value 0', 'value 7000', 'value 14000']);
  expect([map.size, map.get(7000), map.delete(1)]).toEqual([3, 'value 7000', false]);
});
