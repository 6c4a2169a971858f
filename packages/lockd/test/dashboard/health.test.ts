import type { Member, NodeStatus } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { disksIn, troubleIn, verdictOf } from '../../src/dashboard/browser/health.ts';
import type { DashboardStatus } from '../../src/dashboard/dashboard-status.ts';
import { condition } from '../../src/explain/conditions.ts';
import { EXPECTED_AT_FIRST } from '../../src/explain/first-deploy.ts';

const voters = (count: number): Member[] =>
  Array.from({ length: count }, (_, at) => ({ name: `n${at + 1}`, client: null, role: 'voter' }));
const HEALTHY = { name: 'n1', role: 'follower', reason: null, leader: 'n2', members: voters(3), peers: ['n2', 'n3'] };
const VIEW = { name: 'n3', isConnected: true, version: null, lag: null, roundTripMs: null };
const STALLED = condition('disk-stalled', 'a log write is pending');
const FULL = { name: 'n3', role: 'follower', reason: 'the disk is full' } as const;
const followersWith = (problem: typeof STALLED) =>
  ['n2', 'n3'].map((name) => ({ ...VIEW, name, conditions: [problem] }));

test.each<[string, Partial<DashboardStatus>, string, string]>([
  ['all voters are reachable', {}, 'Healthy', 'tolerates the failure of 1 of its 3 voters'],
  [
    'one machine',
    {
      name: 'this-machine',
      leader: 'this-machine',
      members: [{ name: 'this-machine', client: null, role: 'voter' }],
      peers: [],
    },
    'Healthy',
    'another process of the application takes over',
  ],
  ['a single voter', { leader: 'n1', members: voters(1), peers: [] }, 'Healthy', 'the only voter'],
  ['two voters', { members: voters(2) }, 'Healthy', 'Any failure of a voter may stop'],
  [
    'two of three voters are reachable',
    { peers: ['n2'] },
    'Degraded',
    'n1 cannot reach n3. n2 is the leader. Any further failure',
  ],
  [
    'four of five voters are reachable',
    { members: voters(5), peers: ['n2', 'n3', 'n4'] },
    'Degraded',
    '1 of its 4 reachable voters',
  ],
  ['a stalled disk', { reason: 'the disk is stalled' }, 'Needs attention', 'n1: the disk is stalled.'],
  ['a first deploy', { warnings: [`created. ${EXPECTED_AT_FIRST}`] }, 'Healthy', 'Warning: created.'],
  ['a first deploy with a fault', { warnings: [EXPECTED_AT_FIRST, 'a copy'] }, 'Needs attention', 'Warning: a copy.'],
  ['a warning', { warnings: ['another cluster'] }, 'Needs attention', 'Warning: another cluster.'],
  [
    'a member whose disk is full',
    { memberViews: [{ ...VIEW, conditions: [condition('disk-full', 'no space')] }] },
    'Degraded',
    'Any further failure',
  ],
  ['a leader with a stalled disk', { leader: 'n1', conditions: [STALLED] }, 'Degraded', 'Any further failure'],
  [
    'a leader with a stalled disk, and a voter that is down',
    { leader: 'n1', conditions: [STALLED], peers: ['n2'] },
    'Refusing locks',
    'n1 cannot reach n3',
  ],
  [
    'both followers have a stalled disk',
    { leader: 'n1', memberViews: followersWith(STALLED) },
    'Refusing locks',
    'n1 is the leader. Locks cannot be granted: 1 of 3 voters can write the log, and a quorum needs 2.',
  ],
  [
    'a follower with a stalled disk, which cannot reach another voter',
    { conditions: [STALLED], peers: ['n2'] },
    'Refusing locks',
    'Locks cannot be granted, unless n2 reaches more voters',
  ],
  [
    'both followers have a full disk, and still acknowledge entries',
    { leader: 'n1', memberViews: followersWith(condition('disk-full', 'no space')) },
    'Degraded',
    'Any further failure',
  ],
  ['a member without a list of conditions', { conditions: [], memberViews: [VIEW] }, 'Healthy', 'tolerates'],
  [
    'a slow disk of another member',
    { syncMs: 15, memberViews: [{ ...VIEW, syncMs: 484 }] },
    'Healthy, but slow',
    '484 ms on n3',
  ],
  [
    'a write delayed by the CPU',
    { memberViews: [{ ...VIEW, syncMs: 230, eventLoopDelayMs: 200 }] },
    'Healthy',
    'tolerates',
  ],
  [
    'failed authentication',
    { conditions: [condition('unauthorized', 'expired')] },
    'Healthy, but refusing some clients',
    'n1: expired',
  ],
  ['an election in progress', { leader: null }, 'No leader', 'until an election succeeds'],
  [
    'only a minority is reachable',
    { leader: null, peers: [] },
    'No leader in reach',
    'reaches 1 of 3 voters, and a quorum needs 2',
  ],
  ['a damaged node', { role: 'damaged', reason: 'bad block' }, 'n1 is not serving (damaged)', 'bad block'],
  [
    'a problem of another node',
    { others: [FULL, { ...FULL, name: 'n4' }] },
    'Needs attention',
    'n3, n4: the disk is full.',
  ],
  [
    'instances without a cluster',
    { role: 'client', reason: 'no cluster', others: [] },
    'No reachable node is serving',
    'n1: no cluster.',
  ],
])(
  'the dashboard’s health summary shows the expected status and message (cluster state: %s)',
  (_, change, headline, text) => {
    const verdict = verdictOf({ ...HEALTHY, ...change } as NodeStatus);
    expect([verdict.headline, verdict.sentences.join(' ')]).toEqual([headline, expect.stringContaining(text)]);
  },
);

test('the dashboard’s chart sums the newly refused requests of all members, and ignores counter resets after a restart', () => {
  const sample = (pid: number, lostCount: number, ...counts: (number | undefined)[]) => ({
    atMs: 0,
    status: {
      name: 'n1',
      pid,
      isReady: true,
      lostCount,
      memberViews: counts.map((refusedCount, name) => ({ name, refusedCount })),
    } as unknown as NodeStatus,
  });
  const samples = [sample(1, 9, 50, 70), sample(1, 10, 52, 73), sample(1, 10, 52, undefined), sample(2, 90, 0, 74)];
  expect(troubleIn(samples).map(({ refused, lost }) => [refused, lost])).toEqual([
    [0, 0],
    [5, 1],
    [0, 0],
    [1, 0],
  ]);
});

test('the dashboard’s charts omit key expiries from the lost locks, and show the slowest disk that is known', () => {
  const status = (more: Partial<DashboardStatus>) => ({ ...HEALTHY, isReady: true, ...more }) as DashboardStatus;
  const samples = [status({ lostCount: 3, keyExpiryCount: 2 }), status({ lostCount: 58, keyExpiryCount: 52 })];
  expect(troubleIn(samples.map((each) => ({ atMs: 0, status: each })))[1]?.lost).toBe(5);
  const disks = disksIn(
    status({ syncMs: 15, memberViews: [{ ...VIEW, name: 'n2' }], others: [{ ...FULL, syncMs: 30 }] }),
  );
  expect(disks.map(({ name }) => name)).toEqual(['n3', 'n1']);
});
