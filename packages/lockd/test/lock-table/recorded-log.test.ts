/**
 * Recorded logs must always replay to the same state. A fixture line is either `TERM HEX` for a log command, or `#
 * INDEX HASH` for the state hash after that entry. Never change a fixture: a command with a new meaning gets a new
 * version and a new fixture. To record one, run only this file with LOCKD_RECORD=log-v2.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { LeaderBooks } from './leader-books.ts';
import { script } from './scripts.ts';

// The tests replay thousands of entries, possibly on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const folder = new URL('./fixtures/', import.meta.url);
const HASH_EVERY = 100;

function record(): string {
  const lines: string[] = [];
  const books = new LeaderBooks(new LockTable());
  const writer = books.writer();
  const add = (bytes: Uint8Array): void => {
    books.table.applyEntry(bytes, writer.index, writer.term, books.sink);
    books.note(books.sink.take());
    lines.push(`${writer.term} ${Buffer.from(bytes).toString('hex')}`);
    if (writer.index % HASH_EVERY === 0) lines.push(`# ${writer.index} ${books.table.stateHash()}`);
  };
  const steps = fc.sample(script(200), { seed: 20_261_123, numRuns: 40 }).flat();
  for (const step of steps) {
    const command = writer.next(step);
    if (command !== undefined) add(encodeCommand(command));
  }
  // Add what the random commands do not cover: metadata, long names, non-ASCII text and unreadable entries.
  writer.index++;
  add(encodeCommand([OP.open, 'last', 15_000, writer.index - 1, 1, ['host', 'höst', '__proto__', 'x']]));
  const session = writer.index;
  const options = [0, 0, 1, 2, 3, ['why', '\ud83d\ude00', '__proto__', 'y'], [], [], 0, ''] as const;
  for (const [seq, name] of [
    [1, '\ufeffname'],
    [2, 'n'.repeat(512)],
    [3, '\ufdd0d800'],
  ] as const) {
    writer.index++;
    add(encodeCommand([OP.acquire, session, 1, seq, 0, name, 0, 2 ** 31, options]));
  }
  writer.index++;
  add(encodeCommand([OP.acquire, session, 1, 4, 0, '\ufeffname', 0]));
  writer.index++;
  add(Uint8Array.from([2, 0xc0]));
  writer.index++;
  add(Uint8Array.from([1, 0xc1]));
  lines.push(`# ${writer.index} ${books.table.stateHash()}`);
  return `${lines.join('\n')}\n`;
}

const wanted = process.env['LOCKD_RECORD'];
if (wanted !== undefined) {
  const file = new URL(`${wanted}.txt`, folder);
  if (existsSync(file)) throw new Error(`${wanted} is recorded already, and stays as it is`);
  writeFileSync(file, record());
}

describe('a recorded log replays to the same state', () => {
  const files = readdirSync(folder).filter((file) => file.endsWith('.txt'));
  test('a recorded log exists as a fixture for version 1 of the log commands', () => {
    expect(files).toContain('log-v1.txt');
  });

  test.each(files)('replaying the Raft log fixture %s gives the state hashes that are stored with it', (file) => {
    const table = new LockTable();
    let index = 0;
    let hashes = 0;
    for (const line of readFileSync(new URL(file, folder), 'utf8').trimEnd().split('\n')) {
      const [first, second, third] = line.split(' ') as [string, string, string];
      if (first === '#') {
        expect(index).toBe(Number(second));
        expect(table.stateHash(), `state at ${index}`).toBe(third);
        hashes++;
        continue;
      }
      table.applyEntry(Uint8Array.from(Buffer.from(second, 'hex')), ++index, Number(first), SILENT_SINK);
    }
    expect(hashes).toBeGreaterThan(10);
  });
});
