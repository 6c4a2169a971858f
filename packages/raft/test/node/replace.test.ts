/** Tests replacing a member whose disk is lost, as `lockd member replace` does it, with a crash at each step. */
import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../src/core/ids.ts';
import { isMember, membersOf } from '../../src/core/membership.ts';
import { StorageError } from '../../src/log/storage-error.ts';
import { Cluster } from './cluster.ts';
import { IDS, leaderOf, propose, type TestNode } from './harness.ts';

const LOST = nodeId('n3');
const STEP_MS = 1;
const REDIAL_MS = 50;
const DOWN_MS = 700;

type Victim = 'leader' | 'follower' | 'replacement' | 'everybody';

/** Simulates an operator who replaces a member, and retries each step until it has taken effect. */
class Replacement {
  readonly cluster = new Cluster({}, { syncDelayMs: () => 1, delayMs: () => 1 });
  /** The longest list of commands that any node has applied. None of them may be lost. */
  acknowledged: readonly string[] = [];
  /** The number of stages (such as removed, added, promoted) that the member replacement has gone through so far. */
  situations = 0;
  isDone = false;
  #isRemoved = false;
  #situation = '';
  #nextCommand = 0;
  #restarts: { readonly id: string; readonly atMs: number }[] = [];
  readonly #crashAt: number;
  readonly #victim: Victim;

  /**
   * `victim` loses power when the member replacement reaches stage number `crashAt`, counted from 1. With 0, no node
   * does.
   */
  constructor(crashAt: number, victim: Victim) {
    this.#crashAt = crashAt;
    this.#victim = victim;
  }

  async run(): Promise<void> {
    const { clock } = this.cluster;
    await this.cluster.startAll();
    await clock.advance(500);
    this.cluster.end(LOST, 'losePower');
    const untilMs = clock.nowMs() + 30_000;
    for (let turn = 0; (!this.isDone || this.#restarts.length > 0) && clock.nowMs() < untilMs; turn += 1) {
      await clock.advance(STEP_MS);
      if (turn % REDIAL_MS === 0) this.cluster.network.heal();
      await this.#restart();
      const leader = leaderOf(this.cluster.nodes);
      for (const { machine } of this.cluster.nodes)
        if (machine.texts.length > this.acknowledged.length) this.acknowledged = machine.texts;
      if (leader === undefined) continue;
      if (turn % 20 === 0) propose(leader, `command ${this.#nextCommand++}`);
      await this.#operate(leader);
      this.#observe(leader);
    }
    // Let the last entries reach every node.
    this.cluster.network.heal();
    await clock.advance(3000);
  }

  async #operate(leader: TestNode): Promise<void> {
    const { driver } = leader;
    const { configuration, lastIndex } = driver.status();
    const isThere = isMember(configuration, LOST);
    if (!this.#isRemoved) {
      if (isThere) driver.proposeConfiguration([{ type: 'remove', node: LOST }]);
      else if (driver.isConfigurationConfirmed()) {
        this.#isRemoved = true;
        this.cluster.emptyDisk(LOST);
        await this.#start(LOST);
      }
    } else if (!isThere) driver.proposeConfiguration([{ type: 'add-learner', node: LOST }]);
    else if (!configuration.voters.includes(LOST)) {
      const progress = driver.progressOf(LOST);
      const hasAll = progress?.state === 'replicate' && progress.matchIndex + 5 >= lastIndex;
      if (hasAll && driver.instanceOf(LOST) !== undefined)
        driver.proposeConfiguration([{ type: 'add-voter', node: LOST }]);
    } else this.isDone = driver.isConfigurationConfirmed() && driver.instanceOf(LOST) !== undefined;
  }

  /** Counts the stages of the member replacement, and crashes the victim when the count reaches `crashAt`. */
  #observe(leader: TestNode): void {
    const { driver } = leader;
    const { configuration } = driver.status();
    const progress = driver.progressOf(LOST);
    const situation = JSON.stringify([
      membersOf(configuration),
      configuration.voters,
      driver.isConfigurationConfirmed(),
      driver.instanceOf(LOST),
      progress?.state,
      (progress?.matchIndex ?? 0) > 0,
      this.#isRemoved,
    ]);
    if (situation === this.#situation) return;
    this.#situation = situation;
    this.situations += 1;
    if (this.situations === this.#crashAt) for (const id of this.#victims(leader)) this.#crash(id);
  }

  #victims(leader: TestNode): readonly string[] {
    switch (this.#victim) {
      case 'leader':
        return [leader.id];
      case 'follower':
        return IDS.filter((id) => id !== leader.id && id !== LOST);
      case 'replacement':
        return this.#isRemoved ? [LOST] : [];
      case 'everybody':
        return this.cluster.nodes.map(({ id }) => id);
    }
  }

