/** A data directory counts under its name only from its own admission until its successor's registration. */
import { assert, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ConfigurationChange } from '../../src/core/configuration.ts';
import { type LogIndex, nodeId, type ReadRound, type Term } from '../../src/core/ids.ts';
import type { Message } from '../../src/core/message.ts';
import { LogStore } from '../../src/log/log-store.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import type { PeerIdentity } from '../../src/node/transport.ts';
import { Cluster, type Member } from './cluster.ts';
import { IDS, propose, type TestNode } from './harness.ts';

const FIRST_INDEX = 1000;

/** A cluster whose log begins with a snapshot, as in production. That snapshot registers no directory. */
class Site extends Cluster {
  constructor(options?: Partial<DriverOptions>) {
    const firstIndex = () => ({ index: FIRST_INDEX });
    super({ firstIndex, initialCluster: [], seeds: IDS, ...options }, { syncDelayMs: () => 1 });
  }

  node(id: string): TestNode {
    return this.members.get(id)!.node!;
  }

  identity(id: string): PeerIdentity {
    return this.node(id).driver.identity()!;
  }

  get leaders(): string[] {
    return this.nodes.filter(({ driver }) => driver.status().role === 'leader').map(({ id }) => id);
  }

  /** `neverRegistered` is a founder that stops before the first election. Afterwards, n1 leads. */
  async found(founders: readonly string[], neverRegistered?: string): Promise<void> {
    this.network.filter = (_from, _to, { kind }) => kind === 'probe';
    for (const id of founders) await this.startEmpty(id, { initialCluster: founders.map(nodeId) });
    await this.clock.advanceUntil(() => this.nodes.every(({ driver }) => driver.status().lastIndex > 0), 5000);
    if (neverRegistered !== undefined) this.end(neverRegistered, 'kill');
    this.network.filter = () => true;
    await this.lead('n1');
  }

  async startEmpty(id: string, options?: Partial<DriverOptions>): Promise<void> {
    this.emptyDisk(id);
    await this.start(id, options);
  }

  async lead(id: string): Promise<void> {
    (await this.leader()).driver.transferLeadership(nodeId(id));
    await this.clock.advance(1000);
    assert.deepEqual(this.leaders, [id]);
  }

  async change(type: ConfigurationChange['type'], id: string): Promise<void> {
    const { driver } = await this.leader();
    assert.equal(driver.proposeConfiguration([{ type, node: nodeId(id) }]).type, 'accepted');
    await this.clock.advance(500);
  }

  async admit(id: string): Promise<void> {
    await this.startEmpty(id);
    await this.change('add-learner', id);
    assert.equal(this.node(id).driver.condition(), 'serving');
  }

  async grow(...ids: string[]): Promise<void> {
    for (const id of ids) {
      await this.admit(id);
      await this.change('add-voter', id);
    }
  }

  /** Stops and removes a member, and returns its old machine. */
  async remove(id: string): Promise<Member> {
    this.end(id, 'kill');
    await this.change('remove', id);
    return this.members.get(id)!;
  }

  async restart(id: string, machine = this.members.get(id)!): Promise<void> {
    this.end(id, 'kill');
    this.members.set(id, machine);
    await this.start(id);
  }

  /** Cuts these nodes off from all others, and ends all other message loss. */
  isolate(...ids: string[]): void {
    const others = [...this.members.keys()].filter((id) => !ids.includes(id));
    for (const id of ids) for (const other of others) this.network.cut(nodeId(id), nodeId(other));
    this.network.filter = () => true;
  }

  /** These nodes get the initial snapshot, but no entries. */
  withholdEntries(...ids: string[]): void {
    this.network.filter = (_from, to, payload) => {
      if (!ids.includes(to) || payload.kind !== 'raft' || payload.message.type !== 'append-request') return true;
      return (this.members.get(to)?.node?.driver.status().lastIndex ?? 0) < FIRST_INDEX;
    };
  }

