import { expect, test } from 'vitest';
import { EntryTimes } from '../../src/metrics/entry-times.ts';

const FIRST_INDEX = 2 ** 50;

test.each([1, 7, 5000])(
  'with an entry every %d ms, ages are exact for a second, and within 3.2% after it',
  (stepMs) => {
    const times = new EntryTimes();
    const count = 200_000;
    for (let entry = 0; entry <= count; entry++) times.note(FIRST_INDEX + entry, entry * stepMs);
    for (let back = 0; back <= count; back = Math.ceil(back * 1.1 + 1)) {
      const ageMs = back * stepMs;
      const errorMs = (count - back) * stepMs - (times.timeOf(FIRST_INDEX + count - back) as number);
      expect(Math.abs(errorMs)).toBeLessThanOrEqual(ageMs <= 1000 ? 0 : ageMs * 0.032);
    }
    expect(times.timeOf(FIRST_INDEX - 1)).toBeUndefined();
  },
);
