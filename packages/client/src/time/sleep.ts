import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { Alarm } from './deadline-heap.ts';
import type { TimerQueue } from './timer-queue.ts';

export interface SleepOptions {
  /**
   * A `referenced` timer keeps the process alive, for a caller that has more work to do. A `wall-clock` timer also ends
   * the sleep when that clock jumps, leaves the process to the client's connection, and stops with the client.
   */
  readonly timer: 'referenced' | 'unreferenced' | 'wall-clock';
  /** An abort of any of these ends the sleep early. */
  readonly signals?: readonly (AbortSignal | undefined)[];
  /** Listeners to which the sleep adds one of its own, whose call ends it early. */
  readonly wakers?: Set<() => void> | undefined;
}

/** Resolves with true when the timer fires, or with false if the sleep ends early. `ms` may be infinite. */
export function sleep(timers: TimerQueue, ms: number, { timer, signals = [], wakers }: SleepOptions): Promise<boolean> {
  if (signals.some((signal) => signal?.aborted === true)) return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = (isOver: boolean): void => {
      cancel?.();
      wakers?.delete(early.onAbort);
      for (const signal of signals) offAbort(signal, early);
      resolve(isOver);
    };
    const early = { onAbort: (): void => end(false) };
    const cancel = Number.isFinite(ms) ? startTimer(timers, ms, timer, () => end(true)) : undefined;
    wakers?.add(early.onAbort);
    for (const signal of signals) if (signal !== undefined) onAbort(signal, early);
  });
}

function startTimer(timers: TimerQueue, ms: number, timer: SleepOptions['timer'], onTime: () => void): () => void {
  if (timer !== 'wall-clock') return timers.lastingAlarmIn(Math.ceil(ms), onTime, timer === 'referenced');
  const alarm = new Alarm(onTime);
  timers.leases.add(alarm, timers.now().monotonicMs + ms);
  timers.wakeAt(alarm.dueMs);
  return () => timers.leases.remove(alarm);
}
