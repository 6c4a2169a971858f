import type { Clock as RaftClock } from '@lockd/raft/clock';

/** Time and event loop scheduling. All code in this package that needs either receives a `Clock`. */
export interface Clock extends RaftClock {
  /** Wall clock in Unix milliseconds. Use it only for display, never for a decision. */
  wallMs(): number;
  /**
   * Monotonic time with fractions of a millisecond, for measurements. The method is optional, so read it through the
   * helper function {@link preciseMs}, which falls back to `nowMs`.
   */
  preciseMs?(): number;
}

type Globals = typeof globalThis;

interface Fake {
  /** Sinon, Jest and Vitest keep each original here, as `_name`. */
  readonly clock?: Readonly<Record<string, unknown>>;
  /** Marks Jest's legacy timers, and spies. */
  readonly _isMockFunction?: boolean;
  readonly name?: string;
}

function unwrapped<Value>(name: string, value: Value): Value {
  return ((value as Fake | undefined)?.clock?.[`_${name}`] as Value | undefined) ?? value;
}

/** Returns undefined under the fake timers of `node:test`, which are bound methods that hide the originals. */
function original<Name extends 'setTimeout' | 'clearTimeout' | 'setImmediate'>(name: Name): Globals[Name] | undefined {
  const isMock = (globalThis[name] as Fake | undefined)?._isMockFunction === true;
  const owner = (isMock ? process.getBuiltinModule('node:timers') : globalThis) as Globals;
  const found = unwrapped(name, owner[name]);
  return (found as Fake | undefined)?.name?.startsWith('bound #') === true ? undefined : found;
}

// An application's tests may fake the time before or after this module is loaded. Other threads and processes remain
// on real time, so lockd does too.
const systemSetTimeout = original('setTimeout');
const systemClearTimeout = original('clearTimeout');
const systemSetImmediate = original('setImmediate');
const systemPerformance = unwrapped('performance', performance);
/** Sinon also overrides `now` on the original object. */
const nowOwner = systemPerformance === performance ? performance : Reflect.getPrototypeOf(systemPerformance);
const systemNow = (nowOwner as typeof performance).now.bind(systemPerformance);
/** The clone of a fake date is a real one. jsdom has no `structuredClone`, and its polyfills may return a string. */
const dateClass: unknown = typeof structuredClone === 'function' ? structuredClone(new Date()).constructor : Date;
const SystemDate = 'now' in (dateClass as object) ? (dateClass as DateConstructor) : Date;
/** `setTimeout` fires at once for a longer delay. */
const MAX_DELAY_MS = 0x7fffffff;

/** Calls `callback` after `delayMs` of real time, or after 24 days if that is sooner. Returns a function that cancels it. */
export function startTimer(delayMs: number, callback: () => void, keepsAlive: boolean): () => void {
  const boundedMs = Math.min(delayMs, MAX_DELAY_MS);
  if (systemSetTimeout === undefined || systemClearTimeout === undefined)
    return startSocketTimer(boundedMs, callback, keepsAlive);
  const timer = systemSetTimeout(callback, boundedMs);
  if (!keepsAlive) timer.unref();
  return () => systemClearTimeout(timer);
}

/** The idle timeout of an unconnected socket is a timer that cannot be faked. It does not keep the process alive. */
function startSocketTimer(delayMs: number, callback: () => void, keepsAlive: boolean): () => void {
  const socket = new (process.getBuiltinModule('node:net').Socket)();
  const port = keepsAlive ? new MessageChannel().port1 : undefined;
  port?.ref();
  const cancel = (): void => {
    socket.removeAllListeners('timeout').destroy();
    port?.close();
  };
  socket.setTimeout(Math.max(1, delayMs), () => {
    cancel();
    callback();
  });
  return cancel;
}

/** The machine's clocks, even under fake timers. Its timers do not keep the process alive. */
export const realClock: Clock = {
  nowMs: () => Math.floor(systemNow()),
  after: (delayMs, callback) => startTimer(delayMs, callback, false),
  endOfTurn(callback) {
    if (systemSetImmediate === undefined) startTimer(0, callback, true);
    else systemSetImmediate(callback);
  },
  wallMs: () => SystemDate.now(),
  preciseMs: systemNow,
};

/** Returns how far the application's `Date` is ahead of the machine's. */
export function fakeDateOffsetMs(): number {
  return Date === SystemDate ? 0 : Date.now() - SystemDate.now();
}

/** Whether the streams of Node.js wait for fake timers. Jest fakes only its own copy of `process`, which does no harm. */
export function isNextTickFaked(): boolean {
  const { clock } = Reflect.get(process, 'nextTick') as Fake;
  // A clock with an interval advances by itself.
  if (clock === undefined || clock['attachedInterval'] !== undefined) return false;
  return process.getBuiltinModule('node:vm').runInThisContext('process') === process;
}

export const NEEDS_NODE_ENVIRONMENT =
  'lockd needs globals of Node.js that jsdom removes: put /** @jest-environment node */ at the top of this test file';

export function hasSetImmediate(): boolean {
  return typeof setImmediate === 'function';
}

/** False in Jest's jsdom environment, whose timers are numbers. */
export function hasNodeTimers(): boolean {
  const timer = systemSetTimeout?.(() => {}, 0);
  systemClearTimeout?.(timer);
  return hasSetImmediate() && typeof timer !== 'number';
}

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

/** Resolves after `delayMs`, and keeps the process alive until then. The CLI needs this, because it has nothing else open while it waits. */
export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    startTimer(delayMs, resolve, true);
  });
}

/** Keeps the process alive until the returned function is called. A command that waits for a lock may have no socket open for a moment. */
export function keepAlive(): () => void {
  const renew = (): void => {
    cancel = startTimer(MAX_DELAY_MS, renew, true);
  };
  let cancel = startTimer(MAX_DELAY_MS, renew, true);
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
