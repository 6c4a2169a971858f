import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeCommand } from '../../../src/lock-table/commands/command.ts';
import { type Command, OP } from '../../../src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../../src/lock-table/commands/levels.ts';
import { commandBytes } from '../../../src/lock-table/state/footprint.ts';
import { TABLE_LIMITS } from '../../../src/lock-table/state/limits.ts';
import { LeaderBooks } from '../leader-books.ts';
import { keyedScript, script, story } from '../scripts.ts';
import { type Client, chunksOf, restored, TableFixture, tableAt } from '../table-fixture.ts';

const LEVELS = Array.from({ length: LATEST_LEVEL }, (_, below) => below + 1);

test.each(LEVELS)(
  'at cluster feature level %i, the lock table’s running memory estimate equals that of a restored snapshot after each log entry',
  async (level) => {
    await fc.assert(
      fc.property(fc.oneof(script(60), keyedScript(60), story), fc.constantFrom(2, 1000), (steps, maxWorkPerEntry) => {
        const limits = { ...TABLE_LIMITS, maxWorkPerEntry };
        const books = new LeaderBooks(tableAt(level, limits));
        const { table } = books;
        const writer = books.writer();
        for (const step of steps) {
          const command = writer.next(step);
          if (command === undefined) continue;
          table.applyEntry(encodeCommand(command), writer.index, writer.term, books.sink);
          books.note(books.sink.take());
          const copy = restored(chunksOf(table.beginSnapshot()), limits);
          expect([table.estimatedBytes, table.recordBytes]).toEqual([copy.estimatedBytes, copy.recordBytes]);
          expect(table.rateBytes).toBe(copy.rateBytes);
          expect(table.recordCounts()).toEqual(copy.recordCounts());
        }
      }),
      { numRuns: sampleSize(100) },
    );
  },
);

const TEXT = 'x'.repeat(500);
const NAMES = Array.from({ length: 100 }, (_, place) => `${place}${TEXT}`);

const GROWTH: readonly (readonly [what: string, leastBytes: number, act: (client: Client) => unknown])[] = [
  ['a long lock name', 500, (client) => client.acquire(TEXT)],
  [
    'metadata with two-byte characters',
    1000,
    (client) => client.acquire('a', 0, { metadata: ['k', '鍵'.repeat(500)] }),
  ],
  ['an acquireAll', 50_000, (client) => client.acquireAll(NAMES, 0, { minHoldMs: 1000 })],
  ['acquiring many permits', 8000, (client) => client.acquire('a', 0, { permits: 1000, count: 1000 })],
  ['counting a latch key', 500, (client) => client.countDown('latch', TEXT)],
  ['opening a session', 500, ({ fixture }) => fixture.apply([OP.open, 'other', 15_000, 0, 0, ['k', TEXT]])],
];

test.each(GROWTH)(
  'the memory that admission control predicts for a command is at least what the lock table then counts (command: %s)',
  (_, leastBytes, act) => {
    const fixture = new TableFixture(undefined, LATEST_LEVEL);
    const client = fixture.open('client');
    const before = fixture.table.estimatedBytes;
    const apply = fixture.apply.bind(fixture);
    let expectedBytes = 0;
    fixture.apply = (command: Command) => {
      expectedBytes += commandBytes(command);
      return apply(command);
    };

    act(client);

    expect(fixture.table.estimatedBytes - before).toBeGreaterThan(leastBytes);
    expect(fixture.table.estimatedBytes - before).toBeLessThanOrEqual(expectedBytes);
  },
);

test('the memory estimate of a waiter already includes the minHold reservations that its grant will create', () => {
  const fixture = new TableFixture(undefined, LATEST_LEVEL);
  const [holder, waiter] = [fixture.open('holder'), fixture.open('waiter')];
  holder.acquire(NAMES[0] as string);
  waiter.acquireAll(NAMES, 1000, { minHoldMs: 1000 });
  const before = fixture.table.estimatedBytes;
  holder.release(1);
  expect(fixture.table.estimatedBytes).toBeLessThanOrEqual(before);
});

test('stored error responses count toward the lock table’s memory estimate until acknowledged, and closed sessions count nothing', () => {
  const fixture = new TableFixture(undefined, LATEST_LEVEL);
  const [holder, other] = [fixture.open('holder'), fixture.open('other')];
  holder.acquire('name', 0, { metadata: ['k', TEXT] });
  const before = fixture.table.estimatedBytes;
  for (let tries = 0; tries < 20; tries++) other.acquire('name', 0);
  expect(fixture.table.estimatedBytes - before).toBeGreaterThan(20 * TEXT.length);
  other.acked = other.seq;
  other.acquire('name', 0);
  expect(fixture.table.estimatedBytes - before).toBeLessThan(5 * TEXT.length);
  holder.close();
  other.close();
  expect(fixture.table.estimatedBytes).toBe(0);
});
