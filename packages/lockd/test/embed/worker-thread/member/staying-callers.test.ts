import { expect, test } from 'vitest';
import { StayingCallers } from '../../../../src/embed/worker-thread/member/staying-callers.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('a caller stays while it is connected, or if it has outlasted the signals, until it leaves or falls silent', () => {
  const clock = new FakeClock();
  const callers = new StayingCallers(clock);
  const [open, closed] = [{ isClosed: false }, { isClosed: true }];
  callers.onCall('connected', open, true);
  callers.onCall('member', open, true);
  callers.onLeaving(['member']);
  callers.onCall('exited', closed, true);
  clock.advance(4000);
  callers.onCall('timed out', closed, true);
  callers.onCall('leaving', closed, true);
  callers.onCall('leaving', open, false);
  expect(callers.list()).toEqual(['connected', 'timed out']);
  clock.advance(10_000);
  expect(callers.list()).toEqual([]);
});
