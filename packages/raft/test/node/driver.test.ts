import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { sampleSize } from '@lockd/testkit';
import { describe, expect, test } from 'vitest';
import { ENTRY_KIND, type EntryRun } from '../../src/core/entry-run.ts';
import { logIndex, type NodeId, nodeId, term } from '../../src/core/ids.ts';
import type { Message } from '../../src/core/message.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { decodeMarkerFile, ELSEWHERE } from '../../src/log/marker.ts';
import { StorageError } from '../../src/log/storage-error.ts';
import type { Clock } from '../../src/node/clock.ts';
import type { OpenDriver } from '../../src/node/driver-options.ts';
import { openDriver } from '../../src/node/self-driven.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { MemoryNetwork } from '../../src/testing/memory-network.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { type DiskOperation, SimulatedDisk } from '../../src/testing/simulated-disk.ts';
import { Cluster } from './cluster.ts';
import { IDS, ListMachine, leaderOf, openNode, propose, Record, type TestNode } from './harness.ts';

/** Starts a single-node cluster, and waits until the node is leader. */
async function alone(options: Parameters<typeof openNode>[2] = {}): Promise<{
  readonly clock: ManualClock;
  readonly disk: SimulatedDisk;
  readonly storage: LogStore;
  readonly node: TestNode;
}> {
  const clock = new ManualClock();
  const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
  const storage = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
  const surroundings = { storage, clock, network: new MemoryNetwork(clock) };
  const node = await openNode(nodeId('n1'), surroundings, { initialCluster: [nodeId('n1')], ...options });
  await clock.advance(500);
  return { clock, disk, storage, node };
}

test('a sole voter becomes leader after a restart without waiting for the election timeout', async () => {
  const id = nodeId('n1');
  const cluster = new Cluster({ initialCluster: [id] });
  await cluster.start(id);
  propose(await cluster.leader(), 'a');
  await cluster.clock.advance(500);
  cluster.end(id, 'kill');
  await cluster.start(id);
  await cluster.clock.advance(30);
  expect(cluster.nodes[0]?.driver.status()).toMatchObject({ role: 'leader', isReady: true });
  expect(cluster.nodes[0]?.machine.texts).toEqual(['a']);
});

describe('one turn of the driver loop', () => {
  test('an idle Raft cluster commits and applies a proposal without waiting for any timer', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(1000);
    const beforeMs = cluster.clock.nowMs();
    propose(leader, 'a');
    await cluster.clock.settle();
    expect(leader.machine.texts).toEqual(['a']);
    expect(cluster.clock.nowMs()).toBe(beforeMs);
  });

  test('proposals in one event loop iteration share one disk write, and those that arrive during it share the next', async () => {
    const cluster = new Cluster({}, { syncDelayMs: () => 3 });
    const leader = await cluster.startAll();
    await cluster.clock.advance(1000);
    const before = cluster.diskOf(leader).syncs;
    for (let number = 0; number < 50; number++) propose(leader, `a${number}`);
    await cluster.clock.advance(1);
    for (let number = 0; number < 50; number++) propose(leader, `b${number}`);
    await cluster.clock.advanceUntil(() => leader.machine.commands.length === 100, 100);
    // Allow two syncs for the entries, and up to two for the marker file that records the last synced write.
    expect(cluster.diskOf(leader).syncs - before).toBeLessThanOrEqual(4);
  });

  test('the leader confirms a linearizable read, and a follower refuses it with the leader’s name', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    propose(leader, 'a');
    const read = leader.driver.requestRead();
    expect(read.type).toBe('round');
    await cluster.clock.settle();
    expect(leader.record.confirmed).toBe(read.type === 'round' ? read.round : undefined);
    const follower = cluster.nodes.find((node) => node !== leader)!;
    expect(follower.driver.requestRead()).toMatchObject({ type: 'refused', reason: 'not-leader', leader: leader.id });
  });

  test('a read waits until all entries committed before it are applied', async () => {
    const cluster = new Cluster({ applyTurnMs: 0, applySliceBytes: 100 });
    const leader = await cluster.startAll();
    const { driver, machine, record } = leader;
    const applied: number[] = [];
    record.onTurnEnd = () => {
      const { commitIndex, lastIndex } = driver.status();
      if (applied.length > 0 || commitIndex < lastIndex || machine.commands.length === 0) return;
      driver.requestRead();
      applied.push(machine.commands.length);
    };
    record.onReadsConfirmed = () => void applied.push(machine.commands.length);
    propose(leader, ...Array.from({ length: 200 }, (_, number) => `number ${number}`));
    await cluster.clock.settle();
    expect(applied).toEqual([expect.any(Number), 200]);
    expect(applied[0]).toBeLessThan(100);
  });

  test('a long queue of committed entries is applied over several event loop iterations', async () => {
    const cluster = new Cluster({ applyTurnMs: 0, applySliceBytes: 100 });
    const leader = await cluster.startAll();
    const turns = leader.record.turns;
    propose(leader, ...Array.from({ length: 200 }, (_, number) => `number ${number}`));
    await cluster.clock.settle();
    expect(leader.machine.commands.length).toBe(200);
    expect(leader.record.turns - turns).toBeGreaterThan(15);
  });

  test('an idle follower wakes its main loop only for heartbeats, and not for election timers that those heartbeats have reset', async () => {
    const cluster = new Cluster({ raft: { heartbeatMs: 100, electionTimeoutMs: 500 } });
    const leader = await cluster.startAll();
    await cluster.clock.advance(5000);
    const { record } = cluster.nodes.find((node) => node !== leader)!;
    const turns = record.turns;
    await cluster.clock.advance(10_000);
    expect(record.turns - turns).toBe(100);
  });
});

