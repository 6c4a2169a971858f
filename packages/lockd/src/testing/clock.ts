import { unwrapped } from '../support/fake-timers.ts';

const realSetInterval = unwrapped('setInterval', setInterval);
const realClearInterval = unwrapped('clearInterval', clearInterval);

/**
 * The second of real time is measured in several short intervals, so that a single pause of the process is not mistaken
 * for a virtual clock that has stopped.
 */
const CHECK_MS = 200;
const CHECKS = 5;

/**
 * Calls `callback` once, after a real second in which `virtualNow` has not changed. Keeps the process alive until then.
 * Returns a function that cancels the timer.
 */
export function afterStandstill(virtualNow: () => number, callback: () => void): () => void {
  let last = virtualNow();
  let unchanged = 0;
  const timer = realSetInterval(() => {
    const now = virtualNow();
    unchanged = now === last ? unchanged + 1 : 0;
    last = now;
    if (unchanged < CHECKS) return;
    realClearInterval(timer);
    callback();
  }, CHECK_MS);
  return () => realClearInterval(timer);
}

export function dateOf(time: Date | string | number): Date {
  return new Date(time);
}