  #crash(id: string): void {
    this.cluster.end(id, 'losePower');
    this.#restarts.push({ id, atMs: this.cluster.clock.nowMs() + DOWN_MS });
  }

  async #restart(): Promise<void> {
    const nowMs = this.cluster.clock.nowMs();
    const due = this.#restarts.filter(({ atMs }) => atMs <= nowMs);
    this.#restarts = this.#restarts.filter(({ atMs }) => atMs > nowMs);
    for (const { id } of due) await this.#start(id);
  }

  async #start(id: string): Promise<void> {
    await this.cluster.start(id, id === LOST && this.#isRemoved ? { initialCluster: [], seeds: IDS } : {});
  }
}

describe('replacing a lost member', () => {
  for (const victim of ['leader', 'follower', 'replacement', 'everybody'] as const) {
    test(`a member replacement completes without data loss if ${victim === 'everybody' ? 'all nodes lose' : `the ${victim} loses`} power at any step`, {
      tags: 'thorough',
    }, async () => {
      const faultFree = new Replacement(0, victim);
      await faultFree.run();
      expect(faultFree.isDone).toBe(true);
      // A replacement has at least seven states: removed, confirmed, added, registered, caught up, promoted, confirmed.
      expect(faultFree.situations).toBeGreaterThanOrEqual(7);
      for (let crashAt = 1; crashAt <= faultFree.situations; crashAt += 1) {
        const replacement = new Replacement(crashAt, victim);
        await replacement.run();
        const { nodes } = replacement.cluster;
        expect(replacement.isDone, `crash in situation ${crashAt}`).toBe(true);
        expect(nodes.map(({ driver }) => driver.condition())).toEqual(['serving', 'serving', 'serving']);
        for (const { machine, driver } of nodes) {
          expect(machine.texts.slice(0, replacement.acknowledged.length)).toEqual(replacement.acknowledged);
          expect(driver.status().configuration.voters).toEqual(IDS);
        }
      }
    });
  }
});

/** Removes all members but the survivor, wipes their disks, and returns their names. */
async function removeAndEmptyOthers(cluster: Cluster, survivor: TestNode): Promise<readonly NodeId[]> {
  const others = IDS.filter((id) => id !== survivor.id);
  for (const id of others) {
    survivor.driver.proposeConfiguration([{ type: 'remove', node: id }]);
    await cluster.clock.advance(500);
    cluster.end(id, 'losePower');
    cluster.emptyDisk(id);
  }
  return others;
}

test('wiped initial members that rejoin as learners do not use the bootstrap configuration to elect a leader', async () => {
  const cluster = new Cluster({ keepLogBytes: 0 });
  const { clock, network } = cluster;
  const survivor = await cluster.startAll();
  propose(survivor, 'a');
  await clock.advance(500);
  const lost = await removeAndEmptyOthers(cluster, survivor);
  survivor.driver.makeSnapshot();
  await clock.advance(500);
  network.filter = (_from, _to, payload) => payload.kind !== 'snapshot';
  for (const id of lost) {
    await cluster.start(id);
    survivor.driver.proposeConfiguration([{ type: 'add-learner', node: id }]);
    await clock.advance(500);
  }
  expect(cluster.nodes.map(({ driver }) => driver.condition())).toEqual(['serving', 'serving', 'serving']);
  // The only node with a log crashes before the snapshot has arrived.
  cluster.end(survivor.id, 'losePower');
  await clock.advance(5000);
  expect(leaderOf(cluster.nodes)).toBeUndefined();
  network.filter = () => true;
  await cluster.start(survivor.id);
  await clock.advance(5000);
  expect(cluster.nodes.map(({ machine }) => machine.texts)).toEqual([['a'], ['a'], ['a']]);
});

test('two initial members that lost their disks do not bootstrap a second cluster if one has already rejoined the existing cluster', async () => {
  const cluster = new Cluster();
  const { clock, network } = cluster;
  const survivor = await cluster.startAll();
  await clock.advance(500);
  const [first, second] = (await removeAndEmptyOthers(cluster, survivor)) as [NodeId, NodeId];
  // The first node is admitted, but receives no Raft messages from the leader.
  network.filter = (_from, _to, payload) => payload.kind !== 'raft';
  await cluster.start(first);
  survivor.driver.proposeConfiguration([{ type: 'add-learner', node: first }]);
  await clock.advance(500);
  cluster.end(survivor.id, 'losePower');
  network.filter = () => true;
  await cluster.start(second);
  await clock.advance(10_000);
  expect([first, second].map((id) => cluster.members.get(id)?.node?.driver.condition())).toEqual([
    'serving',
    'joining',
  ]);
});