describe('a stalled event loop', () => {
  const PEER = nodeId('n1');

  test('a follower does not campaign after an event loop stall if heartbeats are waiting in its sockets', async () => {
    const manual = new ManualClock();
    let waiting: Message[] = [];
    let deliver: (message: Message) => void = () => undefined;
    // Order events as Node.js does: timers run first, then sockets are read, then `setImmediate` callbacks run.
    const clock: Clock = {
      nowMs: () => manual.nowMs(),
      after: (delayMs, callback) => manual.after(delayMs, callback),
      endOfTurn: (callback) =>
        manual.endOfTurn(() => {
          const arrived = waiting;
          waiting = [];
          for (const message of arrived) deliver(message);
          callback();
        }),
    };
    const sent: Message[] = [];
    const disk = new SimulatedDisk({ clock: manual, random: seededRandom(3) });
    const record = new Record();
    const first = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
    await first.recover();
    await first.bootstrap({ voters: IDS, outgoing: [], learners: [], learnersNext: [], autoLeave: false });
    await first.close();
    const driver = await openDriver(
      { id: IDS[1]!, initialCluster: IDS, newClusterId: () => 'c', minFreeBytes: 0 },
      {
        storage: new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' }),
        transport: {
          send: (message) => sent.push(message),
          sendNow: (message) => sent.push(message),
          sendSnapshot: () => undefined,
          sendProbe: () => undefined,
        },
        stateMachine: new ListMachine(),
        clock,
        events: record,
        random: seededRandom(5),
      },
    );
    deliver = (message) => driver.handler.onMessage(message);
    const heartbeat = (): Message => ({
      type: 'append-request',
      from: PEER,
      to: IDS[1]!,
      term: term(2),
      previousIndex: logIndex(1),
      previousTerm: term(1),
      runs: [],
      commitIndex: logIndex(1),
    });
    driver.handler.onMessage(heartbeat());
    await manual.advance(50);
    expect(driver.status().leader).toBe(PEER);
    for (let round = 0; round < 5; round++) {
      manual.stall(1500);
      waiting = [heartbeat()];
      await manual.advance(10);
      expect(driver.status().leader, `round ${round}`).toBe(PEER);
    }
    expect(sent.filter(({ type }) => type === 'vote-request')).toEqual([]);
    expect(driver.lastStall()?.lengthMs).toBeGreaterThanOrEqual(1500);
    // As a control, stall again with no heartbeats waiting in the sockets. The node must then campaign.
    manual.stall(1500);
    await manual.advance(10);
    expect(sent.some(({ type }) => type === 'vote-request')).toBe(true);
  });
});

