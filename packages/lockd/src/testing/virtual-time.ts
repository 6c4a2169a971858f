import { keptContext } from '@lockd/client/for-embed';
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
  /** Advances the test's fake timers. Called for each virtual millisecond, before the events at its end run. */
  passElsewhere: ((ms: number) => unknown) | undefined;
  /** Called when the clock stops being idle, because an event is due or a caller advances the time. */
  readonly onMove: () => void;
  readonly #waiters = new Set<Waiter>();
  #isGoing = false;
  /**
   * Events run in their own async context. Otherwise they would inherit the context of the first caller, which may be
   * inside a `withLock` callback.
   */
  readonly #inContext = keptContext();

  constructor(onMove: () => void = () => {}) {
    super();
    this.onMove = onMove;
  }

  override at(atUs: number, run: () => void): Scheduled {
    const scheduled = super.at(atUs, run);
    if (atUs <= this.nowUs) this.#go();
    return scheduled;
  }

  /**
   * Advances the clock by `ms`, or until `isDone` returns true. Resolves when all events that are due by then have run.
   * Concurrent callers advance the same clock.
   */
  pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.add({ untilUs: this.nowUs + 1000 * ms, isDone, resolve, reject });
      this.#go();
    });
  }

  /** Whether the clock is idle until a caller advances it or schedules an event. */
  get isAtRest(): boolean {
    return !this.#isGoing;
  }

  /** Resolves when all events that are due now have run, without advancing the clock. */
  settle(): Promise<void> {
    return this.pass(0);
  }

  #go(): void {
    if (this.#isGoing) return;
    this.#isGoing = true;
    this.onMove();
    void this.#inContext(() => this.#run());
  }

  async #run(): Promise<void> {
    try {
      do {
        // Run the events that are due now before advancing the clock, because they may end a wait.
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
      // If no caller is waiting that could receive the error, rethrow it, so that the test runner sees an unhandled
      // rejection.
      if (this.#waiters.size === 0) throw error;
      for (const { reject } of this.#waiters) reject(error);
      this.#waiters.clear();
    } finally {
      this.#isGoing = false;
    }
  }

  /** Returns the earliest virtual time at which a waiting caller must be resumed. */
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