describe('a wiped member whose partial log still lists it as a voter', () => {
  const COMMANDS = Array.from({ length: 200 }, (_, number) => `${number} ${'x'.repeat(50)}`);
  const SMALL_APPENDS = { raft: { maxAppendBytes: 100 } };

  /** Drops appends to these nodes once they have 15 entries. Returns a function that checks if a node has that many. */
  function holdBack({ network, members }: Cluster, ids: readonly string[]): (id: string) => boolean {
    const hasBeginning = (id: string): boolean => (members.get(id)?.node?.driver.status().lastIndex ?? 0) >= 15;
    network.filter = (_from, to, payload) =>
      payload.kind !== 'raft' || payload.message.type !== 'append-request' || !ids.includes(to) || !hasBeginning(to);
    return hasBeginning;
  }

  test('two wiped members with partial logs do not elect a leader between them', async () => {
    const cluster = new Cluster(SMALL_APPENDS);
    const { clock, network } = cluster;
    const survivor = await cluster.startAll();
    propose(survivor, ...COMMANDS);
    await clock.advance(500);
    const lost = await removeAndEmptyOthers(cluster, survivor);
    const hasBeginning = holdBack(cluster, lost);
    for (const id of lost) {
      await cluster.start(id);
      survivor.driver.proposeConfiguration([{ type: 'add-learner', node: id }]);
      await clock.advance(500);
    }
    expect(lost.map(hasBeginning)).toEqual([true, true]);
    cluster.end(survivor.id, 'losePower');
    network.filter = () => true;
    await clock.advance(1500);
    // Reconnect the two nodes. They accept each other's new data directories, because without a leader neither can tell
    // whether its own member registry is current.
    network.heal();
    await clock.advance(5000);
    expect(leaderOf(cluster.nodes)).toBeUndefined();
    await cluster.start(survivor.id);
    await clock.advance(5000);
    expect(cluster.nodes.map(({ machine }) => machine.texts)).toEqual([COMMANDS, COMMANDS, COMMANDS]);
  });

  test('a wiped member with a partial log does not elect itself, although it once was the only voter', async () => {
    const cluster = new Cluster({ ...SMALL_APPENDS, initialCluster: [], seeds: IDS });
    const { clock, network } = cluster;
    const [founder, next, last] = IDS as [NodeId, NodeId, NodeId];
    await cluster.start(founder, { initialCluster: [founder] });
    const first = await cluster.leader();
    propose(first, ...COMMANDS);
    for (const id of [next, last]) {
      await cluster.start(id);
      for (const type of ['add-learner', 'add-voter'] as const) {
        first.driver.proposeConfiguration([{ type, node: id }]);
        await clock.advance(500);
      }
    }
    first.driver.transferLeadership(next);
    await clock.advance(500);
    const leader = await cluster.leader();
    expect(leader.id).toBe(next);
    leader.driver.proposeConfiguration([{ type: 'remove', node: founder }]);
    await clock.advance(500);
    cluster.end(founder, 'losePower');
    cluster.emptyDisk(founder);
    const hasBeginning = holdBack(cluster, [founder]);
    await cluster.start(founder);
    leader.driver.proposeConfiguration([{ type: 'add-learner', node: founder }]);
    await clock.advance(500);
    expect(hasBeginning(founder)).toBe(true);
    for (const id of [next, last]) network.cut(founder, id);
    await clock.advance(5000);
    expect(cluster.nodes.map(({ driver }) => driver.status().role === 'leader')).toEqual([false, true, false]);
    network.filter = () => true;
    network.heal();
    await clock.advance(5000);
    expect(cluster.nodes.map(({ machine }) => machine.texts)).toEqual([COMMANDS, COMMANDS, COMMANDS]);
  });
});

test('a newly joined member whose disk fills up does not report itself as empty to peers that want to bootstrap', async () => {
  const cluster = new Cluster({ minFreeBytes: 1000 });
  const { clock, network } = cluster;
  const survivor = await cluster.startAll();
  await clock.advance(500);
  const [first, second] = (await removeAndEmptyOthers(cluster, survivor)) as [NodeId, NodeId];
  await cluster.start(first);
  survivor.driver.proposeConfiguration([{ type: 'add-learner', node: first }]);
  await clock.advance(1000);
  const { disk, node } = cluster.members.get(first)!;
  disk.failNext('batch', new StorageError('STORAGE_FULL', 'simulated: no space'));
  disk.freeBytes = 10;
  propose(survivor, 'a');
  await clock.advance(1000);
  expect(node?.driver.condition()).toBe('disk-full');
  const said = new Set<string>();
  network.filter = (from, to, payload) => {
    if (payload.kind === 'probe' && from === first && to === second) said.add(payload.probe.phase);
    return true;
  };
  await cluster.start(second);
  await clock.advance(1000);
  expect([...said]).toEqual(['used']);
});
