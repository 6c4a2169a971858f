/** The leader's side of the autopilot, with a scripted Raft driver and transport. */
import { type ConfigurationChange, nodeId } from '@lockd/raft';
import { describe, expect, test, vi } from 'vitest';
import {
  EmbeddedMembers,
  type EmbeddedMembersDependencies,
  type MembershipRequest,
} from '../../src/cluster/embedded-members.ts';
import { ListedMembers, type ListedMembersDependencies } from '../../src/cluster/listed-members.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import { silentLogger } from '../../src/support/log.ts';
import { FakeClock } from '../support/fake-clock.ts';

/** The default state of a healthy member, as the leader sees it. */
const HEALTHY = {
  state: 'replicate',
  matchIndex: 5000,
  silentMs: 0,
  stalledMs: 0,
  isConnected: true,
  isRegistered: true,
  isDiskFull: false,
  isLeaving: false,
  sinceMs: 0,
};
type Peer = Partial<typeof HEALTHY>;

/** Returns the leader A of an embedded cluster. In `names`, voters have capital letters. */
function leaderOf(names: string, peers: Record<string, Peer> = {}) {
  const clock = new FakeClock();
  clock.advance(10_000);
  const all = names.split(' ');
  const [voters, learners] = [all.filter((name) => name < 'a'), all.filter((name) => name >= 'a')];
  const configuration = { voters, learners, outgoing: [] as string[], learnersNext: [] };
  const transferringTo = undefined as string | undefined;
  const status = { isReady: true, transferringTo, configuration, commitIndex: 5000, appliedIndex: 5000 };
  const peer = (name: string) => ({ ...HEALTHY, ...peers[name] });
  const proposals: string[] = [];
  const driver = {
    isDiskFull: false,
    isDiskStalled: false,
    pendingWriteMs: 0,
    status: () => status,
    condition: () => 'serving',
    isConfigurationConfirmed: (): boolean => true,
    progressOf: (name: string) => ({ ...peer(name), lastHeardMs: clock.nowMs() - peer(name).silentMs }),
    instanceOf: (name: string) => (peer(name).isRegistered ? `directory-${name}` : undefined),
    hasRemoved: (directory: string) => directory === 'removed',
    addressOf: () => undefined,
    gaps: () => ({ size: 0, includes: () => false }),
    proposeAddress: vi.fn<() => void>(),
    proposeConfiguration: (steps: readonly ConfigurationChange[]) => {
      proposals.push(steps.map(({ type, node }) => `${type} ${node}`).join(', '));
      return { type: 'accepted' };
    },
  };
  const transport = {
    versionOf: (name: string) => (peer(name).isConnected ? { sinceMs: peer(name).sinceMs } : undefined),
    lastVersionOf: (name: string) => ({ failureDomain: `machine-${name}`, sinceMs: peer(name).sinceMs }),
    isDiskFull: (name: string) => peer(name).isDiskFull,
    isLeaving: (name: string) => peer(name).isLeaving,
    isConnected: (name: string) => peer(name).isConnected,
  };
  const addresses = { onDiscovered: vi.fn<() => void>() };
  const roster = new EmbeddedMembers({
    ...{ self: 'A', own: { sinceMs: 0, failureDomain: 'own' }, electionTimeoutMs: 500, levels: { requiredLevel: 3 } },
    ...{ clock, driver, transport, addresses, log: silentLogger, metrics: new MetricsRegistry() },
    turns: { wake: () => {} },
  } as unknown as EmbeddedMembersDependencies);
  const { autopilot } = roster;
  /** Advances time, and returns what the autopilot then proposes. */
  const tick = (ms = 0): string[] => {
    clock.advance(ms);
    autopilot.tick();
    return proposals.splice(0);
  };
  const view = (name: string) => autopilot.members().find((member) => member.name === name);
  tick();
  return { clock, status, driver, addresses, roster, autopilot, tick, view };
}