describe('disk faults', () => {
  test('a node that is low on disk space keeps updating the amount of free space in its status message', async () => {
    const { clock, disk, node } = await alone({ minFreeBytes: 128 * 2 ** 20 });
    for (const mib of [79, 3]) {
      disk.freeBytes = mib * 2 ** 20;
      await clock.advance(1100);
      expect(node.driver.conditionReason()).toMatch(new RegExp(`^${mib} MiB are left`));
    }
  });

  test('a leader that is the only voter stays leader while its disk stalls', async () => {
    const { clock, disk, node } = await alone();
    disk.holdSyncs();
    propose(node, 'a');
    await clock.advance(700);
    disk.releaseSyncs();
    await clock.settle();
    expect(node.driver.status().isReady).toBe(true);
    expect(node.machine.texts).toEqual(['a']);
  });

  test('a follower with a slow disk still takes snapshots under continuous load', { tags: 'thorough' }, async () => {
    const cluster = new Cluster(
      { snapshotMinBytes: 3000, keepLogBytes: 500 },
      { delayMs: () => 1, syncDelayMs: () => 1 },
    );
    const { clock } = cluster;
    const slow = IDS[2]!;
    const disk = new SimulatedDisk({ clock, random: seededRandom(5), syncDelayMs: () => 20 });
    cluster.members.set(slow, { disk, node: undefined });
    const leader = await cluster.startAll();
    expect(leader.id).not.toBe(slow);
    for (let number = 0; number < 500; number++) {
      propose(leader, `${number} ${'x'.repeat(20)}`);
      await clock.advance(2);
    }
    expect(cluster.nodes.map(({ driver }) => driver.snapshotCounters.made > 0)).toEqual([true, true, true]);
  });

  test('log entries read at startup are garbage-collected once the log is compacted', async () => {
    setFlagsFromString('--expose_gc');
    const collectGarbage = runInNewContext('gc') as () => void;
    const clock = new ManualClock();
    const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
    let firstRun: WeakRef<EntryRun> | undefined;
    const open = (): Promise<TestNode> => {
      const storage = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
      const recover = storage.recover.bind(storage);
      storage.recover = async () => {
        const recovered = await recover();
        if ('runs' in recovered && recovered.runs[0] !== undefined) firstRun = new WeakRef(recovered.runs[0]);
        return recovered;
      };
      const parts = { storage, clock, network: new MemoryNetwork(clock) };
      return openNode(nodeId('n1'), parts, { initialCluster: [nodeId('n1')], keepLogBytes: 0 });
    };
    const before = await open();
    await clock.advance(500);
    await before.driver.stop();
    const node = await open();
    await clock.advance(500);
    expect(firstRun?.deref()).toBeDefined();
    propose(node, 'a');
    node.driver.makeSnapshot();
    await clock.advance(500);
    collectGarbage();
    expect(firstRun?.deref()).toBeUndefined();
  });

  test('a failed disk write stops the node, and the other nodes keep serving', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    cluster.diskOf(leader).failNext('batch');
    propose(leader, 'a');
    await cluster.clock.advance(10);
    expect(leader.driver.condition()).toBe('stopped');
    expect(leader.record.conditions.at(-1)?.reason).toMatch(/input\/output error/);
    expect(propose(leader, 'b')).toMatchObject({ type: 'refused', reason: 'not-leader' });
    cluster.end(leader.id, 'kill');
    const next = await cluster.leader();
    propose(next, 'c');
    await cluster.start(leader.id);
    await cluster.clock.advance(2000);
    expect(new Set(cluster.nodes.map(({ machine }) => machine.texts.join())).size).toBe(1);
    expect(cluster.nodes[0]?.machine.texts).toContain('c');
  });

  test('a node with a full disk pauses until space is freed, and then catches up', async () => {
    const cluster = new Cluster({ minFreeBytes: 1000 });
    const leader = await cluster.startAll();
    propose(leader, 'a');
    await cluster.clock.advance(100);
    const disk = cluster.diskOf(leader);
    disk.failNext('batch', new StorageError('STORAGE_FULL', 'simulated: no space'));
    disk.freeBytes = 10;
    propose(leader, 'lost or not');
    await cluster.clock.advance(3000);
    expect(leader.driver.condition()).toBe('disk-full');
    const next = await cluster.leader();
    propose(next, 'b');
    disk.freeBytes = 1_000_000;
    await cluster.clock.advance(3000);
    expect(leader.driver.condition()).toBe('serving');
    expect(leader.machine.resets).toBe(1);
    expect(leader.machine.texts).toEqual(next.machine.texts);
  });

  test('a node reports disk-full and later recovers if the disk fills up while it records its last synced index', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(100);
    const disk = cluster.diskOf(leader);
    disk.failNext('slot', new StorageError('STORAGE_FULL', 'simulated: no space'));
    propose(leader, 'a');
    await cluster.clock.advance(50);
    propose(leader, 'b');
    await cluster.clock.settle();
    expect(leader.driver.condition()).toBe('disk-full');
    expect(leader.driver.conditionReason()).toMatch(/no space/);
    await cluster.clock.advance(3000);
    expect(leader.driver.condition()).toBe('serving');
  });

  test('a snapshot that runs out of disk space is deleted and retried later, and the node keeps serving', async () => {
    const { clock, disk, storage, node } = await alone({ minFreeBytes: 1000, freeSpaceIntervalMs: 50 });
    const createSnapshot = storage.createSnapshot.bind(storage);
    let attempts = 0;
    storage.createSnapshot = async (metadata) => {
      attempts += 1;
      const sink = await createSnapshot(metadata);
      sink.write = async () => {
        disk.freeBytes = 0;
        throw new StorageError('STORAGE_FULL', 'simulated: no space');
      };
      sink.abort = async () => {
        disk.freeBytes = 2000;
      };
      return sink;
    };
    node.driver.makeSnapshot();
    await clock.settle();
    expect([node.driver.condition(), disk.freeBytes]).toEqual(['serving', 2000]);
    // A snapshot that is requested now must wait for the retry delay.
    node.driver.makeSnapshot();
    await clock.advance(4000);
    expect(attempts).toBe(1);
    storage.createSnapshot = createSnapshot;
    await clock.advance(2000);
    expect([node.driver.snapshotCounters.made, node.machine.resets]).toEqual([1, 0]);
  });

  test('no snapshot is written if it would leave too little disk space for the log', async () => {
    const cluster = new Cluster({ minFreeBytes: 1000 });
    const leader = await cluster.startAll();
    propose(leader, 'a');
    const disk = cluster.diskOf(leader);
    disk.freeBytes = 260;
    leader.driver.makeSnapshot();
    await cluster.clock.advance(500);
    expect([
      leader.driver.snapshotCounters.made,
      disk.names().files.filter((name) => name.includes('snapshot')),
    ]).toEqual([0, []]);
  });

  test('a snapshot is attempted before the log fills the disk, even if free space is less than the last snapshot’s size', async () => {
    const options = { minFreeBytes: 1000, snapshotMinBytes: 1000, keepLogBytes: 0 };
    const { clock, disk, node } = await alone(options);
    propose(node, 'x'.repeat(10_000));
    await clock.advance(500);
    expect(node.driver.snapshotCounters).toMatchObject({ made: 1 });
    // Empty the state machine, so that the next snapshot is small enough to fit.
    node.machine.commands = [];
    node.machine.apply = () => undefined;
    disk.freeBytes = 5000;
    for (let number = 0; number < 50; number++) {
      propose(node, 'x'.repeat(1000));
      await clock.advance(1000);
    }
    expect(node.driver.snapshotCounters.made).toBeGreaterThan(1);
  });

  test('a follower without disk space for the leader’s snapshot reports it, keeps its data, and installs it once space is freed', async () => {
    const cluster = new Cluster({ minFreeBytes: 1000, snapshotMinBytes: 1000, keepLogBytes: 0 });
    const leader = await cluster.startAll();
    propose(leader, 'before');
    await cluster.clock.advance(100);
    const { id } = cluster.nodes.find((node) => node !== leader)!;
    cluster.end(id, 'kill');
    propose(leader, 'x'.repeat(10_000));
    await cluster.clock.advance(1000);
    const { disk } = cluster.members.get(id)!;
    disk.freeBytes = 5000;
    await cluster.start(id);
    const follower = cluster.members.get(id)!.node!;
    await cluster.clock.advance(30_000);
    expect([follower.driver.condition(), follower.driver.conditionReason()]).toEqual([
      'disk-full',
      'the device has no room for the snapshot that the leader sends, 1 MiB',
    ]);
    expect([follower.machine.texts, follower.machine.resets]).toEqual([['before'], 0]);
    disk.freeBytes = 50_000;
    await cluster.clock.advance(5000);
    expect(follower.driver.condition()).toBe('serving');
    expect(follower.machine.texts).toEqual(leader.machine.texts);
  });

  test('a node whose main loop is woken during its recovery from a full disk keeps applying entries afterwards', async () => {
    const cluster = new Cluster({ minFreeBytes: 1000 });
    const leader = await cluster.startAll();
    const disk = cluster.diskOf(leader);
    disk.failNext('batch', new StorageError('STORAGE_FULL', 'simulated: no space'));
    disk.freeBytes = 10;
    propose(leader, 'lost or not');
    await cluster.clock.advance(3000);
    const { machine } = leader;
    const reset = machine.reset.bind(machine);
    machine.reset = () => {
      reset();
      leader.driver.wake();
    };
    disk.freeBytes = 1_000_000;
    await cluster.clock.advance(3000);
    const next = await cluster.leader();
    propose(next, 'b');
    await cluster.clock.advance(1000);
    expect(machine.texts).toEqual(next.machine.texts);
    expect(machine.texts).toContain('b');
  });

  test('a node that is stopped just after its disk fills up does not restart when space is freed', async () => {
    let delayMs = 0;
    const cluster = new Cluster({}, { syncDelayMs: () => delayMs });
    const leader = await cluster.startAll();
    const disk = cluster.diskOf(leader);
    delayMs = 20;
    leader.driver.makeSnapshot();
    await cluster.clock.advance(1);
    delayMs = 0;
    disk.failNext('batch', new StorageError('STORAGE_FULL', 'simulated: no space'));
    propose(leader, 'lost or not');
    await cluster.clock.settle();
    expect(leader.driver.condition()).toBe('disk-full');
    const stopping = leader.driver.stop();
    await cluster.clock.advance(5000);
    await stopping;
    expect(leader.driver.condition()).toBe('stopped');
    expect(leader.machine.resets).toBe(0);
  });

  test('a node that is stopped right after a peer reports its data directory as rolled back first records that on disk', async () => {
    let delayMs = 0;
    const cluster = new Cluster({}, { syncDelayMs: () => delayMs });
    const leader = await cluster.startAll();
    const victim = cluster.nodes.find((node) => node !== leader)!;
    delayMs = 20;
    victim.driver.handler.onRefused(leader.id, 'superseded', 'seen start 3');
    await cluster.clock.settle();
    delayMs = 0;
    let isStopped = false;
    void victim.driver.stop().then(() => {
      isStopped = true;
    });
    await cluster.clock.advanceUntil(() => isStopped, 1000);
    expect(decodeMarkerFile(cluster.diskOf(victim).file('marker')!)?.marker.home).toBe(ELSEWHERE);
  });

  test('as free space shrinks, a node reports disk-full and then refuses proposals, and it recovers only above a margin', async () => {
    const cluster = new Cluster({ minFreeBytes: 1000 });
    const leader = await cluster.startAll();
    cluster.diskOf(leader).freeBytes = 900;
    await cluster.clock.advance(1100);
    expect(leader.driver.condition()).toBe('disk-full');
    expect(leader.driver.status().role).toBe('leader');
    expect(propose(leader, 'an end, which may still pass').type).toBe('accepted');
    cluster.diskOf(leader).freeBytes = 100;
    await cluster.clock.advance(1100);
    expect(propose(leader, 'x')).toMatchObject({ type: 'refused', reason: 'overloaded' });
    // Slightly more than the minimum is not enough. Otherwise `disk-full` would flap, and disconnect clients every
    // second.
    cluster.diskOf(leader).freeBytes = 1100;
    await cluster.clock.advance(1100);
    expect(leader.driver.condition()).toBe('disk-full');
    cluster.diskOf(leader).freeBytes = 2000;
    await cluster.clock.advance(1100);
    expect(leader.driver.condition()).toBe('serving');
  });

  test('a node with a damaged data directory neither votes nor acknowledges entries, and reports why', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    propose(leader, 'a');
    await cluster.clock.advance(100);
    const victim = cluster.nodes.find((node) => node !== leader)!;
    cluster.end(victim.id, 'kill');
    cluster.diskOf(victim).forgetBatches(2, { complains: false });
    await cluster.start(victim.id);
    const again = cluster.members.get(victim.id)!.node!;
    expect(again.driver.condition()).toBe('damaged');
    expect(again.driver.conditionReason()).toMatch(/acknowledged|has sent to other nodes/);
    const sent: string[] = [];
    cluster.network.filter = (from, _to, payload) => {
      if (from === victim.id) sent.push(payload.kind);
      return true;
    };
    await cluster.clock.advance(3000);
    expect(sent).toEqual([]);
  });

  test('peers detect a data directory that was rolled back to an older copy, and the leader brings it up to date', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    const victim = cluster.nodes.find((node) => node !== leader)!;
    cluster.end(victim.id, 'kill');
    const rollBack = cluster.diskOf(victim).backUp();
    await cluster.start(victim.id);
    propose(leader, 'a');
    await cluster.clock.advance(500);
    cluster.end(victim.id, 'kill');
    rollBack();
    await cluster.start(victim.id);
    const rolledBack = cluster.members.get(victim.id)!.node!;
    // The peers detect the rollback, because they have already seen another process with the same restart counter.
    await cluster.clock.advance(1000);
    expect(rolledBack.driver.condition()).toBe('joining');
    expect(rolledBack.driver.conditionReason()).toMatch(
      /^n\d has been in contact with a newer copy of this data directory: /,
    );
    // The node reconnects, and now declares that its directory may be outdated.
    cluster.network.heal();
    await cluster.clock.advance(1000);
    expect(rolledBack.driver.condition()).toBe('serving');
    expect(rolledBack.machine.texts).toEqual(['a']);
  });

  test('a node refuses a peer whose restart counter has gone backwards, unless the peer declares that its data may be an old copy', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    const victim = cluster.nodes.find((node) => node !== leader)!;
    const identity = victim.driver.identity()!;
    expect(leader.driver.handler.onPeerIdentity(victim.id, { ...identity, incarnation: 3 })).toEqual({ accept: true });
    const verdict = leader.driver.handler.onPeerIdentity(victim.id, identity);
    expect(verdict).toMatchObject({ accept: false, code: 'superseded' });
    expect(leader.driver.handler.onPeerIdentity(victim.id, { ...identity, isInDoubt: true })).toEqual({ accept: true });
    // From now on, the leader accepts the lower restart counter (`incarnation`) as the current one.
    expect(leader.driver.handler.onPeerIdentity(victim.id, identity)).toEqual({ accept: true });
  });
});

