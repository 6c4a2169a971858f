/**
 * One point in time, read from both the monotonic clock and the wall clock. Neither is enough alone: the monotonic
 * clock stops while the host is suspended, and the wall clock can jump.
 */
export interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** The SDK's source of time and event-loop turns. Tests and the simulator replace it. */
export interface Clock {
  now(): Instant;
  /**
   * Calls `callback` once after at least `delayMs` on the monotonic clock, and returns a function that cancels it. If
   * `keepsAlive`, the timer keeps the process alive.
   */
  after(delayMs: number, callback: () => void, keepsAlive: boolean): () => void;
  /** Calls `callback` at the end of the current event loop turn, after socket reads and microtasks have run. */
  endOfTurn(callback: () => void): void;
  /**
   * Needed only for a virtual clock that a test advances, like that of `lockd/testing`. Calls `callback` once if the
   * test stops advancing the clock, so that `close()` does not wait for a timeout that would never fire. Returns a
   * function that cancels the callback.
   */
  afterStandstill?(callback: () => void): () => void;
}

/** Text of a wall clock's time, to the second, like `2026-01-02T03:04:05Z`. Undefined if there is no such time. */
export function timeText(wallMs: number): string | undefined {
  const time = new Date(wallMs);
  return Number.isNaN(time.getTime()) ? undefined : `${time.toISOString().slice(0, -5)}Z`;
}

export function dateOf(wallMs: number): Date {
  return new Date(wallMs);
}

interface EventLoop {
  readonly setImmediate?: SetImmediate | undefined;
}

type SetImmediate = ((callback: () => void) => unknown) & {
  /** Only a fake one has this: Jest, Vitest and Sinon keep the real one here. */
  readonly clock?: { readonly _setImmediate?: SetImmediate };
};

/** Node's timers have `unref`. A browser's timers are numbers. */
interface MaybeUnref {
  readonly unref?: () => void;
}

const { setImmediate: present } = globalThis as EventLoop;
/** Tests may have faked timers before this is loaded. Then nothing would ever be sent. */
const setImmediateIfAny = present?.clock?._setImmediate ?? present;

/** The machine's clocks. The only place in this package that touches them. */
export const realClock: Clock = {
  now: () => ({ monotonicMs: performance.now(), wallMs: Date.now() }),
  after(delayMs, callback, keepsAlive) {
    // Longer delays than a timer can count would fire at once.
    const timer = setTimeout(callback, Math.min(delayMs, 0x7fffffff));
    if (!keepsAlive) (timer as unknown as MaybeUnref).unref?.();
    return () => clearTimeout(timer);
  },
  endOfTurn: setImmediateIfAny === undefined ? browserEndOfTurn() : (callback) => void setImmediateIfAny(callback),
};

/**
 * Calls back by a message to itself. Browsers delay timers by 4 ms, and by a second in a background page, but not
 * messages.
 */
function browserEndOfTurn(): (callback: () => void) => void {
  // Jest's jsdom environment has neither, and throwing at load time would fail every test that imports the SDK.
  if (typeof MessageChannel === 'undefined') return (callback) => void setTimeout(callback, 0);
  const channel = new MessageChannel();
  const waiting: (() => void)[] = [];
  // The two platforms' types of a port have no common form for this.
  (channel.port1 as unknown as { onmessage: () => void }).onmessage = () => waiting.shift()?.();
  return (callback) => {
    waiting.push(callback);
    channel.port2.postMessage(null);
  };
}
