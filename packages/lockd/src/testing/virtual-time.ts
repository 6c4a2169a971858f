import { AsyncResource } from 'node:async_hooks';
import { type Scheduled, World } from '@lockd/raft/testing';

/** A caller that waits for time to pass. */
interface Waiter {
  /** Time at which the wait ends. It is set to the present when `isDone` returns true. */
  untilUs: number;
  readonly isDone: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * A clock that moves only when a caller advances it. Events that are already due run automatically on the event loop,
 * so a caller can await a response that takes no simulated time.
 */
export class VirtualTime extends World {
  /** Moves other clocks along. Called for each millisecond, before the events at its end happen here. */
  passElsewhere: ((ms: number) => unknown) | undefined;
  /** Called when something is to happen, after nothing was. */
  onMove: () => void = () => {};
  readonly #waiters = new Set<Waiter>();
  #isGoing = false;
  /**
   * Everything runs in a context of its own. Otherwise it would inherit that of its first caller, which may be inside a
   * `withLock`.
   */
  readonly #context = new AsyncResource('LockdVirtualTime');

  override at(atUs: number, run: () => void): Scheduled {
    const scheduled = super.at(atUs, run);
    if (atUs <= this.nowUs) this.#go();
    return scheduled;
  }

  /**
   * Resolves when this much time has passed, or earlier if `isDone` returns true, and nothing is left to do at that
   * moment. Several callers may wait at once. They share the same time.
   */
  pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.add({ untilUs: this.nowUs + 1000 * ms, isDone, resolve, reject });
      this.#go();
    });
  }

  /** Nothing happens until a caller advances time or schedules an event. */
  get isAtRest(): boolean {
    return !this.#isGoing;
  }

  /** Resolves when nothing is left to do at this moment. */
  settle(): Promise<void> {
    return this.pass(0);
  }

  #go(): void {
    if (this.#isGoing) return;
    this.#isGoing = true;
    this.onMove();
    void this.#context.runInAsyncScope(() => this.#run());
  }

  async #run(): Promise<void> {
    try {
      do {
        // Before time passes, do everything that takes none. That may end a wait.
        await this.run(this.nowUs);
        const untilUs = this.#nextUs();
        if (untilUs <= this.nowUs) {
          this.#fulfil();
        } else if (this.passElsewhere === undefined) {
          await this.run(untilUs, () => this.#nextUs() < untilUs);
        } else {
          await this.passElsewhere(1);
          await this.run(this.nowUs + 1000);
        }
      } while (this.isDue || this.#waiters.size > 0);
    } catch (error) {
      // Without a waiter, the error must reach the test runner as an unhandled rejection.
      if (this.#waiters.size === 0) throw error;
      for (const { reject } of this.#waiters) reject(error);
      this.#waiters.clear();
    } finally {
      this.#isGoing = false;
    }
  }

  /** The time until which the clock may move before a wait ends. */
  #nextUs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const waiter of this.#waiters) {
      if (waiter.untilUs > this.nowUs && waiter.isDone()) waiter.untilUs = this.nowUs;
      next = Math.min(next, waiter.untilUs);
    }
    return this.#waiters.size === 0 ? this.nowUs : next;
  }

  #fulfil(): void {
    for (const waiter of this.#waiters) {
      if (waiter.untilUs > this.nowUs) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }
}
