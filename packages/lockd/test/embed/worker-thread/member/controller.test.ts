import { PROTOCOL_VERSION } from '@lockd/client/protocol';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Prober } from '../../../../src/embed/discovery/prober.ts';
import { isVoter } from '../../../../src/embed/discovery/protocol.ts';
import { HAS_LEFT } from '../../../../src/embed/worker-thread/member/diagnosis.ts';
import { Member } from '../../../../src/embed/worker-thread/member/member.ts';
import { LATEST_LEVEL } from '../../../../src/lock-table/commands/levels.ts';
import { NodeService } from '../../../../src/node/node-service.ts';
import { hasEnded, including } from '../../helpers.ts';
import { clientOf } from '../../kubernetes/examples.ts';
import { Fleet, type Instance } from './fleet.ts';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});

const hello = (more = {}) => ['hello', { version: PROTOCOL_VERSION, client: 'test', ...more }];
const idOf = ({ report }: Instance): string => report().cluster?.id ?? '';
const roleOf = ({ controller }: Instance): string => controller.status().role;
/** Returns the instance's own gauges that are 1. */
const gaugesOf = ({ controller }: Instance) =>
  controller.metrics().match(/(?<=^lockd_instance_)(?!warnings).*(?= 1$)/gm);

describe('an instance without a cluster', () => {
  test.each([
    ['discovery lists it', {}, 'uninitialized'],
    ['discovery omits it', { discover: async () => [clientOf('x')] }, 'pending'],
    ['a fixed list omits it', { discover: async () => [clientOf('x')], hasFixedPeers: true }, 'uninitialized'],
  ])('trusts its search after 3 s, unless the list may be stale (%s)', async (_, more, state) => {
    const a = await fleet.start('a', {}, more);
    await fleet.time.pass(2500);
    expect(a.report().state).toBe('pending');
    await fleet.time.pass(1500);
    expect(a.report()).toMatchObject({ state, cluster: null, isRemembered: false, log: null, warnings: [] });
    expect(gaugesOf(a)).toEqual([`state{state="${state}"}`, 'role{role="client"}']);
  });

  test('gives clients its status, and turns their sessions away with the remedy', async () => {
    await fleet.start('a');
    await fleet.time.pass(100);
    const reason = including('lockd init');
    expect(await fleet.send('a', hello(), ['status', 1], ['admin', 2, 'reserve', {}])).toMatchObject([
      ['welcome', { clusterId: '', node: 'a:7101', leader: null, isLeader: false }],
      ['result', 1, { role: 'client', isReady: false, isInstance: true, reason, commitIndex: 0 }],
      ['result', 2, { ok: false, reason: 'no-leader', message: reason }],
    ]);
    expect(await fleet.send('a', hello({ onlyLeader: true }))).toEqual([
      expect.arrayContaining(['LOCKD_OVERLOADED', reason]),
    ]);
    expect(await fleet.send('a', ['status', 1])).toEqual([expect.arrayContaining([including('must be hello')])]);
    expect(await fleet.ask('a', 'later')).toMatchObject({ reason: 'unknown-operation' });
  });

  test('warns if another instance advertises its address', async () => {
    const a = await fleet.start('a');
    await fleet.start('b', {}, { client: clientOf('a') });
    await fleet.time.pass(1000);
    expect(a.report().warnings).toEqual([including('several instances advertise the address a:7101')]);
  });

  test('makes lockd init fail if it leaves, and refuses it once it has stopped', async () => {
    const { controller } = await fleet.start('a');
    const [init, other] = [fleet.control('a'), fleet.control('a')];
    await fleet.finish(init.request('reserve', {}));
    await fleet.finish(controller.leave(10_000), 50);
    expect([init.isClosed, other.isClosed]).toEqual([true, false]);
    await fleet.finish(controller.stop());
    expect(other.isClosed).toBe(true);
    expect(await fleet.ask('a', 'reserve')).toMatchObject({ reason: 'stopping' });
  });
});

