import { describe, expect, test, vi } from 'vitest';
import { nodeId } from '../../src/core/ids.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { StorageError } from '../../src/log/storage-error.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { MemoryNetwork } from '../../src/testing/memory-network.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';
import { Cluster } from './cluster.ts';
import { openNode, propose } from './harness.ts';

const GIB = 2 ** 30;

async function restingAlone(freeBytes = 100 * GIB) {
  const clock = new ManualClock();
  const syncDelayMs = vi.fn<() => number>(() => 1);
  const disk = new SimulatedDisk({ clock, random: seededRandom(1), syncDelayMs });
  disk.freeBytes = freeBytes;
  const checkDirectory = vi.fn<() => Promise<void>>(async () => {});
  const storage = new LogStore(Object.assign(disk.mount(), { checkDirectory }), clock, { newInstanceId: () => 'i' });
  const options = { initialCluster: [nodeId('n1')], minFreeBytes: 1000 };
  const opening = openNode(nodeId('n1'), { storage, clock, network: new MemoryNetwork(clock) }, options);
  await clock.advance(3010);
  const node = await opening;
  return { clock, disk, storage, node, driver: node.driver, checkDirectory, syncDelayMs };
}

describe('an idle node without other members', () => {
  test('takes no turn, wakes once a second, and measures a large disk every ten seconds', async () => {
    const { clock, storage } = await restingAlone();
    const spies = [vi.spyOn(clock, 'endOfTurn'), vi.spyOn(clock, 'after'), vi.spyOn(storage, 'freeBytes')];
    await clock.advance(60_000);
    expect(spies.map(({ mock }) => mock.calls.length)).toEqual([0, 60, 6]);
  });

  test.each([
    ['within a second if little space was left', GIB, false, 1000],
    ['within a second if it writes', 100 * GIB, true, 1000],
    ['within ten seconds otherwise', 100 * GIB, false, 10_000],
  ])('detects a full disk %s', async (_, freeBytes, writes, withinMs) => {
    const { clock, disk, node, driver } = await restingAlone(freeBytes);
    disk.freeBytes = 900;
    if (writes) propose(node, 'a');
    await clock.advance(withinMs);
    expect(driver.condition()).toBe('disk-full');
  });

  test('stops serving within a second after its directory was deleted', async () => {
    const { clock, driver, checkDirectory } = await restingAlone();
    checkDirectory.mockRejectedValue(new StorageError('STORAGE_DAMAGED', 'removed'));
    await clock.advance(1000);
    expect(driver.conditionReason()).toContain('removed');
  });

  test('reports a write that hangs after two seconds', async () => {
    const { clock, node, driver, syncDelayMs } = await restingAlone();
    syncDelayMs.mockReturnValue(60_000);
    propose(node, 'a');
    await clock.advance(2050);
    expect(driver.isDiskStalled).toBe(true);
  });

  test('does not count its rest as part of a stall', async () => {
    const { clock, driver } = await restingAlone();
    await clock.advance(980);
    clock.stall(200);
    await clock.advance(1);
    expect(driver.lastStall()?.lengthMs).toBeLessThanOrEqual(250);
    expect(driver.standing()?.hasLeader).toBe(true);
  });
});

describe('an idle cluster', () => {
  test('records no stall, also while it replaces a silent leader', async () => {
    const cluster = new Cluster();
    const leader = await cluster.startAll();
    await cluster.clock.advance(3000);
    cluster.end(leader.id, 'losePower');
    await cluster.clock.advance(3000);
    expect(cluster.nodes.map(({ driver }) => driver.lastStall())).toEqual([undefined, undefined]);
  });

  test.each([0, 130, 260, 390])('distrusts its leader after a stall of one election timeout (phase %i)', async (ms) => {
    const cluster = new Cluster();
    await cluster.startAll();
    await cluster.clock.advance(2000 + ms);
    cluster.clock.stall(500);
    await cluster.clock.advance(1);
    for (const { driver } of cluster.nodes) {
      expect(driver.lastStall()?.lengthMs).toBeGreaterThanOrEqual(500);
      expect(driver.standing()?.hasLeader).toBe(false);
    }
  });
});