/** Returns the join or leave request of an instance that has no data. */
function request(name: string, more: Partial<MembershipRequest> = {}): MembershipRequest {
  const addresses = { peer: `${name}:7100`, client: `wss://${name}:7101` };
  return { name: nodeId(name), ...addresses, level: 3, directory: undefined, lastIndex: 0, startedMs: 0, ...more };
}

describe("the leader's view of the members", () => {
  test.each<[Peer, boolean]>([
    [{ silentMs: 499, stalledMs: 1999 }, true],
    [{ silentMs: 500 }, false],
    [{ stalledMs: 2000 }, false],
    [{ isConnected: false }, false],
    [{ isRegistered: false }, false],
    [{ isDiskFull: true }, false],
    [{ state: 'probe' }, false],
    [{ matchIndex: 4999 }, false],
  ])('the autopilot promotes only a healthy, caught-up learner (state %j, promoted: %s)', (peer, isPromoted) => {
    const { tick } = leaderOf('A b c', { c: peer });
    expect(tick(500)).toEqual(isPromoted ? ['add-voter b, add-voter c'] : []);
  });

  test.each<[Peer, boolean]>([
    [{ silentMs: 499 }, false],
    [{ silentMs: 500 }, true],
    [{ silentMs: 1999 }, true],
    [{ silentMs: 2000 }, false],
    [{ silentMs: 500, isConnected: false }, false],
    [{ silentMs: 500, matchIndex: 4999 }, false],
  ])('a member is late if only a short silence keeps it from being healthy (state %j, late: %s)', (peer, isLate) => {
    expect(leaderOf('A b', { b: peer }).view('b')?.isLate).toBe(isLate);
  });

  test('a member is not late if it has announced its leaving, or if its peer port is unreachable', () => {
    const late = { silentMs: 700 };
    const { roster, autopilot } = leaderOf('A B C d e', { B: late, C: { ...late, isLeaving: true }, d: late, e: late });
    roster.join(request('d', { isUnreached: true }));
    const { members } = roster.view(autopilot.members(), 500);
    expect(members.filter(({ isLate }) => isLate).map(({ name }) => name)).toEqual(['B', 'e']);
  });

  test('the autopilot counts a member as healthy until it lags by more than 2,000 entries', () => {
    const { status, view } = leaderOf('A b');
    status.commitIndex = 7000;
    expect(view('b')?.isHealthy).toBe(true);
    status.commitIndex = 7001;
    expect(view('b')?.isHealthy).toBe(false);
  });

  test.each([{ isDiskFull: true }, { isDiskStalled: true }, { condition: () => 'quarantined' }])(
    'the autopilot counts the leader itself as unhealthy if its own node reports the problem %o',
    (trouble) => {
      const { driver, view } = leaderOf('A b');
      expect(view('A')?.isHealthy).toBe(true);
      Object.assign(driver, trouble, { pendingWriteMs: 7 });
      expect([view('A'), view('b')]).toMatchObject([
        { isHealthy: false, stalledMs: 7, failureDomain: 'own' },
        { isHealthy: true, stalledMs: 0, diskFullMs: 0, failureDomain: 'machine-b' },
      ]);
    },
  );

  test.each([
    [true, []],
    [false, ['remove d']],
  ])(
    'the autopilot keeps an unresponsive learner that is loading a snapshot only while it is connected (connected: %s, changes: %j)',
    (isConnected, changes) => {
      const { tick } = leaderOf('A B C d', { d: { state: 'snapshot', silentMs: 30_000, isConnected } });
      expect(tick(50)).toEqual(changes);
    },
  );

  test('the autopilot replaces an unresponsive voter with the oldest learner, in one joint consensus change', () => {
    const { tick, autopilot, status } = leaderOf('A B C d e', {
      C: { silentMs: 5000 },
      d: { sinceMs: 2 },
      e: { sinceMs: 1 },
    });
    expect([tick(450), tick(50)]).toEqual([[], ['add-voter e, add-learner C']]);
    expect(autopilot.warnings()).toMatchObject([
      { subject: 'silent C', message: expect.stringMatching(/^voter C does not respond.* Check that instance/) },
    ]);
    status.isReady = false;
    expect(autopilot.warnings()).toEqual([]);
  });

  test.each(['A', 'C'])('the autopilot replaces the voter named %s once its disk has been full for 5 s', (full) => {
    const { tick, driver, view } = leaderOf('A B C d', { C: { isDiskFull: full === 'C' } });
    driver.isDiskFull = full === 'A';
    expect([tick(), tick(50), tick(4900)]).toEqual([[], [], []]);
    expect(tick(100)).toEqual([`add-voter d, add-learner ${full}`]);
    expect(view('B')?.diskFullMs).toBe(0);
  });

  test("after its re-election, a leader forgets how long members' disks have been full, and counts a member as healthy only once it has caught up again", () => {
    const { tick, status, view } = leaderOf('A B C', { C: { isDiskFull: true } });
    status.isReady = false;
    tick(5000);
    Object.assign(status, { isReady: true, commitIndex: 5001 });
    expect([view('B')?.isHealthy, view('C')?.diskFullMs]).toEqual([false, 0]);
  });

  test.each<[string, (leader: ReturnType<typeof leaderOf>) => unknown]>([
    ['the node is not the leader', ({ status }) => (status.isReady = false)],
    ['leadership is being transferred', ({ status }) => (status.transferringTo = 'B')],
    ['a joint change is in progress', ({ status }) => status.configuration.outgoing.push('B')],
    ['the last change is not confirmed', ({ driver }) => (driver.isConfigurationConfirmed = () => false)],
  ])('the autopilot proposes no membership change while a change would be unsafe (case: %s)', (_, arrange) => {
    const leader = leaderOf('A B C d', { d: { silentMs: 30_000 } });
    expect(leader.tick(50)).toEqual(['remove d']);
    arrange(leader);
    expect(leader.tick(50)).toEqual([]);
  });
});