describe('joining', () => {
  test('a second instance becomes a learner, which proves both addresses', async () => {
    const [a] = await fleet.cluster('a');
    expect(a.report().isAddressProven).toBe(false);
    const b = await fleet.start('b');
    await fleet.until(() => b.report().state === 'ready', 500);
    const { cluster, term, index, name, members } = a.report();
    const shared = { cluster, term, index, leader: clientOf('a'), leaderlessMs: 0, isAddressProven: true };
    const log = { lastIndex: index, isCopy: false, hasLeader: true };
    expect(a.report()).toMatchObject({ ...shared, log: { ...log, isSoleVoter: true, isServing: true } });
    expect(b.report()).toMatchObject({ ...shared, log: { ...log, isSoleVoter: false, isServing: false } });
    expect(members).toMatchObject([{ role: 'voter' }, { role: 'learner', client: clientOf('b') }]);
    expect(a.report().warnings).toEqual([including('voter')]);
    expect(b.controller.status()).toMatchObject({
      name: b.report().name,
      leader: name,
      clusterId: idOf(a),
      succession: undefined,
    });
    expect(gaugesOf(b)).toEqual([
      'state{state="ready"}',
      'has_leader',
      'role{role="learner"}',
      `cluster_info{cluster_id="${idOf(a)}"}`,
    ]);
    expect(a.controller.metrics()).toMatch(/^lockd_instance_warnings 1$.*^lockd_(?!instance)/ms);
    expect(await fleet.send('a', hello(), ['status', 1])).toMatchObject([
      ['welcome', { isLeader: true }],
      ['result', 1, { isInstance: true }],
    ]);
  });

  test('a probe is answered although its caller’s report lacks a field', async () => {
    const [a] = await fleet.cluster('a');
    for (const field of Object.keys(a.report()))
      expect(await fleet.ask('a', 'report', { caller: { ...a.report(), [field]: undefined } })).toHaveProperty(
        'ok',
        true,
      );
  });

  test('only the leader of the named cluster admits a well-formed request', async () => {
    const [a] = await fleet.cluster('a', 'b');
    const request = { clusterId: idOf(a), name: 'x', client: clientOf('x'), level: 3, startedMs: 0 };
    expect(await fleet.ask('b', 'join', request)).toMatchObject({ reason: 'not-leader', leader: clientOf('a') });
    expect(await fleet.ask('a', 'join', { ...request, clusterId: 'other' })).toMatchObject({
      reason: 'another-cluster',
    });
    for (const wrong of [{ name: '' }, { client: 'x' }, { level: -1 }, { lastIndex: '1' }, { startedMs: null }])
      expect(await fleet.ask('a', 'join', { ...request, ...wrong })).toMatchObject({ reason: 'invalid' });
  });

  test("the leader learns a member's directory, log and failure domain, and that its own address works", async () => {
    const [a] = await fleet.cluster('a');
    const join = vi.spyOn(a.controller.service?.seats ?? expect.unreachable(), 'join');
    const request = {
      name: 'x',
      client: clientOf('x'),
      level: 3,
      directory: 'd',
      lastIndex: 7,
      failureDomain: 'z/m',
      startedMs: 5,
    };
    await fleet.ask('a', 'join', { clusterId: idOf(a), ...request });
    expect(join).toHaveBeenCalledWith({
      ...request,
      peer: 'x:7201',
      isHurried: false,
      isApplying: false,
      isUnreached: false,
    });
    expect(a.report().isAddressProven).toBe(true);
    await fleet.start('b');
    await fleet.until(() => join.mock.calls.some(([{ failureDomain }]) => failureDomain === 'b'));
  });

  test('a founder that cannot dial its own address becomes ready, and records how its cluster began', async () => {
    const a = await fleet.start('a', {}, { client: clientOf('nat') });
    const origin = { kind: 'created', atMs: 1, recoveredIndex: 0, missingVoters: [] } as const;
    const args = { replaces: undefined, family: undefined, origin, above: 4e15 };
    const init = fleet.control('a');
    await fleet.finish(Promise.all([init.request('reserve', {}), init.request('bootstrap', args)]));
    init.close();
    await fleet.ready(a);
    expect(a.report().cluster).toMatchObject({ origin, firstIndex: expect.toSatisfy((first) => first > 4e15) });
  });

  test('an instance does not join while lockd init has reserved it', async () => {
    await fleet.cluster('a');
    fleet.listed.clear();
    const b = await fleet.start('b');
    const init = fleet.control('b');
    await fleet.finish(init.request('reserve', {}));
    fleet.listed.add('a');
    await fleet.time.pass(2000);
    expect(b.changes).toEqual([]);
    init.close();
    await fleet.until(() => b.report().state === 'ready', 500);
  });

  test('an instance whose peer port is blocked reports that, and joins when it opens', async () => {
    await fleet.cluster('a');
    fleet.blockedPeerPorts.add('b');
    const b = await fleet.start('b');
    await fleet.time.pass(2000);
    expect(b.report()).toMatchObject({
      state: 'pending',
      isAddressProven: false,
      reason: including('peer port at b:7201'),
    });
    fleet.blockedPeerPorts.clear();
    await fleet.ready(b);
  });

  test('an instance with a full disk stays a client until it has room', async () => {
    await fleet.cluster('a');
    const b = await fleet.start('b', { freeBytes: 3 * 2 ** 20 });
    expect(b.report().isDiskFull).toBe(true);
    await fleet.time.pass(1000);
    expect(b.report()).toMatchObject({ name: null, leader: clientOf('a'), reason: including('3 MiB are left') });
    b.volume.freeBytes = 2 ** 40;
    await fleet.ready(b);
    Object.assign(b.volume.member?.disk ?? {}, { freeBytes: 0 });
    await fleet.until(() => b.report().isDiskFull, 70_000);
  });

  test('an instance that cannot create its directory reports why, and retries after 30 s', async () => {
    await fleet.cluster('a');
    const b = await fleet.start('b');
    vi.spyOn(b.store, 'create').mockRejectedValueOnce(new Error('EIO'));
    await fleet.time.pass(29_000);
    expect(b.report()).toMatchObject({ name: null, reason: 'the data directory cannot be used: EIO' });
    expect(b.errors).toEqual(['the data directory cannot be used']);
    await fleet.ready(b);
  });
});

