import { TurnSchedule } from '@lockd/raft/node';
import type { Clock } from '../../src/support/clock.ts';

/**
 * Starts a node's main loop scheduler, which calls `take` at the end of each event loop iteration in which it was
 * woken.
 */
export function takeTurns(clock: Clock, take: () => void): TurnSchedule {
  const turns = new TurnSchedule(clock);
  turns.start(() => {
    take();
    turns.begun();
  });
  return turns;
}
