import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { logIndex, nodeId, term } from '../../src/core/ids.ts';
import { NO_MEMBERS } from '../../src/core/membership.ts';
import { LevelDisk } from '../../src/log/level-disk.ts';
import { levelStorage } from '../../src/log/level-storage.ts';
import { isAtHome } from '../../src/log/marker.ts';
import { realClock } from '../../src/node/clock.ts';

const PAGE_BYTES = 4096;

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-disk-'));
  return () => rmSync(directory, { recursive: true, force: true });
});

/** Writes a snapshot in a start of its own, and returns the names of the snapshot files. */
async function snapshot(index: number, content: Buffer, isInPlace: boolean): Promise<string[]> {
  const storage = levelStorage(directory, realClock);
  expect(await storage.recover()).not.toHaveProperty('damage');
  const configuration = { ...NO_MEMBERS, voters: [nodeId('n1')] };
  const sink = await storage.createSnapshot({ index: logIndex(index), term: term(1), configuration }, { isInPlace });
  for (let at = 0; at < content.length; at += 10_000) await sink.write(content.subarray(at, at + 10_000));
  await sink.commit({ replaceLog: true });
  await storage.close();
  const names = readdirSync(directory).filter((name) => name.startsWith('snapshot-'));
  expect(readFileSync(join(directory, names.find((name) => name.includes(`-${index}-`))!)).equals(content)).toBe(true);
  return names.map((name) => name.split('-')[1]!).sort();
}

test('an in-place snapshot of any length overwrites the one before the last, and any other snapshot deletes that', async () => {
  const content = randomBytes(50_000);
  expect(await snapshot(1, content, false)).toEqual(['1']);
  expect(await snapshot(2, content, true)).toEqual(['2', 'spare']);
  expect(await snapshot(3, content.subarray(0, 20_001), true)).toEqual(['3', 'spare']);
  expect(await snapshot(4, Buffer.concat([content, content]), true)).toEqual(['4', 'spare']);
  expect(await snapshot(5, randomBytes(50_000), true)).toEqual(['5', 'spare']);
  expect(await snapshot(6, content, false)).toEqual(['6']);
});

test('a file that overwrites another writes only the pages that differ', async () => {
  const content = randomBytes(20 * PAGE_BYTES);
  writeFileSync(join(directory, 'old'), content);
  for (const page of [0, 7, 8, 19]) content[page * PAGE_BYTES + 100]! ^= 1;
  await using handle = await open(join(directory, 'old'));
  const write = vi.spyOn(Object.getPrototypeOf(handle) as { write(...args: number[]): unknown }, 'write');
  onTestFinished(() => write.mockRestore());
  const sink = await new LevelDisk(directory).createStream('new', 'old');
  await sink.write(content);
  await sink.commit();
  expect(write.mock.calls.map(([, , length, position]) => [position! / PAGE_BYTES, length! / PAGE_BYTES])).toEqual([
    [0, 1],
    [7, 2],
    [19, 1],
  ]);
  expect([readdirSync(directory), readFileSync(join(directory, 'new')).equals(content)]).toEqual([['new'], true]);
});

test('a snapshot whose sync fails leaves no file, and no open handle for the garbage collector to crash on', async () => {
  const storage = levelStorage(directory, realClock);
  await storage.recover();
  onTestFinished(() => storage.close());
  const sink = await storage.createSnapshot({ index: logIndex(1), term: term(1), configuration: NO_MEMBERS });
  await using handle = await open(process.execPath);
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync');
  onTestFinished(() => sync.mockRestore());
  sync.mockRejectedValueOnce(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }));
  await expect(sink.commit({ replaceLog: true })).rejects.toMatchObject({ code: 'STORAGE_FULL' });
  expect(sync.mock.contexts).toMatchObject([{ fd: -1 }]);
  expect(readdirSync(directory).filter((name) => name.startsWith('snapshot-'))).toEqual([]);
});

test('a file that was written in one go is not taken for an earlier file with the same inode number', async (context) => {
  writeFileSync(join(directory, 'marker'), '');
  const { ino, birthtimeNs } = statSync(join(directory, 'marker'), { bigint: true });
  context.skip(birthtimeNs === 0n, 'this file system has no creation times');
  const place = await new LevelDisk(directory).identify('marker');
  expect([isAtHome(`${ino} 1`, place), isAtHome(place, place)]).toEqual([false, true]);
});
