import type { SimulatedProcess, World } from '@lockd/raft/testing';
import type { Time } from '../../clock.ts';

/**
 * The shortest interval at which `every` calls a function. Faster polling is not needed, because the simulator checks
 * the clients' locks at every grant.
 */
const POLL_INTERVAL_MS = 50;
/**
 * Sleeps up to this length are treated as pauses between operations, which `pace` stretches. Longer ones are not
 * stretched.
 */
const THINKING_MS = 300;

/**
 * Returns the clock and timers for a workload in the simulator. Instants are in true simulated time, while delays
 * follow the client's drifting clock. No timer fires after the process has ended. `pace` returns the factor by which
 * short sleeps are stretched.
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
