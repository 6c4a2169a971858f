import { expect, test } from 'vitest';
import { NoticeOrder } from '../../src/sim/service/notice-order.ts';

const [SESSION, HANDLE] = [1, 2];

/** Returns the failures for a client that gets these notices of a request that has ended, and then renews its session. */
function failuresAfter(notices: readonly string[]) {
  const failures: string[] = [];
  const world = { fail: ({ message }: Error) => failures.push(message) };
  const truth = { index: 9, request: () => ({ names: ['a'], grantedAt: 3, endedAt: 4, isCancelled: false }) };
  const order = new NoticeOrder('c1', world as never, truth as never);
  const [current, former] = [{}, {}];
  for (const type of notices) {
    if (type === 'ask') order.sent(['ask', SESSION, [HANDLE]]);
    else if (type === 'attached') order.received(['attached', 0, SESSION] as never, current);
    else if (type === 'late waiting') order.received(['waiting', SESSION, HANDLE] as never, former);
    else order.received([type, SESSION, HANDLE] as never, current);
  }
  order.sent(['renew', SESSION, 1] as never);
  order.received(['renewed', SESSION, 1] as never, current);
  return failures;
}

test.for([
  [['waiting'], 'it was granted a'],
  [['waiting', 'granted'], 'it has lost a'],
  [['granted', 'waiting'], 'it has lost a'],
  [['attached', 'waiting'], 'it was granted a'],
  [['granted', 'attached', 'ask'], 'it has lost a'],
] as const)('a renewal after the notices %j fails the check', ([notices, missed]) => {
  expect(failuresAfter(notices)).toEqual([expect.stringContaining(missed)]);
});

test.for(['waiting', 'granted'])('a late "%s" on an old connection does not undo what a client knows', (late) => {
  expect(failuresAfter(['granted', 'ended', late])).toEqual([]);
});

test('a second `ask` does not undo the end that the first has reported', () => {
  expect(failuresAfter(['granted', 'attached', 'ask', 'ended', 'attached', 'ask'])).toEqual([]);
});

test('a response on a former connection does not make a resent acquire a waiter', () => {
  expect(failuresAfter(['attached', 'late waiting'])).toEqual([]);
});