describe('join and leave requests', () => {
  test.each<[string, Partial<MembershipRequest>, string, string]>([
    ['B', { directory: 'directory-B' }, 'caught-up', 'waiting'],
    ['B', {}, 'caught-up', 'waiting'],
    ['B', { directory: 'another' }, 'removed', 'waiting'],
    ['B', { isUnreached: true }, 'member', 'waiting'],
    ['d', { directory: 'unregistered' }, 'member', 'waiting'],
    ['x', { level: 2 }, 'unsupported-level', 'removed'],
    ['x', { isUnreached: true }, 'waiting', 'removed'],
    ['x', { lastIndex: 5000 }, 'removed', 'removed'],
    ['x', { lastIndex: 5001, directory: 'unknown' }, 'waiting', 'waiting'],
    ['x', { lastIndex: 5001, directory: 'removed' }, 'removed', 'removed'],
  ])(
    'the leader answers a join or leave request that needs no membership change (instance %s, state %j, join answer "%s", leave answer "%s")',
    (name, more, joined, left) => {
      const { roster, tick } = leaderOf('A B C d', { d: { isRegistered: false } });
      expect([roster.join(request(name, more)), tick(50), roster.leave(request(name, more))]).toEqual([
        joined,
        [],
        left,
      ]);
    },
  );

  test('a leader that is not sure that its member list is current never tells an instance with a log that the instance was removed', () => {
    const { roster, driver } = leaderOf('A B C');
    driver.isConfigurationConfirmed = () => false;
    const asked = request('x', { lastIndex: 10, directory: 'removed' });
    expect([roster.join(asked), roster.leave(asked)]).toEqual(['waiting', 'waiting']);
  });

  test('a node that is not the leader answers neither a join nor a leave request', () => {
    const { roster, status } = leaderOf('A B C');
    status.isReady = false;
    expect([roster.join(request('x')), roster.leave(request('B'))]).toEqual([undefined, undefined]);
  });

  test('the leader adds an instance at once, with the address of its latest join request', () => {
    const { roster, driver, tick, status, addresses } = leaderOf('A');
    roster.join(request('x'));
    expect(roster.join(request('x', { peer: 'moved:7100' }))).toBe('waiting');
    expect(tick()).toEqual(['add-learner x']);
    expect(driver.proposeAddress.mock.calls).toEqual([
      ['x', { peer: 'moved:7100', client: 'wss://x:7101', isGiven: false }],
    ]);
    status.configuration.learners.push('x');
    expect(tick(50)).toEqual([]);
    roster.join(request('x', { peer: 'again:7100' }));
    expect(addresses.onDiscovered.mock.calls).toEqual([[new Map([['x', 'again:7100']])]]);
  });

  test('when the cluster has room for one more member, the leader reserves it for the first instance that asks to join, until that instance stops sending join requests', () => {
    const { roster, clock } = leaderOf('A B C d e f g h i');
    const join = (...names: string[]) => names.map((name) => roster.join(request(name)));
    expect(join('x', 'y', 'x')).toEqual(['waiting', 'full', 'waiting']);
    roster.leave(request('x'));
    expect(join('y')).toEqual(['waiting']);
    clock.advance(1999);
    expect(join('x')).toEqual(['full']);
    clock.advance(1);
    expect(join('x')).toEqual(['waiting']);
  });

  test('a full cluster with fewer than three healthy members keeps an applicant waiting until there is room', () => {
    const dead = { isConnected: false, silentMs: 0 };
    const learners = { d: dead, e: dead, f: dead, g: dead, h: dead, i: dead, j: dead };
    expect(leaderOf('A B C d e f g h i j', learners).roster.join(request('x'))).toBe('full');

    const { roster, tick } = leaderOf('A B C d e f g h i j', { ...learners, C: dead });
    expect(roster.join(request('x'))).toBe('waiting');
    expect(tick(500)).toEqual([]);
    dead.silentMs = 5000;
    expect(tick(500)).toEqual(['add-learner x']);
  });

  test('a full cluster lets an instance wait if its third healthy member has an unreachable peer port', () => {
    const dead = { isConnected: false, silentMs: 0 };
    const { roster } = leaderOf('A B C d e f g h i j', {
      C: dead,
      e: dead,
      f: dead,
      g: dead,
      h: dead,
      i: dead,
      j: dead,
    });
    expect(roster.join(request('x'))).toBe('full');

    roster.join(request('d', { isUnreached: true }));
    expect(roster.join(request('x'))).toBe('waiting');
  });

  test('the leader counts a member as leaving from its first leave request, until the member asks to join or sends no request for 2 s', () => {
    const { roster, clock, tick, view } = leaderOf('A B C');
    for (const ms of [500, 1000, 1999]) {
      for (const name of ['B', 'C']) roster.leave(request(name));
      tick(ms);
    }
    roster.join(request('C'));
    expect([view('B')?.leavingMs, view('C')?.leavingMs]).toEqual([3499, undefined]);
    clock.advance(1);
    expect(view('B')?.leavingMs).toBeUndefined();
  });

  test('the leader removes a learner at once after its leave request', () => {
    const { roster, tick } = leaderOf('A B C d');
    roster.leave(request('d'));
    expect(tick()).toEqual(['remove d']);
  });

  test.each(['repeats its join request after the port was reached', 'stops reporting the problem'])(
    'the leader does not promote a learner that reports its own peer port as unreachable until the problem ends (the learner %s)',
    (how) => {
      const { roster, tick } = leaderOf('A b c');
      roster.join(request('c', { isUnreached: true }));
      expect(tick(1900)).toEqual([]);
      if (how.startsWith('repeats')) roster.join(request('c', { isUnreached: false }));
      expect(tick(how.startsWith('repeats') ? 50 : 100)).toEqual(['add-voter b, add-voter c']);
    },
  );
});

