import type { AdminAnswer } from '@lockd/client/protocol';
import type { ConfigurationChange, MemberProgress, NodeId, ProposeResult, RaftStatus } from '@lockd/raft';
import type { MemberAddress, NodeCondition } from '@lockd/raft/node';
import { beforeEach, describe, expect, test } from 'vitest';
import { Operations } from '../../src/cluster/admin-operations.ts';
import type { AppPayload } from '../../src/peers/app-payload.ts';
import { FakeClock } from '../support/fake-clock.ts';

const node = (name: string): NodeId => name as NodeId;

/** A fake Raft leader or follower whose proposals commit immediately, unless `holdsBack` is set. */
class FakeCluster {
  self = node('n1');
  role: RaftStatus['role'] = 'leader';
  leader: NodeId | undefined = node('n1');
  voters = ['n1', 'n2', 'n3'].map(node);
  learners: NodeId[] = [];
  lastIndex = 10_000;
  answers: ProposeResult['type'] | 'change-pending' = 'accepted';
  isConfirmed = true;
  holdsBack = false;
  hasPart = true;
  hasQuorum = true;
  isDiskStalled = false;
  transferred: (NodeId | undefined)[] = [];
  readonly changes: ConfigurationChange[] = [];
  readonly progress = new Map<NodeId, MemberProgress>();
  readonly addresses = new Map<NodeId, MemberAddress>();
  readonly instances = new Map<NodeId, string>();
  readonly levels = { current: 1, verdict: () => ({ type: 'highest' }) as const, raise: () => true };
  readonly electionTimeoutMs = 500;
  readonly clock: FakeClock;

  constructor(clock: FakeClock) {
    this.clock = clock;
    for (const name of ['n2', 'n3']) this.heard(name, this.lastIndex);
  }

  heard(name: string, matchIndex: number, state: MemberProgress['state'] = 'replicate'): void {
    this.progress.set(node(name), { matchIndex, state, lastHeardMs: this.clock.nowMs() } as MemberProgress);
    this.instances.set(node(name), `instance of ${name}`);
  }

  condition = (): NodeCondition => (this.hasPart ? 'serving' : 'joining');
  addressOf = (name: NodeId): MemberAddress | undefined => this.addresses.get(name);
  instanceOf = (name: NodeId): string | undefined => this.instances.get(name);
  isReadmitted = (): boolean => false;
  progressOf = (name: NodeId): MemberProgress | undefined => this.progress.get(name);
  isConfigurationConfirmed = (): boolean => this.isConfirmed;
  peerAddressOf = (name: NodeId): string | undefined => this.addresses.get(name)?.peer ?? `${name}:7201`;
  advertisedBy = (name: NodeId): string => `${name}:7201`;
  clientAddressOf = (): string | undefined => undefined;
  read = (pending: { answer(): void }): void => (this.hasQuorum ? pending.answer() : undefined);
  makeSnapshot = (): void => {};

  transferLeadership(to: NodeId | undefined): void {
    this.transferred.push(to);
  }

  status(): RaftStatus {
    const configuration = {
      voters: this.voters,
      outgoing: [],
      learners: this.learners,
      learnersNext: [],
      autoLeave: false,
    };
    const { role, leader, lastIndex } = this;
    return {
      role,
      leader,
      lastIndex,
      configuration,
      isReady: role === 'leader',
      term: 3,
      transferringTo: undefined,
    } as never;
  }

  proposeConfiguration(changes: readonly ConfigurationChange[]): ProposeResult {
    if (this.answers !== 'accepted') return { type: 'refused', reason: 'change-pending', leader: this.self };
    this.changes.push(...changes);
    if (!this.holdsBack) this.commit();
    return { type: 'accepted', firstIndex: 1, term: 3 } as never;
  }

  commit(): void {
    for (const { type, node: name } of this.changes.splice(0)) {
      this.voters = this.voters.filter((voter) => voter !== name);
      this.learners = this.learners.filter((learner) => learner !== name);
      if (type === 'add-voter') this.voters.push(name);
      if (type === 'add-learner') this.learners.push(name);
    }
  }

  proposeAddress(name: NodeId, address: MemberAddress): ProposeResult {
    this.addresses.set(name, address);
    return { type: 'accepted', firstIndex: 2, term: 3 } as never;
  }
}

let clock: FakeClock;
let cluster: FakeCluster;
let sent: { readonly to: NodeId; readonly payload: AppPayload }[];
let operations: Operations;

