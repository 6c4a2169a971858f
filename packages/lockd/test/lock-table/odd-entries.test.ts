/** Unusual content in a log or snapshot: the table either handles it or reports what is invalid. */
import { describe, expect, test } from 'vitest';
import { decodeCommand, encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, MODE, OP } from '../../src/lock-table/commands/definitions.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { encodeBlock } from '../../src/lock-table/snapshot/format.ts';
import { RECORD, type StateRecord } from '../../src/lock-table/state/records.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { isProblem } from '../../src/requests/validation.ts';
import { toCommand } from '../support/to-command.ts';
import { chunksOf, restored as fromSnapshot } from './table-fixture.ts';

const MOST = Number.MAX_SAFE_INTEGER;
const OPEN: Command = [OP.open, 'n', 15_000, 0, 0, []];

function tableOf(...commands: readonly Command[]): LockTable {
  const table = new LockTable();
  commands.forEach((command, place) => table.applyEntry(encodeCommand(command), place + 1, 1, SILENT_SINK));
  return table;
}

function copyOf(table: LockTable): LockTable {
  return fromSnapshot(chunksOf(table.beginSnapshot()));
}

function restored(...records: readonly StateRecord[]): LockTable {
  const table = new LockTable();
  const writer = table.beginRestore();
  writer.write(
    encodeBlock([['lockd-table', 1], [RECORD.globals, 9, 1, 1, 0], ...records, ['end', records.length + 1]]),
  );
  writer.finish();
  return table;
}

test.each(['at', 'length', 'constructor', '__proto__', ''])(
  'a log command whose opcode is the string "%s" is rejected by the decoder',
  (name) => {
    const text = new TextEncoder().encode(name);
    expect(decodeCommand(Uint8Array.of(1, 0x91, 0xa0 | text.length, ...text))).toBeUndefined();
  },
);

test('a log entry with msgpackr’s reference extension is rejected, because a few bytes could expand to gigabytes', () => {
  const [named, again] = [0x69, 0x70].map((type) => [0xd6, type, 0, 0, 0, 1]) as [number[], number[]];
  expect(decodeCommand(Uint8Array.of(1, 0x92, ...named, 0x91, 0, ...again))).toBeUndefined();
});

describe('sequence numbers near 2^53', () => {
  test.each([
    ['acquire', 1, MOST, MOST - 1, 'a', 0, null, null],
    ['close', 1, MOST - 1024, 0],
    ['attach', 1, 1, 'n', MOST],
  ])(
    'a request of the type `%s` with a sequence number or epoch near 2^53 is refused before it reaches the log',
    (...message) => {
      expect(isProblem(toCommand(message, 1, 1))).toBe(true);
    },
  );

  test.each([MOST, MOST - 1, MOST - 7])(
    'a log with the operation sequence number %d, near 2^53, can be applied, snapshotted and restored',
    (seq) => {
      const table = tableOf(OPEN, [OP.acquire, 1, 1, seq, seq - 1, 'a', 0]);
      expect(table.counters().held).toBe(1);
      const copy = copyOf(table);
      expect(copy.describe()).toEqual(table.describe());
      copy.applyEntry(encodeCommand([OP.endSession, 1, 1, 0]), 3, 1, SILENT_SINK);
    },
  );
});

describe('snapshot records with a valid checksum', () => {
  const session: StateRecord = [RECORD.session, 1, 'n', 15_000, 0, [], 1, 1, 0, 0, 0, 3];
  const permit = (slot: number): StateRecord => {
    return [RECORD.request, 1, 1, 's', 6, 6, 1, 0, 0, 0, 1, 0, 0, 0, slot, '', [], [], 0];
  };

  test('a snapshot with a re-entered semaphore permit is restored, although the re-entry has no slot of its own', () => {
    const permits = [[], [1]].map((reenter, place): Command => {
      return [OP.acquire, 1, 1, place + 1, 0, 's', 0, 0, [MODE.permit, 1, 0, 0, 0, [], reenter, [], 0, '']];
    });
    const table = tableOf(OPEN, ...permits);
    expect(table.counters().held).toBe(2);
    expect(copyOf(table).describe()).toEqual(table.describe());
  });

  test('a snapshot with a semaphore permit in slot 2^40 is restored', () => {
    expect(restored(session, [RECORD.limit, 's', 3], permit(2 ** 40)).counters().held).toBe(1);
  });

  test.each<[string, StateRecord[]]>([
    ['of an unknown kind', [['at', 1]]],
    ['with a field of another type', [[RECORD.session, 1, 'n', '15000', 0, [], 1, 1, 0, 0, 0, 3]]],
    ['that are duplicated', [session, session]],
    ['with a response for an impossible sequence number', [session, [RECORD.answer, 1, 2 ** 40, 'live']]],
    ['with a response that is not JSON', [session, [RECORD.answer, 1, 1, 'done', '{']]],
    ['with a permit in no slot', [session, [RECORD.limit, 's', 3], permit(0)]],
    ['with deferred work of an unknown kind', [session, [RECORD.work, 1, 'constructor', 1]]],
  ])('restoring a snapshot fails with a reason if its content is invalid (snapshot content: %s)', (_what, records) => {
    expect(() => restored(...records)).toThrow(/^the snapshot has an invalid record of kind .*: /);
  });
});
