/** The clocks and timers of the real-process harness. Polling and timeouts are in the test kit. */

/**
 * Nanoseconds of the machine's monotonic clock. Node reads CLOCK_MONOTONIC, which all processes of a Linux machine
 * share, so instants taken by different processes can be compared. Exact as a number for 104 days of uptime.
 */
export function monotonicNs(): number {
  return Number(process.hrtime.bigint());
}

/** Milliseconds since 1970 on the wall clock. Use it for names and display, not for measuring durations. */
export function wallMs(): number {
  return Date.now();
}

/** Resolves after `ms`, or at once when `signal` aborts. It never rejects. The timer keeps the process alive. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) {
      resolve();
      return;
    }
    const done = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal?.addEventListener('abort', done, { once: true });
  });
}

/** Calls `fn` every `ms` until the returned function is called. Does not keep the process alive. */
export function every(ms: number, fn: () => void): () => void {
  const timer = setInterval(fn, ms);
  timer.unref();
  return () => clearInterval(timer);
}

/** Calls `fn` once after `ms` unless the returned function is called first. Does not keep the process alive. */
export function after(ms: number, fn: () => void): () => void {
  const timer = setTimeout(fn, ms);
  timer.unref();
  return () => clearTimeout(timer);
}

/** The time that a workload uses: the machine's for real processes, simulated time in the simulator. */
export interface Time {
  /** The present instant, in nanoseconds of a clock that all processes of the run share. */
  nowNs(): number;
  /** Resolves after `ms`, or at once when `signal` aborts. It never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Calls `fn` every `ms` until the returned function is called. */
  every(ms: number, fn: () => void): () => void;
  /** Calls `fn` once after `ms` unless the returned function is called first. */
  after(ms: number, fn: () => void): () => void;
}

export const realTime: Time = { nowNs: monotonicNs, sleep, every, after };
