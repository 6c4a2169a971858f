/** The decoders must agree with those of the last release, because both run side by side during an upgrade. */

import * as protocol from '@lockd/client/protocol';
import { Release } from '@lockd/testkit';
import * as fc from 'fast-check';
import * as service from 'lockd/service';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { commandBytes, framesOf, numRuns, parseFrame } from './decoders.ts';
import { command, edited, edits } from './inputs.ts';

vi.setConfig({ testTimeout: 0 });

const release = new Release();
afterAll(() => release.remove());
const internals = await release.internals();
const released = internals.service as typeof service;
const releasedProtocol = internals.protocol as typeof protocol;

const SILENT = new Proxy({}, { get: () => () => {} }) as service.TableSink;

function copied(from: service.LockTable, to: service.LockTable): service.LockTable {
  const reader = from.beginSnapshot();
  const writer = to.beginRestore();
  for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) writer.write(chunk);
  writer.finish();
  return to;
}

test('`LAST_RELEASE_LEVEL` is the highest level of the last release', () => {
  expect(service.LAST_RELEASE_LEVEL).toBe(released.LATEST_LEVEL);
});

describe('odd input', () => {
  test('valid and corrupted log commands decode as in the last release', async () => {
    await fc.assert(
      fc.property(command, edits, (tuple, changes) => {
        const bytes = edited(commandBytes(tuple), changes);
        expect(service.decodeCommand(bytes)).toEqual(released.decodeCommand(bytes));
      }),
      { numRuns: numRuns * 4 },
    );
  });

  test('valid and corrupted requests parse as in the last release', async () => {
    await fc.assert(
      fc.property(framesOf(protocol), (frame) => {
        const parser = 'parseClientMessage';
        expect(parseFrame(protocol, parser, frame)).toEqual(parseFrame(releasedProtocol, parser, frame));
      }),
      { numRuns: numRuns * 4 },
    );
  });

  test('a log gives the same state hash as in the last release, and each version restores the other’s snapshots', async () => {
    const opened = [1, 2, 3].map((session) => commandBytes([20, `nonce ${session}`, 15_000, 0, 0, []]));
    await fc.assert(
      fc.property(fc.array(fc.tuple(command, edits), { maxLength: 30 }), (entries) => {
        const log = [...opened, ...entries.map(([tuple, changes]) => edited(commandBytes(tuple), changes))];
        const [table, releasedTable] = [new service.LockTable(), new released.LockTable()];
        for (const each of [table, releasedTable])
          log.forEach((bytes, place) => each.applyEntry(bytes, place + 1, 1, SILENT));
        const hash = releasedTable.stateHash();
        expect(table.stateHash()).toBe(hash);
        expect(copied(table, new released.LockTable()).stateHash()).toBe(hash);
        expect(copied(releasedTable, new service.LockTable()).stateHash()).toBe(hash);
      }),
      { numRuns: numRuns / 2 },
    );
  });
});
