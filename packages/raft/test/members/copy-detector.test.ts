import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../src/core/ids.ts';
import { encodeText, KEYS } from '../../src/log/log-records.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { decodeMarkerFile, ELSEWHERE, initialMarkerFile } from '../../src/log/marker.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';
import { Cluster } from '../node/cluster.ts';
import { IDS, leaderOf, propose, type TestNode } from '../node/harness.ts';

/** Kills the member, and copies its files to a new disk, which it uses from then on. */
function move(cluster: Cluster, id: NodeId): void {
  const { disk } = cluster.members.get(id)!;
  cluster.end(id, 'kill');
  const other = new SimulatedDisk({ clock: cluster.clock, random: () => 0, identity: `another one of ${id}` });
  other.copyFrom(disk);
  cluster.members.set(id, { disk: other, node: undefined });
}

function nodeOf(cluster: Cluster, id: string): TestNode {
  return cluster.members.get(id)!.node!;
}

async function founded(options: Partial<DriverOptions> = {}): Promise<{ cluster: Cluster; follower: NodeId }> {
  const cluster = new Cluster(options);
  const leader = await cluster.startAll();
  propose(leader, 'a');
  await cluster.clock.advance(500);
  return { cluster, follower: cluster.nodes.find((node) => node !== leader)!.id };
}

describe('a data directory that was moved to another disk', () => {
  test('a node with a moved data directory does not vote until a leader has brought it up to date', async () => {
    const { cluster, follower } = await founded();
    const leader = leaderOf(cluster.nodes)!;
    move(cluster, follower);
    propose(leader, 'b');
    await cluster.clock.advance(100);
    // Let the moved node receive only vote requests, so that it is asked to vote while it lacks committed entries.
    const votes: boolean[] = [];
    cluster.network.filter = (from, to, payload) => {
      if (payload.kind !== 'raft') return true;
      const { message } = payload;
      if (from === follower && message.type === 'vote-response') votes.push(message.granted);
      return to !== follower || message.type === 'vote-request';
    };
    await cluster.start(follower);
    cluster.end(leader.id, 'kill');
    await cluster.clock.advance(8000);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('joining');
    expect(nodeOf(cluster, follower).driver.conditionReason()).toMatch(
      new RegExp(`^this data directory was copied, moved or restored: .*${leader.id} to answer$`),
    );
    expect(votes).toEqual([]);
    cluster.network.filter = () => true;
    await cluster.start(leader.id);
    await cluster.clock.advance(3000);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
    expect(nodeOf(cluster, follower).machine.texts).toEqual(['a', 'b']);
  });

  test('once a leader has admitted a moved data directory, the node restarts without needing its peers', async () => {
    const { cluster, follower } = await founded();
    move(cluster, follower);
    await cluster.start(follower);
    await cluster.clock.advance(1000);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
    cluster.end(follower, 'kill');
    for (const id of IDS) if (id !== follower) cluster.end(id, 'kill');
    await cluster.start(follower);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
  });

  test('if all data directories were moved, the cluster resumes after ten seconds without a leader', async () => {
    const { cluster } = await founded();
    for (const id of IDS) move(cluster, id);
    for (const id of IDS) await cluster.start(id);
    await cluster.clock.advance(9000);
    expect(cluster.nodes.map(({ driver }) => driver.condition())).toEqual(['joining', 'joining', 'joining']);
    const leader = await cluster.leader();
    await cluster.clock.advance(1000);
    expect(cluster.nodes.map(({ driver }) => driver.condition())).toEqual(['serving', 'serving', 'serving']);
    expect(leader.machine.texts).toEqual(['a']);
  });

  test('nodes whose data directories were moved elect no leader until all members are reachable or the operator confirms the move', async () => {
    const { cluster } = await founded();
    for (const id of IDS) move(cluster, id);
    for (const id of ['n1', 'n2']) await cluster.start(id);
    await cluster.clock.advance(60_000);
    expect(cluster.nodes.map(({ driver }) => driver.condition())).toEqual(['joining', 'joining']);
    expect(nodeOf(cluster, 'n1').driver.conditionReason()).toMatch(/or for n3 to answer$/);
    for (const id of ['n1', 'n2']) {
      cluster.end(id, 'kill');
      await cluster.start(id, { moved: true });
    }
    expect((await cluster.leader()).machine.texts).toEqual(['a']);
  });

  test('a single-node cluster with a moved data directory starts at once', async () => {
    const alone = [nodeId('n1')];
    const cluster = new Cluster({ initialCluster: alone });
    await cluster.start('n1');
    await cluster.clock.advance(100);
    move(cluster, alone[0]!);
    await cluster.start('n1');
    await cluster.clock.advance(1500);
    expect(nodeOf(cluster, 'n1').driver.status()).toMatchObject({ role: 'leader', isReady: true });
  });
});