describe('leaving', () => {
  test('the only voter hands its vote over, records the cluster, keeps its last log, and redirects clients', async () => {
    const [a, b] = await fleet.cluster('a', 'b');
    await fleet.finish(a.controller.leave(10_000), 3000);
    expect(a.changes).toEqual(['create', 'remember', 'keep']);
    expect(await hasEnded(a.controller.leave(10_000))).toBe(true);
    await fleet.time.pass(1100);
    const { term, index, name } = b.report();
    expect(a.report()).toMatchObject({
      state: 'ready',
      name: null,
      warnings: [HAS_LEFT],
      term,
      index,
      isRemembered: false,
    });
    expect(gaugesOf(a)).toContain('leaving');
    expect(await fleet.send('a', hello({ onlyLeader: true, clusterId: idOf(b) }))).toMatchObject([
      ['welcome', { clusterId: idOf(b), leader: { name, client: clientOf('b') } }],
    ]);
    expect(await fleet.send('a', hello({ clusterId: 'other' }))).toEqual([
      expect.arrayContaining([including('not other')]),
    ]);
  });

  test('a member that has left rejoins under a new name', async () => {
    const [, b] = await fleet.cluster('a', 'b');
    const { name } = b.report();
    await fleet.finish(b.controller.leave(10_000));
    b.controller.setLeaving(false);
    await fleet.ready(b);
    expect([name, null]).not.toContain(b.report().name);
  });

  test('an instance that has left on a full disk refuses a second cluster after its restart', async () => {
    const [a, b] = await fleet.cluster('a', 'b');
    vi.spyOn(b.store, 'writeCluster').mockRejectedValueOnce(new Error('ENOSPC'));
    await fleet.finish(b.controller.leave(10_000));
    for (const each of [a, b]) each.kill();
    const restarted = await fleet.start('b', b.volume);
    expect(restarted.report()).toMatchObject({ cluster: { id: idOf(a) }, isRemembered: true });
    expect(restarted.controller.status().clusterId).toBeNull();
    await expect(fleet.init()).rejects.toMatchObject({ code: 'initialized' });
  });

  test('the last member keeps its data when leave() times out, and serves again after a restart', async () => {
    const [a] = await fleet.cluster('a');
    await fleet.finish(a.controller.leave(500), 600);
    expect(a.controller.hasLeft).toBe(false);
    await fleet.finish(a.controller.stop());
    await fleet.time.pass(500);
    expect([a.controller.service, a.changes]).toEqual([undefined, ['create']]);
    a.kill();
    await fleet.ready(await fleet.start('a', a.volume));
  });
});

