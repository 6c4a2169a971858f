import { expect, test } from 'vitest';
import { GroupQueue, type Turn } from '../../src/api/limiter/group-queue.ts';

test('cancelled turns leave the queue at once, wherever they are, and the others keep their order', async () => {
  const queue = new GroupQueue();
  expect(queue.enter(false)).toBeUndefined();
  const turns = Array.from({ length: 6 }, () => queue.enter(false) as Turn);
  const served: number[] = [];
  for (const [at, turn] of turns.entries())
    turn.promise.then(
      () => served.push(at),
      () => {},
    );
  for (const at of [0, 2, 2, 5]) queue.cancel(turns[at]!, new Error('cancelled'));
  expect([queue.backlog, turns[1]?.earlier, turns[1]?.later, turns[4]?.later]).toEqual([
    3,
    undefined,
    turns[3],
    undefined,
  ]);
  for (let left = 0; left < 4; left++) queue.leave(true, 1);
  await Promise.allSettled(turns.map(({ promise }) => promise));
  expect([served, queue.backlog, queue.isIdle]).toEqual([[1, 3, 4], 0, true]);
});
