import type { WarningClock } from '../warnings/warn.ts';

/**
 * One point in time, read from both the monotonic clock and the wall clock. Neither is enough alone: the monotonic
 * clock stops while a Linux host is suspended, and the wall clock can jump.
 */
export interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** The SDK's source of time and event loop iterations. Tests and the simulator replace it. */
export interface Clock {
  now(): Instant;
  /**
   * Calls `callback` once after at least `delayMs` on the monotonic clock, and returns a function that cancels it. If
   * `keepsAlive`, the timer keeps the process alive.
   */
  after(delayMs: number, callback: () => void, keepsAlive: boolean): () => void;
  /** Calls `callback` at the end of the current event loop iteration, after socket reads and microtasks have run. */
  endOfTurn(callback: () => void): void;
  /**
   * Needed only for a virtual clock that a test advances, like that of `lockd/testing`. Calls `callback` once if the
   * test stops advancing the clock, so that `close()` does not wait for a timeout that would never fire. Returns a
   * function that cancels the callback.
   */
  afterStandstill?(callback: () => void): () => void;
}

/**
 * Formats a wall-clock time to the second, like `2026-01-02T03:04:05Z`. Returns undefined if it is not a valid date.
 */
export function timeText(wallMs: number): string | undefined {
  const time = new Date(wallMs);
  return Number.isNaN(time.getTime()) ? undefined : `${time.toISOString().slice(0, -5)}Z`;
}

export function dateOf(wallMs: number): Date {
  return new Date(wallMs);
}

/** Returns the process's time zone, if it has the name of a region, such as `Europe/Berlin`. */
export function localZoneName(): string | undefined {
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  return /^(?!Etc\/).+\//.test(timeZone) ? timeZone : undefined;
}

export function warningClockOf(clock: Clock): WarningClock {
  return { wallMs: () => clock.now().wallMs, after: (delayMs, callback) => clock.after(delayMs, callback, false) };
}

interface EventLoop {
  readonly setImmediate?: SetImmediate | undefined;
}

type SetImmediate = ((callback: () => void) => unknown) & {
  /** Present only on a fake `setImmediate`. Jest, Vitest and Sinon store the real function here. */
  readonly clock?: { readonly _setImmediate?: SetImmediate };
};

/** Node's timers have `unref`. A browser's timers are numbers. */
interface MaybeUnref {
  readonly unref?: () => void;
}

const { setImmediate: present } = globalThis as EventLoop;
/**
 * Use the real `setImmediate` even if a test faked the timers before this module was loaded. Otherwise no request would
 * ever be sent.
 */
const setImmediateIfAny = present?.clock?._setImmediate ?? present;

/** The system clock and timers. No other code in this package uses them directly. */
export const realClock: Clock = {
  now: () => ({ monotonicMs: performance.now(), wallMs: Date.now() }),
  after(delayMs, callback, keepsAlive) {
    // Cap the delay at 2^31 - 1 ms, because `setTimeout` fires immediately for longer ones.
    const timer = setTimeout(callback, Math.min(delayMs, 0x7fffffff));
    if (!keepsAlive) (timer as unknown as MaybeUnref).unref?.();
    return () => clearTimeout(timer);
  },
  endOfTurn: setImmediateIfAny === undefined ? browserEndOfTurn() : (callback) => void setImmediateIfAny(callback),
};

/**
 * Emulates `setImmediate` with a `MessageChannel`. Browsers delay timers by 4 ms, and by a second in a background page,
 * but do not delay messages.
 */
function browserEndOfTurn(): (callback: () => void) => void {
  // Jest's jsdom environment has neither `setImmediate` nor `MessageChannel`. Throwing at load time would fail every
  // test that imports the SDK.
  if (typeof MessageChannel === 'undefined') return (callback) => void setTimeout(callback, 0);
  const channel = new MessageChannel();
  const waiting: (() => void)[] = [];
  // The cast is needed because Node.js and the DOM declare incompatible types for a message port.
  (channel.port1 as unknown as { onmessage: () => void }).onmessage = () => waiting.shift()?.();
  return (callback) => {
    waiting.push(callback);
    channel.port2.postMessage(null);
  };
}
