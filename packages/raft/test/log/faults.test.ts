import { describe, expect, test } from 'vitest';
import { runOf } from '../../src/core/entry-run.ts';
import { type LogIndex, logIndex, type NodeId, nodeId, term } from '../../src/core/ids.ts';
import type { HardState } from '../../src/core/ready.ts';
import type { Disk } from '../../src/log/disk.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { decodeMarkerFile } from '../../src/log/marker.ts';
import type { Recovered } from '../../src/log/storage.ts';
import { StorageError, toStorageError } from '../../src/log/storage-error.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';

const CONFIGURATION = { voters: [nodeId('n1')], outgoing: [], learners: [], learnersNext: [], autoLeave: false };

/** The expected content of a log: the snapshot, the entries after it, and the vote. */
interface Model {
  readonly snapshot: { readonly index: number; readonly content: string } | undefined;
  /** Entry `i` of the log is at position `i - 1`. Entries that the snapshot covers are ignored. */
  readonly entries: readonly { readonly term: number; readonly text: string }[];
  readonly hardState: HardState;
}

const EMPTY: Model = {
  snapshot: undefined,
  entries: [],
  hardState: { term: term(0), votedFor: undefined, commitIndex: logIndex(0) },
};

function describeModel(model: Model): string {
  const base = model.snapshot?.index ?? 0;
  return JSON.stringify([
    base,
    model.snapshot?.content,
    model.entries.slice(base),
    model.hardState.term,
    model.hardState.votedFor,
  ]);
}

async function describeRecovered(store: LogStore, recovered: Recovered): Promise<string> {
  const entries: { term: number; text: string }[] = [];
  for (const run of recovered.runs) {
    for (let index = run.firstIndex as number; index <= run.lastIndex; index++) {
      entries.push({ term: run.term, text: Buffer.from(run.entry(index as LogIndex)).toString() });
    }
  }
  const source = await store.openSnapshot();
  const content = source === undefined ? undefined : Buffer.from(await source.read(0, source.byteLength)).toString();
  return JSON.stringify([
    recovered.snapshot?.index ?? 0,
    content,
    entries,
    recovered.hardState.term,
    recovered.hardState.votedFor,
  ]);
}

/** Picks a random change to the log. Returns the expected model afterwards, and a function that makes the change. */
function randomChange(
  model: Model,
  random: (bound: number) => number,
  label: number,
): { readonly after: Model; readonly make: (store: LogStore) => Promise<void> } {
  const base = model.snapshot?.index ?? 0;
  const last = Math.max(base, model.entries.length);
  const lastTerm = model.entries[model.entries.length - 1]?.term ?? model.hardState.term;
  const kind = random(12);
  if (kind === 0 && model.entries.length > base) {
    const index = base + 1 + random(model.entries.length - base);
    const content = `state at ${index}, ${label}`;
    return {
      after: { ...model, snapshot: { index, content } },
      make: async (store) => {
        const metadata = {
          index: logIndex(index),
          term: term(model.entries[index - 1]?.term ?? 0),
          configuration: CONFIGURATION,
        };
        const sink = await store.createSnapshot(metadata);
        await sink.write(Buffer.from(content));
        await sink.commit({ replaceLog: false });
        await store.compact(logIndex(Math.max(0, index - random(5))), metadata.term);
      },
    };
  }
  if (kind === 1) {
    const index = last + 1 + random(5) - (last > base + 2 ? random(3) : 0);
    const content = `installed at ${index}, ${label}`;
    const filler = { term: lastTerm + 1, text: 'covered' };
    return {
      after: { ...model, snapshot: { index, content }, entries: Array.from({ length: index }, () => filler) },
      make: async (store) => {
        const sink = await store.createSnapshot({
          index: logIndex(index),
          term: term(filler.term),
          configuration: CONFIGURATION,
        });
        await sink.write(Buffer.from(content));
        await sink.commit({ replaceLog: true });
      },
    };
  }
  const hardState: HardState | undefined =
    random(3) === 0
      ? {
          term: term(model.hardState.term + 1 + random(2)),
          votedFor: random(2) === 0 ? undefined : nodeId(`n${random(3)}`),
          commitIndex: logIndex(0),
        }
      : undefined;
  const isReplacing = random(4) === 0 && last > base;
  const first = isReplacing ? base + 1 + random(last - base) : last + 1;
  // New entries may have an older term than the entries that they overwrite.
  const runTerm = isReplacing ? Math.max(1, lastTerm + 2 - random(3)) : lastTerm + random(2);
  const texts = Array.from({ length: random(4) + (hardState === undefined ? 1 : 0) }, (_, at) => `${label}.${at}`);
  const kept = texts.length === 0 ? model.entries : model.entries.slice(0, first - 1);
  return {
    after: {
      ...model,
      hardState: hardState ?? model.hardState,
      entries: [...kept, ...texts.map((text) => ({ term: runTerm, text }))],
    },
    make: (store) =>
      store.persist({
        write: label,
        hardState,
        runs:
          texts.length === 0
            ? []
            : [
                runOf(
                  first,
                  term(runTerm),
                  texts.map((text) => Buffer.from(text)),
                ),
              ],
        term: term(runTerm),
        lastIndex: logIndex(first + texts.length - 1),
      }),
  };
}

