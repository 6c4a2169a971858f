import { expect, test } from 'vitest';
import { GroupQueue, type Place } from '../../src/api/limiter/group-queue.ts';

test('cancelled places leave the queue at once, wherever they are, and the others keep their order', async () => {
  const queue = new GroupQueue();
  expect(queue.enter(false)).toBeUndefined();
  const places = Array.from({ length: 6 }, () => queue.enter(false) as Place);
  const served: number[] = [];
  for (const [at, place] of places.entries())
    place.promise.then(
      () => served.push(at),
      () => {},
    );
  for (const at of [0, 2, 2, 5]) queue.cancel(places[at]!, new Error('cancelled'));
  expect([queue.backlog, places[1]?.earlier, places[1]?.later, places[4]?.later]).toEqual([
    3,
    undefined,
    places[3],
    undefined,
  ]);
  for (let left = 0; left < 4; left++) queue.leave(true, 1);
  await Promise.allSettled(places.map(({ promise }) => promise));
  expect([served, queue.backlog, queue.isIdle]).toEqual([[1, 3, 4], 0, true]);
});