  /** Drops all Raft messages from now on, and collects those that `id` sends. */
  intercept(id: string): Message[] {
    const sent: Message[] = [];
    this.network.filter = (from, _to, payload) => {
      if (from === id && payload.kind === 'raft') sent.push(payload.message);
      return payload.kind !== 'raft';
    };
    return sent;
  }

  /** Whether `id` is the leader at any moment of the next five seconds. */
  async everLeads(id: string): Promise<boolean> {
    await this.clock.advanceUntil(() => this.leaders.includes(id), 5000);
    return this.leaders.includes(id);
  }

  /** A handshake of a directory named `from`. Returns whether `to` accepts it. */
  connect(from: string, identity: PeerIdentity, to: string): boolean {
    return this.node(to).driver.handler.onPeerIdentity(nodeId(from), identity).accept;
  }
}

/** A former directory of this cluster that no log has registered. */
function unregistered(site: Site): PeerIdentity {
  return { instanceId: 'unregistered', incarnation: 1, clusterId: site.identity('n2').clusterId };
}

describe('before its admission', () => {
  test.each(['is cut off', 'restarts'])(
    'the successor of a sole founder does not elect itself if it %s with only the initial snapshot (guarantees 1 and 2)',
    async (fault) => {
      const site = new Site();
      await site.found(['n1']);
      await site.grow('n2', 'n3');
      propose(site.node('n1'), 'granted');
      await site.lead('n3');
      await site.remove('n1');
      site.withholdEntries('n1');
      await site.admit('n1');
      expect(site.node('n1').driver.status().configuration.voters).toEqual(['n1']);
      site.isolate('n1');
      if (fault === 'restarts') await site.restart('n1');
      expect(await site.everLeads('n1')).toBe(false);

      site.network.heal();
      await site.clock.advance(2000);
      await site.change('add-voter', 'n1');
      await site.lead('n1');
      expect(site.node('n1').machine.texts).toEqual(['granted']);
    },
  );

  test.each(['keeps running', 'restarts'])(
    'a newcomer that %s does not vote for a founder whose log predates the replacement (guarantees 1 and 2)',
    async (fault) => {
      const site = new Site();
      await site.found(IDS, 'n3');
      await site.grow('n4', 'n5');
      await site.remove('n2');
      site.withholdEntries('n2');
      await site.admit('n2');
      site.isolate('n2', 'n3');
      if (fault === 'restarts') await site.restart('n2');
      await site.start('n3');
      expect(await site.everLeads('n3')).toBe(false);
      expect(site.leaders).toEqual(['n1']);
    },
  );

  test("a newcomer that has only the first entry of its admission's term does not campaign (guarantees 1 and 2)", async () => {
    const site = new Site({ raft: { maxAppendBytes: 1, maxInflightMessages: 1 } });
    await site.found(IDS, 'n2');
    await site.grow('n4', 'n5');
    await site.remove('n3');
    site.network.filter = (_from, to, payload) =>
      to !== 'n3' ||
      payload.kind !== 'raft' ||
      payload.message.type !== 'append-request' ||
      payload.message.previousIndex !== FIRST_INDEX + 1;
    await site.admit('n3');
    const { driver } = site.node('n3');
    expect([driver.status().lastIndex, driver.lastTerm()]).toEqual([
      FIRST_INDEX + 1,
      site.node('n1').driver.lastTerm(),
    ]);
    site.isolate('n2', 'n3');
    await site.start('n2');
    expect(await site.everLeads('n3')).toBe(false);
  });

  test('a newcomer refuses a leader of a term before its admission', async () => {
    const site = new Site();
    await site.found(IDS);
    const { term } = site.node('n1').driver.status();
    await site.lead('n2');
    await site.remove('n3');
    site.network.filter = (_from, to, { kind }) => to !== 'n3' || kind === 'probe';
    await site.admit('n3');
    const sent = site.intercept('n3');
    const envelope = { from: nodeId('n1'), to: nodeId('n3'), term };
    site
      .node('n3')
      .driver.handler.onMessage({ type: 'heartbeat', ...envelope, commitIndex: 0 as LogIndex, round: 1 as ReadRound });
    await site.clock.advance(50);
    expect(sent).toMatchObject([{ type: 'append-response', success: false, term: term + 1 }]);
  });

  test('an empty directory does not vote under the name of a voter (guarantees 1 and 9)', async () => {
    const site = new Site();
    await site.found(IDS);
    site.end('n1', 'kill');
    site.end('n2', 'kill');
    await site.startEmpty('n2');
    await site.restart('n3');
    expect(await site.everLeads('n3')).toBe(false);
    expect(site.node('n2').driver.condition()).toBe('joining');
  });

  test('a leader does not admit a directory before it has applied the registration (guarantees 1 and 2)', async () => {
    const site = new Site();
    await site.found(IDS);
    await site.remove('n3');
    await site.change('add-learner', 'n3');
    site.network.filter = (_from, to, payload) =>
      to !== 'n2' || payload.kind !== 'raft' || payload.message.type !== 'append-request';
    await site.startEmpty('n3');
    await site.clock.advance(2000);
    expect([site.leaders, site.node('n3').driver.condition()]).toEqual([['n1'], 'joining']);
    site.network.filter = () => true;
    await site.clock.advance(2000);
    expect(site.node('n3').driver.condition()).toBe('serving');
  });

  test('a new leader admits no directory before it has committed in its term (guarantees 1 and 2)', async () => {
    const site = new Site();
    await site.found(IDS);
    await site.remove('n3');
    site.network.filter = (_from, to) => to !== 'n3';
    await site.startEmpty('n3');
    await site.change('add-learner', 'n3');
    expect(site.node('n2').driver.instanceOf(nodeId('n3'))).toBe(site.identity('n3').instanceId);
    site.node('n1').driver.transferLeadership(nodeId('n2'));
    site.network.filter = (from, to, payload) =>
      to === 'n3'
        ? from === 'n2'
        : from !== 'n2' || payload.kind !== 'raft' || payload.message.type !== 'append-request';
    await site.clock.advance(2000);
    expect([site.leaders, site.node('n3').driver.condition()]).toEqual([['n2'], 'joining']);
  });

  test('a newcomer without entries votes for the leader that has promoted it', async () => {
    const site = new Site();
    await site.found(['n1']);
    site.withholdEntries('n2');
    await site.grow('n2');
    for (const id of ['n1', 'n2']) await site.restart(id);
    expect(await site.everLeads('n1')).toBe(true);
  });

  test('a newcomer whose storage does not keep the admission restarts, catches up and leads', async () => {
    const persist = Reflect.get(LogStore.prototype, 'persist');
    const spy = vi.spyOn(LogStore.prototype, 'persist').mockImplementation(function (this: LogStore, duty) {
      if (duty.hardState === undefined) return persist.call(this, duty);
      const { term, votedFor, commitIndex } = duty.hardState;
      return persist.call(this, { ...duty, hardState: { term, votedFor, commitIndex } });
    });
    onTestFinished(() => spy.mockRestore());
    const site = new Site();
    await site.found(['n1']);
    propose(site.node('n1'), 'granted');
    await site.admit('n2');
    await site.restart('n2');
    await site.change('add-voter', 'n2');
    await site.lead('n2');
    expect(site.node('n2').machine.texts).toEqual(['granted']);
  });

  test('a late founder votes for a candidate that lacks uncommitted entries of the admitting leader', async () => {
    const site = new Site();
    for (const id of ['n1', 'n2']) await site.start(id, { initialCluster: IDS, found: true });
    await site.leader(10_000);
    await site.lead('n1');
    site.network.filter = (_from, to) => to !== 'n3';
    await site.start('n3', { initialCluster: IDS });
    await site.clock.advance(500);
    site.intercept('n1');
    propose(site.node('n1'), 'uncommitted');
    await site.clock.advance(250);
    expect(site.node('n3').driver.condition()).toBe('serving');
    site.isolate('n1');
    expect(await site.everLeads('n2')).toBe(true);
  });
});