describe('the members of a standalone cluster', () => {
  const EMPTY = { name: 'C', identity: { instanceId: 'new' }, software: { hasAutopilot: true }, client: 'ws://c' };

  /**
   * Returns the `ListedMembers` of leader A. Member C is disconnected, appears only in B's `--initial-cluster`, and
   * answers an inquiry with `hello`.
   */
  function setUp(hello: object | undefined, recorded?: object, peer: Peer = {}) {
    const { clock, driver, autopilot } = leaderOf('A B C', { C: peer });
    const inquire = vi.fn<(peer: string, answer: (hello: unknown) => void) => void>((_, answer) => answer(hello));
    const roster = new ListedMembers({
      ...{ self: 'A', clock, initialCluster: ['A', 'B'], driver: { ...driver, addressOf: () => recorded } },
      addresses: { peerAddressOf: () => (recorded === undefined ? 'proxy:7100' : undefined) },
      transport: {
        inquire,
        isConnected: (name: string) => name === 'B',
        initialClusterOf: (name: string) => (name === 'B' ? ['C'] : []),
        lastVersionOf: () => ({ hasAutopilot: true }),
      },
    } as unknown as ListedMembersDependencies);
    return { clock, roster, inquire, empty: () => roster.view(autopilot.members()).empty };
  }

  test.each<[string, object | undefined, Peer?]>([
    ['does not answer', undefined],
    ['has another name', { ...EMPTY, name: 'D' }],
    ['belongs to a cluster', { ...EMPTY, identity: { instanceId: 'new', clusterId: 'cluster' } }],
    ['has a log', { ...EMPTY, standing: {} }],
    ['has the registered data directory', { ...EMPTY, identity: { instanceId: 'directory-C' } }],
    ['was never registered', EMPTY, { isRegistered: false }],
  ])(
    '--autopilot does not replace a member unless the node at its address has provably lost its data (case: that node %s)',
    (_, hello, peer = {}) => {
      expect(setUp(hello, undefined, peer).empty()).toEqual([]);
    },
  );

  test('with --autopilot, the leader asks a disconnected member once a second whether its disk is empty, and trusts the answer for 1.5 s', () => {
    const { clock, inquire, empty } = setUp(EMPTY);
    expect(empty()).toEqual(['C']);
    inquire.mockImplementation(() => {});
    const later = [999, 501, 1].map((ms) => {
      clock.advance(ms);
      return [empty().length, inquire.mock.calls.length];
    });
    expect(later).toEqual([
      [1, 1],
      [1, 2],
      [0, 2],
    ]);
  });

  test.each<[string, object, object | undefined, object]>([
    ['that the node advertises', { peer: 'c:7100' }, { peer: 'old:7100' }, { peer: 'c:7100', isGiven: false }],
    ['that it dialed, if none is advertised', {}, undefined, { peer: 'proxy:7100', client: 'ws://c' }],
    ['that an operator gave', { peer: 'c:7100' }, { peer: 'given:7100', isGiven: true }, { peer: 'given:7100' }],
  ])(
    'with --autopilot, the leader re-adds a node that has lost its data under the right address (the address %s)',
    (_, more, recorded, address) => {
      const { roster, empty } = setUp({ ...EMPTY, ...more }, recorded);
      empty();
      expect(roster.addressOf(nodeId('C'))).toMatchObject(address);
    },
  );
});

test('a leaver that has only announced it on its peer link loses its vote, and gets none', () => {
  const { tick } = leaderOf('A B C d e', { C: { isLeaving: true }, d: { isLeaving: true } });
  expect(tick(500)).toEqual(['add-voter e, add-learner C']);
});
