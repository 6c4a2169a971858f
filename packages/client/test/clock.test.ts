import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test('endOfTurn fires even if timers were faked before the SDK was loaded', async () => {
  vi.resetModules();
  vi.useFakeTimers();
  const { realClock } = await import('../src/time/clock.ts');
  await new Promise<void>((resolve) => realClock.endOfTurn(resolve));
});

test('endOfTurn fires in a simulated browser without setImmediate and MessageChannel', async () => {
  vi.resetModules();
  vi.stubGlobal('setImmediate', undefined);
  vi.stubGlobal('MessageChannel', undefined);
  const { realClock } = await import('../src/time/clock.ts');
  let hasEnded = false;
  const end = new Promise<void>((resolve) => {
    realClock.endOfTurn(() => {
      hasEnded = true;
      resolve();
    });
  });
  expect(hasEnded).toBe(false);
  await end;
});