describe("after its successor's registration", () => {
  test.each(['before', 'after'])(
    'a leader does not count the acknowledgements of a directory that it last met %s the removal (guarantee 9)',
    async (when) => {
      const site = new Site();
      await site.found(['n1', 'n2', 'n3', 'n4', 'n5']);
      // n2 misses the replacement, and never has a handshake with the successor.
      site.network.cut(nodeId('n2'), nodeId('n3'));
      site.network.filter = (from, to) => when === 'after' || (from !== 'n2' && to !== 'n2');
      await site.remove('n3');
      if (when === 'after') expect(site.connect('n3', unregistered(site), 'n2')).toBe(true);
      await site.grow('n3');
      site.network.filter = () => true;
      await site.clock.advance(1000);
      await site.lead('n2');
      site.isolate('n2', 'n4');

      const leader = site.node('n2');
      propose(leader, 'on two of five');
      await site.clock.advance(50);
      const { term, lastIndex } = leader.driver.status();
      const acknowledge = async (): Promise<string[]> => {
        const position = { matchIndex: lastIndex, hintIndex: lastIndex, hintTerm: term };
        leader.driver.handler.onMessage({
          type: 'append-response',
          from: nodeId('n3'),
          to: leader.id,
          term,
          success: true,
          ...position,
        });
        await site.clock.advance(50);
        return leader.machine.texts;
      };
      expect(await acknowledge()).toEqual([]);
      site.connect('n3', site.identity('n3'), 'n2');
      expect(await acknowledge()).toEqual(['on two of five']);
    },
  );

  test('a member that learns of a replacement from a snapshot knows the successor (guarantee 9)', async () => {
    const site = new Site({ snapshotMinRecords: 8, snapshotRatio: 0, keepLogRecords: 0 });
    await site.found(['n1', 'n2', 'n3', 'n4', 'n5']);
    site.network.filter = (from, to) => from !== 'n2' && to !== 'n2';
    await site.remove('n3');
    await site.grow('n3');
    for (let count = 0; count < 40; count++) {
      propose(site.node('n1'), 'granted');
      await site.clock.advance(50);
    }
    const { driver } = site.node('n2');
    expect(site.node('n1').driver.progressOf(nodeId('n2'))?.baseIndex).toBeGreaterThan(driver.status().lastIndex);
    site.network.filter = () => true;
    await site.clock.advance(3000);
    expect(driver.instanceOf(nodeId('n3'))).toBe(site.identity('n3').instanceId);
  });

  test("a predecessor's refusals do not keep a leader without a quorum in office", async () => {
    const site = new Site();
    await site.found(IDS);
    site.network.cut(nodeId('n2'), nodeId('n3'));
    await site.remove('n3');
    await site.grow('n3');
    await site.lead('n2');
    site.isolate('n2');
    const { driver, id } = site.node('n2');
    const { term, lastIndex } = driver.status();
    const position = { matchIndex: lastIndex, hintIndex: lastIndex, hintTerm: term };
    for (let sent = 0; sent < 20; sent++) {
      driver.handler.onMessage({
        type: 'append-response',
        from: nodeId('n3'),
        to: id,
        term,
        success: false,
        ...position,
      });
      await site.clock.advance(100);
    }
    expect(site.leaders).not.toContain('n2');
  });

  test("a predecessor's vote does not count if the successor connects before the next turn", async () => {
    const site = new Site();
    await site.found(IDS);
    const sent = site.intercept('n2');
    await site.clock.advanceUntil(() => sent.some(({ type }) => type === 'vote-request'), 5000);
    const { driver, id } = site.node('n2');
    const roleAfterVoteOf = async (voter: PeerIdentity): Promise<string> => {
      expect(site.connect('n3', voter, id)).toBe(true);
      const { term } = sent.at(-1)!;
      driver.handler.onMessage({
        type: 'vote-response',
        from: nodeId('n3'),
        to: id,
        term,
        preVote: true,
        granted: true,
      });
      site.connect('n3', site.identity('n3'), id);
      await site.clock.advance(1);
      return driver.status().role;
    };
    expect(await roleAfterVoteOf(unregistered(site))).toBe('pre-candidate');
    expect(await roleAfterVoteOf(site.identity('n3'))).toBe('candidate');
  });

  test('a founder that was succeeded without a removal cannot elect a node that has not applied the registration', async () => {
    const site = new Site();
    await site.found(IDS, 'n3');
    const old = site.members.get('n3')!;
    // After these restarts, no node remembers the first directory of n3.
    for (const id of ['n1', 'n2']) await site.restart(id);
    await site.lead('n1');
    await site.startEmpty('n3');
    await site.clock.advance(1000);
    expect(site.node('n1').driver.instanceOf(nodeId('n3'))).toBe(site.identity('n3').instanceId);
    site.end('n2', 'kill');
    propose(site.node('n1'), 'granted');
    await site.clock.advance(100);
    expect(site.node('n1').machine.texts).toEqual(['granted']);

    site.isolate('n1');
    await site.restart('n3', old);
    await site.start('n2');
    expect(await site.everLeads('n2')).toBe(false);
  });
});

