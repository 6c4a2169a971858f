import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { configurationOf, type LogIndex, nodeId, type Term } from '@lockd/raft';
import { beginLog, ContentHash, type LogStorage } from '@lockd/raft/node';
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { type BackupHeader, backupOf, writeBackup } from '../../src/backup/backup-file.ts';
import { recoveredState, rehearseRecovery } from '../../src/backup/recovered-state.ts';
import { readSource } from '../../src/backup/recovery-source.ts';
import { backupWithoutSecrets } from '../../src/backup/secrets.ts';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, OP } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { FLAG } from '../../src/lock-table/state/lock-request.ts';
import { FIELD, RECORD, type RecordOf } from '../../src/lock-table/state/records.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { LeaderBooks } from '../lock-table/leader-books.ts';
import { acquireOf, keyedScript, type Step, script, story } from '../lock-table/scripts.ts';
import { chunksOf, restored, TableFixture, tableAt } from '../lock-table/table-fixture.ts';

const FIRST = 1_800_000_000_000_000;
const LEVELS = Array.from({ length: LATEST_LEVEL }, (_, below) => below + 1);

const directory = mkdtempSync(join(tmpdir(), 'lockd-round-trip-'));
const file = join(directory, 'backup');
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** Returns the snapshot that a node with this table would offer, and a function that downloads it in chunks. */
async function snapshotOf(table: LockTable, chunkBytes: number) {
  const parts: Uint8Array[] = [];
  const done = async (): Promise<void> => undefined;
  const sink = { write: async (part: Uint8Array) => parts.push(part), commit: done };
  const storage = {
    ...{ recover: async () => ({ isEmpty: true }), createSnapshot: async () => sink },
    ...{ persist: done, rememberClusterId: done, close: done },
  };
  const { index } = table;
  await beginLog(storage as unknown as LogStorage, {
    ...{ clusterId: 'c', family: undefined, index: index as LogIndex, term: 1 as Term },
    ...{ configuration: configurationOf([nodeId('n1')]), format: table.level, state: table.beginSnapshot(7) },
  });
  const content = Buffer.concat(parts);
  const hash = new ContentHash();
  hash.update(content);
  const about = { clusterId: 'c', index, term: 1, madeMs: 5, node: 'n1', version: 'test' };
  const header: BackupHeader = { ...about, byteLength: content.length, contentHash: hash.value() };
  async function* download(): AsyncGenerator<Uint8Array, void, void> {
    for (let from = 0; from < content.length; from += chunkBytes) yield content.subarray(from, from + chunkBytes);
  }
  return { header, content, download };
}

/** Backs up the table to a file, recovers from the file, and returns the table with which the first node starts. */
async function backUpAndRecover(table: LockTable, chunkBytes: number): Promise<LockTable> {
  const { header, download } = await snapshotOf(table, chunkBytes);
  await writeBackup(file, backupWithoutSecrets(header, download));
  const source = await readSource(file);
  return restored(chunksOf(recoveredState(source.table, FIRST, 9).beginSnapshot()));
}

function recordsOf(table: LockTable, kind: number): unknown[][] {
  return table
    .describe()
    .map((line) => JSON.parse(line) as unknown[])
    .filter((record) => record[0] === kind);
}

/** Lists each lock reservation (a pending `minHold` or `lockDelay`) with its name, mode, token and permit slots. */
function reservationsOf(table: LockTable): string[] {
  const pending = FLAG.minHoldPending | FLAG.delayPending | FLAG.mode;
  return recordsOf(table, RECORD.request).map((record) => {
    const [, , , name, flags, token, order] = record as unknown as RecordOf<'request'>;
    return JSON.stringify([
      order,
      name,
      flags & pending,
      token,
      record[FIELD.request.slot],
      record.slice(FIELD.request.count),
    ]);
  });
}

/** Applies the generated steps to a new lock table. Returns the table, and helpers that apply further commands. */
function play(level: number, steps: readonly Step[]) {
  const books = new LeaderBooks(tableAt(level));
  const { table } = books;
  const writer = books.writer();
  for (const step of steps) {
    const command = writer.next(step);
    if (command === undefined) continue;
    table.applyEntry(encodeCommand(command), writer.index, writer.term, books.sink);
    books.note(books.sink.take());
  }
  const apply = (command: Command): void => table.apply(command, table.index + 1, writer.term, SILENT_SINK);
  let seq = 1_000_000;
  const operate = (op: typeof OP.cancel | typeof OP.confirm, session: number, handle: number): void =>
    apply([op, session, table.epochOf(session) ?? 0, ++seq, seq - 1, handle]);
  const requests = (): RecordOf<'request'>[] => recordsOf(table, RECORD.request) as unknown as RecordOf<'request'>[];
  return { table, term: writer.term, apply, operate, requests };
}

/** Generates acquires with `minHold` or `lockDelay`, which the general script generator rarely produces. */
const reserving: fc.Arbitrary<Step> = fc
  .record({
    by: fc.nat(2),
    name: fc.nat(3),
    mode: fc.nat(2),
    minHold: fc.boolean(),
    delay: fc.boolean(),
    several: fc.boolean(),
    confirms: fc.boolean(),
    reenter: fc.array(fc.nat(2), { maxLength: 1 }),
  })
  .map(({ by, name, ...options }) => acquireOf(by, name, { ...options, limit: 3 }));

