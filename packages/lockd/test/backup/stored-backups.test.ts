import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { readSource } from '../../src/backup/recovery-source.ts';
import { realClock } from '../../src/support/clock.ts';
import { archivesIn, byName, expectLocksInTable, expectRecords, locksOf, unpack } from '../support/kept-state.ts';
import { withOnlyNode } from '../support/only-node.ts';
import { runMain } from '../support/run-main.ts';

const KEPT = new URL('data/', import.meta.url);
const HOUR_MS = 3_600_000;

test.for(archivesIn(KEPT))('lockd recover restores all records and reservations of the backup %s', async (file) => {
  const kept = unpack(new URL(file, KEPT));
  const [backup, dataDir] = [join(kept.folder, 'locks.backup'), join(kept.folder, 'n1')];
  const { header, index } = await readSource(backup);
  // A recovery refuses a clock that is behind the backup's. `--force` keeps it from dialing the backup's members.
  const clock = vi.spyOn(realClock, 'wallMs').mockReturnValue((header?.madeMs ?? 0) + HOUR_MS);
  const target = ['--name', 'n1', '--data-dir', dataDir, '--initial-cluster', 'n1=127.0.0.1:7201'];
  expect(await runMain('recover', backup, ...target, '--pause', '0', '--force')).toMatchObject({ code: 0 });
  clock.mockRestore();

  await withOnlyNode(dataDir, async (client) => {
    const kinds = ['keyed', 'reserved', 'limiter/lockd:pause', 'limiter/rate', 'limiter/rate/tokens'];
    const reserved = kinds.flatMap((kind) => locksOf(kept, kind)).sort(byName);
    expect(await client.list()).toMatchObject(
      reserved.map(({ name, reservationCount }) => ({
        name,
        holderCount: 0,
        waiterCount: 0,
        reservationCount: reservationCount || 1,
      })),
    );
    await expectRecords(client, kept);
    for (const { name } of locksOf(kept, 'plain')) expect((await client.acquire(name)).token).toBeGreaterThan(index);
  });
});

test('the backups have the formats 1 to 4, and all their locks can be read', async () => {
  const formats: number[] = [];
  for (const file of archivesIn(KEPT)) {
    const kept = unpack(new URL(file, KEPT));
    const { table } = await readSource(join(kept.folder, 'locks.backup'));
    expectLocksInTable(table, kept);
    formats.push(table.level);
  }
  expect(formats).toEqual(expect.arrayContaining([1, 2, 3, 4]));
});
