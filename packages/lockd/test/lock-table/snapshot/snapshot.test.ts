import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { encodeCommand } from '../../../src/lock-table/commands/command.ts';
import { type Command, MODE, OP, type Options } from '../../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../../src/lock-table/commands/levels.ts';
import { LockTable } from '../../../src/lock-table/lock-table.ts';
import { completionKey } from '../../../src/lock-table/state/completions.ts';
import { TABLE_LIMITS, type TableLimits } from '../../../src/lock-table/state/limits.ts';
import type { TableSink } from '../../../src/lock-table/state/sink.ts';
import { SILENT_SINK } from '../../../src/lock-table/state/state.ts';
import { everyField } from '../every-field.ts';
import { LeaderBooks } from '../leader-books.ts';
import { recordingSink } from '../recording-sink.ts';
import { keyedScript, type Step, script, story } from '../scripts.ts';
import { chunksOf, LEVELS, restored, TableFixture, tableAt } from '../table-fixture.ts';

// The property tests run thousands of cases, possibly on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

/** Limits small enough for random commands to reach, so that work is often deferred and nonces are evicted. */
const SMALL: TableLimits = {
  ...TABLE_LIMITS,
  maxWorkPerEntry: 2,
  maxEndedNonces: 2,
  maxSessions: 6,
  maxWaitersPerName: 4,
  maxNames: 3,
};

interface Entry {
  readonly command: Command;
  readonly term: number;
}

/**
 * Converts random test steps to a log, including the `continueWork` entries with which a leader would finish deferred
 * work.
 */
function logOf(steps: readonly Step[], limits: TableLimits, level: number): Entry[] {
  const books = new LeaderBooks(tableAt(level, limits));
  const writer = books.writer();
  const log: Entry[] = [];
  const add = (command: Command): void => {
    log.push({ command, term: writer.term });
    books.table.applyEntry(encodeCommand(command), writer.index, writer.term, books.sink);
    books.note(books.sink.take());
  };
  steps.forEach((step, place) => {
    const command = writer.next(step);
    if (command !== undefined) add(command);
    if (books.table.hasWorkLeft && place % 3 === 0) {
      writer.index++;
      add([OP.continueWork]);
    }
  });
  return log;
}

function applyTo(
  table: LockTable,
  log: readonly Entry[],
  from: number,
  to: number,
  sink: TableSink = SILENT_SINK,
): void {
  for (let index = from; index <= to; index++) {
    const entry = log[index - 1]!;
    table.applyEntry(encodeCommand(entry.command), index, entry.term, sink);
  }
}

/** Starts a snapshot after `at` log entries, and applies `pace` further entries before each chunk that it reads. */
function snapshotDuring(
  table: LockTable,
  log: readonly Entry[],
  at: number,
  pace: number,
  slice: number,
): Uint8Array[] {
  applyTo(table, log, 1, at);
  const reader = table.beginSnapshot(slice);
  const chunks: Uint8Array[] = [];
  let applied = at;
  for (;;) {
    const next = Math.min(log.length, applied + pace);
    applyTo(table, log, applied + 1, next);
    applied = next;
    const chunk = reader.next();
    if (chunk === undefined) break;
    chunks.push(chunk);
  }
  applyTo(table, log, applied + 1, log.length);
  return chunks;
}

/** Splits the chunks again at arbitrary boundaries. */
function recut(chunks: readonly Uint8Array[], size: number): Uint8Array[] {
  const whole = Buffer.concat(chunks);
  const cut: Uint8Array[] = [];
  for (let start = 0; start < whole.length; start += size) cut.push(whole.subarray(start, start + size));
  return cut;
}

