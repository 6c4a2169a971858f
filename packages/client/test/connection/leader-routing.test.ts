import { expect, test } from 'vitest';
import { LeaderRouting } from '../../src/connection/leader-routing.ts';

const urlOf = (name: string): string => `wss://${name}:7101`;
const OWN = urlOf('own');

/** Returns the routing of an embedded client that has connected through its own instance, and lost the leader `a`. */
function afterLoss(random: number, ...members: string[]): LeaderRouting {
  const routing = new LeaderRouting([OWN], () => random, OWN);
  routing.learnMembers(
    members.map((name) => ({ name, client: urlOf(name), role: 'voter' })),
    true,
  );
  routing.lost(urlOf('a'), 60_000, 0);
  return routing;
}

test("a member's client tries its own node first in every failover, unless that is busy or has failed", () => {
  const routing = afterLoss(0, 'a', 'b', 'own');
  expect([routing.next(0), routing.next(0)]).toEqual([OWN, OWN]);
  expect(routing.next(0, new Set([OWN]))).toBe(urlOf('b'));
  routing.failed(OWN, 0);
  expect(routing.next(0)).toBe(urlOf('b'));
});

test('the clients of instances without a node spread over the members', () => {
  expect([0, 0.9].map((random) => afterLoss(random, 'a', 'b', 'c').next(0))).toEqual([urlOf('b'), urlOf('c')]);
});

test('the node of a lost connection is tried again after 5 s, although nodes without a leader keep responding', () => {
  const endpoints = ['leader', 'removed-1', 'removed-2', 'removed-3'];
  const routing = new LeaderRouting(endpoints, () => 0);
  routing.lost('leader', 60_000, 0);
  const roundAt = (nowMs: number) => endpoints.map(() => routing.next(nowMs));
  expect(roundAt(4999)).not.toContain('leader');
  expect(roundAt(5000)).toContain('leader');
});
