import type { SimulatedProcess, World } from '@lockd/raft/testing';
import type { Time } from '../../clock.ts';

/** The shortest interval at which `every` calls a function. The clients' locks are checked at every grant anyway. */
const POLL_INTERVAL_MS = 50;
/** A shorter sleep is a pause between two steps of a lane. A longer one belongs to its work. */
const THINKING_MS = 300;

/**
 * The time of a workload in the simulator. Instants are true time, and delays follow the client's clock. Nothing runs
 * after the process has ended. `pace`: how many times as long the client's pauses are.
 */
export function workloadTime(world: World, process: SimulatedProcess, pace: () => number): Time {
  const after = (ms: number, fn: () => void): (() => void) =>
    process.clock.after(ms, () => {
      fn();
      world.touch();
    });
  return {
    nowNs: () => world.nowUs * 1000,
    after,
    every(ms, fn) {
      let cancel = (): void => {};
      const again = (): void => {
        cancel = process.clock.after(Math.max(ms, POLL_INTERVAL_MS), () => {
          again();
          fn();
        });
      };
      again();
      return () => cancel();
    },
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal?.aborted === true) {
          resolve();
          return;
        }
        const done = (): void => {
          cancel();
          signal?.removeEventListener('abort', done);
          resolve();
          world.touch();
        };
        const cancel = after(ms > THINKING_MS ? ms : ms * pace(), done);
        signal?.addEventListener('abort', done, { once: true });
      }),
  };
}
