import { cp, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { seal, unseal } from '../../src/log/digest.ts';
import type { LogDatabase } from '../../src/log/disk.ts';
import { LevelDisk } from '../../src/log/level-disk.ts';

const MIB = 1024 * 1024;
let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'lockd-room-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

/** Writes one record. Its value ends with a checksum, as recovery expects of every value in the log. */
const put = (database: LogDatabase, key: number, bytes: number, sync = true): Promise<void> =>
  database.batch([{ type: 'put', key: `${key}`.padStart(4, '0'), value: seal(Buffer.alloc(bytes, `${key} `)) }], {
    sync,
  });

async function writeAheadBytes(): Promise<number> {
  const names = (await readdir(path.join(directory, 'log'))).filter((name) => name.endsWith('.log'));
  expect(names).toHaveLength(1);
  return (await stat(path.join(directory, 'log', names[0] as string))).size;
}

test('synced writes do not change the length of LevelDB’s preallocated write-ahead file', async () => {
  const database = await new LevelDisk(directory).openDatabase({ create: true });
  await put(database, 0, 1000);
  const before = await writeAheadBytes();
  expect(before).toBeGreaterThanOrEqual(MIB);
  for (let key = 1; key <= 100; key++) await put(database, key, 1000);
  expect(await writeAheadBytes()).toBe(before);
  await database.close();
});

test('concurrent writes survive a close or a kill while space is being preallocated in LevelDB’s write-ahead file', {
  tags: 'thorough',
}, async () => {
  const database = await new LevelDisk(directory).openDatabase({ create: true });
  const writes = 200;
  // Large writes arrive while the file is being extended.
  const bytesOf = (key: number): number => (key % 20 === 0 ? 3 * MIB : 1000);
  for (let key = 0; key < writes; key += 10)
    await Promise.all(
      Array.from({ length: 10 }, (_, offset) => put(database, key + offset, bytesOf(key + offset), offset % 5 === 0)),
    );
  const killed = path.join(directory, 'killed');
  await cp(path.join(directory, 'log'), path.join(killed, 'log'), { recursive: true });
  await database.close();
  for (const place of [killed, directory]) {
    const disk = new LevelDisk(place);
    const opened = await disk.openDatabase({ create: false });
    const found: number[] = [];
    await opened.scan((key, value) => found.push(unseal(value)?.length === bytesOf(Number(key)) ? Number(key) : -1));
    expect(found).toEqual(Array.from({ length: writes }, (_, key) => key));
    expect(await disk.databaseComplaints()).toEqual([]);
    await opened.close();
  }
});

test('a compaction deletes exactly its range, and the next write-ahead file is preallocated too', async () => {
  const database = await new LevelDisk(directory).openDatabase({ create: true });
  for (let key = 0; key < 4; key++) await put(database, key, 10);
  await database.deleteRange?.('0001', '0002');
  await database.reclaim('0000', '0002');
  await put(database, 4, 10);
  expect(await writeAheadBytes()).toBeGreaterThanOrEqual(MIB);
  const keys: string[] = [];
  await database.scan((key) => keys.push(key));
  expect(keys).toEqual(['0000', '0003', '0004']);
  await database.close();
});