interface Bugs {
  readonly acknowledgesBeforeSync?: boolean;
  readonly keepsBlocksAbove?: boolean;
}

/** Wraps a disk with an injected bug: overwritten blocks of entries are never deleted. */
function withoutDeletions(disk: Disk): Disk {
  return new Proxy(disk, {
    get(target, property, receiver) {
      if (property !== 'openDatabase') {
        const value: unknown = Reflect.get(target, property, receiver);
        return typeof value === 'function' ? value.bind(target) : value;
      }
      return async (options: { create: boolean }) => {
        const database = await target.openDatabase(options);
        return {
          batch: (operations: Parameters<typeof database.batch>[0], { sync }: { sync: boolean }) =>
            database.batch(
              operations.filter(({ type }) => type !== 'del' || !sync),
              { sync },
            ),
          scan: (...given: Parameters<typeof database.scan>) => database.scan(...given),
          close: () => database.close(),
        };
      };
    },
  });
}

/**
 * Runs a store through several crashes and power failures at random moments. Returns a description of any failure:
 * acknowledged data that is lost or changed, or a false report of damage.
 */
async function live(
  seed: number,
  bugs: Bugs = {},
  changes = { acknowledged: 0, cut: 0, happened: 0 },
): Promise<string | undefined> {
  const random = seededRandom(seed);
  const clock = new ManualClock();
  const disk = new SimulatedDisk({ clock, random, syncDelayMs: () => random(6), changesFile: () => random(4) === 0 });
  disk.sabotage = { acknowledgesBeforeSync: bugs.acknowledgesBeforeSync ?? false };
  let model = EMPTY;
  for (let life = 0, label = 1; life < 6; life++) {
    const mounted = bugs.keepsBlocksAbove === true ? withoutDeletions(disk.mount()) : disk.mount();
    const store = new LogStore(mounted, clock, { newInstanceId: () => 'i', maxBlockBytes: 120 });
    const recovering = store.recover();
    await clock.advance(60);
    const recovered = await recovering;
    if ('damage' in recovered) return `damaged: ${recovered.damage.reason}`;
    const found = await describeRecovered(store, recovered);
    if (found !== describeModel(model)) return `expected ${describeModel(model)}, found ${found}`;

    let candidate: Model | undefined;
    const deathMs = clock.nowMs() + random(80);
    const working = (async () => {
      for (;;) {
        const { after, make } = randomChange(model, random, label++);
        candidate = after;
        await make(store);
        model = after;
        candidate = undefined;
        changes.acknowledged += 1;
        if (random(4) === 0) await new Promise<void>((resolve) => clock.after(random(15), resolve));
      }
    })();
    working.catch(() => undefined);
    await clock.advance(deathMs - clock.nowMs());
    if (random(3) === 0) disk.kill();
    else disk.losePower();
    if (candidate === undefined) continue;
    changes.cut += 1;
    // The interrupted write may or may not have taken effect. Check which, and continue from that state.
    const inspected = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
    const inspecting = inspected.recover();
    await clock.advance(60);
    const state = await inspecting;
    if ('damage' in state) return `damaged: ${state.damage.reason}`;
    const text = await describeRecovered(inspected, state);
    if (text === describeModel(candidate)) {
      model = candidate;
      changes.happened += 1;
    }
    disk.kill();
  }
  return undefined;
}

