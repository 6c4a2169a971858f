import { expect, test } from 'vitest';
import { Pace } from '../../../src/coordination/spread/pace.ts';

test('a survey of many locks delays the next one, unless a member has left', () => {
  const pace = new Pace();
  expect(pace.dueMs).toBe(Number.POSITIVE_INFINITY);
  pace.ended(1000, 5000);
  pace.surveyAt(1000);
  expect(pace.dueMs).toBe(6000);
  pace.surveyAtOnce();
  expect(pace.dueMs).toBe(0);
  pace.began();
  expect(pace.dueMs).toBe(Number.POSITIVE_INFINITY);
});

test('members that keep changing delay the balancing by at most five minutes', () => {
  const pace = new Pace();
  let nowMs = 0;
  for (; !pace.takeBalance(nowMs); nowMs += 20_000) pace.membersChanged(nowMs);
  expect(nowMs).toBe(300_000);
  expect(pace.takeBalance(nowMs)).toBe(false);
});
