import { describe, expect, it } from 'vitest';
import { familyOf } from '../../../../src/embed/discovery/init.ts';
import type { Report } from '../../../../src/embed/discovery/protocol.ts';
import { addressesIn, failureDomainOf, type Pod } from '../../../../src/embed/kubernetes/pod.ts';
import {
  isPodOfMissingVoter,
  judge,
  objectionOfOutsider,
  rankOf,
} from '../../../../src/embed/worker-thread/pod/conditions.ts';
import { clientOf, OLD, pod, report, SELF, voter, voterIn } from '../../kubernetes/examples.ts';

/** Decides whether pod `a` may create a cluster. Pods that have no report in `reports` refuse the connection. */
function verdictOn(others: readonly Pod[], reports: readonly Report[]) {
  const unreachable = others
    .map(({ name }) => ({ client: clientOf(name), reason: 'connection refused', isRefused: true }))
    .filter(({ client }) => !reports.some((each) => each.client === client));
  return judge({ pods: [pod('a'), ...others], reports, unreachable }, SELF, clientOf);
}

describe('the conditions for a new cluster', () => {
  it.each<[string, Pod, Report | undefined, string]>([
    ['refuses the connection', pod('b'), undefined, 'does not respond at b:7101 (connection refused)'],
    ['is terminating and does not respond', pod('b', { isTerminating: true }), undefined, 'is terminating'],
    ['has lost its address', pod('b', { ip: undefined }), undefined, 'has no address'],
    ['has an address that another pod reuses', pod('b'), report('b', {}, { uid: 'x' }), 'another pod has that address'],
    ['shares its address with this pod', pod('b', { ip: 'a' }), undefined, 'another pod has that address'],
    ['uses another selector', pod('b'), report('b', {}, { selector: 'tier=web' }), 'another selector (tier=web)'],
    ['does not identify its pod', pod('b'), report('b', { pod: undefined }), 'does not use'],
    ['has no grace period', pod('b', { gracePeriodSeconds: 0 }), report('b'), 'terminationGracePeriodSeconds: 0'],
  ])(
    'pods do not create a cluster automatically while a started pod does not meet the safety conditions (that pod %s)',
    (_, other, answer, reason) => {
      expect(verdictOn([other], [report('a'), ...(answer === undefined ? [] : [answer])])).toMatchObject({
        type: 'blocked',
        obstacles: [{ name: 'b', reason: expect.stringContaining(reason) }],
      });
    },
  );

  it('automatic cluster creation needs no response from a pod that has never started or has ended', () => {
    const others = [pod('b', { hasStarted: false }), pod('c', { hasEnded: true }), pod('d', { isTerminating: true })];
    expect(verdictOn(others, [report('a'), report('d')])).toEqual({
      type: 'clear',
      waitMs: 0,
      plan: { lost: undefined, family: familyOf(SELF), missingVoters: [] },
    });
  });

  it("automatic cluster creation is blocked if the pod list lacks the instance's own pod", () => {
    const observation = { pods: [pod('b')], reports: [report('b')], unreachable: [] };
    expect(judge(observation, SELF, clientOf)).toMatchObject({ type: 'blocked', obstacles: [{ name: 'a' }] });
  });

  it('no cluster is created automatically if any listed pod has a leader, whichever lockd version that pod runs', () => {
    for (const more of [{}, { pod: undefined }]) {
      const led = voter('b', 0, { leader: clientOf('c'), ...more });
      expect(verdictOn([pod('b')], [report('a'), led])).toEqual({ type: 'has-leader' });
    }
  });

  it.each<[string, Report[], number]>([
    ['a quorum of the voters is listed', [voter('a', 20_000), voter('b', 9000)], 21_000],
    ['that quorum has had no leader for 30 s', [voter('a', 30_000), voter('b', 30_000)], 0],
    ['the pods lack a quorum', [voter('a', 4000), report('b')], 1000],
    ["a voter's pod has lost its data", [voter('a', 5000), voter('b', 5000, { name: null })], 0],
    ['no log is left', [voter('a', 5000, { name: null, members: [] }), report('b')], 0],
    ['no instance knows the voters', [voter('a', 5000, { members: [] }), report('b')], 25_000],
  ])(
    'before pods replace a cluster without a leader, they wait for an election only as long as one may still succeed (case: %s)',
    (_, reports, waitMs) => {
      expect(verdictOn([pod('b')], reports)).toMatchObject({ type: 'clear', waitMs, plan: { lost: OLD } });
    },
  );

  it("if pods know both an old cluster and its successor, automatic recovery replaces the successor, and lists the successor's missing voters", () => {
    const later = { ...OLD, id: 'later', firstIndex: 300, replaces: OLD.id };
    expect(verdictOn([pod('b')], [voter('a', 5000), voter('b', 5000, { cluster: later })])).toMatchObject({
      type: 'clear',
      plan: { lost: later, family: OLD.family, missingVoters: ['a', 'c'].map(voterIn) },
    });
  });

  it('an automatic cluster replacement is blocked if the pods belong to unrelated clusters', () => {
    const cluster = { ...OLD, id: 'other', family: 'other', firstIndex: 1 };
    expect(verdictOn([pod('b')], [voter('a', 60_000), voter('b', 60_000, { cluster })])).toMatchObject({
      obstacles: [{ name: 'b', reason: expect.stringContaining('unrelated') }],
    });
  });

  it.each<[string, Report, boolean]>([
    ['knows a cluster', voter('x', 60_000), true],
    ['knows a cluster and does not identify its pod', voter('x', 0, { pod: undefined }), true],
    ['has no data', report('x'), false],
    ['has no data and does not identify its pod', report('x', { pod: undefined }), false],
    ['is idle and has a selector that sorts first', report('x', {}, { selector: 'a=b' }), false],
    ['is in another namespace', report('x', { cluster: OLD }, { namespace: 'preview' }), false],
    [
      'is creating a cluster for a selector that sorts first',
      report('x', {}, { selector: 'a=b', isInitializing: true }),
      true,
    ],
    [
      'is creating a cluster for a selector that sorts later',
      report('x', {}, { selector: 'b=c', isInitializing: true }),
      false,
    ],
  ])(
    'before it creates a cluster, a pod checks whether a pod outside its label selector could cause a split brain (the other pod %s)',
    (_, outsider, isBlocked) => {
      expect(objectionOfOutsider(outsider, SELF) !== undefined).toBe(isBlocked);
    },
  );
});

