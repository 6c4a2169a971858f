import { oldestAndNewest, Release, releasesSince, sampleSize } from '@lockd/testkit';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import type * as Service from '../../src/service.ts';
import { LeaderBooks } from './leader-books.ts';
import { recordingSink } from './recording-sink.ts';
import { script, story } from './scripts.ts';
import { tableAt } from './table-fixture.ts';

function releasedService(version: string): Promise<typeof Service> {
  const release = new Release(version);
  onTestFinished(() => release.remove());
  return release.load('lockd/dist/esm/service.js') as Promise<typeof Service>;
}

const levelThree = oldestAndNewest(releasesSince('0.3.0'));

test.each([[1, '0.2.0'], [2, '0.2.0'], ...levelThree.map((version): [number, string] => [3, version])])(
  'a log of cluster feature level %i gives the same responses and the same lock table as in release %s',
  async (level, version) => {
    const { LockTable } = await releasedService(version);
    fc.assert(
      fc.property(fc.oneof(script(120), story), (steps) => {
        const books = new LeaderBooks(tableAt(level));
        const writer = books.writer();
        const released = new LockTable();
        const releasedSink = recordingSink();
        released.raiseLevel(level, 0, 0);
        const apply = (command: Service.Command): void => {
          books.table.apply(command, writer.index, writer.term, books.sink);
          released.apply(command, writer.index, writer.term, releasedSink);
          const calls = books.sink.take();
          expect(calls).toEqual(releasedSink.take());
          books.note(calls);
        };
        for (const step of steps) {
          const command = writer.next(step);
          if (command !== undefined) apply(command);
          // Either version may be the leader that finds a deadlock.
          const deadlock = (writer.index % 2 === 0 ? released : books.table).findDeadlock(writer.index);
          if (level < 2 || deadlock === undefined) continue;
          writer.index++;
          apply([OP.breakDeadlock, writer.term, deadlock]);
        }
        expect(books.table.describe()).toEqual(released.describe());
      }),
      { numRuns: Number(process.env['FC_RUNS'] ?? sampleSize(200)) },
    );
  },
);

test('the lock table reaches the same state with an event listener that has only the methods of release 0.2.0', () => {
  fc.assert(
    fc.property(fc.oneof(script(120), story), (steps) => {
      const books = new LeaderBooks(tableAt(3));
      const writer = books.writer();
      const table = tableAt(3);
      const olderSink = recordingSink();
      delete olderSink.keyedAnswered;
      delete olderSink.keyedExtended;
      for (const step of steps) {
        const command = writer.next(step);
        if (command === undefined) continue;
        books.table.apply(command, writer.index, writer.term, books.sink);
        books.note(books.sink.take());
        table.apply(command, writer.index, writer.term, olderSink);
      }
      expect(table.describe()).toEqual(books.table.describe());
    }),
  );
});

test('lockd/service exports the same names as in release 0.3.0', async () => {
  const [released, current] = await Promise.all([releasedService('0.3.0'), import('../../src/service.ts')]);
  expect(Object.keys(current).sort()).toEqual(Object.keys(released).sort());
});
