import { offAbort, onAbort } from '../../errors/abort-relay.ts';
import { Deferred } from '../../errors/deferred.ts';
import type { TimerQueue } from '../../time/timer-queue.ts';

/** The pauses of one loop. They end when its signal aborts. */
export class Sleeper {
  readonly #timers: TimerQueue;
  readonly #signal: AbortSignal;
  #wake: (() => void) | undefined;

  constructor(timers: TimerQueue, signal: AbortSignal) {
    this.#timers = timers;
    this.#signal = signal;
  }

  async sleep(ms: number): Promise<void> {
    await this.#wait(ms, new Deferred<void>());
  }

  /** Like `sleep`, but also ends at `wake()`. `ms` may be infinite. */
  async doze(ms: number): Promise<void> {
    const over = new Deferred<void>();
    this.#wake = over.resolve;
    await this.#wait(ms, over);
  }

  wake(): void {
    this.#wake?.();
  }

  async #wait(ms: number, over: Deferred<void>): Promise<void> {
    if (this.#signal.aborted) return;
    const relay = { onAbort: () => over.resolve() };
    const cancel = Number.isFinite(ms) ? this.#timers.lastingAlarmIn(Math.ceil(ms), relay.onAbort, true) : undefined;
    onAbort(this.#signal, relay);
    await over.promise;
    cancel?.();
    offAbort(this.#signal, relay);
  }
}
