import { afterEach, expect, test, vi } from 'vitest';
import { clientClock } from '../../../src/embed/app-thread/test-runners.ts';
import { applicationTime } from '../../../src/support/clock.ts';
import { applicationTimeOf } from '../../../src/support/fake-timers.ts';

const DAY_MS = 86_400_000;

afterEach(() => void vi.useRealTimers());

test('an embedded client has the date that a test sets', () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  vi.setSystemTime(DAY_MS);
  expect(clientClock.now().wallMs).toBe(DAY_MS);
});

test('a timer fires once, by fake or by real time, unless it is cancelled', async () => {
  vi.useFakeTimers();
  const fired: string[] = [];
  clientClock.after(1, () => fired.push('advanced'), true);
  clientClock.after(1, () => fired.push('cancelled'), true)();
  vi.advanceTimersByTime(1);
  expect(fired).toEqual(['advanced']);
  clientClock.after(1, () => fired.push('waited'), true);
  await new Promise<void>((resolve) => clientClock.after(1, () => clientClock.endOfTurn(resolve), true));
  expect(vi.getTimerCount()).toBe(0);
  expect(fired).toEqual(['advanced', 'waited']);
});

test('monotonic time follows the faster of real and fake time, and does not jump when fakes come and go', () => {
  let realMs = 0;
  const time = applicationTimeOf(globalThis, { ...applicationTime, monotonicMs: () => realMs });
  const pass = (real: number, fake: number): number => {
    realMs += real;
    vi.advanceTimersByTime(fake);
    return time.monotonicMs();
  };
  vi.useFakeTimers();
  expect(pass(0, 1000)).toBe(1000);
  // Timers that advance by themselves must not double the speed.
  expect([pass(20, 0), pass(0, 20), pass(20, 0), pass(0, 20)]).toEqual([1020, 1020, 1040, 1040]);
  expect([pass(5000, 0), pass(0, 1000)]).toEqual([6040, 6990]);
  vi.useRealTimers();
  expect(time.monotonicMs()).toBe(6990);
  vi.useFakeTimers();
  expect(pass(0, 10)).toBe(7000);
});
