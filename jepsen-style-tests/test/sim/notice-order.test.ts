import { expect, test } from 'vitest';
import { NoticeOrder } from '../../src/sim/service/notice-order.ts';

const [SESSION, HANDLE] = [1, 2];

/**
 * Returns the failures for a client that exchanges these messages about a request that was granted and has ended. A
 * `late` message arrives on the connection that the client has left.
 */
function failuresAfter(messages: readonly string[]) {
  const failures: string[] = [];
  const world = { fail: ({ message }: Error) => failures.push(message) };
  const truth = { index: 9, request: () => ({ names: ['a'], grantedAt: 3, endedAt: 4, isCancelled: false }) };
  const order = new NoticeOrder('c1', world as never, truth as never);
  const [former, current] = [{ epoch: 2 }, { epoch: 3 }];
  for (const message of messages) {
    const type = message.replace('late ', '');
    const connection = type === message ? current : former;
    const receive = (...fields: unknown[]): void => order.received(fields as never, connection);
    if (type === 'ask') order.sent(['ask', SESSION, [HANDLE]]);
    else if (type === 'attached') receive('attached', 0, SESSION, connection.epoch);
    else if (type === 'requests') receive('requests', SESSION, [[HANDLE, 'granted']]);
    else if (type === 'renewed') {
      order.sent(['renew', SESSION, 1]);
      receive('renewed', SESSION, 1);
    } else receive(type, SESSION, HANDLE);
  }
  return failures;
}

test.for([
  [['waiting'], 'it was granted a'],
  [['waiting', 'granted'], 'it has lost a'],
  [['granted', 'waiting'], 'it has lost a'],
  [['attached', 'waiting'], 'it was granted a'],
  [['attached', 'granted'], 'it has lost a'],
  [['attached', 'requests'], 'it has lost a'],
  [['granted', 'attached', 'ask'], 'it has lost a'],
  [['granted', 'attached', 'ask', 'late ended'], 'it has lost a'],
  [['attached', 'late attached', 'granted'], 'it has lost a'],
  [['attached', 'waiting', 'late granted'], 'it was granted a'],
] as const)('a renewal after the messages %j fails the check', ([messages, missed]) => {
  expect(failuresAfter([...messages, 'renewed'])).toEqual([expect.stringContaining(missed)]);
});

test.for(['waiting', 'granted'])('a repeated "%s" does not undo the end of a request', (repeated) => {
  expect(failuresAfter(['granted', 'ended', repeated, 'renewed'])).toEqual([]);
});

test('a second `ask` does not undo the end that the first has reported', () => {
  expect(failuresAfter(['granted', 'attached', 'ask', 'ended', 'attached', 'ask', 'renewed'])).toEqual([]);
});

test.for(['waiting', 'granted', 'requests'])(
  '"%s" on a former connection does not answer an acquire that the client has resent',
  (type) => {
    expect(failuresAfter(['attached', `late ${type}`, 'renewed'])).toEqual([]);
  },
);

test('an acknowledgement on a former connection may precede the response to an `ask`', () => {
  expect(failuresAfter(['granted', 'attached', 'ask', 'late renewed'])).toEqual([]);
});
