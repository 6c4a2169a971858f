import { TurnSchedule } from '@lockd/raft/node';
import type { Clock } from '../../src/support/clock.ts';

/** Calls `take` at the end of each turn in which something woke the schedule. */
export function takeTurns(clock: Clock, take: () => void): TurnSchedule {
  const turns = new TurnSchedule(clock);
  turns.start(() => {
    take();
    turns.begun();
  });
  return turns;
}