describe('two directories that connect under one name', () => {
  /** n2 has lost its leader, so it accepts both directories of n3. */
  async function leaderless() {
    const site = new Site();
    await site.found(IDS);
    const sent = site.intercept('n2');
    await site.clock.advance(2000);
    const { term, lastIndex } = site.node('n2').driver.status();
    const requestVote = (candidate: PeerIdentity): void => {
      expect(site.connect('n3', candidate, 'n2')).toBe(true);
      const envelope = { from: nodeId('n3'), to: nodeId('n2'), term: (term + 1) as Term };
      const log = { lastLogIndex: lastIndex, lastLogTerm: term };
      site
        .node('n2')
        .driver.handler.onMessage({ type: 'vote-request', ...envelope, ...log, preVote: false, transfer: false });
    };
    const votes = async (): Promise<number> => {
      await site.clock.advance(50);
      return sent.filter((message) => message.type === 'vote-response' && message.granted).length;
    };
    return { site, requestVote, votes };
  }

  test.each(['keeps running', 'restarts'])('a node that %s votes for only one of them in a term', async (fault) => {
    const { site, requestVote, votes } = await leaderless();
    requestVote(site.identity('n3'));
    expect(await votes()).toBe(1);
    if (fault === 'restarts') await site.restart('n2');
    requestVote(unregistered(site));
    expect(await votes()).toBe(1);
  });

  test('a vote is not sent to a directory that has taken over the link since the request', async () => {
    const { site, requestVote, votes } = await leaderless();
    requestVote(site.identity('n3'));
    expect(site.connect('n3', unregistered(site), 'n2')).toBe(true);
    expect(await votes()).toBe(0);
  });

  test("a follower does not let its leader's predecessor take over the link", async () => {
    const site = new Site();
    await site.found(IDS);
    expect(site.connect('n1', unregistered(site), 'n2')).toBe(false);
    expect(site.connect('n1', site.identity('n1'), 'n2')).toBe(true);
  });

  test.each(['newcomer', 'founder'])(
    "a lagging %s accepts its leader after it has met that leader's predecessor",
    async (kind) => {
      const site = new Site();
      await site.found(IDS, 'n3');
      if (kind === 'newcomer') {
        await site.remove('n3');
        site.withholdEntries('n3');
        await site.admit('n3');
      }
      site.isolate('n3');
      await site.restart('n3');
      expect(site.connect('n1', unregistered(site), 'n3')).toBe(true);
      expect(site.connect('n1', site.identity('n1'), 'n3')).toBe(true);
    },
  );
});
