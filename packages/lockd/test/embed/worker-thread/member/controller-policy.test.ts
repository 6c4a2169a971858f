import { describe, expect, test } from 'vitest';
import type { JoinStatus } from '../../../../src/cluster/autopilot-policy.ts';
import type { Report } from '../../../../src/embed/discovery/protocol.ts';
import {
  afterAnswer,
  afterProbe,
  handoverProblem,
  type InstanceState,
  initialState,
  type LocalView,
  nextAction,
  observe,
  probePlan,
  withLeaving,
} from '../../../../src/embed/worker-thread/member/controller-policy.ts';

const NOW = 100_000;
const cluster = { id: 'x', family: 'x', firstIndex: 10, replaces: null };
const successor = { id: 'x1', family: 'x', firstIndex: 20, replaces: 'x' };
const target = { cluster, leader: 'wss://leader:1' };
const record = { name: 'own', cluster };

type Given = Partial<InstanceState & LocalView>;

/**
 * Returns the controller state and local view of an instance that has no data and has contacted no peer, overridden by
 * `given`.
 */
function instance(given: Given): [InstanceState, LocalView] {
  const view = { nowMs: NOW, record: undefined, isRunning: false, hasLeader: false, leaderUrl: undefined };
  return [
    { ...initialState(0), ...given },
    {
      ...view,
      peers: [],
      successors: [],
      stayingCallers: [],
      isRemoved: false,
      isVoter: false,
      isDiskFull: false,
      isReserved: false,
      ...given,
    },
  ];
}

const answerOf = (seat: JoinStatus, ...names: string[]) => ({
  ...{ ok: true as const, seat, term: 1, index: 11 },
  members: names.map((name) => ({ name, client: null, role: 'voter' as const })),
});
const answered = (seat: JoinStatus, agoMs = 0): Given => ({
  ...{ target, joined: cluster, ledMs: NOW - agoMs },
  contact: { ...answerOf(seat), ...target, atMs: NOW - agoMs, sinceMs: NOW - agoMs },
});
const probed = (agoMs: number, more: Partial<InstanceState['discovery']> = {}): Given => ({
  discovery: { ...initialState(0).discovery, atMs: NOW - agoMs, sampledMs: NOW - agoMs, ...more },
});
const failed = (agoMs: number): Given => ({ storeFailure: { reason: 'EIO', atMs: NOW - agoMs } });
const peer = (name: string, isConnected: boolean) => ({
  name,
  client: name,
  isConnected,
  hasStarted: true,
  isLeaving: false,
});
const silent = (client: string) => ({ unreachable: [{ client, reason: 'no response', isRefused: false }] });
const missing = (forMs: number): Given => ({ missingSinceMs: NOW - forMs, peers: [peer('a', false)] });
const among = (length: number): Given =>
  probed(1000, { leads: { ...initialState(0).discovery.leads, discovered: Array.from({ length }, String) } });
const NODE: Given = { record, isRunning: true };
const MEMBER: Given = { ...NODE, hasLeader: true, leaderUrl: target.leader, ...answered('caught-up'), ...probed(0) };

test.each<[string, Given, string]>([
  ['has just started', {}, 'search, wait 250'],
  ['has just searched for a leader', probed(499), 'wait 250'],
  ['has long searched among 10 instances', among(10), 'search, wait 250'],
  ['has long searched among 11 instances', among(11), 'quiet, wait 250'],
  ['has searched among 11 instances for less than 10 s', { ...among(11), ledMs: NOW - 9999 }, 'search, wait 250'],
  ['is a voter among 11 instances', { ...among(11), isVoter: true }, 'search, wait 250'],
  ['has found a leader', { target }, 'join'],
  ['is reserved by lockd init', { target, isReserved: true }, 'wait 250'],
  ['is reserved by lockd init and has no leader', { isReserved: true }, 'search, wait 250'],
  ['is a member that has caught up', MEMBER, 'wait 10000'],
  ['is a member that has not checked for other clusters for 10 s', { ...MEMBER, ...probed(10_000) }, 'watch, wait 250'],
  ['is a member whose node has lost its leader', { ...MEMBER, hasLeader: false, leaderUrl: undefined }, 'join'],
  ['is connected to every member', { ...MEMBER, ...probed(1000), peers: [peer('a', true)] }, 'wait 9000'],
  ['has just lost contact with another instance', { ...MEMBER, ...probed(1000), ...missing(2999) }, 'wait 250'],
  ['has not reached another instance for 3 s', { ...MEMBER, ...probed(1000), ...missing(3000) }, 'recheck, wait 250'],
  ['has just retried an unreachable address', { ...MEMBER, ...probed(999), ...missing(3000) }, 'wait 250'],
  ['has just found a second leader', { ...MEMBER, ...probed(1000, { suspects: ['a'] }) }, 'recheck, wait 250'],
  ['was contacted by a replacement cluster', { ...MEMBER, ...probed(0, { isUrgent: true }) }, 'recheck, wait 250'],
  ['is only a client', answered('full'), 'join'],
  ['has just lost its leader', { ...answered('full', 2999), target: undefined }, 'failover, wait 250'],
  ['has had no leader for 3 s', { ...answered('full', 3000), target: undefined }, 'search, wait 250'],
  ['could not write its directory', { target, ...failed(29_999) }, 'leave'],
  ['could not write its directory 30 s ago', { target, ...failed(30_000) }, 'join'],
  ['has a full disk', { target, isDiskFull: true }, 'leave'],
  ['has a full disk and a node', { ...NODE, target, ...probed(0), isDiskFull: true }, 'join'],
  ['is leaving', { ...MEMBER, phase: 'leaving' }, 'leave'],
  ['is leaving without a leader', { ...NODE, phase: 'leaving' }, 'search, wait 20'],
  ['has left', { ...answered('removed'), phase: 'left' }, 'leave'],
  ['has left and lost its leader', { ...answered('removed'), phase: 'left', target: undefined }, 'failover, wait 250'],
])(
  'an embedded instance chooses from its state whether to search for peers, and whether to ask the leader to join or leave (state: it %s)',
  (_, given, expected) => {
    const [state, view] = instance(given);
    const action = nextAction(observe(state, view), view);
    const step = 'request' in action ? action.request.op : `wait ${action.delayMs}`;
    expect([action.probe, step].filter(Boolean).join(', ')).toBe(expected);
  },
);