/** Set `RAFT_DRIVER_SEEDS` to run more seeds. */
const SEEDS = Number(process.env['RAFT_DRIVER_SEEDS'] ?? 80);

describe('a store whose disk loses power at random moments', () => {
  test('after a power failure, the log store has every acknowledged write, and all or none of the interrupted one (guarantee 9)', {
    tags: 'thorough',
  }, async () => {
    const changes = { acknowledged: 0, cut: 0, happened: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) expect(await live(seed, {}, changes), `seed ${seed}`).toBeUndefined();
    // Check that the test is not trivial: interrupted writes must often survive, and often be lost.
    expect(changes.acknowledged).toBeGreaterThan(SEEDS * 20);
    expect(changes.happened).toBeGreaterThan(SEEDS / 2);
    expect(changes.cut - changes.happened).toBeGreaterThan(SEEDS / 2);
  });

  test('the randomized power failure test of the log store detects an injected bug: acknowledging writes before syncing', async () => {
    expect(await firstCaught({ acknowledgesBeforeSync: true })).toBeLessThan(50);
  });

  test('the randomized power failure test of the log store detects an injected bug: keeping the entries after an overwritten one', async () => {
    expect(await firstCaught({ keepsBlocksAbove: true })).toBeLessThan(50);
  });
});

async function firstCaught(bugs: Bugs): Promise<number> {
  for (let seed = 1; seed < 100; seed++) if ((await live(seed, bugs)) !== undefined) return seed;
  return Number.POSITIVE_INFINITY;
}

interface Scene {
  readonly clock: ManualClock;
  readonly disk: SimulatedDisk;
  open(): Promise<{ readonly store: LogStore; readonly outcome: Awaited<ReturnType<LogStore['recover']>> }>;
}

function scene(): Scene {
  const clock = new ManualClock();
  const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
  return {
    clock,
    disk,
    open: async () => {
      const store = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
      return { store, outcome: await store.recover() };
    },
  };
}

async function write(
  store: LogStore,
  first: number,
  texts: readonly string[],
  hardState?: { term: number; vote?: string },
): Promise<void> {
  await store.persist({
    write: 1,
    hardState: hardState && {
      term: term(hardState.term),
      votedFor: hardState.vote as NodeId | undefined,
      commitIndex: logIndex(0),
    },
    runs:
      texts.length === 0
        ? []
        : [
            runOf(
              first,
              term(1),
              texts.map((text) => Buffer.from(text)),
            ),
          ],
    term: term(1),
    lastIndex: logIndex(Math.max(0, first + texts.length - 1)),
  });
}

/**
 * Returns a disk with ten entries in five blocks, a vote and a snapshot, all of which the marker file records as
 * synced.
 */
async function filled(): Promise<Scene> {
  const made = scene();
  const { store } = await made.open();
  for (let index = 1; index <= 10; index += 2) await write(store, index, [`a${index}`, `b${index}`]);
  const sink = await store.createSnapshot({ index: logIndex(4), term: term(1), configuration: CONFIGURATION });
  await sink.write(Buffer.from('state'));
  await sink.commit({ replaceLog: false });
  await store.compact(logIndex(2), term(1));
  await write(store, 0, [], { term: 3, vote: 'n2' });
  await made.clock.advance(20);
  made.disk.kill();
  return made;
}

