import { expect, test } from 'vitest';
import { DeadlineQueue } from '../../src/leases/deadline-queue.ts';
import { RenewalQueue } from '../../src/leases/renewal-queue.ts';

test('DeadlineQueue returns deadlines in order after cleanUp() has removed its root', () => {
  const heap = new DeadlineQueue<{ dueMs: number; heapIndex: number; isOver: boolean }>();
  // The clean-up removes the root. Of its two children, the later deadline comes first in the array.
  for (const [dueMs, isOver] of [
    [0, true],
    [600_000, false],
    [5000, false],
  ] as const)
    heap.add({ dueMs, heapIndex: -1, isOver });
  for (let place = 0; place < 3000; place++)
    heap.add({ dueMs: 1_000_000 + place, heapIndex: -1, isOver: place % 3 !== 1 });
  for (let ended = 0; ended < 2000; ended++) heap.noteEnded();
  heap.cleanUp((entry) => !entry.isOver);
  let before = -1;
  for (let next = heap.takeFirst(); next !== undefined; next = heap.takeFirst()) {
    expect(next.dueMs).toBeGreaterThanOrEqual(before);
    before = next.dueMs;
  }
});

test('the second of two concurrent heartbeat rounds does not acknowledge a renewal that arrived after it started', () => {
  const queue = new RenewalQueue();
  const renewal = (stamp: number) => ({ session: 1, stamp, origin: undefined });
  queue.add(renewal(1));
  queue.assign(1);
  queue.add(renewal(2));
  queue.assign(2);
  expect(queue.take(1)).toEqual([renewal(1)]);
  // This renewal arrives after round 2 has started.
  queue.add(renewal(3));
  expect(queue.take(2)).toEqual([renewal(2)]);
});
