import { appendFile, cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runOf } from '../../../src/core/entry-run.ts';
import { type LogIndex, logIndex, nodeId, term } from '../../../src/core/ids.ts';
import { levelStorage } from '../../../src/log/level-storage.ts';
import type { LogStorage, Recovered } from '../../../src/log/storage.ts';
import { StorageError } from '../../../src/log/storage-error.ts';
import { realClock } from '../../../src/node/clock.ts';
import { contentOf } from './content.ts';
import { sample } from './sample.ts';

/*
 * Each test corrupts one place in a data directory, then opens it. The directory has entries in table files and in the
 * write-ahead file, a snapshot and a vote. It must either contain everything that was acknowledged, or be refused at
 * this start and the next. It must never open with data missing.
 *
 * Not covered (see docs/reference/guarantees.md): the last 10 ms before a crash, which the marker file (the record of
 * the last synced write) may not include yet.
 */

const LAST_INDEX = 180;
const SNAPSHOT_INDEX = 100;
const VOTE = nodeId('n2');
const CONFIGURATION = {
  voters: [nodeId('n1'), VOTE, nodeId('n3')],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
/** The number of byte positions in each file from which a sample is drawn. */
const POSITIONS = 40;

let root: string;
/** The original directories, by how their process ended. Tests corrupt copies of them. */
const originals = { closed: '', crashed: '' };
let copies = 0;

beforeAll(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'lockd-damage-'));
  const directory = path.join(root, 'original');
  let storage = levelStorage(directory, realClock);
  await recoverWhole(storage);
  await append(storage, 1, 120);
  const sink = await storage.createSnapshot({
    index: logIndex(SNAPSHOT_INDEX),
    term: term(1),
    configuration: CONFIGURATION,
  });
  await sink.write(Buffer.alloc(20_000, 'state '));
  await sink.commit({ replaceLog: false });
  await storage.compact(logIndex(80), term(1));
  await storage.close();
  // Reopen the storage, so that LevelDB converts the write-ahead file into a table file.
  storage = levelStorage(directory, realClock);
  await recoverWhole(storage);
  await append(storage, 121, LAST_INDEX);
  await storage.persist({
    write: 0,
    hardState: { term: term(5), votedFor: VOTE, commitIndex: logIndex(150) },
    runs: [],
    term: term(1),
    lastIndex: logIndex(LAST_INDEX),
  });
  originals.crashed = path.join(root, 'crashed');
  await cp(directory, originals.crashed, { recursive: true });
  await storage.close();
  originals.closed = directory;
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

async function append(storage: LogStorage, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index += 3) {
    const texts = [0, 1, 2].map((offset) => Buffer.from(textAt(index + offset)));
    await storage.persist({
      write: 0,
      hardState: undefined,
      runs: [runOf(index, term(1), texts)],
      term: term(1),
      lastIndex: logIndex(index + 2),
    });
  }
}

function textAt(index: number): string {
  return `entry ${index} `.repeat(10);
}

async function recoverWhole(storage: LogStorage): Promise<Recovered> {
  const recovered = await storage.recover();
  if ('damage' in recovered) throw new Error(recovered.damage.reason);
  return recovered;
}

type Outcome =
  | { readonly type: 'whole' }
  | { readonly type: 'refused'; readonly reason: string }
  | { readonly type: 'forgot'; readonly what: string };

async function open(directory: string): Promise<Outcome> {
  const storage = levelStorage(directory, realClock);
  try {
    const recovered = await storage.recover();
    if ('damage' in recovered) return { type: 'refused', reason: recovered.damage.reason };
    return judge(recovered);
  } catch (error) {
    if (error instanceof StorageError) return { type: 'refused', reason: `${error.code}: ${error.message}` };
    throw error;
  } finally {
    await storage.close();
  }
}

function judge(recovered: Recovered): Outcome {
  if (recovered.hardState.term !== 5 || recovered.hardState.votedFor !== VOTE)
    return { type: 'forgot', what: 'the vote' };
  if (recovered.snapshot?.index !== SNAPSHOT_INDEX) return { type: 'forgot', what: 'the snapshot' };
  let index = SNAPSHOT_INDEX + 1;
  for (const run of recovered.runs) {
    for (let at = run.firstIndex as number; at <= run.lastIndex; at++, index++) {
      const text = Buffer.from(run.entry(at as LogIndex)).toString();
      if (at !== index || text !== textAt(index) || run.term !== 1) return { type: 'forgot', what: `entry ${index}` };
    }
  }
  return index === LAST_INDEX + 1 ? { type: 'whole' } : { type: 'forgot', what: `entries from ${index}` };
}