describe('bootstrap and membership', () => {
  test('a node that has not joined yet accepts a peer after it has met a copy with a later start', async () => {
    const cluster = new Cluster();
    await cluster.start('n1');
    const { driver } = cluster.nodes[0]!;
    expect(driver.condition()).toBe('joining');
    const meet = (incarnation: number) =>
      driver.handler.onPeerIdentity('n2' as NodeId, { instanceId: 'directory', clusterId: undefined, incarnation });
    expect([meet(2), meet(1)]).toEqual([{ accept: true }, { accept: true }]);
  });

  test('one of three initial members waits for the other two before it bootstraps', async () => {
    const cluster = new Cluster();
    await cluster.start('n1');
    await cluster.clock.advance(10_000);
    expect(cluster.nodes[0]?.driver.condition()).toBe('joining');
    expect(cluster.nodes[0]?.driver.conditionReason()).toMatch(
      /waiting for n2, n3: a new cluster bootstraps when all its initial members/,
    );
  });

  test('a joining node that its peers keep refusing reports the refusal once, and clears it when the refusals stop', async () => {
    const cluster = new Cluster();
    await cluster.start('n1');
    const { driver, record } = cluster.nodes[0]!;
    const before = record.conditions.length;
    for (let attempt = 0; attempt < 5; attempt++) {
      for (const peer of ['n2', 'n3']) driver.handler.onRefused(nodeId(peer), 'unknown-node', 'n1 is a stranger');
      await cluster.clock.advance(2500);
      expect(driver.conditionReason()).toBe('n2 refuses this node: n1 is a stranger');
    }
    expect(record.conditions.length).toBe(before + 1);
    await cluster.clock.advance(10_000);
    expect(driver.conditionReason()).toMatch(/waiting for n2, n3/);
  });

  describe('a second bootstrap by a majority whose disks were wiped', () => {
    const [survivor, ...emptied] = IDS as [NodeId, ...NodeId[]];
    const conditions = (cluster: Cluster): (string | undefined)[] =>
      emptied.map((id) => cluster.members.get(id)?.node?.driver.condition());

    /** One member keeps running. The other two restart with empty disks, and cannot reach it. */
    async function withLostMajority(): Promise<Cluster> {
      const cluster = new Cluster();
      await cluster.startAll();
      await cluster.clock.advance(500);
      for (const id of emptied) {
        cluster.end(id, 'losePower');
        cluster.emptyDisk(id);
        cluster.network.cut(survivor, id);
      }
      for (const id of emptied) await cluster.start(id);
      return cluster;
    }

    test('two of three members that lost their disks do not bootstrap a new cluster if the third reconnects a few seconds later', async () => {
      const cluster = await withLostMajority();
      await cluster.clock.advance(3000);
      cluster.network.heal();
      await cluster.clock.advance(3000);
      expect(conditions(cluster)).toEqual(['joining', 'joining']);
    });

    test('two of three members that lost their disks do not bootstrap a new cluster if the third reported its data and then went down', async () => {
      const cluster = await withLostMajority();
      cluster.network.heal();
      await cluster.clock.advance(500);
      cluster.end(survivor, 'kill');
      await cluster.clock.advance(60_000);
      expect(conditions(cluster)).toEqual(['joining', 'joining']);
      expect(cluster.members.get('n2')?.node?.driver.conditionReason()).toMatch(/^waiting for n1, which may hold/);
    });

    test('two of three members that lost their disks bootstrap a new cluster without the third only if the operator forces it', async () => {
      const cluster = await withLostMajority();
      cluster.end(survivor, 'kill');
      await cluster.clock.advance(60_000);
      expect(conditions(cluster)).toEqual(['joining', 'joining']);
      expect(cluster.members.get('n2')?.node?.driver.conditionReason()).toMatch(/^waiting for n1: a new cluster/);
      cluster.end('n3', 'kill');
      await cluster.start('n3', { found: true });
      await cluster.clock.advance(10_000);
      expect(conditions(cluster)).toEqual(['serving', 'serving']);
    });

    test('a cluster bootstrap that the operator forces does not proceed while a reachable member still has data', async () => {
      const cluster = await withLostMajority();
      cluster.end('n3', 'kill');
      cluster.network.heal();
      await cluster.start('n3', { found: true });
      await cluster.clock.advance(10_000);
      expect(conditions(cluster)).toEqual(['joining', 'joining']);
    });
  });

  test('nodes with different initial cluster lists do not bootstrap', async () => {
    const clock = new ManualClock();
    const network = new MemoryNetwork(clock);
    const open = (id: string, initialCluster: string[]): Promise<TestNode> => {
      const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
      const storage = new LogStore(disk.mount(), clock, { newInstanceId: () => id });
      return openNode(nodeId(id), { storage, clock, network }, { initialCluster: initialCluster.map(nodeId) });
    };
    const one = await open('n1', ['n1', 'n2', 'n3']);
    const two = await open('n2', ['n1', 'n2', 'n4']);
    await clock.advance(10_000);
    expect([one.driver.condition(), two.driver.condition()]).toEqual(['joining', 'joining']);
    expect(one.driver.conditionReason()).toMatch(/another initial cluster/);
  });

  test('a single node bootstraps its cluster at once', async () => {
    const clock = new ManualClock();
    const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
    const node = await openNode(
      nodeId('n1'),
      {
        storage: new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' }),
        clock,
        network: new MemoryNetwork(clock),
      },
      { initialCluster: [nodeId('n1')] },
    );
    await clock.advance(60);
    expect(node.driver.status()).toMatchObject({ role: 'leader', isReady: true });
    propose(node, 'a');
    await clock.settle();
    expect(node.machine.texts).toEqual(['a']);
    const stopping = node.driver.stop();
    await clock.settle();
    await stopping;
    const turns = node.record.turns;
    await clock.advance(5000);
    expect(node.record.turns).toBe(turns);
  });

  test('a single node that has just bootstrapped reports no event loop stall while idle, and detects a full disk', async () => {
    const clock = new ManualClock();
    const disk = new SimulatedDisk({ clock, random: seededRandom(1), syncDelayMs: () => 1 });
    const storage = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
    const opening = openNode(
      nodeId('n1'),
      { storage, clock, network: new MemoryNetwork(clock) },
      { initialCluster: [nodeId('n1')], minFreeBytes: 1000 },
    );
    await clock.advance(3000);
    const { driver } = await opening;
    expect(driver.status()).toMatchObject({ role: 'leader', isReady: true });
    expect(driver.lastStall()).toBeUndefined();
    disk.freeBytes = 500;
    await clock.advance(2000);
    expect(driver.condition()).toBe('disk-full');
  });

  test('a node that fails to restore its snapshot unlocks the data directory, so that the next start can open it', async () => {
    const clock = new ManualClock();
    const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
    const open = (stateMachine: ListMachine): Promise<OpenDriver> =>
      openDriver(
        { id: nodeId('n1'), initialCluster: [nodeId('n1')], newClusterId: () => 'c', minFreeBytes: 0 },
        {
          storage: new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' }),
          transport: new MemoryNetwork(clock).transport(nodeId('n1')),
          stateMachine,
          clock,
          events: new Record(),
          random: seededRandom(1),
        },
      );
    const first = await open(new ListMachine());
    await clock.advance(100);
    first.makeSnapshot();
    await clock.advance(100);
    await first.stop();
    const older = new ListMachine();
    older.beginRestore = () => {
      throw new Error('a snapshot of a later version');
    };
    await expect(open(older)).rejects.toThrow('a snapshot of a later version');
    expect((await open(new ListMachine())).condition()).toBe('serving');
  });

  test('after bootstrap, peers accept each member only with its registered data directory and cluster ID', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const [asked] = cluster.nodes;
    for (const { id, driver } of cluster.nodes) {
      if (id === asked?.id) continue;
      const identity = driver.identity()!;
      expect(asked?.driver.handler.onPeerIdentity(id, identity)).toEqual({ accept: true });
      const verdict = asked?.driver.handler.onPeerIdentity(id, { ...identity, instanceId: 'another' });
      expect(verdict).toMatchObject({
        accept: false,
        code: 'another-instance',
        reason: expect.stringMatching(/start it with the registered directory, or with an empty one/),
      });
    }
    const foreign = asked?.driver.handler.onPeerIdentity(IDS[2]!, {
      instanceId: 'x',
      incarnation: 1,
      clusterId: 'foreign',
    });
    expect(foreign).toMatchObject({ accept: false, code: 'another-cluster' });
  });

  test('a node ignores a connected peer that turns out to belong to another cluster (guarantee 1)', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(500);
    const { driver, id } = cluster.nodes.find((node) => node !== leader)!;
    const { term } = driver.status();
    cluster.network.filter = () => false;
    const identity = { ...leader.driver.identity()!, clusterId: 'foreign' };
    const answer = { type: 'join-answer', phase: 'used', verdict: 'undecided', bootstrapHash: undefined } as const;
    driver.handler.onProbe(leader.id, { ...answer, identity, lastIndex: 1 });
    driver.handler.onMessage({
      type: 'heartbeat',
      from: leader.id,
      to: id,
      term: term + 1,
      commitIndex: 0,
      round: 1,
    } as Message);
    await cluster.clock.advance(50);
    expect(driver.status().term).toBe(term);
  });

  test('a rolled-back data directory is refused even if it has been started several times since the rollback', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    const victim = cluster.nodes.find((node) => node !== leader)!;
    const { instanceId, clusterId } = victim.driver.identity()!;
    const judge = (incarnation: number, [start, ...earlierStarts]: readonly string[]) =>
      leader.driver.handler.onPeerIdentity(victim.id, { instanceId, clusterId, incarnation, start, earlierStarts });
    expect(judge(4, ['d', 'c', 'b'])).toEqual({ accept: true });
    // This peer runs on a copy that was made during the directory's second run ('b'), and has been started three times
    // since.
    expect(judge(5, ['z', 'y', 'x', 'b'])).toMatchObject({ accept: false, code: 'superseded' });
    // This peer runs on the original directory, and has restarted twice since the leader last accepted it.
    expect(judge(6, ['f', 'e', 'd', 'c'])).toEqual({ accept: true });
    // A peer reports only the IDs of its latest process starts. After 40 starts, none of them is known to the leader,
    // so a rollback cannot be detected.
    expect(judge(40, ['w', 'v'])).toEqual({ accept: true });
  });

  test('an outdated copy of a data directory is still refused after its member is removed and added again', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(500);
    const gone = cluster.nodes.find((node) => node !== leader)!;
    const identity = gone.driver.identity()!;
    expect(leader.driver.handler.onPeerIdentity(gone.id, { ...identity, incarnation: 3 })).toEqual({ accept: true });
    leader.driver.proposeConfiguration([{ type: 'remove', node: gone.id }]);
    await cluster.clock.advance(1000);
    leader.driver.proposeConfiguration([{ type: 'add-learner', node: gone.id }]);
    await cluster.clock.advance(1000);
    expect(leader.driver.handler.onPeerIdentity(gone.id, identity)).toMatchObject({ code: 'superseded' });
  });

  test('a peer is refused as a restored copy if a new process reports the same restart counter as an earlier process', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(500);
    const victim = cluster.nodes.find((node) => node !== leader)!;
    const identity = victim.driver.identity()!;
    // The same process may reconnect any number of times.
    expect(leader.driver.handler.onPeerIdentity(victim.id, identity)).toEqual({ accept: true });
    const verdict = leader.driver.handler.onPeerIdentity(victim.id, { ...identity, start: 'another' });
    expect(verdict).toMatchObject({ accept: false, code: 'superseded' });
  });

  test('a node accepts a member with an unregistered data directory only if that member is the leader or no leader is known', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const [behind, third] = cluster.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    const replaced = (node: TestNode) => ({ ...node.driver.identity()!, instanceId: `another one of ${node.id}` });
    const { handler } = behind.driver;
    const [ofLeader, ofThird] = [replaced(leader), replaced(third)];
    expect(handler.onPeerIdentity(third.id, ofThird)).toMatchObject({ code: 'another-instance' });
    // The leader's directory first connects while no leader is known, and then again as the leader.
    handler.onLinkClosed(leader.id);
    await cluster.clock.advance(0);
    expect(handler.onPeerIdentity(leader.id, ofLeader)).toEqual({ accept: true });
    await cluster.clock.advance(500);
    expect(behind.driver.status().leader).toBe(leader.id);
    expect(handler.onPeerIdentity(leader.id, ofLeader)).toEqual({ accept: true });
    for (const other of [leader, third]) cluster.end(other.id, 'kill');
    await cluster.clock.advance(3000);
    expect(behind.driver.status().leader).toBeUndefined();
    const emptied = { ...ofThird, clusterId: undefined };
    expect(handler.onPeerIdentity(third.id, emptied)).toMatchObject({ code: 'another-instance' });
    expect(handler.onPeerIdentity(third.id, ofThird)).toEqual({ accept: true });
  });

  test('just after bootstrap, a node refuses a member that reconnects with a different data directory', async () => {
    const cluster = new Cluster();
    for (const id of IDS) await cluster.start(id);
    await cluster.clock.advanceUntil(() => cluster.nodes.every(({ driver }) => driver.condition() === 'serving'), 5000);
    const [asked, other] = cluster.nodes;
    expect(asked?.driver.instanceOf(other!.id)).toBeUndefined();
    const verdict = asked?.driver.handler.onPeerIdentity(other!.id, {
      instanceId: 'wiped',
      incarnation: 1,
      clusterId: undefined,
    });
    expect(verdict).toMatchObject({ accept: false, code: 'another-instance' });
  });

  test('a node that was removed while it was down is notified, reports it, and disrupts no other node', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const away = cluster.nodes.find((node) => node !== leader)!;
    cluster.end(away.id, 'kill');
    leader.driver.proposeConfiguration([{ type: 'remove', node: away.id }]);
    await cluster.clock.advance(1000);
    expect(leader.driver.isConfigurationConfirmed()).toBe(true);
    const { term: termBefore } = leader.driver.status();
    await cluster.start(away.id);
    await cluster.clock.advance(10_000);
    const again = cluster.members.get(away.id)!.node!;
    const identity = again.driver.identity()!;
    const verdict = leader.driver.handler.onPeerIdentity(away.id, identity);
    expect(verdict).toMatchObject({ accept: false, code: 'removed' });
    again.driver.handler.onRefused(leader.id, 'removed', 'n was removed');
    await cluster.clock.advance(5000);
    expect(again.driver.condition()).toBe('removed');
    expect(leader.driver.status().term).toBe(termBefore);
  });

  test('a member that a lagging peer reports as removed serves again once a leader contacts it', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const [told, other] = cluster.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    told.driver.handler.onRefused(other.id, 'removed', `${told.id} was removed`);
    expect(told.driver.condition()).toBe('serving');
    // This time the report comes from the leader, as if it had not yet seen the member being added again.
    told.driver.handler.onRefused(leader.id, 'removed', `${told.id} was removed`);
    expect(told.driver.condition()).toBe('removed');
    await cluster.clock.advance(200);
    expect(told.driver.condition()).toBe('serving');
  });

  test('a member that is reported as removed, and then elected, serves again', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const others = cluster.nodes.filter((node) => node !== leader);
    // The leader reports both as removed, as if it had not yet seen them being added again. Then it dies.
    for (const { id, driver } of others) driver.handler.onRefused(leader.id, 'removed', `${id} was removed`);
    expect(others.map(({ driver }) => driver.condition())).toEqual(['removed', 'removed']);
    cluster.end(leader.id, 'kill');
    await cluster.clock.advance(3000);
    const next = others.find(({ driver }) => driver.status().role === 'leader');
    expect(next).toBeDefined();
    expect(next?.driver.condition()).toBe('serving');
  });

  test('a node without a leader does not refuse a peer as removed, because its own configuration may be stale', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const [gone, left] = cluster.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    leader.driver.proposeConfiguration([{ type: 'remove', node: gone.id }]);
    await cluster.clock.advance(1000);
    const identity = gone.driver.identity()!;
    expect(left.driver.handler.onPeerIdentity(gone.id, identity)).toMatchObject({ accept: false, code: 'removed' });
    cluster.end(leader.id, 'kill');
    await cluster.clock.advance(3000);
    expect(left.driver.status().leader).toBeUndefined();
    expect(left.driver.handler.onPeerIdentity(gone.id, identity)).toEqual({ accept: true });
  });

  test('a node stops if the log shows that its data directory belongs to another member', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const [one, two] = cluster.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    cluster.end(one.id, 'kill');
    cluster.end(two.id, 'kill');
    cluster.members.set(two.id, { disk: cluster.members.get(one.id)!.disk, node: undefined });
    await cluster.start(two.id);
    await cluster.clock.advance(3000);
    const misplaced = cluster.members.get(two.id)!.node!;
    expect(misplaced.driver.condition()).toBe('stopped');
    expect(misplaced.driver.conditionReason()).toContain(`the data directory belongs to member ${one.id}`);
  });

  test('stopping a Raft node completes after stopTimeoutMs if its disk hangs', async () => {
    let delayMs = 0;
    const cluster = new Cluster({ stopTimeoutMs: 2000 }, { syncDelayMs: () => delayMs });
    const leader = await cluster.startAll();
    await cluster.clock.advance(500);
    delayMs = 3_600_000;
    propose(leader, 'hangs');
    await cluster.clock.advance(10);
    let hasStopped = false;
    void leader.driver.stop().then(() => {
      hasStopped = true;
    });
    await cluster.clock.advance(4000);
    expect(hasStopped).toBe(true);
  });

  test('a node with a new data directory can reuse the name of a removed member that connected just before its removal', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(500);
    const name = nodeId('n4');
    leader.driver.proposeConfiguration([{ type: 'add-learner', node: name }]);
    await cluster.clock.advance(500);
    const identity = { instanceId: 'first', incarnation: 1, clusterId: undefined };
    leader.driver.handler.onPeerIdentity(name, identity);
    leader.driver.proposeConfiguration([{ type: 'remove', node: name }]);
    await cluster.clock.advance(500);
    expect(leader.driver.instanceOf(name)).toBeUndefined();
    leader.driver.handler.onUnreachable(name);
    leader.driver.proposeConfiguration([{ type: 'add-learner', node: name }]);
    await cluster.clock.advance(500);
    const another = { ...identity, instanceId: 'second' };
    expect(leader.driver.handler.onPeerIdentity(name, another)).toEqual({ accept: true });
    await cluster.clock.advance(500);
    expect(leader.driver.instanceOf(name)).toBe('second');
  });

  // When the member is added again, the leader must not register the old directory that it last saw under that name.
  test('a member that is removed and added again can join with a new data directory', async () => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(500);
    const leader = leaderOf(cluster.nodes)!;
    const replaced = cluster.nodes.find((node) => node !== leader)!;
    leader.driver.proposeConfiguration([{ type: 'remove', node: replaced.id }]);
    await cluster.clock.advance(500);
    cluster.end(replaced.id, 'kill');
    cluster.members.set(replaced.id, {
      disk: new SimulatedDisk({ clock: cluster.clock, random: seededRandom(9) }),
      node: undefined,
    });
    // The member is added before its new directory has connected.
    leader.driver.proposeConfiguration([{ type: 'add-voter', node: replaced.id }]);
    await cluster.clock.advance(500);
    await cluster.start(replaced.id);
    propose(leader, 'a');
    await cluster.clock.advance(3000);
    const again = cluster.members.get(replaced.id)?.node;
    expect(again?.driver.condition()).toBe('serving');
    expect(again?.machine.texts).toEqual(['a']);
  });
});

