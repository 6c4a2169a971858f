import type { HeapEntry } from '@lockd/client/node';
import { expect, test } from 'vitest';
import { DeadlineQueue } from '../../src/leases/deadline-queue.ts';

const COUNT = 60_000;
const isKept = ({ dueMs }: HeapEntry): boolean => dueMs % 3 === 0;

test('DeadlineQueue removes cancelled entries of a large heap over several cleanUp() calls, and stays ordered in between', () => {
  const heap = new DeadlineQueue<HeapEntry>();
  for (let place = 0; place < COUNT; place++) {
    const entry = { dueMs: (place * 7919) % COUNT, heapIndex: -1 };
    heap.add(entry);
    if (!isKept(entry)) heap.noteEnded();
  }
  let checked = 0;
  heap.cleanUp((entry) => ++checked > 0 && isKept(entry));
  expect(checked).toBeLessThan(COUNT / 2);

  const taken = Array.from({ length: 1000 }, () => heap.takeFirst() as HeapEntry);
  for (let call = 0; call < 2; call++) heap.cleanUp(isKept);
  expect(heap.size).toBeLessThanOrEqual(COUNT / 3);
  while (heap.size > 0) taken.push(heap.takeFirst() as HeapEntry);
  expect(taken.filter(isKept).map(({ dueMs }) => dueMs)).toEqual(Array.from({ length: COUNT / 3 }, (_, n) => 3 * n));
});