/** Corrupts a copy of the directory, opens it twice, and returns the combined outcome. */
async function outcomeAfter(
  ending: keyof typeof originals,
  spoil: (directory: string) => Promise<void>,
): Promise<Outcome> {
  const copy = path.join(root, `copy-${copies++}`);
  await cp(originals[ending], copy, { recursive: true });
  await spoil(copy);
  const first = await open(copy);
  const second = await open(copy);
  if (first.type === 'refused' && second.type !== 'refused')
    return { type: 'forgot', what: `after a refusal: ${first.reason}` };
  if (second.type === 'forgot') return { ...second, what: `${second.what}, at the second opening` };
  await rm(copy, { recursive: true, force: true });
  return first;
}

/** Lists every file in the data directory that recovery reads. */
async function filesOf(ending: keyof typeof originals): Promise<string[]> {
  const own = (await readdir(originals[ending])).filter((name) => name !== 'log');
  const database = (await readdir(path.join(originals[ending], 'log'))).filter((name) => !name.startsWith('LO'));
  return [...own, ...database.map((name) => path.join('log', name))];
}

describe.each(['closed', 'crashed'] as const)('a data directory whose storage %s', (ending) => {
  test('an uncorrupted data directory opens with all its data', async () => {
    expect(await outcomeAfter(ending, async () => undefined)).toEqual({ type: 'whole' });
    const files = (await filesOf(ending)).map((name) => path.extname(name) || path.basename(name).split('-')[0]);
    expect(files).toEqual(
      expect.arrayContaining(['identity', 'marker', 'snapshot', '.ldb', '.log', 'CURRENT', 'MANIFEST']),
    );
  });

  test('a data directory with one flipped bit either opens with all its data or is refused (guarantee 9)', async () => {
    const seen = new Map<string, number>();
    for (const file of await filesOf(ending)) {
      const original = await readFile(path.join(originals[ending], file));
      const { length } = file.endsWith('.log') ? contentOf(original) : original;
      const step = Math.max(1, Math.floor(length / POSITIONS));
      // The last position may be in the preallocated space after the content.
      const positions = Array.from({ length: POSITIONS + 1 }, (_, place) => place * step).filter(
        (position) => position < original.length,
      );
      for (const position of sample(positions, 4)) {
        const outcome = await outcomeAfter(ending, async (directory) => {
          const bytes = Buffer.from(original);
          bytes[position] = (bytes[position] as number) ^ 0x40;
          await writeFile(path.join(directory, file), bytes);
        });
        expect(outcome.type, `byte ${position} of ${file}: ${JSON.stringify(outcome)}`).not.toBe('forgot');
        const key = `${file.replace(/\d+/g, '#')} ${outcome.type}`;
        seen.set(key, (seen.get(key) ?? 0) + 1);
      }
    }
    // The test is meaningful only if some of the flips hit stored data.
    expect([...seen.keys()]).toEqual(
      expect.arrayContaining(['log/#.log refused', expect.stringContaining('.ldb refused')]),
    );
  }, 600_000);

  test('a data directory with a truncated file either opens with all its data or is refused', async () => {
    for (const file of await filesOf(ending)) {
      const original = await readFile(path.join(originals[ending], file));
      const { length } = file.endsWith('.log') ? contentOf(original) : original;
      const lengths = [0, Math.floor(length / 3), Math.floor(length / 2), length - 200, length - 20, length - 1];
      for (const keep of sample(lengths, 2)) {
        if (keep < 0) continue;
        const outcome = await outcomeAfter(ending, (directory) => truncate(path.join(directory, file), keep));
        expect(outcome.type, `${file} cut to ${keep}: ${JSON.stringify(outcome)}`).not.toBe('forgot');
      }
    }
  }, 240_000);

  test('a data directory that lacks any one of its files is refused', async () => {
    for (const file of await filesOf(ending)) {
      const outcome = await outcomeAfter(ending, (directory) => rm(path.join(directory, file)));
      expect(outcome.type, `${file} deleted: ${JSON.stringify(outcome)}`).toBe('refused');
    }
    expect((await outcomeAfter(ending, (directory) => rm(path.join(directory, 'log'), { recursive: true }))).type).toBe(
      'refused',
    );
  });

  test('a data directory with garbage appended to LevelDB’s write-ahead file either opens with all its data or is refused', async () => {
    for (const length of [1, 7, 100, 5000, 40_000]) {
      const outcome = await outcomeAfter(ending, async (directory) => {
        const names = (await readdir(path.join(directory, 'log'))).filter((name) => name.endsWith('.log'));
        for (const name of names) await appendFile(path.join(directory, 'log', name), Buffer.alloc(length, 0xa5));
      });
      expect(outcome.type, `${length} bytes: ${JSON.stringify(outcome)}`).not.toBe('forgot');
    }
  });
});