describe('snapshot transfer to a follower', () => {
  const options = { snapshotMinBytes: 20_000, keepLogBytes: 2000 };

  /** A cluster in which one node is so far behind that it needs a snapshot of about 2 MB. */
  async function withOneBehind(): Promise<{ cluster: Cluster; leader: TestNode; behind: string }> {
    const cluster = new Cluster(options, { delayMs: () => 1 });
    const leader = await cluster.startAll();
    const behind = cluster.nodes.find((node) => node !== leader)!.id;
    cluster.end(behind, 'kill');
    for (let number = 0; number < 200; number++) {
      propose(leader, `${number} ${'x'.repeat(10_000)}`);
      await cluster.clock.advance(5);
    }
    await cluster.clock.advance(200);
    return { cluster, leader, behind };
  }

  test('a snapshot transfer completes although a third of its chunks and replies are lost', {
    tags: 'thorough',
  }, async () => {
    const { cluster, leader, behind } = await withOneBehind();
    const random = seededRandom(7);
    let lost = 0;
    cluster.network.filter = (_from, _to, { kind }) => {
      const isLost = kind === 'snapshot' && random(3) === 0;
      if (isLost) lost += 1;
      return !isLost;
    };
    await cluster.start(behind);
    const follower = cluster.members.get(behind)!.node!;
    await cluster.clock.advanceUntil(() => follower.machine.commands.length === 200, 60_000);
    expect(follower.machine.texts).toEqual(leader.machine.texts);
    expect(follower.machine.restores).toBe(1);
    expect(lost).toBeGreaterThan(0);
  });

  test('a snapshot transfer resumes where it stopped after a temporary partition', async () => {
    const { cluster, leader, behind } = await withOneBehind();
    const offsets: number[] = [];
    let chunks = 0;
    cluster.network.filter = (_from, to, payload) => {
      if (payload.kind !== 'snapshot' || payload.transfer.type !== 'snapshot-chunk') return true;
      chunks += 1;
      offsets.push(payload.transfer.offset);
      if (chunks === 4) cluster.network.cut(leader.id, to);
      return true;
    };
    await cluster.start(behind);
    await cluster.clock.advance(1500);
    cluster.network.heal();
    const follower = cluster.members.get(behind)!.node!;
    await cluster.clock.advanceUntil(() => follower.machine.commands.length === 200, 60_000);
    expect(follower.machine.texts).toEqual(leaderOf(cluster.nodes)?.machine.texts);
    // The first chunk may be resent a few times, but the transfer does not start over.
    expect(offsets.filter((offset) => offset === 0).length).toBeLessThanOrEqual(4);
  });

  test('a follower gets the correct state although a snapshot chunk is corrupted in transit', async () => {
    const { cluster, leader, behind } = await withOneBehind();
    let isSpoiled = false;
    cluster.network.filter = (_from, _to, payload) => {
      if (
        payload.kind === 'snapshot' &&
        payload.transfer.type === 'snapshot-chunk' &&
        !isSpoiled &&
        payload.transfer.offset > 0
      ) {
        isSpoiled = true;
        payload.transfer.bytes[5] = (payload.transfer.bytes[5] as number) ^ 1;
      }
      return true;
    };
    await cluster.start(behind);
    const follower = cluster.members.get(behind)!.node!;
    await cluster.clock.advanceUntil(() => follower.machine.commands.length === 200, 60_000);
    expect(isSpoiled).toBe(true);
    expect(follower.machine.texts).toEqual(leader.machine.texts);
  });
});