describe('a member whose pod was deleted', () => {
  function retire({ controller }: Instance): Promise<void> {
    controller.setLeaving(true);
    return controller.retire('its pod was deleted', 2000);
  }

  test('stops at once if it is alone', async () => {
    const [a] = await fleet.cluster('a');
    await fleet.finish(retire(a), 100);
    expect(roleOf(a)).toBe('quarantined');
  });

  test('hands its vote over first', async () => {
    const [a, b] = await fleet.cluster('a', 'b');
    await fleet.finish(retire(a));
    expect([roleOf(a), roleOf(b)]).toEqual(['client', 'leader']);
  });

  test.each(['times out', 'is interrupted'])('does not start again if the handover %s', async (how) => {
    const [a, b] = await fleet.cluster('a', 'b');
    b.kill();
    const retired = retire(a);
    await fleet.finish(how === 'times out' ? retired : a.controller.stop(), 2100);
    a.kill();
    const restarted = await fleet.start('a', a.volume);
    await fleet.time.pass(2500);
    expect(restarted.report()).toMatchObject({ leader: null, reason: including('quarantined') });
  });
});

describe('outages', () => {
  test('voters that all restart at new addresses find each other, and keep their data', async () => {
    const old = await fleet.cluster('a', 'b', 'c');
    for (const each of old) each.kill();
    const moved = await Promise.all(old.map(({ volume }, at) => fleet.start(`new${at}`, volume)));
    await fleet.ready(...moved);
    expect(moved.flatMap(({ changes }) => changes)).toEqual([]);
  });

  test('a node whose log cannot be opened is opened again after 5 s', async () => {
    const [old] = await fleet.cluster('a');
    old.kill();
    const a = await fleet.start('a', old.volume);
    vi.spyOn(a.store, 'openLog').mockImplementationOnce(() => {
      throw new Error('EMFILE');
    });
    await fleet.time.pass(4900);
    expect(a.controller.status()).toMatchObject({ role: 'damaged', reason: including('EMFILE') });
    await fleet.until(() => a.report().state === 'ready', 2500);
    expect([a.changes, a.errors]).toEqual([[], ['the node cannot be started']]);
  });

  test('a learner reports no-quorum after 30 s, and its log starts a successor that the old voter joins', async () => {
    const [a, b] = await fleet.cluster('a', 'b');
    const [replaces, { index }] = [idOf(a), a.report()];
    await fleet.time.pass(5000);
    a.kill();
    await fleet.time.pass(29_000);
    expect(b.report().state).toBe('pending');
    await fleet.until(() => b.report().state === 'no-quorum', 5000);
    const { clusterId } = await fleet.init({ replaces, force: true, pauseMs: 0 });
    expect(b.report().cluster).toMatchObject({ id: clusterId, replaces, family: replaces });
    expect(b.controller.status().succession).toEqual({
      family: replaces,
      firstIndex: expect.toSatisfy((first) => first > index),
    });
    const returned = await fleet.start('a', a.volume);
    await fleet.time.pass(3000, () => returned.report().log?.isServing === true);
    expect(returned.report()).toMatchObject({ state: 'ready', cluster: { id: clusterId } });
  });

  test('a running voter stops when its successor calls, although it cannot discover the successor', async () => {
    const a = await fleet.start('a', {}, { discover: async () => [clientOf('a')] });
    const { clusterId: replaces } = await fleet.init();
    await fleet.ready(a);
    fleet.listed.clear();
    const b = await fleet.start('b');
    await fleet.time.pass(2000);
    await fleet.init({ replaces, force: true, pauseMs: 0 });
    await fleet.ready(b);
    fleet.listed.add('a');
    await fleet.until(() => idOf(a) === idOf(b), 11_000);
  });

  test('two unrelated clusters keep running, and log their contact once', async () => {
    const [a] = await fleet.cluster('a');
    fleet.listed.clear();
    const [b] = await fleet.cluster('b');
    await fleet.time.pass(13_000);
    expect(a.errors).toEqual(['contact with another cluster']);
    expect(a.report().warnings).toContainEqual(including('2 clusters have a leader'));
    expect([roleOf(a), roleOf(b)]).toEqual(['leader', 'leader']);
  });
});

