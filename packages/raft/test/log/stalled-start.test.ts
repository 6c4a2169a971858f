import { describe, expect, test } from 'vitest';
import type { Disk } from '../../src/log/disk.ts';
import { encodeIdentity } from '../../src/log/log-records.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { FILES, rememberDamage } from '../../src/log/recovery.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';

const clock = new ManualClock();
const newDisk = (): SimulatedDisk => new SimulatedDisk({ clock, random: seededRandom(1) });

async function runScript(disk: SimulatedDisk): Promise<void> {
  const store = new LogStore(disk.mount(), clock, { newInstanceId: () => 'script' });
  await store.recover();
  await store.rememberClusterId('cluster');
  await store.close();
}

/** Starts a node that stalls before the disk call for which `isStalled` first holds, until `meanwhile` has finished. */
function recoverAfter(disk: SimulatedDisk, isStalled: (call: keyof Disk) => boolean, meanwhile: () => Promise<void>) {
  const mount = disk.mount();
  let stall: Promise<void> | undefined;
  const stalling = new Proxy(mount, {
    get:
      (_, call: keyof Disk) =>
      async (...args: unknown[]) => {
        if (stall === undefined && isStalled(call)) await (stall = meanwhile());
        return Reflect.apply(mount[call] as () => unknown, mount, args);
      },
  });
  return new LogStore(stalling, clock, { newInstanceId: () => 'stalled' }).recover();
}

describe('a start that stalls before it has locked the directory', () => {
  test('opens the log that another process has created meanwhile, wherever it stalls', async () => {
    for (let position = 0, isLast = false; !isLast; position++) {
      const disk = newDisk();
      let calls = 0;
      const isStalled = (call: keyof Disk): boolean => {
        isLast = call === 'openDatabase';
        return calls++ === position;
      };
      expect(await recoverAfter(disk, isStalled, () => runScript(disk)), `call ${position}`).toMatchObject({
        instanceId: 'script',
        clusterId: 'cluster',
        incarnation: 2,
      });
    }
  });

  const isOpening = (call: keyof Disk): boolean => call === 'openDatabase';

  test('reports damage that another process has recorded meanwhile', async () => {
    const disk = newDisk();
    await runScript(disk);
    const recovered = await recoverAfter(disk, isOpening, () => rememberDamage(disk.mount(), 'a vote was lost'));
    expect(recovered).toEqual({ damage: { reason: 'a vote was lost' } });
  });

  test('refuses a format that a later version has written meanwhile', async () => {
    const disk = newDisk();
    await runScript(disk);
    const upgrade = (): Promise<void> => disk.mount().writeFile(FILES.identity, encodeIdentity('script', 99));
    await expect(recoverAfter(disk, isOpening, upgrade)).rejects.toMatchObject({ code: 'STORAGE_FORMAT_NEWER' });
  });
});
