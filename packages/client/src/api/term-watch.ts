import { warnOnce } from '../protocol/index.ts';
import { HeldLock } from './held-lock.ts';

/** Enough microtasks to return through a few async functions. No timer or I/O can complete within them. */
const MOMENT_MICROTASKS = 8;
/** After this many separate checks of an ended term's signal, the reader is taken for a loop. */
const LOOP_CHECKS = 3;

/**
 * Warns if a leader's function returns, and leaves work that waits for `term.signal`, which then never aborts.
 *
 * A leader may do one short job on purpose, and `fetch` leaves its listener on a signal. So neither an early return nor
 * a listener is evidence. These are: a listener that was added just before the return or after it, and a loop that
 * keeps checking the signal.
 */
export class TermWatch {
  readonly #term: HeldLock;
  readonly #newListeners = new Set<unknown>();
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

  /** Call this when the leader's function has returned. */
  returned(): void {
    if (!this.#term.held || this.#signal?.aborted === true) return;
    this.#hasResigned = true;
    if (this.#newListeners.size > 0) this.#warn();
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
    method('removeEventListener', (listener) => this.#newListeners.delete(listener));
    method('throwIfAborted', () => this.#onCheck());
    const get = (): unknown => {
      this.#onCheck();
      return inherited('aborted');
    };
    return Object.defineProperty(signal, 'aborted', { get, configurable: true });
  }

  #onListener(listener: unknown, options: unknown): void {
    if (this.#hasResigned) return this.#warn();
    if (isOfFetch(listener, options)) return;
    this.#newListeners.add(listener);
    void afterMoment(() => this.#newListeners.delete(listener));
  }

  #onCheck(): void {
    if (!this.#hasResigned || this.#isChecking) return;
    this.#isChecking = true;
    if (++this.#checkCount === LOOP_CHECKS) return this.#warn();
    void afterMoment(() => {
      this.#isChecking = false;
    });
  }

  #warn(): void {
    warnOnce(
      'LOCKD_LEADER_RETURNED',
      `the function of \`election.run\` for ${JSON.stringify(this.#term.name)} has returned, but its work still uses \`term.signal\`. Returning resigns without aborting the signal, so that work can run on every instance. Await the work inside the function, or wait there until the signal aborts, and then stop the work`,
      'leader returned',
    );
  }
}

/** Recognizes the listener of Node's `fetch`, which can finish without I/O: under a mock, or with a `data:` URL. */
function isOfFetch(listener: unknown, options: unknown): boolean {
  return typeof listener === 'function' && listener.name === 'abort' && Reflect.get(Object(options), 'once') === true;
}

async function afterMoment(action: () => void): Promise<void> {
  for (let count = 0; count < MOMENT_MICROTASKS; count++) await Promise.resolve();
  action();
}
