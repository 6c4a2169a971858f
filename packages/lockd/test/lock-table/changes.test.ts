import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { inspection } from '../../src/requests/queries.ts';
import { versionOf } from '../../src/requests/watches.ts';
import { LeaderBooks } from './leader-books.ts';
import { keyedScript, script, story } from './scripts.ts';
import { chunksOf, restored, tableAt } from './table-fixture.ts';

const NAMES = ['a', 'b', 'c', 'd'];

test('the lock table notifies its change listener whenever a log entry changes what a watcher of a lock would see', async () => {
  await fc.assert(
    fc.property(fc.oneof(script(60), keyedScript(60), story), fc.constantFrom(2, 1000), (steps, maxWorkPerEntry) => {
      const limits = { ...TABLE_LIMITS, maxWorkPerEntry };
      const books = new LeaderBooks(tableAt(LATEST_LEVEL, limits));
      const { table } = books;
      const writer = books.writer();
      const versions = (of = table): string[] =>
        NAMES.map((name) => versionOf(inspection(of, name, of.index, 'all').info, 'all'));
      const reported = new Set<string>();
      table.changeListener = { changed: (name) => reported.add(name), replaced: () => {} };
      let before = versions();
      for (const step of steps) {
        const command = writer.next(step);
        if (command === undefined) continue;
        reported.clear();
        table.applyEntry(encodeCommand(command), writer.index, writer.term, books.sink);
        books.note(books.sink.take());
        const after = versions();
        expect(NAMES.filter((name, at) => after[at] !== before[at] && !reported.has(name))).toEqual([]);
        before = after;
      }
      expect(versions(restored(chunksOf(table.beginSnapshot()), limits))).toEqual(before);
    }),
    { numRuns: sampleSize(100) },
  );
});
