import type { ClientCore } from '../core/client-core.ts';
import { settledForCaller } from '../errors/callers.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, LockdError } from '../errors/errors.ts';
import type { NameInfo, WatchResult, WatchScope } from '../protocol/index.ts';
import { realClock } from '../time/clock.ts';
import type { CriticalSections } from './sections/critical-sections.ts';

/** Options of `watch` and `observe`. */
export interface WatchOptions {
  /**
   * Ends the iteration, which rejects with the signal's reason.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

export interface WatchParts<Value> {
  readonly core: ClientCore;
  readonly name: string;
  /** The lock name as it is sent to the server: escaped, and with the client's `prefix`. */
  readonly wireName: string;
  readonly scope: WatchScope;
  readonly signal: AbortSignal | undefined;
  readonly sections: CriticalSections;
  convert(state: NameInfo): Value;
}

const DONE = { done: true, value: undefined } as const;

/**
 * Iterates over the states of a name. It requests a state only while a call of `next` is pending, so an idle iterator
 * holds no resources. It is not an async generator, because a generator's `return()` would wait for the next change.
 */
export class WatchIterator<Value> implements AsyncIterableIterator<Value> {
  readonly #parts: WatchParts<Value>;
  /** Pending calls of `next`, oldest first. */
  readonly #calls: (Deferred<IteratorResult<Value, undefined>> & { interruptJobs(): void })[] = [];
  #version: string | null = null;
  #cancelRequest: (() => void) | undefined;
  /**
   * Whether the iterator was created after `close()` had ended the client's watches. It then rejects with LOCKD_CLOSED.
   */
  readonly #isTooLate: boolean;
  /**
   * Whether the latest `next()` came from a callback under a lock, and so may continue during the `drain` time of
   * `close()`.
   */
  #isInside = false;
  #isOver = false;

  constructor(parts: WatchParts<Value>) {
    this.#parts = parts;
    this.#isTooLate = parts.core.calls.endsWatch(parts.sections.mayDrain);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Value, undefined>> {
    this.#parts.core.timers.enforceNow();
    if (this.#isOver) return Promise.resolve(DONE);
    this.#isInside = this.#parts.sections.mayDrain;
    const interruptJobs = this.#parts.sections.jobs.interrupter();
    const call = Object.assign(new Deferred<IteratorResult<Value, undefined>>(), { interruptJobs });
    if (this.#calls.push(call) === 1) this.#request();
    return settledForCaller(call.promise, this.#parts.name, [this.#parts]);
  }

  return(): Promise<IteratorResult<Value, undefined>> {
    this.#parts.core.timers.enforceNow();
    this.#end();
    return Promise.resolve(DONE);
  }

  #request(): void {
    const { core, wireName: name, scope, signal } = this.#parts;
    // Reject only at the end of the event loop iteration, so that a caller's catch-and-retry loop cannot starve timers
    // and sockets.
    if (this.#isTooLate && signal?.aborted !== true) {
      realClock.endOfTurn(() => this.#fail(closedError('not-applied')));
      return;
    }
    this.#cancelRequest = core.calls.watch(
      [name, this.#version, scope],
      { names: name, signal, isInside: this.#isInside, onResponse: (value) => this.#check(value) },
      { resolve: (value) => this.#deliver(value as WatchResult), fail: (error) => this.#requestFailed(error) },
    );
  }

  /** Throws if the response is malformed. */
  #check(value: unknown): undefined {
    const { version, state } = (value ?? {}) as Partial<WatchResult>;
    if (typeof version !== 'string' || state === undefined || !Number.isSafeInteger(state?.index))
      throw new Error('the response to `watch` has no version or no index');
    // Record this state's log index. The client refuses a cluster whose log ends before that index, so the watch can
    // never yield an older state afterwards.
    this.#parts.core.connector.saw(state.index);
  }

  #requestFailed(error: unknown): void {
    const { signal } = this.#parts;
    if (signal?.aborted === true) this.#fail(signal.reason);
    else if (error instanceof LockdError && error.code === 'LOCKD_CLOSED') {
      for (const call of this.#calls) call.interruptJobs();
      this.#end();
    } else this.#fail(error);
  }

  #deliver({ version, state }: WatchResult): void {
    this.#version = version;
    try {
      const value = this.#parts.convert(state);
      this.#calls.shift()?.resolve({ done: false, value });
    } catch (error) {
      this.#fail(error);
    }
    if (this.#calls.length > 0) this.#request();
  }

  #fail(error: unknown): void {
    this.#calls.shift()?.fail(error);
    this.#end();
  }

  #end(): void {
    this.#isOver = true;
    this.#cancelRequest?.();
    for (const call of this.#calls.splice(0)) call.resolve(DONE);
  }
}
