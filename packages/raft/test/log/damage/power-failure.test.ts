import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runOf } from '../../../src/core/entry-run.ts';
import { type LogIndex, logIndex, nodeId, term } from '../../../src/core/ids.ts';
import { levelStorage } from '../../../src/log/level-storage.ts';
import { EMPTY_MANIFEST } from '../../../src/log/level-tail.ts';
import type { LogStorage } from '../../../src/log/storage.ts';
import { realClock } from '../../../src/node/clock.ts';
import { contentOf } from './content.ts';
import { sample } from './sample.ts';

/*
 * Simulates a power failure during a write. The file may already have its new length, and each unsynced page is either
 * written, zero, or holds what was on the disk before. All acknowledged data is on the disk, so the directory must open
 * intact in each of these cases.
 */

const PAGE_BYTES = 4096;
/** The block size of LevelDB's write-ahead file. */
const BLOCK_BYTES = 32_768;
/** Size of a large write: two of LevelDB's blocks and a part of a third. */
const WRITE_BYTES = 70_000;
const ACKNOWLEDGED = 30;
/** Indexes of the large writes: one among the small ones, and the one in progress when the power fails. */
const LARGE: ReadonlySet<number> = new Set([11, ACKNOWLEDGED + 1]);
const textAt = (index: number, word = 'entry'): string =>
  `${word} ${index} `.padEnd(LARGE.has(index) ? WRITE_BYTES : 300, `${word} `);

let root: string;
/** A copy of the directory from when all its data was synced. */
let synced: string;
let walName: string;
/**
 * LevelDB's write-ahead file when all data was synced (`before`), after one more write (`after`), and after a different
 * write of the same length (`other`).
 */
let before: Buffer;
let after: Buffer;
let other: Buffer;

beforeAll(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'lockd-power-'));
  synced = path.join(root, 'synced');
  after = await writeAheadFileOf('running', 'entry');
  before = contentOf(await readFile(path.join(synced, 'log', walName)));
  other = await writeAheadFileOf('another', 'stale');
});

/** Returns the write-ahead file after the last write. Also saves a copy of the directory from before that write. */
async function writeAheadFileOf(name: string, lastWord: string): Promise<Buffer> {
  const directory = path.join(root, name);
  const storage = levelStorage(directory, realClock);
  await storage.recover();
  for (let index = 1; index <= ACKNOWLEDGED; index++) await append(storage, index, textAt(index));
  await storage.persist({
    write: 0,
    hardState: { term: term(5), votedFor: nodeId('n2'), commitIndex: logIndex(20) },
    runs: [],
    term: term(1),
    lastIndex: logIndex(ACKNOWLEDGED),
  });
  if (name === 'running') await cp(directory, synced, { recursive: true });
  await append(storage, ACKNOWLEDGED + 1, textAt(ACKNOWLEDGED + 1, lastWord));
  walName = (await readdir(path.join(directory, 'log'))).find((file) => file.endsWith('.log')) as string;
  const wal = contentOf(await readFile(path.join(directory, 'log', walName)));
  await storage.close();
  return wal;
}

afterAll(() => rm(root, { recursive: true, force: true }));

async function append(storage: LogStorage, index: number, text: string): Promise<void> {
  await storage.persist({
    write: 0,
    hardState: undefined,
    runs: [runOf(index, term(1), [Buffer.from(text)])],
    term: term(1),
    lastIndex: logIndex(index),
  });
}

/**
 * Corrupts a copy of the directory and opens it. Returns 'whole' if all acknowledged data is there, with or without the
 * last write. Otherwise returns a description of the problem.
 */
async function openWith(spoil: (directory: string) => Promise<unknown>): Promise<string> {
  const directory = path.join(root, 'copy');
  await rm(directory, { recursive: true, force: true });
  await cp(synced, directory, { recursive: true });
  await spoil(directory);
  return open(directory);
}

async function open(directory: string): Promise<string> {
  const storage = levelStorage(directory, realClock);
  try {
    const recovered = await storage.recover();
    if ('damage' in recovered) return recovered.damage.reason;
    let index = 1;
    for (const run of recovered.runs)
      for (let at = run.firstIndex as number; at <= run.lastIndex; at++, index++)
        if (Buffer.from(run.entry(at as LogIndex)).toString() !== textAt(index)) return `another entry ${index}`;
    if (recovered.hardState.term !== 5) return 'without its vote';
    return index - 1 === ACKNOWLEDGED || index - 1 === ACKNOWLEDGED + 1 ? 'whole' : `${index - 1} entries`;
  } finally {
    await storage.close();
  }
}

const withWal =
  (wal: Buffer, room = 0) =>
  (directory: string): Promise<void> =>
    writeFile(path.join(directory, 'log', walName), Buffer.concat([wal, Buffer.alloc(room)]));

/**
 * Test cases for the preallocated space at the end of LevelDB's write-ahead file, in bytes: over one block, and none.
 */
const ROOMS = [50_000, 0];

/** Each page boundary within the bytes from `from` to `to`, and `from` itself. */
function boundaries(from: number, to: number): number[] {
  const found = [from];
  for (let at = Math.floor(from / PAGE_BYTES + 1) * PAGE_BYTES; at < to; at += PAGE_BYTES) found.push(at);
  return found;
}

const nextPage = (from: number): number => Math.ceil(from / PAGE_BYTES) * PAGE_BYTES;