beforeEach(() => {
  clock = new FakeClock();
  cluster = new FakeCluster(clock);
  sent = [];
  operations = new Operations({
    clock,
    cluster: {
      ...{ self: cluster.self, clock, electionTimeoutMs: cluster.electionTimeoutMs, levels: cluster.levels },
      ...{ driver: cluster, addresses: cluster, read: cluster.read },
    },
    peers: {
      sendApp: (to, payload) => {
        sent.push({ to, payload });
        return true;
      },
    },
    backups: { request: () => undefined },
  });
});

function ask(op: string, args: Readonly<Record<string, unknown>> = {}) {
  const box = { value: undefined as AdminAnswer | undefined, isClosed: false };
  operations.request(op, args, box, (answer) => {
    box.value = answer;
  });
  return box;
}

describe('admin operations on the leader', () => {
  test('adding a member makes it a learner and puts its address into the log', () => {
    const answer = ask('member-add', { name: 'n4', peer: 'host4:7201' });
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true, role: 'learner', already: false });
    expect(cluster.learners).toEqual(['n4']);
    expect(cluster.addressOf(node('n4'))).toEqual({ peer: 'host4:7201', client: undefined, isGiven: true });
    expect(ask('member-add', { name: 'n4', peer: 'host4:7201' }).value).toMatchObject({ ok: true, already: true });
  });

  test('a leader that no quorum confirms lists no members, because a backup would take its last index', () => {
    cluster.hasQuorum = false;
    const answer = ask('member-list');
    clock.advance(1000);
    expect([answer.value, sent]).toEqual([undefined, []]);
    Object.assign(cluster, { role: 'follower', leader: node('n2') });
    clock.advance(100);
    expect(sent).toMatchObject([{ to: 'n2', payload: { type: 'admin' } }]);
  });

  test('adding a moved member records its address as given, also if the member has advertised it before', () => {
    cluster.addresses.set(node('n2'), { peer: 'moved:7201', client: undefined, isGiven: false });
    const answer = ask('member-add', { name: 'n2', peer: 'moved:7201' });
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true, role: 'voter' });
    expect(cluster.addressOf(node('n2'))).toMatchObject({ peer: 'moved:7201', isGiven: true });
  });

  test.each([
    ['member-add', { name: 'n4' }, 'no-address'],
    ['member-add', { name: 'n4', peer: 'n2:7201' }, 'address-taken'],
    ['member-add', { name: 'n3', peer: 'n2:7201' }, 'address-taken'],
    ['member-add', { name: 'n 4', peer: 'host4:7201' }, 'invalid'],
    ['member-add', { name: 'n4', peer: 'host4' }, 'invalid'],
    ['member-add', { name: 'n4', peer: 'host4:72010' }, 'invalid'],
    ['member-add', { name: 'n4', peer: 'host4:7201', client: 'host4:7101' }, 'invalid'],
    ['member-add', { name: 'n4', peer: 'host4:7201', client: 'ws://[host4:7101' }, 'invalid'],
    ['member-promote', { name: 'n9' }, 'unknown-member'],
    ['member-remove', { name: 'n9' }, 'unknown-member'],
    ['member-remove', {}, 'invalid'],
    ['transfer-leader', { name: 'n9' }, 'unknown-member'],
    ['member-dance', { name: 'n2' }, 'unknown-operation'],
  ])(
    'the leader immediately rejects the invalid admin operation %s with the arguments %j, gives the reason %s, and changes no voter',
    (op, args, reason) => {
      const { value } = ask(op, args);
      expect(value).toMatchObject({ ok: false, reason });
      expect(cluster.voters).toEqual(['n1', 'n2', 'n3']);
    },
  );

  test("the leader retries a voter's address change that Raft rejected as overloaded, and does not demote the voter", () => {
    const accepts = cluster.proposeAddress.bind(cluster);
    cluster.proposeAddress = () => ({ type: 'refused', reason: 'overloaded', leader: cluster.self });
    const answer = ask('member-add', { name: 'n2', peer: 'elsewhere:7201' });
    clock.advance(100);
    expect([answer.value, cluster.voters]).toEqual([undefined, ['n1', 'n2', 'n3']]);
    cluster.proposeAddress = accepts;
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true, role: 'voter', peer: 'elsewhere:7201' });
    expect(cluster.peerAddressOf(node('n2'))).toBe('elsewhere:7201');
  });

  test('adding an existing member again updates its client address even if its peer address is unchanged', () => {
    cluster.addresses.set(node('n2'), { peer: 'n2:7201', client: 'ws://n2:7101', isGiven: true });
    const answer = ask('member-add', { name: 'n2', peer: 'n2:7201', client: 'ws://elsewhere:7101' });
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true });
    expect(cluster.addressOf(node('n2'))?.client).toBe('ws://elsewhere:7101');
  });

  test('the leader refuses to add a member whose address is longer than 1024 characters', () => {
    for (const address of [{ peer: `${'x'.repeat(1024)}:1` }, { peer: 'host4:7201', client: 'x'.repeat(1025) }]) {
      expect(ask('member-add', { name: 'n4', ...address }).value).toMatchObject({ ok: false, reason: 'invalid' });
    }
    expect(cluster.learners).toEqual([]);
  });

  test('a learner cannot be promoted before its data directory is registered (guarantees 1 and 9)', () => {
    cluster.learners = [node('n4')];
    cluster.heard('n4', cluster.lastIndex);
    cluster.instances.delete(node('n4'));
    expect(ask('member-promote', { name: 'n4' }).value).toMatchObject({ ok: false, reason: 'not-connected' });
  });

  test('a learner can be promoted only when it lags by at most 2,000 entries', () => {
    cluster.learners = [node('n4')];
    expect(ask('member-promote', { name: 'n4' }).value).toMatchObject({ ok: false, reason: 'not-connected' });
    cluster.heard('n4', 5000, 'snapshot');
    expect(ask('member-promote', { name: 'n4' }).value).toMatchObject({
      ok: false,
      reason: 'not-caught-up',
      progress: 0.5,
    });
    cluster.heard('n4', 7999);
    expect(ask('member-promote', { name: 'n4' }).value).toMatchObject({ reason: 'not-caught-up', lag: 2001 });
    cluster.heard('n4', 8000);
    const answer = ask('member-promote', { name: 'n4' });
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true, role: 'voter' });
    expect(cluster.voters).toContain('n4');
  });

  test('removing a member is refused without --force if the remaining reachable voters would not be a majority', () => {
    clock.advance(5000);
    cluster.heard('n2', cluster.lastIndex);
    // n3 is unreachable, so only one of the two remaining voters would be available.
    expect(ask('member-remove', { name: 'n2' }).value).toMatchObject({
      ...{ reason: 'quorum-at-risk', missing: ['n3'] },
      message: expect.stringContaining('remove them first (lockd member remove n3)') as string,
    });
    const forced = ask('member-remove', { name: 'n2', force: true });
    clock.advance(100);
    expect(forced.value).toMatchObject({ ok: true });
  });

  test("a new leader waits for its followers' first responses before it refuses a removal as a risk to the quorum", () => {
    cluster.heard('n2', cluster.lastIndex);
    cluster.heard('n3', 0, 'probe');
    const answer = ask('member-remove', { name: 'n2' });
    clock.advance(50);
    expect(answer.value).toBeUndefined();
    cluster.heard('n3', cluster.lastIndex);
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true });
    // The leader waits only for a limited time for a follower that never responds.
    cluster.voters = ['n1', 'n2', 'n3'].map(node);
    cluster.heard('n3', 0, 'probe');
    const refusal = ask('member-remove', { name: 'n2' });
    clock.advance(600);
    expect(refusal.value).toMatchObject({ reason: 'quorum-at-risk', missing: ['n3'] });
  });

  test('an unreachable voter can be removed without force', () => {
    clock.advance(5000);
    cluster.heard('n2', cluster.lastIndex);
    const answer = ask('member-remove', { name: 'n3' });
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true, name: 'n3', voters: ['n1', 'n2'] });
  });

  test('the only voter cannot be removed', () => {
    cluster.voters = [node('n1')];
    expect(ask('member-remove', { name: 'n1' }).value).toMatchObject({ reason: 'last-voter' });
  });

  test('the leader answers a member removal only when the new configuration is known to a quorum, not when it is merely applied', () => {
    cluster.isConfirmed = false;
    const answer = ask('member-remove', { name: 'n3' });
    clock.advance(1000);
    expect(answer.value).toBeUndefined();
    cluster.isConfirmed = true;
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true });
  });

  test('a repeated removal also waits until a quorum knows the new configuration', () => {
    cluster.voters = [node('n1'), node('n2')];
    cluster.isConfirmed = false;
    const answer = ask('member-remove', { name: 'n3', repeated: true });
    clock.advance(1000);
    expect(answer.value).toBeUndefined();
    cluster.isConfirmed = true;
    clock.advance(100);
    expect(answer.value).toMatchObject({ ok: true });
  });

  test('a leader that is asked to remove itself transfers leadership, and forwards the request to the new leader', () => {
    const answer = ask('member-remove', { name: 'n1' });
    clock.advance(50);
    expect(cluster.transferred.length).toBeGreaterThan(0);
    expect(cluster.voters).toContain('n1');
    cluster.role = 'follower';
    cluster.leader = node('n2');
    clock.advance(50);
    expect(answer.value).toBeUndefined();
    const [asked] = sent;
    expect(asked?.to).toBe('n2');
    const request: unknown = asked?.payload.type === 'admin' ? JSON.parse(asked.payload.json) : undefined;
    expect(request).toMatchObject({ op: 'member-remove', args: { name: 'n1', repeated: true } });
  });

  test('a membership change waits while another one is pending, and fails with `change-pending` at the timeout', () => {
    cluster.answers = 'change-pending';
    const answer = ask('member-add', { name: 'n4', peer: 'host4:7201' });
    clock.advance(14_000);
    expect(answer.value).toBeUndefined();
    clock.advance(2000);
    expect(answer.value).toMatchObject({ ok: false, reason: 'change-pending' });
  });

  test('a membership change that is appended but not committed in time is reported with an unknown outcome', () => {
    cluster.holdsBack = true;
    const answer = ask('member-remove', { name: 'n3' });
    clock.advance(16_000);
    expect(answer.value).toMatchObject({ ok: false, reason: 'unknown' });
  });

  test("a leadership transfer request is answered with the new leader's name once that leader is known", () => {
    const answer = ask('transfer-leader', { name: 'n2' });
    expect(cluster.transferred).toEqual(['n2']);
    cluster.role = 'follower';
    cluster.leader = undefined;
    clock.advance(50);
    expect(answer.value).toBeUndefined();
    cluster.leader = node('n2');
    clock.advance(50);
    expect(answer.value).toMatchObject({ ok: true, leader: 'n2', from: 'n1' });
  });

  test('a leadership transfer that does not complete is reported as failed', () => {
    const answer = ask('transfer-leader', { name: 'n2' });
    clock.advance(1000);
    expect(answer.value).toMatchObject({ ok: false, reason: 'transfer-failed' });
  });

  test.each(['frobnicate', 'constructor', 'toString', '__proto__'])(
    'the leader rejects the unknown admin operation %s',
    (op) => {
      expect(ask(op, { name: 'n2' }).value).toMatchObject({ ok: false, reason: 'unknown-operation' });
    },
  );

  test("the member list shows a learner's replication progress and lag", () => {
    cluster.learners = [node('n4')];
    cluster.heard('n4', 2500, 'snapshot');
    const { value } = ask('member-list');
    expect(value).toMatchObject({ ok: true, leader: 'n1' });
    const members = value?.['members'] as readonly { name: string }[];
    expect(members.find(({ name }) => name === 'n4')).toMatchObject({ role: 'learner', progress: 0.25, lag: 7500 });
  });

  test("a member's replication progress and lag count from the log's first entry, even if that has a 16-digit index", () => {
    const baseIndex = 1_798_168_695_488_611;
    cluster.lastIndex = baseIndex + 2000;
    cluster.progress.set(node('n2'), { matchIndex: baseIndex + 500, baseIndex } as MemberProgress);
    cluster.progress.set(node('n3'), { matchIndex: 0, baseIndex } as MemberProgress);
    expect(ask('member-list').value?.['members']).toMatchObject([
      { progress: 1, lag: 0 },
      { progress: 0.25, lag: 1500 },
      { progress: 0, lag: 2000 },
    ]);
  });

  test("a voter with a stalled disk is listed as stalled, cannot receive leadership, and does not count in a removal's quorum check", () => {
    cluster.progress.set(node('n2'), { ...cluster.progressOf(node('n2')), stalledMs: 2000 } as MemberProgress);
    expect(ask('member-list').value?.['members']).toMatchObject(
      [false, true, false].map((isStalled) => ({ isStalled })),
    );
    expect(ask('transfer-leader', { name: 'n2' }).value).toMatchObject({ ok: false, reason: 'not-caught-up' });
    expect(ask('member-remove', { name: 'n3' }).value).toMatchObject({ reason: 'quorum-at-risk', missing: ['n2'] });
  });

  test("a leader with a stalled disk is listed as stalled, and does not count in a removal's quorum check", () => {
    cluster.isDiskStalled = true;
    expect(ask('member-list').value?.['members']).toMatchObject(
      [true, false, false].map((isStalled) => ({ isStalled })),
    );
    expect(ask('member-remove', { name: 'n3' }).value).toMatchObject({ reason: 'quorum-at-risk', missing: ['n1'] });
  });
});

