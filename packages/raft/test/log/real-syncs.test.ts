import type * as ChildProcesses from 'node:child_process';
import type * as CallbackFiles from 'node:fs';
import { constants } from 'node:fs';
import type * as Files from 'node:fs/promises';
import { type FileHandle, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Level } from 'level';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LevelDisk } from '../../src/log/level-disk.ts';

/**
 * Records the file operations, in order. Tests on the simulated disk check when the store requests a sync. These tests
 * check that the real disk layer performs it.
 */
const done = vi.hoisted((): string[] => []);
const system = vi.hoisted(() => ({ hasYarnHandles: false, renameRefusals: 0 }));

vi.mock('node:fs', async (original) => {
  const files = await original<typeof CallbackFiles>();
  const fsync = (descriptor: number, callback: (error: Error | null) => void): void =>
    files.fsync(descriptor, (error) => {
      done.push('fsync');
      callback(error);
    });
  return { ...files, fsync };
});

// Replace the child process with one that hangs, and shorten its timeout to 50 ms.
vi.mock('node:child_process', async (original) => {
  const { execFile } = await original<typeof ChildProcesses>();
  return {
    execFile: (program: string, _args: string[], { timeout, ...options }: { timeout?: number }, callback: () => void) =>
      execFile(program, ['-e', 'setTimeout(() => {}, 10_000)'], { ...options, timeout: timeout && 50 }, callback),
  };
});

vi.mock('node:fs/promises', async (original) => {
  const files = await original<typeof Files>();
  const nameOf = (file: unknown): string => String(file).split('/').at(-1) ?? '';
  return {
    ...files,
    open: async (file: string, flags: string | number): Promise<FileHandle> => {
      const handle = await files.open(file, flags);
      if (system.hasYarnHandles) return Object.assign(handle, { sync: notImplemented, datasync: notImplemented });
      const hasSyncedWrites = typeof flags === 'number' && (flags & constants.O_DSYNC) === constants.O_DSYNC;
      const [write, sync, datasync] = [
        handle.write.bind(handle),
        handle.sync.bind(handle),
        handle.datasync.bind(handle),
      ];
      const note = (what: string): void => void done.push(`${what} ${nameOf(file)}`);
      return Object.assign(handle, {
        write: async (...given: Parameters<typeof write>) => {
          const result = await write(...given);
          note('write');
          if (hasSyncedWrites) note('sync');
          return result;
        },
        sync: () => sync().then(() => note('sync')),
        datasync: () => datasync().then(() => note('sync')),
      });
    },
    rename: async (from: string, to: string): Promise<void> => {
      if (system.renameRefusals-- > 0) throw Object.assign(new Error('EPERM: rename'), { code: 'EPERM' });
      await files.rename(from, to);
      done.push(`rename ${nameOf(from)} ${nameOf(to)}`);
    },
  };
});

function notImplemented(): never {
  throw new Error('Method not implemented.');
}

let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'lockd-syncs-'));
  done.length = 0;
  Object.assign(system, { hasYarnHandles: false, renameRefusals: 0 });
});
afterEach(() => rm(directory, { recursive: true, force: true }));

test('writeFile syncs the file, renames it, and syncs the directory before it resolves', async () => {
  await new LevelDisk(directory).writeFile('snapshot', Buffer.from('state'));
  expect(done).toEqual([
    'write snapshot.tmp',
    'sync snapshot.tmp',
    'rename snapshot.tmp snapshot',
    `sync ${path.basename(directory)}`,
  ]);
});

test("writeFile() still syncs the file and its directory under Yarn's Plug'n'Play, whose FileHandle.sync() throws", async () => {
  system.hasYarnHandles = true;
  await new LevelDisk(directory).writeFile('snapshot', Buffer.from('state'));
  expect(done).toEqual(['fsync', 'rename snapshot.tmp snapshot', 'fsync']);
});

test('only on Windows, writeFile() retries a rename that fails with EPERM, and does not sync the directory', async () => {
  const disk = new LevelDisk(directory);
  system.renameRefusals = 1;
  await expect(disk.writeFile('identity', Buffer.from('a'))).rejects.toMatchObject({ code: 'STORAGE_DENIED' });
  vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
  system.renameRefusals = 2;
  done.length = 0;
  await disk.writeFile('identity', Buffer.from('a'));
  expect(done).toEqual(['write identity.tmp', 'sync identity.tmp', 'rename identity.tmp identity']);
});

test('a child process that hangs while test-opening the database is killed, and the log does not count as damaged', async () => {
  const disk = new LevelDisk(directory);
  await (await disk.openDatabase({ create: true })).close();
  await disk.writeFile('opening', Buffer.from(''));
  await expect(disk.openDatabase({ create: false })).rejects.toMatchObject({
    code: 'STORAGE_IO',
    message: expect.stringContaining('did not finish'),
  });
});

test('an in-place write to a file on the real disk is synced before its promise resolves', async () => {
  const disk = new LevelDisk(directory);
  await disk.writeFile('marker', Buffer.alloc(100));
  const slots = await disk.openSlots('marker');
  done.length = 0;
  await slots.write(10, Buffer.from('claim'));
  expect(done).toEqual(['write marker', 'sync marker']);
  await slots.close();
});

test('synced batches of one, several and very many records all pass `sync: true` to LevelDB', async () => {
  const database = await new LevelDisk(directory).openDatabase({ create: true });
  const put = vi.spyOn(Level.prototype, 'put');
  const batch = vi.spyOn(Level.prototype, 'batch');
  const record = (key: string): { type: 'put'; key: string; value: Uint8Array } => ({
    type: 'put',
    key,
    value: Uint8Array.of(1),
  });
  const isSynced = expect.objectContaining({ sync: true }) as object;
  await database.batch([record('a')], { sync: true });
  expect(put).toHaveBeenLastCalledWith('a', expect.anything(), isSynced);
  await database.batch([record('a'), record('b')], { sync: true });
  expect(batch).toHaveBeenLastCalledWith(expect.anything(), isSynced);
  const many = Array.from({ length: 1000 }, (_, place) => record(`${place}`));
  const writes = vi.fn<(options: object) => void>();
  await database.largeBatch(many, async () => {
    const chained = batch.mock.results.at(-1)?.value as { write(options: object): Promise<void> };
    const write = chained.write.bind(chained);
    chained.write = (options) => {
      writes(options);
      return write(options);
    };
  });
  expect(writes).toHaveBeenCalledWith(isSynced);
  await database.close();
  vi.restoreAllMocks();
});