/** Set `RAFT_DRIVER_SEEDS` to run more seeds. */
const SEEDS = Number(process.env['RAFT_DRIVER_SEEDS'] ?? 5);

/** Totals over all seeds, to check that the runs were not trivial. */
const totals = { commands: 0, restores: 0 };

/**
 * Runs a cluster under proposals while processes are killed and machines lose power, sometimes all three at once. Each
 * index must always hold the same command on every node. Returns a description of the violation, or undefined.
 */
async function torture(
  seed: number,
  options: { readonly acknowledgesBeforeSync?: boolean; readonly fillsDisks?: boolean } = {},
): Promise<string | undefined> {
  const random = seededRandom(seed);
  const cluster = new Cluster(
    { snapshotMinBytes: 3000, keepLogBytes: 500, freeSpaceIntervalMs: 50 },
    { seed, syncDelayMs: () => random(12), delayMs: () => random(4) },
  );
  for (const { disk } of cluster.members.values())
    disk.sabotage = { acknowledgesBeforeSync: options.acknowledgesBeforeSync ?? false };
  const committed = new Map<number, string>();
  const observe = (): string | undefined => {
    for (const { id, machine } of cluster.nodes) {
      for (const { index, text } of machine.commands) {
        const known = committed.get(index);
        if (known !== undefined && known !== text) return `index ${index} is ${known}, but ${text} on ${id}`;
        committed.set(index, text);
      }
    }
    return undefined;
  };
  for (const id of IDS) await cluster.start(id);
  let number = 0;
  for (let round = 0; round < 12; round++) {
    for (let step = 0; step < 80; step++) {
      const leader = leaderOf(cluster.nodes);
      if (leader !== undefined)
        for (let count = random(4); count > 0; count--) propose(leader, `${number++} ${'.'.repeat(random(60))}`);
      if (options.fillsDisks && random(20) === 0) {
        const operation = (['batch', 'slot', 'file'] as const)[random(3)] as DiskOperation;
        cluster.members.get(IDS[random(3)]!)!.disk.failNext(operation, new StorageError('STORAGE_FULL', 'no space'));
      }
      await cluster.clock.advance(random(25));
      const wrong = observe();
      if (wrong !== undefined) return wrong;
    }
    const how = random(2) === 0 ? 'kill' : 'losePower';
    const victims = random(3) === 0 ? IDS : [IDS[random(3)]!];
    for (const id of victims) cluster.end(id, how);
    await cluster.clock.advance(random(300));
    for (const id of victims) await cluster.start(id);
    const damaged = cluster.nodes.find(
      ({ driver }) => driver.condition() === 'damaged' || driver.condition() === 'stopped',
    );
    if (damaged !== undefined) return `${damaged.id}: ${damaged.driver.conditionReason()}`;
  }
  // After the faults end, the cluster must serve again and all nodes must converge.
  const leader = await cluster.leader(20_000);
  propose(leader, 'last');
  const isEqual = (): boolean => cluster.nodes.every(({ machine }) => machine.texts.at(-1) === 'last');
  if (!(await cluster.clock.advanceUntil(isEqual, 10_000))) return 'does not converge';
  const wrong = observe();
  if (wrong !== undefined) return wrong;
  for (const { id, machine } of cluster.nodes) {
    if (machine.commands.length !== committed.size)
      return `${id} has ${machine.commands.length} of ${committed.size} committed commands`;
  }
  totals.commands += committed.size;
  totals.restores += cluster.nodes.reduce((sum, { machine }) => sum + machine.restores, 0);
  return undefined;
}

