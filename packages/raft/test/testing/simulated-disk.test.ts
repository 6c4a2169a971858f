import { describe, expect, test } from 'vitest';
import { drainPromises, ManualClock } from '../../src/testing/clock.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';

const BYTES = Uint8Array.of(1);
const newDisk = (): SimulatedDisk => new SimulatedDisk({ clock: new ManualClock(), random: () => 0 });

describe('a full thread pool', () => {
  test('holds reads, unsynced writes, opens and closes until it drains', async () => {
    const disk = newDisk();
    const mount = disk.mount();
    await mount.writeFile('a', BYTES);
    const source = (await mount.openStream('a'))!;
    const database = await mount.openDatabase({ create: true });
    disk.fillPool();
    const calls = [source.read(0, 1), source.close(), mount.createStream('b'), database.batch([], { sync: false })];
    let settled = 0;
    for (const call of calls) void call.then(() => settled++);
    await drainPromises();
    expect(settled).toBe(0);
    disk.drainPool();
    await drainPromises();
    expect(settled).toBe(calls.length);
  });

  test('ends with its process, whose waiting writes are lost', async () => {
    const disk = newDisk();
    disk.fillPool();
    void disk.mount().writeFile('a', BYTES);
    disk.kill();
    expect(await disk.mount().listFiles()).toEqual([]);
  });
});
