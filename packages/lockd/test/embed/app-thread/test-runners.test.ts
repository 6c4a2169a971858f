import { afterEach, expect, test, vi } from 'vitest';
import { clientClock } from '../../../src/embed/app-thread/test-runners.ts';

const YEAR_MS = 365 * 86_400_000;
const year = (ms: number): number => Math.round(ms / YEAR_MS);

afterEach(() => void vi.useRealTimers());

test("an embedded client's clock starts at a fake date, and then ignores the fake timers", async () => {
  vi.useFakeTimers({ now: 10 * YEAR_MS });
  const clock = clientClock();
  vi.advanceTimersByTime(YEAR_MS);
  await new Promise<void>((resolve) => clock.after(1, () => clock.endOfTurn(resolve), true));
  const { wallMs, monotonicMs } = clock.now();
  expect([year(wallMs), year(monotonicMs)]).toEqual([10, 0]);
});
