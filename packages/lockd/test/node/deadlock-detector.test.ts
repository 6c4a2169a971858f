import type { RaftStatus } from '@lockd/raft';
import { expect, test, vi } from 'vitest';
import { DeadlockDetector } from '../../src/node/deadlock-detector.ts';
import { silentLogger } from '../../src/support/log.ts';
import { FakeClock } from '../support/fake-clock.ts';

test('a deadlock search that throws is logged once, and later searches still run', () => {
  const clock = new FakeClock();
  const log = { ...silentLogger, error: vi.fn<() => void>() };
  const propose = vi.fn<() => never>();
  let isBroken = true;
  const watch = new DeadlockDetector({
    clock,
    log,
    turns: { wake: () => {} },
    driver: { status: () => ({ role: 'leader', isReady: true, term: 1 }) as RaftStatus, propose },
    table: {
      mayDeadlock: true,
      index: 1,
      *searchDeadlocks() {
        if (isBroken) throw new RangeError('planted');
        yield [1, 2];
      },
    },
  });
  for (let second = 0; second < 10; second++) {
    isBroken = second < 9;
    watch.tick();
    clock.advance(1000);
  }
  expect(log.error).toHaveBeenCalledTimes(1);
  expect(propose).toHaveBeenCalledTimes(1);
});