it('the ID that links the successive clusters of a Kubernetes application is a stable hash of its namespace and selector', () => {
  expect(familyOf(SELF)).toBe('kubernetes-292215f8379dd96fb8d66912');
  expect(familyOf({ ...SELF, namespace: 'preview' })).not.toBe(familyOf(SELF));
});

it('the oldest running pod is first in line to create a cluster, and terminating or pending pods are excluded', () => {
  const pods = [
    pod('young', { createdMs: 2 }),
    pod('old', { createdMs: 1 }),
    pod('leaving', { isTerminating: true }),
    pod('pending', { hasStarted: false }),
  ];
  expect(pods.map(({ uid }) => rankOf(pods, uid))).toEqual([1, 0, undefined, undefined]);
});

it("an instance in Kubernetes takes its failure domain from its pod's node and zone label", () => {
  expect(failureDomainOf(pod('a'))).toBe('node');
  expect(failureDomainOf(pod('a', { labels: { 'topology.kubernetes.io/zone': 'north' } }))).toBe('north/node');
});

it.each<[string, Pod, Report]>([
  ['an ended pod', pod('b', { hasEnded: true }), voter('b', 0)],
  ['an unlisted pod', pod('b', { hasStarted: false }), voter('x', 0)],
  ['an unlisted address that reports no pod', pod('b', { hasStarted: false }), voter('x', 0, { pod: undefined })],
])(
  'pods still create a cluster if the only report of an existing leader is irrelevant (it comes from %s)',
  (_, other, led) => {
    expect(verdictOn([other], [report('a'), { ...led, leader: clientOf('c') }])).toMatchObject({ type: 'clear' });
  },
);