async function reasonOf(made: Scene): Promise<string> {
  const { outcome } = await made.open();
  made.disk.kill();
  return 'damage' in outcome ? outcome.damage.reason : 'whole';
}

describe('damage', () => {
  test('a log database that lost its last writes is refused, whether or not it reports corruption (guarantee 9)', async () => {
    for (const count of [1, 2, 3, 5]) {
      for (const complains of [false, true]) {
        const made = await filled();
        made.disk.forgetBatches(count, { complains });
        expect(await reasonOf(made), `${count} batches`).not.toBe('whole');
        expect(await reasonOf(made), 'again').not.toBe('whole');
      }
    }
  });

  test('a log database that reports corruption is refused, even if no write is missing', async () => {
    const made = await filled();
    made.disk.forgetBatches(0, { complains: true });
    expect(await reasonOf(made)).toMatch(/dropped unreadable records/);
  });

  test('a data directory stays refused if its database reported corruption only at the first open', async () => {
    const made = await filled();
    const mounted = made.disk.mount();
    const open = mounted.openDatabase.bind(mounted);
    mounted.openDatabase = (options) => {
      mounted.databaseComplaints = async () => ['dropping 1 bytes; Corruption: simulated'];
      return open(options);
    };
    const store = new LogStore(mounted, made.clock, { newInstanceId: () => 'i' });
    expect(await store.recover()).toHaveProperty('damage');
    made.disk.kill();
    expect(await reasonOf(made)).toMatch(/dropped unreadable records/);
  });

  test('a data directory is refused if any database record has a flipped bit, or a needed record or file is missing', async () => {
    const { keys, files } = (await filled()).disk.names();
    for (const key of keys) {
      for (let byte = 0; byte < 60; byte += 7) {
        const made = await filled();
        made.disk.flipBit({ key }, byte);
        expect(await reasonOf(made), `byte ${byte} of ${key}`).not.toBe('whole');
      }
    }
    // Skip the first key: that block of entries is covered by the snapshot, so losing it is harmless.
    for (const key of keys.slice(1)) {
      const made = await filled();
      made.disk.remove({ key });
      expect(await reasonOf(made), `without ${key}`).not.toBe('whole');
    }
    for (const file of files) {
      const made = await filled();
      made.disk.remove({ file });
      expect(await reasonOf(made), `without ${file}`).not.toBe('whole');
    }
  });

  test('a data directory is refused if a bit is flipped in its identity file or its snapshot file', async () => {
    const { files } = (await filled()).disk.names();
    for (const file of files.filter((name) => name !== 'marker')) {
      for (let byte = 0; byte < 60; byte += 7) {
        const made = await filled();
        made.disk.flipBit({ file }, byte);
        expect(await reasonOf(made).catch(String), `byte ${byte} of ${file}`).not.toBe('whole');
      }
    }
  });

  test('a database that lost its vote in the current term is refused, because the node could vote twice', async () => {
    const made = scene();
    const { store } = await made.open();
    await write(store, 0, [], { term: 3 });
    await write(store, 0, [], { term: 3, vote: 'n2' });
    made.disk.kill();
    made.disk.forgetBatches(1, { complains: false });
    expect(await reasonOf(made)).toMatch(/term and vote .* sent to other nodes \(term 3\)/);
  });

  test('a log database is refused if it lost the write that replaced its last entry', async () => {
    const made = scene();
    const { store } = await made.open();
    await write(store, 1, ['a', 'b']);
    const runs = [runOf(2, term(2), [Buffer.from('c')])];
    await store.persist({ write: 1, hardState: undefined, runs, term: term(2), lastIndex: logIndex(2) });
    await made.clock.advance(20);
    made.disk.kill();
    made.disk.forgetBatches(1, { complains: false });
    expect(await reasonOf(made)).toMatch(/entry at index 2 differs from the one that was acknowledged/);
  });

  test('a data directory with only a snapshot file is refused, not treated as new', async () => {
    const made = await filled();
    const { keys } = made.disk.names();
    for (const key of keys) made.disk.remove({ key });
    for (const file of ['identity', 'marker']) made.disk.remove({ file });
    expect(await reasonOf(made)).toMatch(/has data, but its identity file is missing/);
  });

  test('recovery tolerates a gap among log entries that the snapshot covers, and deletes the entries before the gap', async () => {
    const made = scene();
    const { store } = await made.open();
    for (let index = 1; index <= 10; index++) await write(store, index, [`a${index}`]);
    const sink = await store.createSnapshot({ index: logIndex(6), term: term(1), configuration: CONFIGURATION });
    await sink.commit({ replaceLog: false });
    await made.clock.advance(20);
    made.disk.kill();
    const blocks = made.disk.names().keys.slice(0, 10);
    for (const key of blocks.slice(3, 5)) made.disk.remove({ key });
    const { outcome } = await made.open();
    expect('damage' in outcome ? outcome.damage : outcome.runs.map((run) => run.lastIndex)).toEqual([10]);
    made.disk.kill();
    expect(made.disk.names().keys.slice(0, 5)).toEqual(blocks.slice(5));
  });

  test('the last synced write is recorded twice on disk, and recovery fails only if both records are corrupt', async () => {
    const made = await filled();
    made.disk.flipBit({ file: 'marker' }, 10);
    expect(await reasonOf(made)).toBe('whole');
    const both = await filled();
    both.disk.flipBit({ file: 'marker' }, 10);
    both.disk.flipBit({ file: 'marker' }, 4106);
    expect(await reasonOf(both)).toMatch(/both slots/);
  });

  test('recovery detects a lost vote even if the file that records the last synced write is partly corrupt', async () => {
    for (const byte of [10, 4106]) {
      const made = scene();
      const { store } = await made.open();
      await write(store, 0, [], { term: 2, vote: 'n1' });
      await write(store, 0, [], { term: 3, vote: 'n2' });
      made.disk.kill();
      made.disk.flipBit({ file: 'marker' }, byte);
      made.disk.forgetBatches(2, { complains: false });
      expect(await reasonOf(made), `byte ${byte}`).toMatch(/has sent to other nodes/);
    }
  });

  test('a data directory opens as empty after a power failure at any point of its creation', async () => {
    // Vary the time of the power failure, so that it follows each sync of the directory's creation.
    for (let delayMs = 0; delayMs < 12; delayMs++) {
      const clock = new ManualClock();
      const disk = new SimulatedDisk({ clock, random: seededRandom(delayMs + 1), syncDelayMs: () => 2 });
      void new LogStore(disk.mount(), clock, { newInstanceId: () => 'first' }).recover();
      await clock.advance(delayMs);
      disk.losePower();
      const opening = new LogStore(disk.mount(), clock, { newInstanceId: () => 'second' }).recover();
      await clock.advance(60);
      const outcome = await opening;
      expect('damage' in outcome ? outcome.damage.reason : outcome.isEmpty, `after ${delayMs} ms`).toBe(true);
    }
  });
});