test.each<[string, Given, number | undefined]>([
  ['a member disconnects', { peers: [peer('a', true), peer('b', false)] }, NOW],
  ['an address does not respond', probed(0, silent('a')), NOW],
  ['a member stays disconnected', missing(500), NOW - 500],
  ['all members are connected again', { ...missing(500), peers: [peer('a', true)] }, undefined],
])('an instance tracks since when it has been unable to reach another one, if %s', (_, given, expected) => {
  expect(observe(...instance({ ...MEMBER, ...given })).missingSinceMs).toBe(expected);
});

test.each([
  ['watch', ['missing', 'rival', 'replaced voter']],
  ['recheck', ['missing', 'rival', 'silent']],
] as const)(
  "an instance's periodic search for other clusters skips the members that it is already connected to (kind of search: %s)",
  (kind, expected) => {
    const peers = [peer('connected', true), peer('missing', false)];
    const origin = { missingVoters: [{ client: 'replaced voter' }] };
    const own = { client: 'own', members: [{ client: 'own' }, ...peers], cluster: { origin } } as unknown as Report;
    const given = { ...MEMBER, peers, ...probed(0, { ...silent('silent'), suspects: ['rival'] }) };
    const { known, skipped } = probePlan(kind, ...instance(given), own, () => false);
    expect(skipped).toEqual(['own', 'connected']);
    expect(known.filter((client) => !skipped.includes(client))).toEqual(expected);
  },
);

describe('the leader’s response', () => {
  const replaced = probed(0, { result: { type: 'leaderless', cluster: successor, forMs: 0, rivals: [] } });

  test.each<[string, Given, 'join' | 'leave', ReturnType<typeof answerOf>, string | undefined, number]>([
    ['a joining instance must wait', {}, 'join', answerOf('waiting'), undefined, 20],
    ['a joining instance has waited for 2.5 s', answered('waiting', 2500), 'join', answerOf('waiting'), undefined, 500],
    ['a joining instance was added', {}, 'join', answerOf('member'), 'join', 20],
    ['it was added, but is leaving', { phase: 'leaving' }, 'join', answerOf('member'), undefined, 20],
    ['it was added, but is reserved by lockd init', { isReserved: true }, 'join', answerOf('member'), undefined, 20],
    ['it was added to a cluster that has been replaced', replaced, 'join', answerOf('member'), undefined, 20],
    ['a node is catching up', NODE, 'join', answerOf('member'), undefined, 20],
    ['a node was removed', NODE, 'join', answerOf('removed'), 'vacate', 20],
    ['a failed node is not needed', { record }, 'join', answerOf('full'), 'vacate', 1000],
    ['a failed node is still a member', { record }, 'join', answerOf('full', 'own'), undefined, 1000],
    ['a failed node asks for the leader', { record }, 'leave', answerOf('removed', 'own'), undefined, 1000],
    [
      'a handover has taken 2.5 s',
      { ...answered('waiting', 2500), phase: 'leaving' },
      'leave',
      answerOf('waiting'),
      undefined,
      100,
    ],
    ['the instance has left', { phase: 'left' }, 'leave', answerOf('removed'), undefined, 1000],
  ])(
    "the leader's answer to a join or leave request decides whether an instance creates or deletes its member data, and when it asks again (case: %s)",
    (_, given, op, answer, type, delay) => {
      const { change, delayMs } = afterAnswer(...instance(given), { op, target }, answer);
      expect([change?.type, delayMs]).toEqual([type, delay]);
    },
  );

  test('an instance remembers that a leader has reached its peer port, so that later leaders need not check again', () => {
    const after = (given: Given, more: object) =>
      afterAnswer(...instance(given), { op: 'join', target }, { ...answerOf('waiting'), ...more }).state.isReached;
    expect([after({}, {}), after({}, { isReached: true }), after({ isReached: true }, {})]).toEqual([
      false,
      true,
      true,
    ]);
  });

  test('an instance whose join request is refused asks the leader that the refusal names, or starts discovery again if it names none', () => {
    const after = (leader?: string) =>
      afterAnswer(
        ...instance({ target }),
        { op: 'join', target },
        { ok: false, reason: 'not-leader', message: 'no', leader },
      ).state;
    expect(after('wss://next:1')).toMatchObject({ target: { leader: 'wss://next:1' }, askFailure: undefined });
    expect(after()).toMatchObject({ target: undefined, askFailure: ' at leader:1: no' });
  });
});

