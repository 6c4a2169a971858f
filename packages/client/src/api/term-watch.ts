import { warnOnce } from '../protocol/index.ts';
import { nodeModule } from '../time/node-module.ts';
import { HeldLock } from './held-lock.ts';

/** Enough microtasks to return through a few async functions. No timer or I/O can complete within them. */
const MOMENT_MICROTASKS = 8;
/** After this many separate checks of an ended term's signal, the reader is taken for a loop. */
const LOOP_CHECKS = 3;
/** Matches the name or source of a listener that stops a service, unlike one that cancels a single operation. */
const STOPS_SERVICE = /(?:^bound |\b(?=\w+\())(?:stop|shutdown|disconnect|unsubscribe|pause|clearInterval)/;

const EVIDENCE = {
  listener: 'has left a listener on `term.signal` (remove it if its work has ended)',
  use: 'its work still uses `term.signal`',
  resource: 'a timer, socket or process that it started is still active',
};

/**
 * Warns if a leader's function returns and leaves work running. `term.signal` never aborts then.
 *
 * A leader may do one short job on purpose, and a finished `fetch` or query often leaves its listener on the signal. So
 * neither an early return nor a listener is evidence. These are:
 *
 * - a listener that stops a service, or that was added just before the return or after it
 * - a loop that keeps checking the signal
 * - a timer, socket or process that was started by a function which awaited no I/O
 */
export class TermWatch {
  readonly #term: HeldLock;
  readonly #newListeners = new Set<unknown>();
  readonly #stopListeners = new Set<unknown>();
  /** The resource count before the function started. Set for a moment only, and only if the function raised it. */
  #resourcesBefore: number | undefined;
  #signal: AbortSignal | undefined;
  #hasResigned = false;
  #checkCount = 0;
  #isChecking = false;

  constructor(term: HeldLock) {
    this.#term = term;
    // Wait for the application to read the signal, because the first read changes how `close()` treats the term.
    const get = (): AbortSignal => this.#observe(Reflect.get(HeldLock.prototype, 'signal', term));
    Object.defineProperty(term, 'signal', { get, configurable: true });
  }

  start<Result>(lead: () => Result): Result {
    const before = resourceCount();
    const result = lead();
    if (resourceCount() > before) {
      this.#resourcesBefore = before;
      void afterMoment(() => {
        this.#resourcesBefore = undefined;
      });
    }
    return result;
  }

  /** Call this when the leader's function has returned. */
  returned(): void {
    if (!this.#term.held || this.#signal?.aborted === true) return;
    this.#hasResigned = true;
    const hasStopListener = this.#stopListeners.size > 0 || stopsService(Reflect.get(Object(this.#signal), 'onabort'));
    if (hasStopListener || [...this.#newListeners].some(isActive)) this.#warn('listener');
    else if (this.#resourcesBefore !== undefined && resourceCount() > this.#resourcesBefore) this.#warn('resource');
  }

  #observe(signal: AbortSignal): AbortSignal {
    if (this.#signal !== undefined) return signal;
    this.#signal = signal;
    const inherited = (key: string): unknown => Reflect.get(Object.getPrototypeOf(signal), key, signal);
    const method = (key: string, onCall: (listener: unknown, options: unknown) => void): void => {
      const value = (...args: unknown[]): unknown => {
        onCall(args[1], args[2]);
        return Reflect.apply(inherited(key) as () => unknown, signal, args);
      };
      Object.defineProperty(signal, key, { value, configurable: true, writable: true });
    };
    method('addEventListener', (listener, options) => this.#onListener(listener, options));
    method('removeEventListener', (listener) => {
      this.#newListeners.delete(listener);
      this.#stopListeners.delete(listener);
    });
    method('throwIfAborted', () => this.#onCheck());
    const get = (): unknown => {
      this.#onCheck();
      return inherited('aborted');
    };
    return Object.defineProperty(signal, 'aborted', { get, configurable: true });
  }

  #onListener(listener: unknown, options: unknown): void {
    if (this.#hasResigned) return this.#warn('use');
    if (isOfFetch(listener, options)) return;
    if (stopsService(listener)) this.#stopListeners.add(listener);
    this.#newListeners.add(listener);
    void afterMoment(() => this.#newListeners.delete(listener));
  }

  #onCheck(): void {
    if (!this.#hasResigned || this.#isChecking) return;
    this.#isChecking = true;
    if (++this.#checkCount === LOOP_CHECKS) return this.#warn('use');
    void afterMoment(() => {
      this.#isChecking = false;
    });
  }

  #warn(evidence: keyof typeof EVIDENCE): void {
    warnOnce(
      'LOCKD_LEADER_RETURNED',
      `the function of \`election.run\` for ${JSON.stringify(this.#term.name)} has returned, but ${EVIDENCE[evidence]}. Returning resigns without aborting the signal, so unfinished work can run on every instance. Await the work inside the function, or wait there until the signal aborts, and then stop the work`,
      'leader returned',
    );
  }
}

function stopsService(listener: unknown): boolean {
  if (typeof listener !== 'function') return false;
  return STOPS_SERVICE.test(`${listener.name} ${Function.prototype.toString.call(listener)}`);
}

/** After `onabort = null`, Node keeps its listener, and clears only the listener's `handler`. */
function isActive(listener: unknown): boolean {
  return Reflect.get(Object(listener), 'handler') !== null;
}

/** Counts what keeps the process alive, except files and pipes, which a logger uses. Zero outside Node. */
function resourceCount(): number {
  const types = nodeModule<{ getActiveResourcesInfo?(): string[] }>('node:process')?.getActiveResourcesInfo?.() ?? [];
  return types.filter((type) => /^(?:Timeout|TCP|Process)/.test(type)).length;
}

/** Recognizes the listener of Node's `fetch`, which can finish without I/O: under a mock, or with a `data:` URL. */
function isOfFetch(listener: unknown, options: unknown): boolean {
  return typeof listener === 'function' && listener.name === 'abort' && Reflect.get(Object(options), 'once') === true;
}

async function afterMoment(action: () => void): Promise<void> {
  for (let count = 0; count < MOMENT_MICROTASKS; count++) await Promise.resolve();
  action();
}
