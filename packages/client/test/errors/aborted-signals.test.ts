import { expect, test } from 'vitest';
import { AbortedSignals } from '../../src/errors/aborted-signals.ts';

const HOUR_MS = 3_600_000;
const { signal } = new AbortController();

function keep(signals: AbortedSignals, count: number, nowMs: number): void {
  for (let index = 0; index < count; index++) signals.keep(signal, nowMs);
}

test('the SDK keeps up to 200,000 abort signals of lost locks from garbage collection for an hour, and only the newest 10,000 after that', () => {
  const signals = new AbortedSignals();
  keep(signals, 200_000, 0);
  expect(signals.size).toBe(200_000);
  keep(signals, 1, HOUR_MS);
  expect(signals.size).toBe(200_000);
  keep(signals, 1, HOUR_MS + 1);
  expect(signals.size).toBe(10_000);
});
