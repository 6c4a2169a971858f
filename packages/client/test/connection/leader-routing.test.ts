import { expect, test } from 'vitest';
import { LeaderRouting } from '../../src/connection/leader-routing.ts';

const urlOf = (name: string): string => `wss://${name}:7101`;
const OWN = urlOf('own');

/** Returns the routing of an embedded client that has connected through its own instance, and lost the leader `a`. */
function afterLoss(...members: string[]): LeaderRouting {
  const routing = new LeaderRouting([OWN], () => 0, OWN);
  routing.learnMembers(
    members.map((name) => ({ name, client: urlOf(name), role: 'voter' })),
    true,
  );
  routing.lost(urlOf('a'), 60_000);
  return routing;
}

test("a member's client tries its own node first in every failover, unless that is busy or has failed", () => {
  const routing = afterLoss('a', 'b', 'own');
  expect([routing.next(0), routing.next(0)]).toEqual([OWN, OWN]);
  expect(routing.next(0, new Set([OWN]))).toBe(urlOf('b'));
  routing.failed(OWN, 0);
  expect(routing.next(0)).toBe(urlOf('b'));
});

test('the client of an instance without a node takes the endpoints in turn', () => {
  const routing = afterLoss('a', 'b', 'c');
  expect([routing.next(0), routing.next(0), routing.next(0)]).toEqual([OWN, urlOf('b'), urlOf('c')]);
});
