import fc from 'fast-check';
import type * as Service from 'lockd/service';
import { OP } from 'lockd/service';
import { afterAll, expect, test } from 'vitest';
import { tableAt } from '../../packages/lockd/test/lock-table/bench-client.ts';
import { LeaderBooks } from '../../packages/lockd/test/lock-table/leader-books.ts';
import { recordingSink } from '../../packages/lockd/test/lock-table/recording-sink.ts';
import { script, story } from '../../packages/lockd/test/lock-table/scripts.ts';
import { Release } from './support/release.ts';

const release = new Release('2201029');
afterAll(() => release.remove());

test.each([1, 2])('a log of level %i gives the same answers and the same state as in release 0.2.0', async (level) => {
  const { LockTable } = (await release.load('lockd/dist/esm/service.js')) as typeof Service;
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
    { numRuns: Number(process.env['FC_RUNS'] ?? 200) },
  );
});