describe('a snapshot that replaces a longer log', () => {
  const metadata = { index: logIndex(2), term: term(2), configuration: CONFIGURATION };
  const install = async (store: LogStore): Promise<void> => {
    const sink = await store.createSnapshot(metadata);
    await sink.write(Buffer.from('state'));
    await sink.commit({ replaceLog: true });
  };

  test('after a power failure during a snapshot installation, either the snapshot or the old log is intact', async () => {
    const found = new Set<string>();
    for (let delayMs = 0; delayMs < 20; delayMs++) {
      const clock = new ManualClock();
      const disk = new SimulatedDisk({ clock, random: seededRandom(delayMs + 1), syncDelayMs: () => 2 });
      const store = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
      const filling = store.recover().then(() => write(store, 1, ['a', 'b', 'c', 'd']));
      await clock.advance(60);
      await filling;
      install(store).catch(() => undefined);
      await clock.advance(delayMs);
      disk.losePower();
      const opening = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' }).recover();
      await clock.advance(60);
      const outcome = await opening;
      found.add(
        'damage' in outcome
          ? outcome.damage.reason
          : `snapshot ${outcome.snapshot?.index}, log to ${outcome.runs.at(-1)?.lastIndex}`,
      );
    }
    expect([...found]).toEqual(['snapshot undefined, log to 4', 'snapshot 2, log to undefined']);
  });

  test('a data directory that lost an acknowledged snapshot installation is reported as damaged', async () => {
    const made = scene();
    const { store } = await made.open();
    await write(store, 1, ['a', 'b', 'c', 'd']);
    await install(store);
    made.disk.kill();
    made.disk.forgetBatches(1, { complains: false });
    expect(await reasonOf(made)).not.toBe('whole');
  });
});