const history: fc.Arbitrary<Step[]> = fc
  .tuple(fc.oneof(script(40), story), fc.array(reserving, { maxLength: 8, size: 'max' }), script(8))
  .map((parts) => parts.flat());

test.each(LEVELS)(
  'at cluster feature level %i, any generated lock table can be backed up without its secrets, and recovered from the file',
  async (level) => {
    await fc.assert(
      fc.property(fc.oneof(history, keyedScript(60)), fc.integer({ min: 1, max: 500 }), async (steps, chunkBytes) => {
        const { table } = play(level, steps);

        const recovered = await backUpAndRecover(table, chunkBytes);

        expect(['nonce-', 'secret-'].filter((secret) => readFileSync(file).includes(secret))).toEqual([]);
        for (const name of ['a', 'b', 'c', 'd']) {
          const keyed = table.inspect(name)?.holders.filter(({ isKeyed }) => isKeyed === true) ?? [];
          const reserved =
            recovered.inspect(name)?.reservations?.filter(({ isRecovered }) => isRecovered === true) ?? [];
          expect(reserved.map(({ token }) => token)).toEqual(keyed.map(({ token }) => token));
        }
        expect(recovered.describe()).toEqual(recoveredState(table, FIRST, 9).describe());
        expect(recovered.counters()).toMatchObject({ sessions: 0, held: 0, waiting: 0 });
        expect(recordsOf(recovered, RECORD.completion)).toEqual(recordsOf(table, RECORD.completion));
        expect([recovered.level, recovered.longestTtlMs]).toEqual([level, table.longestTtlMs]);
        expect(recoveredState(recovered, FIRST, 9).describe(), 'a second recovery').toEqual(recovered.describe());
      }),
      { numRuns: sampleSize(60) },
    );
  },
);

test.each(LEVELS)(
  'at cluster feature level %i, recovery from a backup leaves the same minHold and lockDelay reservations as the expiry of all sessions',
  async (level) => {
    await fc.assert(
      fc.property(history, (steps) => {
        const { table, term, apply, operate, requests } = play(level, steps);
        // Cancel waiters and confirm grants first. Unlike a recovery, a session expiry would grant locks to waiters,
        // and would leave no reservation for an unconfirmed grant.
        for (const [, session, handle, , flags] of requests())
          if ((flags & FLAG.granted) === 0) operate(OP.cancel, session, handle);
        for (const [, session, handle, , flags] of requests())
          if ((flags & FLAG.unconfirmed) !== 0) operate(OP.confirm, session, handle);

        const recovered = recoveredState(table, FIRST, 9);

        for (const [, session] of recordsOf(table, RECORD.session) as number[][])
          apply([OP.endSession, session!, term, table.attachmentOf(session!) ?? 0]);
        expect(reservationsOf(recovered).sort()).toEqual(reservationsOf(table).sort());
        expect(recordsOf(recovered, RECORD.limit)).toEqual(recordsOf(table, RECORD.limit));
      }),
      { numRuns: sampleSize(300) },
    );
  },
);

test('countdown latches survive backup and recovery even if their total size exceeds one block of the snapshot file', {
  tags: 'thorough',
}, async () => {
  const fixture = new TableFixture(undefined, LATEST_LEVEL);
  fixture.checkedCount = 0;
  const client = fixture.open('counter');
  for (let latch = 0; latch < 4; latch++) {
    for (let key = 0; key < 1000; key++) {
      client.acked = client.seq;
      client.countDown(`latch ${latch}`, String(key).padEnd(512, '鍵'));
    }
  }
  const recovered = await backUpAndRecover(fixture.table, 192 * 1024);
  expect(recordsOf(recovered, RECORD.completion)).toEqual(recordsOf(fixture.table, RECORD.completion));
  expect(rehearseRecovery(fixture.table)).toMatchObject({ completions: 4 });
});

test('a backup of format 2, which contains session secrets, can be recovered', async () => {
  const fixture = new TableFixture(undefined, 2);
  fixture.open('a secret').acquire('job', 0, { minHoldMs: 5000 });
  const { header, download } = await snapshotOf(fixture.table, 1000);
  await writeBackup(file, backupOf(header, download()));
  expect(readFileSync(file).includes('a secret')).toBe(true);
  expect(rehearseRecovery((await readSource(file)).table)).toMatchObject({ reservations: 1 });
});

test('writing a backup fails if any byte of the downloaded snapshot is corrupt', async () => {
  const fixture = new TableFixture(undefined, LATEST_LEVEL);
  fixture.open('a secret').acquire('job');
  const { header, content, download } = await snapshotOf(fixture.table, 1000);
  for (let at = 0; at < content.length; at++) {
    content[at]! ^= 1;
    await expect(writeBackup(file, backupWithoutSecrets(header, download)), `byte ${at}`).rejects.toMatchObject({
      name: 'BackupFileError',
    });
    content[at]! ^= 1;
  }
});
