import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, test, vi } from 'vitest';
import { runOf } from '../../src/core/entry-run.ts';
import { logIndex, term } from '../../src/core/ids.ts';
import { NO_MEMBERS } from '../../src/core/membership.ts';
import type { Disk, LogDatabase } from '../../src/log/disk.ts';
import { levelStorage } from '../../src/log/level-storage.ts';
import { blockKey } from '../../src/log/log-records.ts';
import { LogStore } from '../../src/log/log-store.ts';
import type { LogStorage } from '../../src/log/storage.ts';
import { type Clock, realClock } from '../../src/node/clock.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';

/**
 * More blocks than a function call accepts as arguments. Real logs get that many, because a client that awaits each
 * response creates one block per operation.
 */
const BLOCKS = 150_000;
const WRITES = 3;
/** Every entry exceeds this size, and so is stored in a database record of its own. */
const maxBlockBytes = 1;

async function fill(storage: LogStorage, blocks: number, entry = Uint8Array.of(1)): Promise<void> {
  await storage.recover();
  for (let write = 1; write <= WRITES; write++) {
    const first = ((write - 1) * blocks) / WRITES + 1;
    const run = runOf(
      first,
      term(1),
      Array.from({ length: blocks / WRITES }, () => entry),
    );
    await storage.persist({ write, runs: [run], term: run.term, lastIndex: run.lastIndex, hardState: undefined });
  }
}

async function install(storage: LogStorage, index: number): Promise<void> {
  const sink = await storage.createSnapshot({
    index: logIndex(index),
    term: term(2),
    configuration: NO_MEMBERS,
  });
  await sink.write(Uint8Array.of(1));
  await sink.commit({ replaceLog: true });
}

// Allows for slow or busy machines.
vi.setConfig({ testTimeout: 60_000 });

describe('a log of very many blocks', () => {
  test('a snapshot can replace a log of 150,000 database records', async () => {
    const disk = new SimulatedDisk({ clock: new ManualClock(), random: seededRandom(1) });
    let ids = 0;
    const open = (): LogStore =>
      new LogStore(disk.mount(), new ManualClock(), { newInstanceId: () => `instance-${++ids}`, maxBlockBytes });
    const storage = open();
    await fill(storage, BLOCKS);
    await install(storage, BLOCKS * 2);
    await storage.close();
    expect(await open().recover()).toMatchObject({ runs: [], snapshot: { index: BLOCKS * 2 } });
  });

  test('a large log opens even if a crash during compaction left a gap among the entries that the snapshot covers', async () => {
    const disk = new SimulatedDisk({ clock: new ManualClock(), random: seededRandom(1) });
    const open = (): LogStore =>
      new LogStore(disk.mount(), new ManualClock(), { newInstanceId: () => 'instance', maxBlockBytes });
    const storage = open();
    await fill(storage, BLOCKS);
    const sink = await storage.createSnapshot({
      index: logIndex(BLOCKS),
      term: term(1),
      configuration: NO_MEMBERS,
    });
    await sink.commit({ replaceLog: false });
    await storage.close();
    disk.remove({ key: blockKey(BLOCKS - 1) });
    expect(await open().recover()).toMatchObject({ runs: [], snapshot: { index: BLOCKS } });
  });

  test('recovery reads a large log record by record, without holding all records in memory', async () => {
    setFlagsFromString('--expose_gc');
    const collectGarbage = runInNewContext('gc') as () => void;
    const blocks = 30_000;
    const disk = new SimulatedDisk({ clock: new ManualClock(), random: seededRandom(1) });
    const open = (mount: Disk): LogStore =>
      new LogStore(mount, new ManualClock(), { newInstanceId: () => 'instance', maxBlockBytes });
    const storage = open(disk.mount());
    await fill(storage, blocks, new Uint8Array(100));
    await storage.close();
    let keptBytes = 0;
    const mount = disk.mount();
    const openDatabase = mount.openDatabase.bind(mount);
    mount.openDatabase = async (options) => {
      const database = await openDatabase(options);
      const scan: LogDatabase['scan'] = async (...given) => {
        collectGarbage();
        const beforeBytes = process.memoryUsage().heapUsed;
        await database.scan(...given);
        collectGarbage();
        keptBytes = Math.max(keptBytes, process.memoryUsage().heapUsed - beforeBytes);
      };
      return { ...database, scan };
    };
    await open(mount).recover();
    expect(keptBytes / blocks).toBeLessThan(120);
  });

  test('deleting a large log from LevelDB yields to the event loop between batches', async () => {
    const directory = await mkdtemp(path.join(tmpdir(), 'lockd-large-log-'));
    let turns = 0;
    const clock: Clock = {
      ...realClock,
      endOfTurn: (callback) => {
        turns += 1;
        realClock.endOfTurn(callback);
      },
    };
    const storage = levelStorage(directory, clock, { maxBlockBytes });
    try {
      await fill(storage, 6000);
      turns = 0;
      await install(storage, 7000);
      expect(turns).toBe(6);
      await storage.close();
      expect(await storage.recover()).toMatchObject({ runs: [], snapshot: { index: 7000 } });
    } finally {
      await storage.close();
      await rm(directory, { recursive: true, force: true });
    }
  });
});

test('log compaction frees the disk space of the deleted entries', async () => {
  const directory = await mkdtemp(path.join(tmpdir(), 'lockd-compacted-log-'));
  const storage = levelStorage(directory, realClock);
  const storedBytes = async (): Promise<number> => {
    const files = await readdir(path.join(directory, 'log'));
    const tables = files.filter((name) => name.endsWith('.ldb'));
    const sizes = await Promise.all(tables.map((name) => stat(path.join(directory, 'log', name))));
    return sizes.reduce((sum, { size }) => sum + size, 0);
  };
  try {
    const entries = 12;
    await fill(storage, entries, new Uint8Array(1024 * 1024));
    // Reopening makes LevelDB flush its memtable to table files.
    await storage.close();
    await storage.recover();
    expect(await storedBytes()).toBeGreaterThan(entries * 1024 * 1024);
    const sink = await storage.createSnapshot({ index: logIndex(entries), term: term(1), configuration: NO_MEMBERS });
    await sink.commit({ replaceLog: false });
    await storage.compact(logIndex(entries), term(1));
    expect(await storedBytes()).toBeLessThan(1024 * 1024);
  } finally {
    await storage.close();
    await rm(directory, { recursive: true, force: true });
  }
});
