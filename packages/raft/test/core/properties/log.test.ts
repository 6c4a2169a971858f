import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ENTRY_KIND, type EntryRun, runOf } from '../../../src/core/entry-run.ts';
import { type LogIndex, logIndex, type Term, term } from '../../../src/core/ids.ts';
import { RaftLog } from '../../../src/core/log.ts';
import { runsOf, type StoredEntry } from '../../../src/testing/core-member.ts';
import { seededRandom } from '../../../src/testing/seeded-random.ts';

/** The reference model: one array of all entries after the base index. */
class NaiveLog {
  baseIndex = 0;
  baseTerm = 0;
  newestTerm = 1;
  entries: StoredEntry[] = [];

  get lastIndex(): number {
    return this.baseIndex + this.entries.length;
  }

  termAt(index: number): number | undefined {
    return index === this.baseIndex ? this.baseTerm : this.at(index)?.term;
  }

  at(index: number): StoredEntry | undefined {
    return this.entries[index - this.baseIndex - 1];
  }
}

function entriesOf(runs: readonly EntryRun[]): StoredEntry[] {
  return runs.flatMap((run) => {
    return Array.from({ length: run.count }, (_, position) => ({
      term: run.term,
      bytes: run.entry((run.firstIndex + position) as LogIndex).slice(),
    }));
  });
}

const command = fc
  .tuple(
    fc.constantFrom(ENTRY_KIND.command, ENTRY_KIND.command, ENTRY_KIND.configuration),
    fc.uint8Array({ maxLength: 6 }),
  )
  .map(([kind, body]) => Uint8Array.from([kind, ...body]));
const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('append' as const),
      newTerms: fc.nat(2),
      entries: fc.array(command, { minLength: 1, maxLength: 5 }),
    }),
  },
  fc.record({ type: fc.constant('truncate' as const), back: fc.nat(6) }),
  fc.record({ type: fc.constant('compact' as const), ahead: fc.nat(6) }),
  fc.record({ type: fc.constant('reset' as const), ahead: fc.nat(3) }),
);

type Step =
  | { readonly type: 'append'; readonly newTerms: number; readonly entries: readonly Uint8Array[] }
  | { readonly type: 'truncate'; readonly back: number }
  | { readonly type: 'compact' | 'reset'; readonly ahead: number };

/** Applies the same step to the log and to the model. */
function change(log: RaftLog, naive: NaiveLog, wanted: Step): void {
  if (wanted.type === 'append') {
    naive.newestTerm += wanted.newTerms;
    const added = wanted.entries.map((bytes) => ({ term: term(naive.newestTerm), bytes }));
    for (const run of runsOf(naive.lastIndex + 1, added)) log.append(run);
    naive.entries.push(...added);
  } else if (wanted.type === 'truncate') {
    const from = Math.max(naive.baseIndex + 1, naive.lastIndex - wanted.back);
    log.truncateFrom(logIndex(from));
    naive.entries.length = from - naive.baseIndex - 1;
  } else if (wanted.type === 'compact') {
    const index = Math.min(naive.lastIndex, naive.baseIndex + wanted.ahead);
    log.markWritten();
    log.markStable(log.lastIndex, log.lastTerm);
    log.compactTo(logIndex(index));
    naive.baseTerm = naive.termAt(index)!;
    naive.entries.splice(0, index - naive.baseIndex);
    naive.baseIndex = index;
  } else {
    const point = { index: logIndex(naive.lastIndex + wanted.ahead), term: term(naive.newestTerm) };
    log.reset(point);
    naive.baseIndex = point.index;
    naive.baseTerm = point.term;
    naive.entries = [];
  }
}

