import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readSource } from '../../src/backup/recovery-source.ts';
import { LAST_RELEASE_LEVEL, LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { askAdmin } from '../support/ask-admin.ts';
import { archivesIn, expectLocks, expectLocksInTable, expectRecords, unpack } from '../support/kept-state.ts';
import { withOnlyNode } from '../support/only-node.ts';

/** The data directories of killed nodes. */
const KEPT = new URL('data/', import.meta.url);

test.for(archivesIn(KEPT))(
  'the data directory %s opens with all its locks and records, also after the rise of its level and a restart',
  async (file) => {
    const kept = unpack(new URL(file, KEPT));
    await withOnlyNode(join(kept.folder, 'n1'), async (client, node) => {
      await expectLocks(client, kept);
      await expectRecords(client, kept);
      await expect.poll(() => node.status().level).toBe(LAST_RELEASE_LEVEL);
      expect(await askAdmin(node.clientUrl, 'finish-upgrade')).toMatchObject({ ok: true, level: LATEST_LEVEL });
    });
    await withOnlyNode(join(kept.folder, 'n1'), async (client, node) => {
      expect(node.status().level).toBe(LATEST_LEVEL);
      await expectLocks(client, kept);
      await expectRecords(client, kept);
    });
  },
);

test('the data directories have the formats 1 to 4, and a recovery reads all their locks', async () => {
  const formats: number[] = [];
  for (const file of archivesIn(KEPT)) {
    const kept = unpack(new URL(file, KEPT));
    const { table } = await readSource(join(kept.folder, 'n1'));
    expectLocksInTable(table, kept);
    formats.push(table.level);
  }
  expect(formats).toEqual(expect.arrayContaining([1, 2, 3, 4]));
});