describe('snapshots', () => {
  for (const [what, limits, level] of [
    ['the default limits', TABLE_LIMITS, 1],
    ['very small limits', SMALL, 1],
    ['the default limits', TABLE_LIMITS, 2],
    ['very small limits', SMALL, 2],
    ['the default limits', TABLE_LIMITS, 3],
    ['very small limits', SMALL, 3],
  ] as const) {
    test(`restoring a snapshot and replaying the rest equals replaying the whole log, for a lock table with ${what} at cluster feature level ${level}`, async () => {
      await fc.assert(
        fc.property(
          level < 3 ? script(120) : fc.oneof(script(120), keyedScript(120)),
          fc.nat(1000),
          fc.nat(3),
          fc.integer({ min: 1, max: 5 }),
          fc.integer({ min: 1, max: 300 }),
          (steps, cut, pace, slice, size) => {
            const log = logOf(steps, limits, level);
            const at = log.length === 0 ? 0 : cut % (log.length + 1);
            const replayed = tableAt(level, limits);
            applyTo(replayed, log, 1, at);
            const then = replayed.describe();
            applyTo(replayed, log, at + 1, log.length);

            const interrupted = tableAt(level, limits);
            const chunks = snapshotDuring(interrupted, log, at, pace, slice);
            expect(interrupted.describe(), 'the table that was read from').toEqual(replayed.describe());

            const copy = restored(recut(chunks, size), limits);
            expect(copy.describe(), 'the state of one index').toEqual(then);
            applyTo(copy, log, at + 1, log.length);
            expect(copy.describe(), 'and the rest replayed').toEqual(replayed.describe());
            expect(copy.stateHash()).toBe(replayed.stateHash());
            const { sessions, names, held, waiting, completions } = replayed.counters();
            expect(copy.counters()).toMatchObject({ sessions, names, held, waiting, completions });

            // A snapshot of the copy restores to the same state.
            const again = restored(snapshotDuring(copy, [], 0, 0, 100), limits);
            expect(again.describe()).toEqual(replayed.describe());
          },
        ),
        { numRuns: sampleSize(50) },
      );
    });
  }

  test('a restored table has every field of the original and reports the same events, whatever changed while its snapshot was written (guarantees 1, 6 and 7)', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(script(80), keyedScript(80), story),
        fc.constantFrom(LATEST_LEVEL, ...LEVELS),
        fc.constantFrom(TABLE_LIMITS, SMALL),
        fc.noBias(fc.nat(1000)),
        fc.integer({ min: 1, max: 5 }),
        (steps, level, limits, cut, pace) => {
          const log = logOf(steps, limits, level);
          const at = cut % (log.length + 1);
          const original = tableAt(level, limits);
          applyTo(original, log, 1, at);
          const copy = restored(snapshotDuring(tableAt(level, limits), log, at, pace, 1), limits);
          // A snapshot has no `noticeIndex`, so a restored session must wait for the snapshot's index.
          const fields = everyField(original, at);
          expect(everyField(copy), 'at the index of the snapshot').toEqual(fields);
          const records = original.describe().map((line): unknown[] => JSON.parse(line));
          const reordered = original.derive(() => (cut % 2 === 0 ? records : records.toReversed()));
          expect(everyField(reordered), 'with the records in another order').toEqual(fields);

          const [originalEvents, copyEvents] = [recordingSink(), recordingSink()];
          applyTo(original, log, at + 1, log.length, originalEvents);
          applyTo(copy, log, at + 1, log.length, copyEvents);
          expect(copyEvents.take()).toEqual(originalEvents.take());
          expect(everyField(copy), 'after the rest of the log').toEqual(everyField(original, at));
        },
      ),
      // Shrinking would take minutes, and the failure names the field.
      { numRuns: sampleSize(50), endOnFailure: true },
    );
  });

  test('a snapshot does not include a re-entrant acquire that is applied while the snapshot is being read', () => {
    const commands: Command[] = [
      [OP.open, 'n', 15_000, 0, 0, []],
      [OP.acquire, 1, 1, 1, 0, 'x', 0],
      [OP.acquire, 1, 1, 2, 0, 'x', 0, 0, [0, 0, 0, 0, 0, [], [1], [], 0, '']],
    ];
    const log = commands.map((command) => ({ command, term: 1 }));
    const before = new LockTable();
    applyTo(before, log, 1, 2);
    const chunks = snapshotDuring(new LockTable(), log, 2, 1, 1);
    expect(restored(chunks, TABLE_LIMITS).describe()).toEqual(before.describe());
  });

  const openedBy = (nonce: string): Command => [OP.open, nonce, 15_000, 0, 0, []];
  const takes = (session: number, seq: number, waitMs = 0, leaseMs = 0, minHoldMs = 0, steals = 0): Command => {
    const options: Options = [MODE.exclusive, 0, 0, minHoldMs, 0, [], [], [], steals, ''];
    return [OP.acquire, session, 1, seq, seq - 1, 'x', waitMs, leaseMs, options];
  };
  const reenters = (seq: number, handle: number): Command => {
    const options: Options = [MODE.exclusive, 0, 0, 0, 0, [], [handle], [], 0, ''];
    return [OP.acquire, 1, 1, seq, seq - 1, 'x', 0, 0, options];
  };
  test.each<[string, Command[], Command]>([
    ['a session is reopened', [openedBy('a'), [OP.detach, 1, 1]], openedBy('a')],
    ['a wait times out', [openedBy('a'), openedBy('b'), takes(1, 1), takes(2, 1, 1000)], [OP.endWait, 2, 1, 1]],
    ['a lease expires', [openedBy('a'), takes(1, 1, 0, 500)], [OP.endGrant, 1, 1, 1, 0]],
    ['a lease is extended', [openedBy('a'), takes(1, 1, 0, 500)], [OP.extend, 1, 1, 2, 1, 1, 800]],
    ['a lock is downgraded', [openedBy('a'), takes(1, 1)], [OP.downgrade, 1, 1, 2, 1, 1]],
    [
      'a downgrade of a re-entry is applied',
      [openedBy('a'), takes(1, 1), reenters(2, 1)],
      [OP.downgrade, 1, 1, 3, 2, 1],
    ],
    ['a lock is upgraded', [openedBy('a'), takes(1, 1), [OP.downgrade, 1, 1, 2, 1, 1]], [OP.upgrade, 1, 1, 3, 2, 1]],
    [
      'the limit of a semaphore changes',
      [openedBy('a'), [OP.acquire, 1, 1, 1, 0, 'x', 0, 0, [MODE.permit, 1, 0, 0, 0, [], [], [], 0, '']]],
      [OP.setLimit, 1, 1, 2, 1, 'x', 2],
    ],
    [
      'a once() record expires',
      [openedBy('a'), takes(1, 1), [OP.complete, 1, 1, 2, 1, 1, 'nightly', 500]],
      [OP.endOnce, completionKey('x', 'nightly'), 3, 1],
    ],
    [
      'a reserved name is stolen',
      [openedBy('a'), openedBy('b'), takes(1, 1, 0, 0, 500), [OP.release, 1, 1, 2, 1, 1]],
      takes(2, 1, 0, 0, 0, 1),
    ],
  ])(
    'a snapshot keeps the earlier state if the lock table changes while the snapshot is being read (change: %s)',
    (_what, commands, then) => {
      const log = [...commands, then].map((command) => ({ command, term: 1 }));
      const before = new LockTable();
      applyTo(before, log, 1, commands.length);
      const table = new LockTable();
      const chunks = snapshotDuring(table, log, commands.length, 1, 1);
      expect(restored(chunks, TABLE_LIMITS).describe()).toEqual(before.describe());
      expect(table.describe()).not.toEqual(before.describe());
    },
  );

  test('a snapshot keeps the nonces and keys that are evicted while it is being read (guarantee 4)', () => {
    const commands = [0, 1, 2, 3].flatMap((round): Command[] => [
      [OP.open, `nonce ${round}`, 15_000, 3 * round, 0, []],
      [OP.close, 3 * round + 1, 1, 1, 0],
      [OP.keyedRelease, `key ${round}`, 1],
    ]);
    const log = commands.map((command) => ({ command, term: 1 }));
    const before = tableAt(LATEST_LEVEL, SMALL);
    applyTo(before, log, 1, 6);
    const chunks = snapshotDuring(tableAt(LATEST_LEVEL, SMALL), log, 6, 6, 1);
    expect(restored(chunks, SMALL).describe()).toEqual(before.describe());
  });

  const opened: Command[] = [
    [OP.open, 'a', 15_000, 0, 0, []],
    [OP.open, 'b', 15_000, 0, 0, []],
  ];
  const acquires = (session: number, seq: number): Command => [OP.acquire, session, 1, seq, seq - 1, `x${seq}`, 1000];

  test('a snapshot keeps the earlier state if a session acquires and releases thousands of locks while the snapshot is being read', () => {
    const at = 4002;
    const commands = [...opened, ...Array.from({ length: at - 2 }, (_, place) => acquires(1, place + 1))];
    // The session acquires more locks while the snapshot is being read, and releases some of its early locks.
    for (let seq = 4001; seq <= 6000; seq++)
      commands.push(seq % 4 === 0 ? [OP.release, 1, 1, seq, seq - 1, seq - 3000] : acquires(1, seq));
    const log = commands.map((command) => ({ command, term: 1 }));
    const before = new LockTable();
    applyTo(before, log, 1, at);
    const table = new LockTable();
    expect(restored(snapshotDuring(table, log, at, 3, 10), TABLE_LIMITS).describe()).toEqual(before.describe());
    const replayed = new LockTable();
    applyTo(replayed, log, 1, log.length);
    expect(table.describe()).toEqual(replayed.describe());
    expect(replayed.counters().held).toBe(5000);
  });

  test('restoring a snapshot gives the same lock table whether the table is rebuilt incrementally or all at once', () => {
    const seqs = Array.from({ length: 1000 }, (_, place) => place + 1);
    const commands = [...opened, ...seqs.flatMap((seq) => [acquires(1, seq), acquires(2, seq)])];
    const log = commands.map((command) => ({ command, term: 1 }));
    const chunks = snapshotDuring(new LockTable(), log, log.length, 0, 300);
    const tables = [true, false].map((isInPieces) => {
      const table = new LockTable();
      const writer = table.beginRestore();
      for (const chunk of chunks) writer.write(chunk);
      let pieces = 0;
      while (isInPieces && !writer.settle()) pieces++;
      // A thousand waiters are queued and then indexed, 300 at a time.
      expect(pieces).toBe(isInPieces ? 6 : 0);
      writer.finish();
      return table.describe();
    });
    expect(tables[0]).toEqual(tables[1]);
  });

  // In the following cases, work is deferred for a lock or a session that is removed before the work runs.
  const SHARED: Options = [MODE.shared, 0, 0, 0, 0, [], [], [], 0, ''];
  const waitsBehind = (session: number, seqs: readonly number[]): Command[] =>
    seqs.map((seq) => [OP.acquire, session, 1, seq, 0, 'x', 1000, 0, SHARED]);
  /**
   * Session 1 has released `x`, for which session 2 has five waits. A work budget of 2 per entry has deferred three of
   * the grants.
   */
  const leftBehind: Command[] = [
    [OP.open, 'a', 15_000, 0, 0, []],
    [OP.open, 'b', 15_000, 0, 0, []],
    [OP.open, 'c', 15_000, 0, 0, []],
    [OP.acquire, 1, 1, 1, 0, 'x', 0],
    [OP.acquire, 1, 1, 2, 0, 'y', 0],
    ...waitsBehind(2, [1, 2, 3, 4, 5]),
    [OP.acquire, 3, 1, 1, 0, 'y', 1000],
    [OP.release, 1, 1, 3, 0, 1],
  ];
  const cancels: Command[] = [3, 4, 5].map((handle): Command => [OP.cancel, 2, 1, handle + 3, 0, handle]);
  const releases: Command[] = [1, 2].map((handle): Command => [OP.release, 2, 1, handle + 8, 0, handle]);
  test.each([
    ['a lock whose last waiter left before it was granted', [...releases, ...cancels]],
    ['a lock whose last holder left before its waiters were granted', [...cancels, ...releases]],
    [
      'a session that ended before its waits were processed',
      [
        [OP.detach, 3, 1],
        [OP.endWait, 3, 1, 1],
        [OP.endSession, 3, 1, 3],
      ],
    ],
  ] as [string, Command[]][])(
    'a snapshot that is taken while cleanup work is still queued gives the same lock table as the full log (cleanup of %s)',
    (_what, then) => {
      const limits = { ...TABLE_LIMITS, maxWorkPerEntry: 2 };
      const ending: Command[] = [[OP.close, 1, 1, 4, 0], [OP.continueWork], [OP.continueWork]];
      const log = [...leftBehind, ...then, ...ending].map((command) => ({ command, term: 1 }));
      const replayed = new LockTable(limits);
      applyTo(replayed, log, 1, log.length);
      for (let at = 0; at <= log.length; at++) {
        const copy = restored(snapshotDuring(new LockTable(limits), log.slice(0, at), at, 0, 100), limits);
        applyTo(copy, log, at + 1, log.length);
        expect(copy.describe(), `from ${at}`).toEqual(replayed.describe());
      }
    },
  );

  const some = logOf(
    Array.from(
      { length: 40 },
      (_, i): Step =>
        i % 8 === 0
          ? { do: 'open', nonce: i, flags: 0 }
          : { do: 'acquire', by: 0, name: i % 4, waits: true, lease: i % 3 === 0, options: null },
    ),
    TABLE_LIMITS,
    1,
  );
  const chunks = snapshotDuring(new LockTable(), some, some.length, 0, 5);

  test('a snapshot with any byte changed is refused', () => {
    const whole = Buffer.concat(chunks);
    for (let position = 0; position < whole.length; position++) {
      const damaged = Buffer.from(whole);
      damaged[position]! ^= 0x10;
      expect(() => restored([damaged], TABLE_LIMITS), `byte ${position}`).toThrow(/./);
    }
  });

  test('a snapshot that ends early is refused, wherever it is cut', () => {
    const whole = Buffer.concat(chunks);
    for (let length = 0; length < whole.length; length++) {
      expect(() => restored([whole.subarray(0, length)], TABLE_LIMITS), `${length} bytes`).toThrow(/./);
    }
    for (let skipped = 0; skipped < chunks.length; skipped++) {
      expect(() =>
        restored(
          chunks.filter((_, place) => place !== skipped),
          TABLE_LIMITS,
        ),
      ).toThrow(/./);
    }
  });

  test('restoring an incomplete snapshot fails, and leaves the lock table unchanged', () => {
    const table = restored(chunks, TABLE_LIMITS);
    const before = table.stateHash();
    const writer = table.beginRestore();
    writer.write(chunks[0]!);
    expect(() => writer.finish()).toThrow('incomplete');
    expect(table.stateHash()).toBe(before);
  });

  test('a new lock table snapshot can start only after the running one is cancelled', () => {
    const table = restored(chunks, TABLE_LIMITS);
    const reader = table.beginSnapshot();
    reader.next();
    expect(() => table.beginSnapshot()).toThrow('already');
    reader.cancel();
    expect(reader.next()).toBeUndefined();
    expect(restored(snapshotDuring(table, [], 0, 0, 7), TABLE_LIMITS).stateHash()).toBe(table.stateHash());
  });
});

test.each(['is idle', 'changes'])(
  "a restored table does not let a renewal's acknowledgement overtake the last notice of a session that %s during the snapshot (guarantees 6 and 7)",
  (activity) => {
    const fixture = new TableFixture();
    const holder = fixture.open('holder');
    holder.acquire('job');
    fixture.open('thief').acquire('job', 0, { steal: true });
    const stolenAt = fixture.index;
    const snapshot = fixture.table.beginSnapshot();
    fixture.checkedCount = 0;
    if (activity === 'changes') holder.detach();
    expect(fixture.table.noticeIndexOf(holder.id)).toBe(stolenAt);
    expect(restored(chunksOf(snapshot)).noticeIndexOf(holder.id)).toBe(stolenAt);
  },
);

test('a restored queue is in the order of the acquires, not of their sessions (guarantee 5)', () => {
  const fixture = new TableFixture();
  const [holder, older, newer] = [fixture.open('holder'), fixture.open('older'), fixture.open('newer')];
  for (const client of [holder, newer, older]) client.acquire('x');
  const waiters = restored(chunksOf(fixture.table.beginSnapshot())).inspect('x')?.waiters;
  expect(waiters?.map(({ session }) => session)).toEqual([newer.id, older.id]);
});
