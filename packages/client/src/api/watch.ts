import { type AbortTarget, offAbort, onAbort } from '../errors/abort-relay.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError } from '../errors/errors.ts';
import { countAsHandled } from '../errors/expected-errors.ts';
import type { NameInfo, WatchScope } from '../protocol/index.ts';
import type { Watches } from '../requests/watches.ts';
import { realClock } from '../time/clock.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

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
  readonly watches: Watches;
  readonly timers: Pick<TimerQueue, 'enforceNow'>;
  /** In its wire form. */
  readonly name: string;
  readonly scope: WatchScope;
  readonly signal: AbortSignal | undefined;
  /** Whether the current call comes from a body that may continue while the client drains. */
  mayDrain(): boolean;
  /** Returns a function that interrupts the jobs enclosing the current call. */
  interrupter(): () => void;
  convert(state: NameInfo): Value;
}

const DONE = { done: true, value: undefined } as const;

/**
 * Iterates over the states of a name. It requests a state only while a call of `next` is pending, so an idle iterator
 * holds no resources. It is no async generator, because `return` of a generator would wait for the next change.
 */
export class WatchIterator<Value> implements AsyncIterableIterator<Value> {
  readonly #parts: WatchParts<Value>;
  /** Pending calls of `next`, oldest first. */
  readonly #calls: (Deferred<IteratorResult<Value, undefined>> & { interruptJobs(): void })[] = [];
  #version: string | null = null;
  #cancelRequest: (() => void) | undefined;
  /** Whether `close()` had ended such watches when the iterator was created. */
  readonly #isTooLate: boolean;
  /** Whether the latest call of `next` may continue while the client drains. */
  #isInside = false;
  #isOver = false;

  constructor(parts: WatchParts<Value>) {
    this.#parts = parts;
    this.#isTooLate = parts.watches.hasEnded(parts.mayDrain());
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Value, undefined>> {
    this.#parts.timers.enforceNow();
    if (this.#isOver) return Promise.resolve(DONE);
    this.#isInside = this.#parts.mayDrain();
    const interruptJobs = this.#parts.interrupter();
    const call = Object.assign(new Deferred<IteratorResult<Value, undefined>>(), { interruptJobs });
    if (this.#calls.push(call) === 1) this.#request();
    return call.promise;
  }

  return(): Promise<IteratorResult<Value, undefined>> {
    this.#parts.timers.enforceNow();
    this.#end();
    return Promise.resolve(DONE);
  }

  #request(): void {
    const { watches, name, scope, signal } = this.#parts;
    if (signal?.aborted === true) this.#abortTarget.onAbort();
    // As in `Election.run`: a catch-and-retry loop must not starve timers and sockets.
    else if (this.#isTooLate) realClock.endOfTurn(() => this.#fail(closedError('not-applied')));
    else {
      if (signal !== undefined) onAbort(signal, this.#abortTarget);
      this.#cancelRequest = watches.add({
        name,
        scope,
        version: this.#version,
        isInside: this.#isInside,
        answered: ({ version, state }) => this.#deliver(version, state),
        failed: (error) => this.#fail(error),
        ended: () => {
          for (const call of this.#calls) call.interruptJobs();
          this.#end();
        },
      });
    }
  }

  readonly #abortTarget: AbortTarget = {
    onAbort: () => {
      this.#parts.timers.enforceNow();
      // The caller aborted the call, so an unhandled rejection is not worth reporting.
      for (const call of this.#calls) countAsHandled(call.promise);
      this.#fail(this.#parts.signal?.reason);
    },
  };

  #deliver(version: string, state: NameInfo): void {
    offAbort(this.#parts.signal, this.#abortTarget);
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
    offAbort(this.#parts.signal, this.#abortTarget);
    for (const call of this.#calls.splice(0)) call.resolve(DONE);
  }
}