describe('two members restored from old copies, and one up-to-date member', () => {
  async function restored(seed: number): Promise<Cluster> {
    const cluster = new Cluster({}, { seed });
    propose(await cluster.startAll(), 'a');
    await cluster.clock.advance(500);
    const stale = IDS.slice(0, 2);
    const rollBacks = stale.map((id) => cluster.diskOf(nodeOf(cluster, id)).backUp());
    propose(await cluster.leader(), 'b');
    await cluster.clock.advance(500);
    for (const id of stale) cluster.end(id, 'kill');
    for (const rollBack of rollBacks) rollBack();
    await cluster.clock.advance(2000);
    for (const id of stale) move(cluster, id);
    for (const id of stale) await cluster.start(id);
    return cluster;
  }

  test.each([1, 2, 3, 4, 5, 6])(
    'two members restored from old copies elect the up-to-date member and lose no entry (seed %d)',
    async (seed) => {
      const cluster = await restored(seed);
      await cluster.clock.advance(15_000);
      expect(cluster.nodes.map(({ machine }) => machine.texts)).toEqual(IDS.map(() => ['a', 'b']));
      expect(cluster.nodes.map(({ driver }) => driver.condition())).toEqual(['serving', 'serving', 'serving']);
    },
  );

  test('two members restored from old backups elect no leader once they know that the stopped third member has a newer log', async () => {
    const cluster = await restored(1);
    cluster.network.filter = (from, _to, { kind }) => from !== 'n3' || kind === 'probe';
    await cluster.clock.advance(12_000);
    cluster.end('n3', 'kill');
    await cluster.clock.advance(20_000);
    expect(nodeOf(cluster, 'n1').driver.conditionReason()).toMatch(/n3 has a newer log/);
    for (const id of ['n1', 'n2']) cluster.end(id, 'kill');
    for (const id of ['n1', 'n2']) await cluster.start(id);
    await cluster.clock.advance(20_000);
    expect(leaderOf(cluster.nodes)).toBeUndefined();
  });
});

describe('an incomplete copy of a running node’s directory', () => {
  test('a corrupt copy of a data directory is reported as an incomplete copy at each start, and the original keeps serving', async () => {
    const { cluster, follower } = await founded();
    const { disk } = cluster.members.get(follower)!;
    const copy = new SimulatedDisk({ clock: cluster.clock, random: () => 0, identity: 'of the copy' });
    copy.copyFrom(disk);
    copy.flipBit({ key: KEYS.instance }, encodeText('i').length);
    for (let start = 0; start < 2; start++) {
      const storage = new LogStore(copy.mount(), cluster.clock, { newInstanceId: () => 'unused' });
      const opened = storage.recover();
      await cluster.clock.advance(10);
      expect(await opened).toEqual({
        damage: {
          reason:
            'this data directory was copied or moved here, and is incomplete: the record m/instance has a bad checksum',
        },
      });
      copy.kill();
    }
    expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
  });
});