describe('three nodes that are killed and lose power', () => {
  test('nodes that are killed or lose power keep every committed entry, and converge (guarantee 9)', {
    tags: 'thorough',
  }, async () => {
    for (let seed = 1; seed <= SEEDS; seed++) expect(await torture(seed), `seed ${seed}`).toBeUndefined();
    expect(totals.commands).toBeGreaterThan(SEEDS * 100);
    expect(totals.restores).toBeGreaterThan(SEEDS);
  });

  test('nodes that crash and intermittently run out of disk space keep every committed entry, and converge', {
    tags: 'thorough',
  }, async () => {
    for (let seed = 1; seed <= sampleSize(5); seed++)
      expect(await torture(seed, { fillsDisks: true }), `seed ${seed}`).toBeUndefined();
  });

  test('the randomized cluster crash test detects an injected bug: disks that acknowledge writes before syncing', {
    tags: 'thorough',
  }, async () => {
    let caughtAt: number | undefined;
    for (let seed = 1; seed <= 25 && caughtAt === undefined; seed++) {
      const outcome = await torture(seed, { acknowledgesBeforeSync: true }).catch((error: unknown) => String(error));
      if (outcome !== undefined) caughtAt = seed;
    }
    expect(caughtAt).toBeDefined();
  });
});

test('the kinds of log entry keep their numeric values, which are part of the on-disk format', () => {
  expect(ENTRY_KIND).toEqual({ termStart: 0, command: 1, configuration: 2, registration: 3, format: 4 });
});
