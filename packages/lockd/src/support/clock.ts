import type { Clock as RaftClock } from '@lockd/raft/node';
import { applicationTimeOf, systemTimeOf, type TimeSource } from './fake-timers.ts';

/** Time and event loop scheduling. All code in this package that needs either receives a `Clock`. */
export interface Clock extends RaftClock {
  /** Wall clock in Unix milliseconds. It can jump in either direction, so measure durations with `nowMs`. */
  wallMs(): number;
  /**
   * Monotonic time with fractions of a millisecond, for measurements. The method is optional, so read it through the
   * helper function {@link preciseMs}, which falls back to `nowMs`.
   */
  preciseMs?(): number;
}

const systemTime = systemTimeOf(globalThis);
export const applicationTime: TimeSource = applicationTimeOf(globalThis, systemTime);

function clockOf({ monotonicMs, wallMs, startTimer, endOfTurn }: TimeSource): Clock {
  return {
    nowMs: () => Math.floor(monotonicMs()),
    after: (delayMs, callback) => startTimer(delayMs, callback, false),
    endOfTurn,
    wallMs,
    preciseMs: monotonicMs,
  };
}

/** The machine's clocks, even under fake timers. Its timers do not keep the process alive. */
export const realClock: Clock = clockOf(systemTime);

/** Like {@link realClock}, but an application's fake timers can advance it and set its date. */
export const applicationClock: Clock = clockOf(applicationTime);

/** The most precise monotonic time that the clock has. Use it only for metrics, never for a decision. */
export function preciseMs(clock: Clock): number {
  return clock.preciseMs === undefined ? clock.nowMs() : clock.preciseMs();
}

/** Formats a time like `2026-01-02T03:04:05.678Z`. */
export function isoTime(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

/** Returns how far the local time zone is ahead of UTC at this time. */
export function zoneOffsetMs(wallMs: number): number {
  return -60_000 * new Date(wallMs).getTimezoneOffset();
}

/** Parses an ISO 8601 time, or one from a certificate like `Jan  2 03:04:05 2026 GMT`, to milliseconds since 1970. */
export function wallMsOf(time: string): number {
  return Date.parse(time);
}

/**
 * Resolves after `delayMs`, and keeps the process alive until then. The CLI needs this, because it has nothing else
 * open while it waits.
 */
export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    systemTime.startTimer(delayMs, resolve, true);
  });
}

/**
 * Keeps the process alive until the returned function is called. A command that waits for a lock may have no socket
 * open for a moment.
 */
export function keepAlive(): () => void {
  const renew = (): void => {
    cancel = systemTime.startTimer(Number.POSITIVE_INFINITY, renew, true);
  };
  let cancel = systemTime.startTimer(Number.POSITIVE_INFINITY, renew, true);
  return () => cancel();
}

/** Keeps the process alive until `work` has settled. */
export function keptAlive<Value>(work: Promise<Value>): Promise<Value> {
  return work.finally(keepAlive());
}

/** Resolves after `delayMs` on `clock`. Unlike {@link pause}, it does not keep the process alive. */
export function sleep(clock: Pick<Clock, 'after'>, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

/** Waits for `work`, but at most `timeoutMs`. Resolves to undefined after that. */
export async function within<Value>(
  clock: Pick<Clock, 'after'>,
  timeoutMs: number,
  work: Promise<Value>,
): Promise<Value | undefined> {
  let cancel = (): void => {};
  const late = new Promise<undefined>((resolve) => {
    cancel = clock.after(timeoutMs, () => resolve(undefined));
  });
  try {
    return await Promise.race([work, late]);
  } finally {
    cancel();
  }
}
