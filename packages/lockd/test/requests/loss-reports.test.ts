import { expect, test } from 'vitest';
import { GatewayFixture } from '../support/gateway-fixture.ts';

/** Two clients of one node, each of which holds a lock with the handle 1. */
function setUp() {
  const fixture = new GatewayFixture();
  const hold = (name: string) => {
    const connection = fixture.connect('n1');
    connection.send(['open', 1, name, 15_000, 0, null]);
    fixture.turn();
    const session = connection.all('opened')[0]?.[2];
    connection.send(['acquire', session, 1, 0, name, 0, null, null]);
    fixture.turn();
    const send = (...message: unknown[]): void => {
      connection.send(message);
      fixture.turn();
    };
    return { session, send };
  };
  const { sink, table } = fixture.node('n1');
  return {
    own: hold('own'),
    other: hold('other'),
    counts: () => ({ lost: sink.lostCount, held: ['own', 'other'].flatMap((name) => table.holdsOf(name, 1)).length }),
  };
}

test.each([
  [1, [[1, 'max-hold']]],
  [1, [null, 'text', [], [1, 'unheard-of'], [1, 'lease-expired', 'more']]],
  [0, null],
  [0, 'max-hold'],
  [0, { 1: 'max-hold' }],
  [0, [1, 'max-hold']],
  [0, [['1', 'max-hold']]],
  [0, [[2, 'max-hold']]],
  [0, [[1, 'stolen']]],
  [0, [[1, 'constructor']]],
])('a release and a close free the lock, and report %i losses with %j', (lost, report) => {
  const { own, other, counts } = setUp();
  own.send('release', own.session, 2, 1, 1, report);
  other.send('close', other.session, 2, 1, report);
  expect(counts()).toEqual({ lost: 2 * lost, held: 0 });
});

test("a client cannot report another session's lock", () => {
  const { own, other, counts } = setUp();
  own.send('release', other.session, 2, 1, 1, [[1, 'max-hold']]);
  own.send('close', own.session, 2, 1, [[1, 'max-hold']]);
  other.send('release', other.session, 2, 1, 1);
  expect(counts()).toEqual({ lost: 1, held: 0 });
});