test.each<[string, Given, string, string]>([
  ['knows no cluster', {}, 'left', 'left'],
  ['is only a client', answered('full'), 'leaving', 'left'],
  ['has asked to join', answered('waiting'), 'leaving', 'leaving'],
  ['runs a node', MEMBER, 'leaving', 'leaving'],
  ['has a node that cannot start', { record }, 'leaving', 'left'],
])(
  'leave() waits for the leader only if the embedded instance may be a cluster member (case: the instance %s)',
  (_, given, atOnce, nextRound) => {
    const [state, view] = instance(given);
    const leaving = withLeaving(state, view, true);
    expect([leaving.phase, observe(leaving, view).phase]).toEqual([atOnce, nextRound]);
    expect(withLeaving(leaving, view, true)).toBe(leaving);
    expect(withLeaving(leaving, view, false).phase).toBe('staying');
  },
);

test.each([
  ['its address', ['own'], [], 1500],
  ['it under another name', ['alias'], [{ id: 'own', members: [] }], 1500],
  ['only others', ['other'], [], 500],
])(
  'an instance trusts a search that found no cluster only if service discovery also returned the instance itself (discovery lists %s)',
  (_, discovered, reports, listedMs) => {
    const given = probed(1000, { result: { type: 'no-cluster' }, noClusterMs: 2000, listedMs: 500 });
    const own = { id: 'own', client: 'own', cluster: null, leader: null, members: [] } as unknown as Report;
    const probe = {
      discoveryProblem: undefined,
      discovered,
      reports: reports as unknown as Report[],
      unreachable: [],
      answered: [],
      commits: [],
      isPartial: false,
    };
    expect(afterProbe('search', ...instance(given), own, probe).discovery).toMatchObject({
      noClusterMs: 3000,
      listedMs,
    });
  },
);

test('the time beside a second leader adds up over probes, and restarts after a probe without one', () => {
  const leading = (id: string) =>
    ({ id, client: id, leader: id, cluster, term: 2, members: [], log: { isServing: true } }) as unknown as Report;
  const nothing = { discoveryProblem: undefined, discovered: [], unreachable: [], answered: [], commits: [] };
  let [state, view] = instance(MEMBER);
  const timesMs = [true, true, true, false, true].map((isFound) => {
    view = { ...view, nowMs: view.nowMs + 1000 };
    const reports = isFound ? [leading('other')] : [];
    state = afterProbe('recheck', state, view, leading('own'), { ...nothing, reports, isPartial: false });
    return state.discovery.secondLeader?.forMs;
  });
  expect(timesMs).toEqual([0, 1000, 2000, undefined, 0]);
});

test.each<[string, boolean, Given, string[]]>([
  ['a voter has gone that the last leader named as leaving', false, { peers: [peer('a', false)] }, []],
  ['a voter has gone that was staying', true, { peers: [peer('a', false)] }, ['a']],
  ['a voter stays', true, { peers: [peer('a', true)] }, ['a']],
  ['an incoming voter is silent', true, { peers: [peer('a', false)], successors: ['a'] }, ['a']],
])('if %s, a leaving voter warns under the next leader: %s', (_, warns, given, staying) => {
  const [state, view] = instance({ ...MEMBER, phase: 'leaving', isVoter: true, ...given });
  const request = { op: 'leave', target } as const;
  const answer = answerOf('waiting', 'own', 'a');
  const first = afterAnswer(state, view, request, { ...answer, staying });
  const next = afterAnswer(first.state, view, request, { ...answer, staying: ['a'] });
  expect(handoverProblem(next.state, view, undefined) !== undefined).toBe(warns);
});