describe('I/O errors', () => {
  test('the log store reports a failed write, and rejects all writes after it', async () => {
    const made = scene();
    const { store } = await made.open();
    await write(store, 1, ['a']);
    made.disk.failNext('batch');
    await expect(write(store, 2, ['b'])).rejects.toMatchObject({ code: 'STORAGE_IO' });
    await expect(write(store, 2, ['b'])).rejects.toMatchObject({ code: 'STORAGE_CLOSED' });
    await store.close();
    const { outcome } = await made.open();
    // The write that reported an error has reached the disk after all, so both entries are recovered.
    expect('damage' in outcome ? 'damaged' : outcome.runs.map((run) => run.count)).toEqual([2]);
  });

  test('a write to a full device fails with STORAGE_FULL', async () => {
    const made = scene();
    const { store } = await made.open();
    made.disk.failNext('batch', new StorageError('STORAGE_FULL', 'simulated'));
    await expect(write(store, 1, ['a'])).rejects.toMatchObject({ code: 'STORAGE_FULL' });
  });

  test('a permission error maps to STORAGE_DENIED, with advice to change the owner', () => {
    // After `sudo lockd start`, files belong to root. Node.js reports that with an error code, and LevelDB only as
    // text.
    const fromNode = Object.assign(new Error("EACCES: permission denied, open 'opening.tmp'"), { code: 'EACCES' });
    const fromLevel = new Error('IO error: log/LOCK: Permission denied');
    for (const error of [fromNode, new Error('Database failed to open', { cause: fromLevel })]) {
      const { code, remedy } = toStorageError(error, 'opening the log');
      expect([code, remedy]).toEqual([
        'STORAGE_DENIED',
        expect.stringMatching(/the user that runs the node the owner/),
      ]);
    }
  });

  test('a read-only file system maps to STORAGE_READ_ONLY', () => {
    const error = Object.assign(new Error("EROFS: read-only file system, open 'opening.tmp'"), { code: 'EROFS' });
    const { code, remedy } = toStorageError(error, 'opening the log');
    expect([code, remedy]).toEqual(['STORAGE_READ_ONLY', expect.stringMatching(/you can use a copy of the directory/)]);
  });

  test('persisting a vote fails if the file that records the last synced write cannot be updated', async () => {
    const made = scene();
    const { store } = await made.open();
    made.disk.failNext('slot');
    await expect(write(store, 0, [], { term: 2, vote: 'n1' })).rejects.toMatchObject({ code: 'STORAGE_IO' });
  });

  test('on the simulated disk, a successful in-place write survives a crash although an earlier one at that offset failed', async () => {
    const disk = new SimulatedDisk({ clock: new ManualClock(), random: seededRandom(1) });
    const mounted = disk.mount();
    await mounted.writeFile('slots', Buffer.from('old'));
    const slots = await mounted.openSlots('slots');
    disk.failNext('slot');
    await expect(slots.write(0, Buffer.from('bad'))).rejects.toThrow('input/output error');
    await slots.write(0, Buffer.from('new'));
    disk.kill();
    expect(Buffer.from((await disk.mount().readFile('slots')) ?? []).toString()).toBe('new');
  });

  test('the next log write fails if a background update of the file that records the last synced write has failed', async () => {
    const made = scene();
    const { store } = await made.open();
    await write(store, 1, ['a']);
    made.disk.failNext('slot');
    await made.clock.advance(20);
    await expect(write(store, 2, ['b'])).rejects.toMatchObject({ code: 'STORAGE_CLOSED' });
  });
});