describe('the in-memory log', () => {
  test('the Raft log matches an array model under any sequence of appends, truncations, compactions and resets', {
    tags: 'thorough',
  }, async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), fc.nat(40), (steps, maxBytes) => {
        const log = new RaftLog({ index: logIndex(0), term: term(0) }, []);
        const naive = new NaiveLog();
        for (const wanted of steps) {
          change(log, naive, wanted);
          compare(log, naive, maxBytes);
        }
      }),
    );
  });

  test('the Raft log matches an array model while it merges single entries into larger batches', {
    tags: 'thorough',
  }, () => {
    const random = seededRandom(3);
    const log = new RaftLog({ index: logIndex(0), term: term(0) }, []);
    const naive = new NaiveLog();
    for (let round = 0; round < 4000; round += 1) {
      const kind = random(100) === 0 ? ENTRY_KIND.configuration : ENTRY_KIND.command;
      const entries = [Uint8Array.from([kind, ...new Uint8Array(random(200))])];
      change(log, naive, { type: 'append', newTerms: random(300) === 0 ? 1 : 0, entries });
      if (random(60) === 0) change(log, naive, { type: 'truncate', back: random(30) });
      if (random(300) === 0) change(log, naive, { type: 'compact', ahead: random(500) });
      if (round % 200 === 0) compare(log, naive, 1000);
    }
    compare(log, naive, 1000);
  });

  test('the in-memory Raft log stores 10,000 small entries in fewer than 300 objects', () => {
    const log = new RaftLog({ index: logIndex(0), term: term(0) }, []);
    for (let index = 1; index <= 10_000; index += 1)
      log.append(runOf(index, term(1), [Uint8Array.of(ENTRY_KIND.command)]));
    expect(log.runsBetween(logIndex(1), log.lastIndex).length).toBeLessThan(300);
  });

  test('RaftLog.findConflict() returns the same index as an entry-by-entry comparison of the two logs', async () => {
    const terms = fc
      .array(fc.integer({ min: 1, max: 4 }), { maxLength: 12 })
      .map((list) => list.toSorted((left, right) => left - right));
    const stored = (list: readonly number[]): StoredEntry[] =>
      list.map((value) => ({ term: term(value), bytes: Uint8Array.of(1) }));
    await fc.assert(
      fc.property(terms, terms, fc.nat(12), (own, sent, skip) => {
        const log = new RaftLog({ index: logIndex(0), term: term(0) }, runsOf(1, stored(own)));
        const from = Math.min(skip, own.length, sent.length);
        const expected = sent.findIndex((value, position) => position >= from && own[position] !== value);
        expect(log.findConflict(runsOf(from + 1, stored(sent.slice(from))))).toBe(
          expected === -1 ? undefined : expected + 1,
        );
      }),
    );
  });
});

function compare(log: RaftLog, naive: NaiveLog, maxBytes: number): void {
  expect(log.baseIndex).toBe(naive.baseIndex);
  expect(log.lastIndex).toBe(naive.lastIndex);
  for (let index = naive.baseIndex - 1; index <= naive.lastIndex + 1; index += 1) {
    expect(log.termAt(index as LogIndex)).toBe(naive.termAt(index));
  }
  const first = logIndex(naive.baseIndex + 1);
  expect(entriesOf(log.runsBetween(first, log.lastIndex))).toEqual(naive.entries);
  expect(log.bytesBetween(first, log.lastIndex)).toBe(naive.entries.reduce((sum, { bytes }) => sum + bytes.length, 0));
  if (naive.entries.length > 0) {
    let left = maxBytes;
    const fitting = naive.entries.findIndex(({ bytes }) => (left -= bytes.length) < 0);
    const count = fitting === -1 ? naive.entries.length : Math.max(1, fitting);
    expect(entriesOf(log.runsUpToBytes(first, maxBytes))).toEqual(naive.entries.slice(0, count));
  }
  const configurations = naive.entries.flatMap(({ bytes }, position) =>
    bytes[0] === ENTRY_KIND.configuration ? [first + position] : [],
  );
  expect(log.lastConfigurationIndex(log.baseIndex, log.lastIndex)).toBe(configurations.at(-1));
  expect(log.supersededConfigurationIndex).toBe(configurations.at(-2) ?? naive.baseIndex);
  for (const bound of [0, 1, 2, naive.baseTerm, 9] as Term[]) {
    let index = naive.lastIndex;
    while (index > naive.baseIndex && naive.termAt(index)! > bound) index -= 1;
    const point = log.lastPointWithin(log.lastIndex, bound);
    if (naive.termAt(index)! <= bound) expect(point).toEqual({ index, term: naive.termAt(index) });
    else expect(point.index).toBeLessThanOrEqual(naive.baseIndex);
  }
}