describe('copied data directories', () => {
  test('a copy of a running only voter never serves, and joins as a new member', async () => {
    const [a] = await fleet.cluster('a');
    const copy = await fleet.start('b', fleet.copy(a.volume, 'files'));
    await fleet.time.pass(1500, () => copy.report().log?.isServing === true);
    expect([a.changes, copy.changes]).toEqual([['create'], ['mark as copy', 'remember', 'set aside', 'create']]);
    expect(copy.errors).toContain('setting the data directory aside');
    expect([copy.report().state, isVoter(copy.report())]).toEqual(['ready', false]);
  });

  test('of two clones that start together, only one serves', async () => {
    const [a] = await fleet.cluster('a');
    a.kill();
    const clones = await Promise.all(['b', 'c'].map((host) => fleet.start(host, fleet.copy(a.volume, 'clone'))));
    await fleet.time.pass(4000, () => clones.every(({ report }) => report().log?.isServing));
    expect(clones.map(({ changes }) => changes.includes('set aside'))).toEqual([false, true]);
  });

  test('a copy that has run and restarted apart from the original stops with its learner when they meet', async () => {
    const [a] = await fleet.cluster('a');
    fleet.listed.clear();
    fleet.partition(['a'], ['b', 'c']);
    const first = await fleet.start('b', fleet.copy(a.volume, 'files'));
    await fleet.ready(first);
    first.kill();
    const side = [await fleet.start('b', first.volume), await fleet.start('c')];
    await fleet.ready(...side);
    fleet.internet.mendAll();
    fleet.listed.add('a');
    await fleet.until(() => side.some(({ changes }) => changes.includes('set aside')));
    await fleet.until(() => side.every(({ changes }) => changes.includes('set aside')), 100);
    await fleet.ready(...side);
    expect([a.changes, a.report().members.length]).toEqual([['create'], 3]);
  });

  test.each([false, true])(
    'a copy reports that it is one, even on a full disk (restarted: %s)',
    async (isRestarted) => {
      const [a] = await fleet.cluster('a');
      a.kill();
      const copy = await fleet.start('b', fleet.copy(a.volume, isRestarted ? 'clone' : 'files'));
      vi.spyOn(copy.store, 'markCopy').mockRejectedValue(new Error('ENOSPC'));
      vi.spyOn(copy.store, 'isCopy').mockResolvedValue(isRestarted);
      await fleet.ready(copy);
      expect(copy.report().log?.isCopy).toBe(true);
    },
  );

  test('a voter waits up to 2 s for a twin that has not opened its log yet', async () => {
    const [old] = await fleet.cluster('a');
    const twin = { ...old.report(), client: clientOf('b'), leader: null, log: null };
    old.kill();
    vi.spyOn((await fleet.start('b')).controller, 'report').mockReturnValue(twin);
    const a = await fleet.start('a', old.volume);
    await fleet.time.pass(1900);
    expect([a.controller.service, a.report().term]).toEqual([undefined, twin.term]);
    await fleet.until(() => a.controller.service !== undefined, 400);
  });

  test('a member gives up its data only for its own leader and cluster', async () => {
    const [a, b] = await fleet.cluster('a', 'b');
    for (const wrong of [{ leader: clientOf('x') }, { leader: undefined }, { clusterId: 'other' }])
      expect(await fleet.ask('b', 'abandon', { clusterId: idOf(a), leader: clientOf('a'), ...wrong })).toMatchObject({
        ok: false,
      });
    expect(b.changes).toEqual(['create']);
  });

  test('a restored only voter does not start if a learner that discovery omits has committed more', async () => {
    const [a, b] = await fleet.cluster('a', 'b');
    const backup = fleet.copy(a.volume, 'clone');
    a.kill();
    const restarted = await fleet.start('a', a.volume);
    await fleet.until(() => b.controller.status().commitIndex > a.report().index);
    restarted.kill();
    fleet.listed.clear();
    const restored = await fleet.start('a', backup);
    await fleet.time.pass(5000, () => restored.report().log?.isServing === true);
    expect(restored.report()).toMatchObject({ leader: null, reason: including('whose only voter does not start') });
    expect([restored.changes, b.changes]).toEqual([[], ['create']]);
  });
});

