/** Keeps time running in an application whose tests fake it, before or after lockd is loaded. */

type Globals = typeof globalThis;

interface Fake {
  /** Sinon, Jest and Vitest keep each original here, as `_name`. */
  readonly clock?: Readonly<Record<string, unknown>>;
  /** Marks Jest's legacy timers, and spies. */
  readonly _isMockFunction?: boolean;
  readonly name?: string;
}

export function unwrapped<Value>(name: string, value: Value): Value {
  return ((value as Fake | undefined)?.clock?.[`_${name}`] as Value | undefined) ?? value;
}

export interface TimeSource {
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  /** Calls `callback` after `delayMs`, or after 24 days if that is sooner. Returns a function that cancels it. */
  readonly startTimer: (delayMs: number, callback: () => void, keepsAlive: boolean) => () => void;
  readonly endOfTurn: (callback: () => void) => void;
}

/** `setTimeout` fires at once for a longer delay. */
const MAX_DELAY_MS = 0x7fffffff;
/** Fake timers that advance by themselves catch up with real time in steps, by default of 20 ms. */
const MAX_LAG_MS = 50;

/** Returns undefined under the fake timers of `node:test`, which are bound methods that hide the originals. */
function original<Name extends 'setTimeout' | 'clearTimeout' | 'setImmediate'>(
  globals: Globals,
  name: Name,
): Globals[Name] | undefined {
  const isMock = (globals[name] as Fake | undefined)?._isMockFunction === true;
  const owner = (isMock ? process.getBuiltinModule('node:timers') : globals) as Globals;
  const found = unwrapped(name, owner[name]);
  return (found as Fake | undefined)?.name?.startsWith('bound #') === true ? undefined : found;
}

/** Returns the machine's time, which no fake affects. */
export function systemTimeOf(globals: Globals): TimeSource {
  const [set, clear] = [original(globals, 'setTimeout'), original(globals, 'clearTimeout')];
  const immediate = original(globals, 'setImmediate');
  const counter = unwrapped('performance', globals.performance);
  // Sinon also overrides `now` on the original object.
  const nowOwner = counter === globals.performance ? counter : (Reflect.getPrototypeOf(counter) as typeof counter);
  // The clone of a fake date is a real one. jsdom has no `structuredClone`, and its polyfills may return a string.
  const cloned = typeof structuredClone === 'function' ? structuredClone(new globals.Date()).constructor : Object;
  const SystemDate = 'now' in cloned ? (cloned as DateConstructor) : globals.Date;
  const startTimer: TimeSource['startTimer'] = (delayMs, callback, keepsAlive) => {
    const boundedMs = Math.min(delayMs, MAX_DELAY_MS);
    if (set === undefined || clear === undefined) return startSocketTimer(boundedMs, callback, keepsAlive);
    const timer = set(callback, boundedMs);
    if (!keepsAlive) unref(timer);
    return () => clear(timer);
  };
  return {
    monotonicMs: nowOwner.now.bind(counter),
    wallMs: () => SystemDate.now(),
    startTimer,
    endOfTurn: (callback) => {
      if (immediate === undefined) startTimer(0, callback, true);
      else immediate(callback);
    },
  };
}

/** The timers of jsdom and of some fakes are numbers. */
function unref(timer: Partial<NodeJS.Timeout> | undefined): void {
  timer?.unref?.();
}

/** The idle timeout of an unconnected socket is a timer that cannot be faked. It does not keep the process alive. */
function startSocketTimer(delayMs: number, callback: () => void, keepsAlive: boolean): () => void {
  const socket = new (process.getBuiltinModule('node:net').Socket)();
  const port = keepsAlive ? new (process.getBuiltinModule('node:worker_threads').MessageChannel)().port1 : undefined;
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

/**
 * Returns a time that has the application's date, and that a test can advance. It never runs slower than `system`,
 * because other threads and processes expire sessions in real time.
 */
export function applicationTimeOf(globals: Globals, system: TimeSource): TimeSource {
  const systemSetTimeout = original(globals, 'setTimeout');
  let advancedMs = 0;
  /** How far real time was ahead of this fake clock when the two were last in step. */
  let last: { readonly clock: unknown; readonly gapMs: number } | undefined;
  return {
    ...system,
    wallMs: () => globals.Date.now(),
    monotonicMs() {
      const realMs = system.monotonicMs();
      const { clock } = globals.performance as Fake;
      if (clock !== undefined) {
        const gapMs = realMs - globals.performance.now();
        // A new fake clock starts at 0, so all its time counts.
        const lagMs = gapMs - (last?.clock === clock ? last.gapMs : realMs);
        advancedMs += Math.max(0, -lagMs);
        last = { clock, gapMs: gapMs - Math.min(Math.max(0, lagMs), MAX_LAG_MS) };
      }
      return realMs + advancedMs;
    },
    startTimer(delayMs, callback, keepsAlive) {
      const { setTimeout: set, clearTimeout: clear } = globals;
      if (set === systemSetTimeout) return system.startTimer(delayMs, callback, keepsAlive);
      let isPending = true;
      const onRealTime = (): void => {
        cancel();
        callback();
      };
      const cancelReal = system.startTimer(delayMs, onRealTime, keepsAlive);
      const fake = set(
        () => {
          if (!isPending) return;
          isPending = false;
          cancelReal();
          callback();
        },
        Math.min(delayMs, MAX_DELAY_MS),
      );
      unref(fake);
      const cancel = (): void => {
        // After a reset, `node:test` would remove another timer in its place.
        if (isPending && globals.clearTimeout === clear) clear(fake);
        isPending = false;
        cancelReal();
      };
      return cancel;
    },
  };
}

/**
 * Whether the streams of Node.js wait for fake timers. Jest fakes only its own copy of `process`, which does no harm.
 */
export function isNextTickFaked(): boolean {
  const { clock } = Reflect.get(process, 'nextTick') as Fake;
  // A clock with an interval advances by itself.
  if (clock === undefined || clock['attachedInterval'] !== undefined) return false;
  return process.getBuiltinModule('node:vm').runInThisContext('process') === process;
}

export const NEEDS_NODE_ENVIRONMENT =
  'lockd needs globals of Node.js that jsdom removes: put /** @jest-environment node */ at the top of this test file';

export function hasSetImmediate(globals: Globals): boolean {
  return typeof globals.setImmediate === 'function';
}

/** False in Jest's jsdom environment, whose timers are numbers. */
export function hasNodeTimers(globals: Globals): boolean {
  const timer = original(globals, 'setTimeout')?.(() => {}, 0);
  original(globals, 'clearTimeout')?.(timer);
  return hasSetImmediate(globals) && typeof timer !== 'number';
}