/** The possible contents of a file after a power failure, if the bytes from `from` on were not synced. */
const forms: readonly (readonly [string, (whole: Buffer, from: number) => Buffer])[] = [
  ['is truncated', (whole, from) => whole.subarray(0, from)],
  ['is zeroed', (whole, from) => Buffer.from(whole).fill(0, from)],
  [
    'is zeroed up to the end of the last page',
    (whole, from) => Buffer.concat([whole.subarray(0, from), Buffer.alloc(nextPage(whole.length) - from)]),
  ],
  [
    'has one zeroed page',
    (whole, from) => Buffer.from(whole).fill(0, from, Math.min(nextPage(from + 1), whole.length)),
  ],
  ['holds data of another file', (whole, from) => Buffer.from(whole).fill('another file', nextPage(from))],
  [
    'holds data of an older write-ahead file',
    (whole, from) => {
      const start = nextPage(from);
      const older = (start % BLOCK_BYTES) + BLOCK_BYTES;
      return Buffer.concat([whole.subarray(0, start), before.subarray(older, older + whole.length - start)]);
    },
  ],
  [
    'holds data of another write of the same length',
    (whole, from) =>
      Buffer.concat([whole, other.subarray(whole.length)]).fill(other.subarray(nextPage(from)), nextPage(from)),
  ],
];

describe('a power failure during a write', () => {
  test.each(forms)(
    'after a power failure, a data directory opens intact if the unsynced tail of LevelDB’s write-ahead file is damaged (it %s) (guarantee 9)',
    async (_, form) => {
      const places = boundaries(before.length, after.length);
      expect(places.length).toBeGreaterThan(15);
      for (const [place, from] of sample(places, 5).entries())
        expect(await openWith(withWal(form(after, from), ROOMS[place % 2])), `from ${from}`).toBe('whole');
      // Open it again, because the first open rewrote LevelDB's files.
      expect(await open(path.join(root, 'copy'))).toBe('whole');
    },
  );

  test.each(forms.slice(0, 5))(
    'data loss is reported if a part of LevelDB’s write-ahead file that has acknowledged entries is damaged (it %s)',
    async (_, form) => {
      const places = boundaries(PAGE_BYTES, before.length - PAGE_BYTES);
      expect(places.length).toBeGreaterThan(15);
      for (const [place, from] of sample(places, 3).entries())
        expect(await openWith(withWal(form(before, from), ROOMS[place % 2])), `from ${from}`).toMatch(
          /acknowledged|has sent to other nodes|missing/,
        );
    },
  );

  test.each(forms.slice(0, 5))(
    'after a power failure, a data directory opens intact if the unsynced tail of LevelDB’s MANIFEST is damaged (it %s)',
    async (_, form) => {
      const name = (await readdir(path.join(synced, 'log'))).find((file) => file.startsWith('MANIFEST')) as string;
      const manifest = await readFile(path.join(synced, 'log', name));
      // Append a MANIFEST record with an invalid checksum, as the unsynced tail.
      const record = Buffer.alloc(3 * PAGE_BYTES, 'a change to the list ');
      record.writeUInt16LE(record.length - 7, 4);
      record[6] = 1;
      const written = Buffer.concat([manifest, record]);
      for (const from of boundaries(manifest.length, written.length))
        expect(
          await openWith((directory) => writeFile(path.join(directory, 'log', name), form(written, from))),
          `from ${from}`,
        ).toBe('whole');
    },
  );
});

test('recovery survives a torn write to the file that records the last synced entry, because the file stores its data twice', async () => {
  const older = await readFile(path.join(synced, 'marker'));
  const newer = await readFile(path.join(root, 'running', 'marker'));
  for (const slot of [0, PAGE_BYTES]) {
    for (let from = slot; from < slot + PAGE_BYTES; from += 1024) {
      for (const rest of [older, Buffer.alloc(2 * PAGE_BYTES), Buffer.alloc(2 * PAGE_BYTES, 0xa5)]) {
        const marker = Buffer.from(older);
        newer.copy(marker, slot, slot, from);
        rest.copy(marker, from, from, slot + PAGE_BYTES);
        const outcome = await openWith(async (directory) => {
          await withWal(after)(directory);
          await writeFile(path.join(directory, 'marker'), marker);
        });
        expect(outcome, `from ${from}`).toBe('whole');
      }
    }
  }
});

test('recovery ignores half-written temporary and table files left by a power failure', async () => {
  const half = Buffer.alloc(5000, 'half of a file');
  const files = ['log/009999.ldb', 'log/009998.dbtmp', 'log/MANIFEST-009997', 'snapshot-30-1-1-1.tmp', 'marker.tmp'];
  const outcome = await openWith((directory) =>
    Promise.all(files.map((file) => writeFile(path.join(directory, file), half))),
  );
  expect(outcome).toBe('whole');
});

test('after a power failure during a node’s first start, its data directory opens as empty', async () => {
  const directory = path.join(root, 'first');
  const contents = [Buffer.alloc(0), Buffer.alloc(50), EMPTY_MANIFEST.subarray(0, 20), Buffer.alloc(5000, 'other')];
  for (const manifest of contents) {
    await rm(directory, { recursive: true, force: true });
    await mkdir(path.join(directory, 'log'), { recursive: true });
    await writeFile(path.join(directory, 'log', 'CURRENT'), 'MANIFEST-000001\n');
    await writeFile(path.join(directory, 'log', 'MANIFEST-000001'), manifest);
    const storage = levelStorage(directory, realClock);
    expect(await storage.recover()).toMatchObject({ isEmpty: true, incarnation: 1 });
    await storage.close();
  }
});