describe("a member's data", () => {
  test('of a later format makes the instance advise the later version, and no replacement of its cluster', async () => {
    const [a] = await fleet.cluster('a');
    a.kill();
    const earlier = await fleet.start('a', a.volume, { clusterLevel: LATEST_LEVEL - 1 });
    await fleet.until(() => earlier.report().state === 'no-quorum', 60_000);
    expect(earlier.report().reason).toContain('Deploy the later version again');
    expect(earlier.report().reason).not.toMatch(/damaged|--replaces/);
  });

  test.each([
    ['nothing has changed', {}, ['create', 'remember', 'keep']],
    ['its log has grown', { lastIndex: 1e15 }, ['create']],
    ['its node was replaced', { name: 'other' }, ['create']],
  ])('is given up only if the answer "removed" is still current (%s)', async (_, change, changes) => {
    const [, b] = await fleet.cluster('a', 'b');
    await fleet.time.pass(500);
    const identity = vi.spyOn(Member.prototype, 'identity');
    vi.spyOn(Prober.prototype, 'ask')
      .mockReturnValue(new Promise(() => {}))
      .mockImplementationOnce(async () => {
        identity.mockReturnValueOnce({ ...identity.mock.results.at(-1)?.value, ...change });
        return { ok: true, seat: 'removed', term: 1, index: 1, members: [] };
      });
    b.controller.setLeaving(true);
    await fleet.time.pass(300);
    expect(b.changes).toEqual(changes);
  });

  test('is replaced if it is damaged, but not again within 30 s, because the disk may be at fault', async () => {
    const [, old] = await fleet.cluster('a', 'b');
    old.kill();
    const b = await fleet.start('b', old.volume);
    vi.spyOn(b.store, 'openLog').mockImplementation(() => {
      throw new Error('EIO');
    });
    await fleet.until(() => b.changes.includes('create'));
    await fleet.time.pass(10_000);
    expect([b.changes, b.report().reason]).toEqual([['create'], including('cannot be used: EIO')]);
  });
});

test('an instance whose node is cut off redirects clients to the leader that still answers it', async () => {
  const [a, old] = await fleet.cluster('a', 'b');
  old.kill();
  for (const host of 'ab') fleet.blockedPeerPorts.add(host);
  const b = await fleet.start('b', old.volume);
  await fleet.time.pass(500);
  expect(b.report()).toMatchObject({ state: 'pending', log: { hasLeader: false }, term: a.report().term });
  expect(await fleet.send('b', hello())).toMatchObject([['welcome', { leader: { name: a.report().name } }]]);
});

test("only a joining instance keeps a peer's connection until its slow disk has started the node", async () => {
  await fleet.cluster('a');
  const b = await fleet.start('b');
  const create = b.store.create.bind(b.store);
  b.store.create = (record) => new Promise<void>((end) => b.process.clock.after(200, end)).then(() => create(record));
  const passOn = vi.spyOn(NodeService.prototype, 'acceptPeer');
  const socket = {
    readyState: 1,
    bufferedAmount: 0,
    on() {},
    pause() {},
    send() {},
    terminate() {},
    close: vi.fn<() => void>(),
  };
  b.controller.acceptPeer(socket);
  expect(socket.close).toHaveBeenCalledOnce();
  await fleet.time.pass(150);
  b.controller.acceptPeer(socket);
  await fleet.until(() => passOn.mock.calls.some(([passed]) => Object.is(passed, socket)), 200);
});