test('a database opens even if LevelDB’s LOG file exceeds the maximum string length', async () => {
  const mib = 1024 * 1024;
  const outcome = await outcomeAfter('closed', async (directory) => {
    const log = path.join(directory, 'log', 'LOG');
    // Extend the file sparsely, so that it uses no disk space.
    await truncate(log, 513 * mib);
    await appendFile(log, '\nthe last line\n');
  });
  expect(outcome).toEqual({ type: 'whole' });
}, 240_000);

// A flipped bit in the length of a key fails an assertion in LevelDB, which aborts the process.
describe('corruption that crashes LevelDB', () => {
  test('corruption that makes LevelDB abort the process is reported as an error at every later start', async () => {
    const outcome = await outcomeAfter('closed', async (directory) => {
      await writeFile(path.join(directory, 'opening'), 'left behind by the start that died');
      for (const name of await readdir(path.join(directory, 'log'))) {
        if (!name.endsWith('.ldb')) continue;
        const file = path.join(directory, 'log', name);
        const bytes = await readFile(file);
        // Corrupt the length of the first key, which LevelDB asserts to be at least eight bytes.
        bytes[1] = 1;
        await writeFile(file, bytes);
      }
    });
    expect(outcome).toMatchObject({
      type: 'refused',
      reason: expect.stringContaining('LevelDB crashes when it reads the log'),
    });
  });

  test('a data directory is not reported as corrupt just because the node was killed while opening it', async () => {
    const outcome = await outcomeAfter('crashed', (directory) =>
      writeFile(path.join(directory, 'opening'), 'left behind by the start that was killed'),
    );
    expect(outcome).toEqual({ type: 'whole' });
  });
});

test('a data directory is not marked as damaged if the child process that test-opens its database gets SIGTERM', async () => {
  const directory = path.join(root, 'stopped');
  await cp(originals.crashed, directory, { recursive: true });
  await writeFile(path.join(directory, 'opening'), 'left behind by the start that was killed');
  const { execPath } = process;
  // Replace the child process with a script that gets SIGTERM, as when a service manager signals the process group.
  const program = path.join(root, 'stopped-at-once');
  await writeFile(program, '#!/bin/sh\nkill -TERM $$\n', { mode: 0o755 });
  process.execPath = program;
  try {
    await expect(levelStorage(directory, realClock).recover()).rejects.toThrow('SIGTERM');
  } finally {
    process.execPath = execPath;
  }
  expect(await open(directory)).toEqual({ type: 'whole' });
});

test('the child process that test-opens the database ignores --require flags in NODE_OPTIONS', async () => {
  const preload = path.join(root, 'abort.cjs');
  await writeFile(preload, 'process.abort()');
  vi.stubEnv('NODE_OPTIONS', `--require ${preload}`);
  const outcome = await outcomeAfter('crashed', (directory) => writeFile(path.join(directory, 'opening'), ''));
  expect(outcome).toEqual({ type: 'whole' });
});

describe('messages for the operator', () => {
  const cases: readonly [string, (directory: string) => Promise<void>, RegExp][] = [
    ['a deleted marker file', (directory) => rm(path.join(directory, 'marker')), /marker file is missing/],
    [
      'a deleted identity file',
      (directory) => rm(path.join(directory, 'identity')),
      /has data, but its identity file is missing/,
    ],
    ['a deleted database', (directory) => rm(path.join(directory, 'log'), { recursive: true }), /database is missing/],
    [
      'a deleted write-ahead file',
      (directory) => removeMatching(path.join(directory, 'log'), /\.log$/),
      /the log ends at index 120, but index 180 was acknowledged/,
    ],
    ['a deleted snapshot', (directory) => removeMatching(directory, /^snapshot-/), /snapshot file .* is missing/],
    [
      'a newer format',
      async (directory) => {
        const { createHash } = await import('node:crypto');
        const body = 'lockd raft data, format 2\nsomething else\n';
        const checksum = createHash('sha1').update(body).digest('hex').slice(0, 16);
        await writeFile(path.join(directory, 'identity'), `${body}checksum ${checksum}\n`);
      },
      /STORAGE_FORMAT_NEWER.*format 2/,
    ],
  ];
  test.each(cases)(
    'the error for an unusable data directory names the cause (the directory has %s)',
    async (_name, spoil, expected) => {
      const outcome = await outcomeAfter('crashed', spoil);
      expect(outcome.type === 'refused' ? outcome.reason : outcome.type).toMatch(expected);
    },
  );
});

async function removeMatching(directory: string, pattern: RegExp): Promise<void> {
  for (const name of await readdir(directory)) if (pattern.test(name)) await rm(path.join(directory, name));
}
