import { expect, test } from 'vitest';
import { DAILY, setUp } from '../schedule/schedule-fixture.ts';
import { id, range } from './each-fixture.ts';

/** Runs a batch of 100 items on seven instances. `killsAfterMs` returns undefined for an item that finishes. */
async function runBatch(concurrency: number, killsAfterMs: (item: number) => number | undefined) {
  const { cluster, connect, schedule, errors } = await setUp();
  const done = new Set<number>();
  const dead = new Set<unknown>();
  for (const _ of range(7)) {
    const locks = await connect({ sessionTtl: '2s' });
    const pay = async (item: number): Promise<void> => {
      const ms = dead.has(locks) ? undefined : killsAfterMs(item);
      await cluster.sleep(ms ?? 20 + 5 * (item % 7));
      if (ms !== undefined) dead.add(locks);
      if (dead.has(locks)) await cluster.crash(locks);
      done.add(item);
    };
    schedule(locks, DAILY, ({ each }) => each('pay', range(100), { id, concurrency }, pay));
  }
  await cluster.advance('40s');
  return { isDone: done.size === 100, crashes: dead.size, errors: errors.map(String) };
}

const onceAt = (...items: number[]) => {
  const left = new Set(items);
  return (item: number) => (left.delete(item) ? 0 : undefined);
};
const failedAt = (crashes: number) => ({
  isDone: false,
  crashes,
  errors: [expect.stringContaining(`${crashes} runs of this tick crashed`)],
});

test.each([
  [1, [30, 60]],
  [1, [10, 12, 14, 99]],
  [10, [15, 45, 75]],
])('a batch with a concurrency of %i outlives crashes at the items %j', async (concurrency, items) => {
  expect(await runBatch(concurrency, onceAt(...items))).toEqual({ isDone: true, crashes: items.length, errors: [] });
});

test('a batch fails at its fifth crash, although it advances', async () => {
  expect(await runBatch(1, onceAt(10, 20, 30, 40, 50, 60))).toEqual(failedAt(5));
});

test.each([
  [1, 0],
  [10, 0],
  [10, 100],
])('at a concurrency of %i, an item that kills its process after %i ms costs two', async (concurrency, ms) => {
  expect(await runBatch(concurrency, (item) => (item === 20 ? ms : undefined))).toEqual(failedAt(2));
});

test('a killing item costs two more instances after an unrelated crash', async () => {
  const unrelated = onceAt(10);
  expect(await runBatch(1, (item) => (item === 50 ? 0 : unrelated(item)))).toEqual(failedAt(3));
});
