import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test("the SDK's setImmediate() callbacks still run if a test faked the timers before the SDK was loaded", async () => {
  vi.resetModules();
  vi.useFakeTimers();
  const { realClock } = await import('../../src/time/clock.ts');
  await new Promise<void>((resolve) => realClock.endOfTurn(resolve));
});

test("the SDK's deferred callbacks run in an environment without setImmediate and MessageChannel, such as jsdom", async () => {
  vi.resetModules();
  vi.stubGlobal('setImmediate', undefined);
  vi.stubGlobal('MessageChannel', undefined);
  const { realClock } = await import('../../src/time/clock.ts');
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
