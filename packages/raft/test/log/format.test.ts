import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type EntryRun, runOf } from '../../src/core/entry-run.ts';
import { formatEntry } from '../../src/core/format-entry.ts';
import { type LogIndex, term } from '../../src/core/ids.ts';
import { NO_MEMBERS } from '../../src/core/membership.ts';
import { levelStorage } from '../../src/log/level-storage.ts';
import type { LogStorage } from '../../src/log/storage.ts';
import { verifyDirectory } from '../../src/log/verify.ts';
import { Registry } from '../../src/members/registry.ts';
import { realClock } from '../../src/node/clock.ts';

let directory: string;
let opened: LogStorage[];

beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'lockd-format-'));
  opened = [];
});
afterEach(async () => {
  await Promise.all(opened.map((storage) => storage.close().catch(() => undefined)));
  await rm(directory, { recursive: true, force: true });
});

async function open(latestFormat: number): Promise<LogStorage> {
  const storage = levelStorage(directory, realClock, { latestFormat });
  opened.push(storage);
  await storage.recover();
  return storage;
}

const write = (storage: LogStorage, run: EntryRun): Promise<void> =>
  storage.persist({ write: 1, hardState: undefined, runs: [run], term: run.term, lastIndex: run.lastIndex });

describe('a data directory', () => {
  test('once a log has an entry of a new data format, a program without that format refuses its directory with STORAGE_FORMAT_NEWER', async () => {
    const storage = await open(2);
    await write(storage, runOf(1, term(1), [Uint8Array.of(1, 1), formatEntry(2)]));
    await storage.close();

    await expect(open(1)).rejects.toMatchObject({ code: 'STORAGE_FORMAT_NEWER' });
    expect(await verifyDirectory(directory, 1)).toMatchObject({ type: 'unknown', code: 'STORAGE_FORMAT_NEWER' });
    expect(await verifyDirectory(directory, 2)).toMatchObject({ type: 'whole', lastIndex: 2 });
  });

  test('the log store refuses to write an entry of an unknown data format, and leaves the directory unchanged', async () => {
    const storage = await open(2);
    await write(storage, runOf(1, term(1), [Uint8Array.of(1, 1)]));
    await expect(write(storage, runOf(2, term(1), [formatEntry(3)]))).rejects.toMatchObject({
      code: 'STORAGE_FORMAT_NEWER',
    });
    await storage.close();
    expect(await verifyDirectory(directory, 1)).toMatchObject({ type: 'whole', lastIndex: 1 });
  });

  test('once a snapshot of a new data format is installed, a program without that format refuses the directory with STORAGE_FORMAT_NEWER', async () => {
    const registry = new Registry();
    registry.apply(runOf(1, term(1), [formatEntry(2)]));
    const storage = await open(2);
    const sink = await storage.createSnapshot({ index: 7 as LogIndex, term: term(1), configuration: NO_MEMBERS });
    await sink.write(registry.preamble());
    await sink.commit({ replaceLog: true });
    await storage.close();
    await expect(open(1)).rejects.toMatchObject({ code: 'STORAGE_FORMAT_NEWER' });
  });
});
