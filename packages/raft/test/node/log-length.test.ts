import { expect, test } from 'vitest';
import { nodeId } from '../../src/core/ids.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { completeOptions } from '../../src/node/driver-defaults.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { MemoryNetwork } from '../../src/testing/memory-network.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';
import { openNode, propose } from './harness.ts';

const ID = nodeId('n1');
const SHORT = { snapshotMinRecords: 20, keepLogRecords: 0, snapshotRatio: 0 };

function directory() {
  const clock = new ManualClock();
  const disk = new SimulatedDisk({ clock, random: seededRandom(1) });
  /** Runs a node for `writes` writes of `batch` entries. With `isSmall`, its state does not grow. */
  return async (options: Partial<DriverOptions>, writes: number, { batch = 1, isSmall = true } = {}) => {
    const storage = new LogStore(disk.mount(), clock, { newInstanceId: () => 'i' });
    const parts = { storage, clock, network: new MemoryNetwork(clock) };
    const node = await openNode(ID, parts, { initialCluster: [ID], ...options });
    if (isSmall) node.machine.apply = () => {};
    await clock.advance(100);
    for (let write = 0; write < writes; write++) {
      propose(node, ...Array<string>(batch).fill('x'));
      await clock.advance(1);
    }
    await node.driver.stop();
    const database = await disk.mount().openDatabase({ create: false });
    const firsts: number[] = [];
    await database.scan((key) => key.startsWith('b/') && firsts.push(Number(key.slice(2))));
    await database.close();
    const tail = firsts.filter((first) => first <= node.driver.snapshotIndex()).length;
    return { made: node.driver.snapshotCounters.made, records: firsts.length, tail, texts: node.machine.texts };
  };
}

test.each([1, 50])('snapshots and the tail follow the number of records, with %i entries in each', async (batch) => {
  expect(await directory()({ ...SHORT, keepLogRecords: 10 }, 70, { batch })).toMatchObject({ made: 3, tail: 10 });
});

test('records of earlier starts count, and a log without a tail loses nothing', async () => {
  const run = directory();
  for (let start = 1; start <= 12; start++) {
    const { records, texts } = await run(SHORT, 4, { isSmall: false });
    expect(records).toBeLessThanOrEqual(20);
    expect(texts).toHaveLength(4 * start);
  }
});

test('a large state keeps its size ratio, and a longer tail', async () => {
  const options = { ...SHORT, keepLogRecords: 1, snapshotRatio: 1 };
  expect(await directory()(options, 70, { batch: 5, isSmall: false })).toMatchObject({ made: 1, tail: 21 });
});

test('a start cuts a long tail without waiting for a snapshot', async () => {
  const run = directory();
  expect(await run({ ...SHORT, keepLogRecords: 1000 }, 70)).toMatchObject({ tail: 63 });
  expect(await run({ ...SHORT, keepLogRecords: 10 }, 0)).toMatchObject({ made: 0, tail: 10 });
});

test('the default limits on records do not undercut the bytes that a caller has chosen', () => {
  const options = { id: ID, initialCluster: [], newClusterId: () => 'c' };
  expect(completeOptions(options)).toMatchObject({ snapshotMinRecords: 10_000, keepLogRecords: 5000 });
  expect(completeOptions({ ...options, snapshotMinBytes: 1 }).snapshotMinRecords).toBe(Number.POSITIVE_INFINITY);
  expect(completeOptions({ ...options, keepLogBytes: 1 }).keepLogRecords).toBe(Number.POSITIVE_INFINITY);
});
