/** A node that has not applied a session's `open` cannot check the nonce of an `attach` when it arrives. */
import { expect, test } from 'vitest';
import { GatewayFixture } from '../support/gateway-fixture.ts';

/** Opens a session on the leader n1 that holds the lock `x` with handle 1. The follower n2 has applied none of it. */
function heldAheadOfFollower(options: object | null = null) {
  const fixture = new GatewayFixture();
  const [owner, stranger] = [fixture.connect('n1'), fixture.connect('n2')];
  const follower = fixture.node('n2');
  follower.lastIndex = fixture.lastIndex;
  owner.send(['open', 1, 'secret', 15_000, 0, options]);
  fixture.turn();
  const session = owner.all('opened')[0]?.[2] as number;
  owner.send(['acquire', session, 1, 0, 'x', 0, null, null]);
  fixture.turn();
  const catchUp = (): void => {
    follower.lastIndex = Number.POSITIVE_INFINITY;
    fixture.turn();
  };
  return { fixture, session, owner, stranger, catchUp };
}

test("an attach with a wrong nonce does not get the session when a lagging node applies the owner's attach (guarantee 3)", () => {
  const { fixture, session, owner, stranger, catchUp } = heldAheadOfFollower();
  owner.send(['attach', 2, session, 'secret', 2]);
  fixture.turn();
  stranger.send(['attach', 2, session, 'wrong', 2]);
  catchUp();
  stranger.send(['release', session, 2, 0, 1]);
  fixture.turn();
  expect(fixture.node('n1').table.inspect('x')?.holders).toHaveLength(1);
  expect(stranger.all('error').map((error) => error[3])).toEqual(['LOCKD_UNAUTHORIZED', 'LOCKD_SESSION_EXPIRED']);
});

test("the refusal of an attach with a wrong nonce does not reach the owner's attach on another node", () => {
  const { fixture, session, owner, stranger, catchUp } = heldAheadOfFollower();
  const leader = fixture.node('n1');
  leader.lastIndex = fixture.lastIndex;
  stranger.send(['attach', 2, session, 'wrong', 2]);
  fixture.turn();
  owner.send(['attach', 2, session, 'secret', 2]);
  leader.lastIndex = Number.POSITIVE_INFINITY;
  catchUp();
  expect([owner.all('error'), owner.all('attached')]).toEqual([[], [expect.arrayContaining([session])]]);
  expect(stranger.all('error').map((error) => error[3])).toEqual(['LOCKD_UNAUTHORIZED']);
});

test('a connection with a wrong nonce does not end the session by closing while its attach is pending (guarantee 3)', () => {
  const { fixture, session, stranger, catchUp } = heldAheadOfFollower({ releaseOnDisconnect: true });
  const beforeAttach = fixture.lastIndex;
  stranger.send(['attach', 2, session, 'wrong', 1]);
  fixture.node('n2').lastIndex = beforeAttach;
  fixture.turn();
  stranger.break();
  catchUp();
  expect(fixture.node('n1').table.inspect('x')?.holders).toHaveLength(1);
});
