import { expect, test } from 'vitest';
import { RestartBackoff } from '../../../src/cli/commands/cluster.ts';

test('lockd cluster --restart backs off for a crash-looping node, and resets the delay after a long run', () => {
  const pause = new RestartBackoff();
  let nowMs = 0;
  let starts = 0;
  for (; nowMs < 3_600_000; starts++) {
    pause.started(nowMs);
    nowMs += 300;
    nowMs += pause.afterExit(nowMs);
  }
  expect(starts).toBeLessThan(6 * 60 + 10);
  pause.started(nowMs);
  expect(pause.afterExit(nowMs + 60_000)).toBe(200);
  // A single early exit, such as a manual kill, causes only a short pause.
  pause.started(nowMs + 60_200);
  expect(pause.afterExit(nowMs + 61_000)).toBe(400);
});
