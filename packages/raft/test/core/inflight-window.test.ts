import { expect, test } from 'vitest';
import { logIndex } from '../../src/core/ids.ts';
import { InflightWindow } from '../../src/core/progress.ts';

test('the bytes of an append beyond the count limit stay in the window until that append is acknowledged', () => {
  const window = new InflightWindow(2, 1000);
  window.add(logIndex(1), 1);
  window.add(logIndex(2), 10);
  window.admitExtra();
  window.add(logIndex(3), 100);
  window.add(logIndex(4), 200);
  for (const [acknowledged, unacknowledgedBytes] of [
    [1, 310],
    [2, 300],
    [3, 200],
  ] as const) {
    window.freeUpTo(logIndex(acknowledged));
    expect(window.bytes).toBeGreaterThanOrEqual(unacknowledgedBytes);
  }
  window.freeUpTo(logIndex(4));
  expect(window.bytes).toBe(0);
});
