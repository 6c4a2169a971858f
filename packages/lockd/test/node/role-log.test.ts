import type { NodeId, Term } from '@lockd/raft';
import { expect, test } from 'vitest';
import { RoleLog } from '../../src/node/role-log.ts';
import { silentLogger } from '../../src/support/log.ts';

const [n1, n2] = ['n1', 'n2'] as [NodeId, NodeId];
const [first, second] = [1, 2] as [Term, Term];
const following = { role: 'follower', term: first, leader: n1, isReady: false, transferringTo: undefined } as const;
const leading = { role: 'leader', term: first, leader: n1, isReady: true, transferringTo: undefined } as const;

test.each([
  [
    'the leader sends no heartbeat',
    following,
    { role: 'pre-candidate', leader: undefined },
    'no heartbeat from n1 within the election timeout',
  ],
  [
    'the leader transfers leadership to this node',
    following,
    { role: 'candidate', term: second, leader: undefined },
    'n1 is transferring leadership',
  ],
  ['another node becomes the leader', following, { term: second, leader: n2 }, undefined],
  [
    'the leader loses its quorum',
    leading,
    { role: 'follower', leader: undefined },
    'no quorum acknowledges the entries of this node',
  ],
  [
    'the leader is demoted to a learner',
    leading,
    { role: 'learner', leader: undefined },
    'this node is no longer a voter',
  ],
  ['a new term begins', leading, { role: 'follower', term: second, leader: n2 }, 'another node started an election'],
  [
    'this node transfers leadership',
    { ...leading, transferringTo: n2 },
    { role: 'follower', term: second, leader: n2, transferringTo: undefined },
    'this node is transferring leadership to n2',
  ],
] as const)(
  'a node logs its role or leader change, with the reason if known (event: %s)',
  (_what, before, change, reason) => {
    const reasons: unknown[] = [];
    const log = new RoleLog({ ...silentLogger, info: (_message, fields) => reasons.push(fields?.['reason']) });
    log.log(before);
    log.log(before);
    log.log({ ...before, ...change });
    expect(reasons).toEqual([undefined, reason]);
  },
);