describe('admin operations on a follower', () => {
  beforeEach(() => {
    cluster.role = 'follower';
    cluster.leader = node('n2');
  });

  function idOf(position: number): number {
    const payload = sent[position]?.payload;
    if (payload?.type !== 'admin') throw new Error('nothing was asked');
    return payload.id;
  }

  test('a follower forwards an admin request to the leader, and relays the response', () => {
    const answer = ask('member-list');
    expect(sent[0]).toMatchObject({ to: 'n2', payload: { type: 'admin' } });
    operations.onPayload(node('n2'), { type: 'admin-answer', id: idOf(0), json: '{"ok":true,"leader":"n2"}' });
    expect(answer.value).toEqual({ ok: true, leader: 'n2' });
  });

  test('a follower drops unknown arguments of an admin request before it forwards the request to the leader', () => {
    let deep: unknown[] = [];
    for (let depth = 0; depth < 100_000; depth++) deep = [deep];
    ask('member-remove', { name: 'n3', force: true, deep, peer: deep });
    const payload = sent[0]?.payload as Extract<AppPayload, { readonly type: 'admin' }>;
    expect(JSON.parse(payload.json)).toEqual({
      op: 'member-remove',
      args: { name: 'n3', force: true, repeated: false },
    });
  });

  test('a follower forwards an admin request to the next leader if its connection to the first leader fails', () => {
    const answer = ask('member-remove', { name: 'n3' });
    operations.onPeerDown(node('n2'));
    cluster.leader = node('n3');
    clock.advance(50);
    expect(sent[1]).toMatchObject({ to: 'n3' });
    operations.onPayload(node('n3'), { type: 'admin-answer', id: idOf(1), json: '{"ok":true}' });
    expect(answer.value).toEqual({ ok: true });
  });

  test('a request whose client has left is not forwarded again, and its outcome is unknown', () => {
    const request = ask('member-remove', { name: 'n3' });
    request.isClosed = true;
    clock.advance(50);
    expect(request.value).toBeUndefined();
    operations.onPeerDown(node('n2'));
    cluster.leader = node('n3');
    clock.advance(50);
    expect([sent.length, request.value]).toMatchObject([1, { ok: false, reason: 'unknown' }]);
  });

  test('a request whose client has left while there was no leader is never forwarded', () => {
    cluster.leader = undefined;
    const request = ask('member-remove', { name: 'n3' });
    request.isClosed = true;
    cluster.leader = node('n2');
    clock.advance(50);
    expect([sent, request.value]).toMatchObject([[], { ok: false, reason: 'no-leader' }]);
  });

  test('a follower that receives a forwarded admin request tells the sender to retry with the leader', () => {
    operations.onPayload(node('n3'), { type: 'admin', id: 7, json: '{"op":"member-list","args":{}}' });
    expect(sent).toEqual([{ to: 'n3', payload: { type: 'admin-answer', id: 7, json: '{"askLeader":true}' } }]);
  });

  test('an admin request fails with `no-leader` at the timeout if there is no leader, and at once if the node is not serving', () => {
    cluster.leader = undefined;
    const answer = ask('member-list');
    clock.advance(16_000);
    expect(answer.value).toMatchObject({ ok: false, reason: 'no-leader' });
    cluster.hasPart = false;
    expect(ask('member-list').value).toMatchObject({ ok: false, reason: 'no-leader' });
  });

  test('a node drops malformed admin messages from a peer, and rejects more than 64 concurrent admin requests', () => {
    for (const json of ['{', 'null', '1', '[]', '{"op":1}', '['.repeat(100_000)])
      operations.onPayload(node('n2'), { type: 'admin', id: 1, json });
    operations.onPayload(node('n2'), { type: 'admin-answer', id: 99, json: '{"ok":true}' });
    expect(sent).toEqual([]);
    for (let count = 0; count < 64; count++) ask('member-list');
    expect(ask('member-list').value).toMatchObject({ ok: false, reason: 'busy' });
  });
});