it('an instance with other `peers` and an unresponsive pod each block automatic cluster creation, with separate reasons', () => {
  expect(verdictOn([pod('b'), pod('c')], [report('a'), report('b', { pod: undefined })])).toMatchObject({
    obstacles: [{ reason: expect.stringContaining('does not use') }, { reason: expect.stringContaining('refused') }],
  });
});

it('when pods replace a lost cluster, they take its list of voters from the instance with the highest log index among those that have the list', () => {
  const members: Report['members'] = [
    ...['a', 'b', 'x'].map((name) => ({ ...voterIn(name), role: 'voter' as const })),
    { name: 'without an address', client: null, role: 'voter' },
    { ...voterIn('y'), role: 'learner' },
  ];
  const reports = [
    voter('a', 4000),
    voter('b', 4000, { members, index: 201 }),
    voter('d', 4000, { members: [], index: 900 }),
  ];
  // Two of the four voters are missing, which leaves no quorum.
  for (const order of [reports, reports.toReversed()])
    expect(verdictOn([pod('b'), pod('d')], order)).toMatchObject({
      waitMs: 1000,
      plan: { missingVoters: [voterIn('x')] },
    });
});

it('an automatic cluster replacement waits 30 s for an election if a quorum still has its logs, even if one voter has none', () => {
  const reports = [voter('a', 5000, { name: null }), voter('b', 5000), voter('c', 5000)];
  expect(verdictOn([pod('b'), pod('c')], reports)).toMatchObject({ waitMs: 25_000 });
});

it.each([
  ['shop-0', 'b', 'shop-0-0f', true],
  ['shop-0.example', 'b', 'shop-0-0f', true],
  ['x'.repeat(60), 'b', `${'x'.repeat(48)}-0f`, true],
  ['shop-0', 'other', 'shop-0-0f', false],
  ['shop-1', 'b', 'shop-0-0f', false],
])(
  'a pod counts as that of a missing voter only if both name and address match (pod name %s, pod address %s, voter name %s, match: %s)',
  (name, ip, member, isSame) => {
    const plan = {
      lost: OLD,
      family: OLD.family,
      missingVoters: [voterIn('c'), { name: member, client: clientOf('b') }],
    };
    expect(isPodOfMissingVoter(pod(name, { ip }), plan, clientOf)).toBe(isSame);
  },
);

it('pods of equal age agree on the order in which they try to create a cluster, however the pod list is sorted', () => {
  for (const names of ['abc', 'cba', 'bca']) {
    const pods = names.split('').map((name) => pod(name));
    expect(['a', 'b', 'c'].map((name) => rankOf(pods, `uid-${name}`))).toEqual([0, 1, 2]);
  }
});

it('discovery returns each address of a running pod once, and none of other pods', () => {
  const pods = [pod('a'), pod('b', { ip: 'a' }), pod('c', { ip: undefined }), pod('d', { hasEnded: true })];
  expect(addressesIn(pods)).toEqual(['a']);
});

it("no cluster is created automatically if an unknown pod responds at a listed pod's address and reports a leader", () => {
  const foreign = report('b', { leader: clientOf('c') }, { uid: 'unlisted' });
  expect(verdictOn([pod('b')], [report('a'), foreign])).toMatchObject({ type: 'blocked' });
});

it('the wait before pods replace a cluster without a leader starts at the latest time at which any of them had a leader', () => {
  const reports = [voter('a', 60_000), voter('b', 1000), voter('c', 60_000)];
  expect(verdictOn([pod('b'), pod('c')], reports)).toMatchObject({ waitMs: 29_000 });
});

it('the automatic replacement of a lost cluster ignores the voters of an earlier cluster, even if its log is longer', () => {
  const members = [{ ...voterIn('x'), role: 'voter' as const }];
  const earlier = voter('d', 5000, { cluster: { ...OLD, id: 'earlier', firstIndex: 1 }, members, index: 900 });
  const plan = { lost: OLD, missingVoters: ['b', 'c'].map(voterIn) };
  expect(verdictOn([pod('d')], [voter('a', 5000), earlier])).toMatchObject({ plan });
});
