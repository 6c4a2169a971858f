import { pause } from '../processes/children.ts';
import type { LockDriver } from './driver.ts';

/**
 * Creates a driver with first-come, first-served locks in this process's memory. Tests use it, and `--systems memory`
 * uses it to measure the load generator's own overhead. `delayMs` is the minimum duration of an acquire.
 */
export function createMemoryDriver(delayMs = 0): LockDriver<string> {
  const queues = new Map<string, (() => void)[]>();
  return {
    async acquire(_worker, name) {
      if (delayMs > 0) await pause(delayMs);
      const queue = queues.get(name);
      if (queue === undefined) queues.set(name, []);
      else await new Promise<void>((resolve) => queue.push(resolve));
      return name;
    },
    // Each release yields to the event loop, as it would with a real service. Otherwise one worker's loop would starve
    // the other workers and all timers.
    async release(_worker, name) {
      await new Promise((resolve) => setImmediate(resolve));
      const next = queues.get(name)?.shift();
      if (next === undefined) queues.delete(name);
      else next();
    },
    async close() {
      queues.clear();
    },
  };
}
