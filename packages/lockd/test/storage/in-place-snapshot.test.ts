import { strictEqual } from 'node:assert';
import { expect, test } from 'vitest';
import { type Command, OP } from '../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { completionKey } from '../../src/lock-table/state/completions.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { LockStateMachine } from '../../src/storage/lock-state-machine.ts';
import { chunksOf, options, restored, tableAt } from '../lock-table/table-fixture.ts';

const PAGE_BYTES = 4096;

/** A table whose scripts each finish some jobs and let the oldest records expire, with a restart after each. */
class Scripts {
  table = tableAt(LATEST_LEVEL);
  /** The snapshot of each start, newest first. */
  readonly snapshots: Buffer[] = [];
  #machine = machineOf(this.table);
  readonly #records: { readonly key: string; readonly generation: number }[] = [];
  #jobCount = 0;

  run(jobs: number, expiries: number): void {
    const session = this.#apply([OP.open, `nonce-${this.table.index}`, 15_000, this.table.index, 0, []]);
    let seq = 0;
    const head = () => [session, 1, ++seq, seq - 1] as const;
    for (let count = 0; count < jobs; count++) {
      const onceKey = `invoice-${this.#jobCount++}-of-a-customer-with-a-long-name`;
      this.#apply([OP.acquire, ...head(), 'job', 0, 0, options({ onceKey })]);
      const handle = seq;
      const generation = this.#apply([OP.complete, ...head(), handle, onceKey, 60_000]);
      this.#apply([OP.release, ...head(), handle]);
      this.#records.push({ key: completionKey('job', onceKey), generation });
    }
    for (const { key, generation } of this.#records.splice(0, expiries)) this.#apply([OP.endOnce, key, generation, 1]);
    this.#apply([OP.close, ...head()]);
    strictEqual(this.table.counters().completions, this.#records.length);
  }

  /** Returns the bytes in which the new snapshot differs from the one that it overwrites. */
  restart(pieceBytes = 1000): number {
    const snapshot = Buffer.concat([...chunksOf(this.#machine.beginSnapshot({ isInPlace: true }))]);
    this.snapshots.unshift(snapshot);
    this.snapshots.splice(3);
    this.table = new LockTable();
    this.#machine = machineOf(this.table);
    const writer = this.#machine.beginRestore();
    for (let at = 0; at < snapshot.length; at += pieceBytes) writer.write(snapshot.subarray(at, at + pieceBytes));
    writer.finish();
    const spare = this.snapshots[2] ?? Buffer.alloc(0);
    let bytes = 0;
    for (let at = 0; at < snapshot.length; at += PAGE_BYTES)
      if (!snapshot.subarray(at, at + PAGE_BYTES).equals(spare.subarray(at, at + PAGE_BYTES))) bytes += PAGE_BYTES;
    return bytes;
  }

  #apply(command: Command): number {
    this.table.apply(command, this.table.index + 1, 1, SILENT_SINK);
    return this.table.index;
  }
}

function machineOf(table: LockTable): LockStateMachine {
  return new LockStateMachine(table, SILENT_SINK, { onApply: () => {}, onReplaced: () => {} });
}

test.each([1, 7, 1000])('an in-place snapshot restores an equal table (pieces of %d bytes)', (pieceBytes) => {
  const scripts = new Scripts();
  for (const [jobs, expiries] of [
    [0, 0],
    [300, 0],
    [1, 1],
    [0, 40],
    [90, 5],
    [5, 300],
    [0, 50],
  ] as const) {
    scripts.run(jobs, expiries);
    const before = scripts.table.describe();
    scripts.restart(pieceBytes);
    expect(restored(scripts.snapshots.slice(0, 1)).describe()).toEqual(before);
  }
});

test('a script that adds and expires a few records changes only a few pages at each start', {
  tags: 'thorough',
}, () => {
  const scripts = new Scripts();
  scripts.run(10_000, 0);
  scripts.restart();
  const { length } = scripts.snapshots[0]!;
  scripts.restart();
  const written = Array.from({ length: 12 }, () => {
    scripts.run(10, 10);
    return scripts.restart();
  });
  expect(Math.max(...written)).toBeLessThan(length / 10);
  expect(scripts.snapshots[0]!.length).toBeLessThan(1.1 * length);
});

test('the snapshot shrinks with the table', () => {
  const scripts = new Scripts();
  scripts.run(2000, 0);
  scripts.restart();
  scripts.run(0, 1500);
  scripts.restart();
  expect(scripts.snapshots[0]!.length).toBeLessThan(scripts.snapshots[1]!.length / 3);
});