describe('a data directory that has lost acknowledged entries', () => {
  test('a follower that lost acknowledged entries detects this from the leader, and catches up again', async () => {
    const { cluster, follower } = await founded();
    const leader = leaderOf(cluster.nodes)!;
    const rollBack = cluster.diskOf(nodeOf(cluster, follower)).backUp();
    propose(leader, 'b', 'c');
    await cluster.clock.advance(500);
    cluster.end(follower, 'kill');
    // The node has not restarted since the backup, so its restart counter cannot reveal the rollback. Only the missing
    // log entries can.
    rollBack();
    await cluster.start(follower);
    await cluster.clock.advance(2000);
    const { driver, machine, record } = nodeOf(cluster, follower);
    const reasons = record.conditions.map(({ reason }) => reason).join('\n');
    expect(reasons).toMatch(/the log ends at index \d+, but n\d knows that \d+ was acknowledged/);
    expect(driver.condition()).toBe('serving');
    expect(machine.texts).toEqual(['a', 'b', 'c']);
    expect(cluster.members.get(follower)!.disk.names().files).not.toContain('damaged');
  });

  test('a node that was told that its data directory is an outdated copy remembers that after a power failure, and waits for a leader', async () => {
    const { cluster, follower } = await founded();
    const others = IDS.filter((id) => id !== follower);
    for (const id of others) cluster.end(id, 'kill');
    await cluster.clock.advance(2000);
    nodeOf(cluster, follower).driver.handler.onRefused(others[0]!, 'superseded', 'seen start 3');
    await cluster.clock.advance(100);
    cluster.end(follower, 'losePower');
    await cluster.start(follower);
    await cluster.clock.advance(60_000);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('joining');
    expect(nodeOf(cluster, follower).driver.status().term).toBeLessThan(5);
    for (const id of others) await cluster.start(id);
    await cluster.clock.advance(3000);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
  });
});

describe('data directories written by early releases', () => {
  test('a data directory of format 1 that has no inode number is not treated as a copy', async () => {
    const { cluster, follower } = await founded();
    const { disk } = cluster.members.get(follower)!;
    move(cluster, follower);
    const moved = cluster.members.get(follower)!.disk;
    const { marker } = decodeMarkerFile(disk.file('marker')!)!;
    await moved.putFile('marker', initialMarkerFile({ ...marker, home: undefined }));
    for (const id of IDS) if (id !== follower) cluster.end(id, 'kill');
    await cluster.start(follower);
    expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
  });

  test.each([
    'n3 says that this data directory was rolled back to an older copy: n1 comes with start 2, after start 3',
    'the log ends at index 12, but n2 knows that 14 was acknowledged',
  ])(
    'a node serves again, once a leader admits it, if its directory of format 1 is marked as damaged only on a peer’s claim (stored reason: "%s")',
    async (words) => {
      const { cluster, follower } = await founded();
      cluster.end(follower, 'kill');
      const { disk } = cluster.members.get(follower)!;
      await disk.putFile('damaged', Buffer.from(`${words}\n`));
      await cluster.start(follower);
      expect(disk.names().files).toContain('damaged');
      expect(nodeOf(cluster, follower).driver.condition()).toBe('joining');
      await cluster.clock.advance(1000);
      expect(nodeOf(cluster, follower).driver.condition()).toBe('serving');
      cluster.end(follower, 'kill');
      expect(disk.names().files).not.toContain('damaged');
      expect(decodeMarkerFile(disk.file('marker')!)?.marker.home).not.toBe(ELSEWHERE);
    },
  );

  test('a corrupt data directory stays marked as damaged, even if its mark of format 1 rests only on a peer’s claim', async () => {
    const { cluster, follower } = await founded();
    cluster.end(follower, 'kill');
    const { disk } = cluster.members.get(follower)!;
    const words = 'n3 says that this data directory was rolled back to an older copy: seen start 3';
    await disk.putFile('damaged', Buffer.from(`${words}\n`));
    disk.flipBit({ key: KEYS.instance }, encodeText('i').length);
    for (let start = 0; start < 2; start++) {
      await cluster.start(follower);
      expect(nodeOf(cluster, follower).driver.condition()).toBe('damaged');
      expect(nodeOf(cluster, follower).driver.conditionReason()).toMatch(/bad checksum/);
      cluster.end(follower, 'kill');
    }
  });
});