test('openSnapshot returns the newer snapshot if the current one is replaced while it is being opened', async () => {
  const clock = new ManualClock();
  const disk = new SimulatedDisk({ clock, random: seededRandom(1) }).mount();
  const store = new LogStore(disk, clock, { newInstanceId: () => 'i' });
  await store.recover();
  await write(store, 1, ['a', 'b']);
  const name = async (index: number): Promise<void> => {
    const sink = await store.createSnapshot({ index: logIndex(index), term: term(1), configuration: CONFIGURATION });
    await sink.write(Buffer.from(`state at ${index}`));
    await sink.commit({ replaceLog: false });
  };
  await name(1);
  const openStream = disk.openStream.bind(disk);
  disk.openStream = async (file) => {
    disk.openStream = openStream;
    await name(2);
    return openStream(file);
  };
  const source = await store.openSnapshot();
  expect(source?.metadata.index).toBe(2);
  expect(Buffer.from((await source?.read(0, 100)) ?? []).toString()).toBe('state at 2');
});

describe('the marker file', () => {
  test('a node reads its restart counter from disk only after the previous process has unlocked the data directory', async () => {
    const made = scene();
    const { store: first } = await made.open();
    const disk = made.disk.mount();
    const hasDatabase = disk.hasDatabase.bind(disk);
    disk.hasDatabase = async () => {
      await write(first, 1, ['a'], { term: 1, vote: 'n1' });
      await write(first, 2, ['b'], { term: 2, vote: 'n1' });
      await first.close();
      return hasDatabase();
    };
    const second = await new LogStore(disk, made.clock, { newInstanceId: () => 'i' }).recover();
    expect(second).toMatchObject({ incarnation: 2 });
    made.disk.kill();
    expect((await made.open()).outcome).toMatchObject({ incarnation: 3 });
  });

  test('if its update delay is 0, as on macOS, the file that records the last synced index is updated before each write is acknowledged', async () => {
    const disk = new SimulatedDisk({ clock: new ManualClock(), random: seededRandom(1) });
    const store = new LogStore(disk.mount(), new ManualClock(), { newInstanceId: () => 'i', markerLagMs: 0 });
    await store.recover();
    for (let index = 1; index <= 3; index++) {
      const before = disk.syncs;
      await write(store, index, ['a']);
      expect(disk.syncs - before).toBe(2);
      const marker = decodeMarkerFile((await disk.mount().readFile('marker')) as Uint8Array);
      expect(marker?.marker.lastIndex).toBe(index);
    }
  });

  test('the file that records the last synced write is updated at most every 10 ms for log entries, but immediately for a vote', async () => {
    const made = scene();
    const { store } = await made.open();
    const before = made.disk.syncs;
    for (let index = 1; index <= 20; index++) {
      await write(store, index, ['a']);
      await made.clock.advance(1);
    }
    // Allow one sync for each of the 20 writes, and one for the marker file every 10 ms.
    expect(made.disk.syncs - before).toBeLessThanOrEqual(20 + 3);
    const atVote = made.disk.syncs;
    await write(store, 0, [], { term: 2, vote: 'n1' });
    expect(made.disk.syncs - atVote).toBe(2);
  });
});
