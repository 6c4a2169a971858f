import type { Clock } from '../node/clock.ts';
import type { Scheduled, World } from './world.ts';

/** How a process's clock differs from true time. */
export interface ClockShape {
  /** What the clock shows when the process starts, in milliseconds. */
  readonly originMs: number;
  /** Clock drift: the parts per million by which the clock runs fast. */
  readonly ratePpm: number;
}

interface DueTimer {
  readonly callback: () => void;
  isCancelled: boolean;
}

/**
 * A simulated process and its event loop, in libuv's order: due timers, then I/O events, then `setImmediate` callbacks.
 * A stalled process runs none of them, and afterwards runs its timers before the events that arrived meanwhile. A dead
 * process never runs again.
 */
export class SimulatedProcess {
  readonly name: string;
  readonly clock: Clock;
  readonly #world: World;
  readonly #startUs: number;
  readonly #originMs: number;
  #ratePpm: number;
  /** How long the process had run when the clock's rate last changed: in true time, and by its own clock. */
  #ranUs = { truly: 0, shown: 0 };
  #isAlive = true;
  #stalledUntilUs = 0;
  /** The most recent period in which the host was suspended. The monotonic clock does not advance then. */
  #sleep = { fromUs: 0, toUs: 0 };
  #sleptBeforeUs = 0;
  #planned: Scheduled | undefined;
  /** One function for each pending timer, which reschedules the timer when the clock's rate changes. */
  readonly #planAgain = new Set<() => void>();
  #dueTimers: DueTimer[] = [];
  #arrivals: (() => void)[] = [];
  #turnEnds: (() => void)[] = [];

  constructor(name: string, world: World, shape: ClockShape) {
    this.name = name;
    this.#world = world;
    this.#startUs = world.nowUs;
    this.#originMs = shape.originMs;
    this.#ratePpm = shape.ratePpm;
    this.clock = {
      nowMs: () => this.nowMs(),
      after: (delayMs, callback) => this.#after(delayMs, callback),
      endOfTurn: (callback) => {
        this.#turnEnds.push(() => {
          callback();
          // The callback may have resolved promises, so let their handlers run before the next simulated event.
          this.#world.touch();
        });
        this.#loop();
      },
    };
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  get isStalled(): boolean {
    return this.#stalledUntilUs > this.#world.nowUs;
  }

  /** Whole milliseconds of this process's clock. */
  nowMs(): number {
    return this.#originMs + Math.floor(this.#shownUs() / 1000);
  }

  /** Makes the clock run fast by `ratePpm` parts per million from now on, as it does while NTP slews it. */
  setRate(ratePpm: number): void {
    if (ratePpm === this.#ratePpm) return;
    this.#ranUs = { truly: this.#awakeUs(), shown: this.#shownUs() };
    this.#ratePpm = ratePpm;
    this.#planTimers();
  }

  /** Queues an I/O event, such as a received message or a completed write, for the process's event loop. */
  arrive(callback: () => void): void {
    if (!this.#isAlive) return;
    this.#arrivals.push(callback);
    this.#loop();
  }

  /** Stalls the event loop for this long, starting now. */
  stall(durationUs: number): void {
    this.#stalledUntilUs = Math.max(this.#stalledUntilUs, this.#world.nowUs + durationUs);
  }

  /** Suspends the host for this long: the event loop and the monotonic clock both stop. */
  suspend(durationUs: number): void {
    const { nowUs } = this.#world;
    this.#sleptBeforeUs = this.#sleptUs();
    this.#sleep = { fromUs: nowUs, toUs: Math.max(this.#sleep.toUs, nowUs + durationUs) };
    this.stall(durationUs);
  }

  /** How far the monotonic clock is behind because the host was suspended, in milliseconds. */
  get sleptMs(): number {
    return Math.floor(this.#sleptUs() / 1000);
  }

  wakeUp(): void {
    this.#sleptBeforeUs = this.#sleptUs();
    this.#sleep = { fromUs: 0, toUs: 0 };
    this.#stalledUntilUs = 0;
    this.#planTimers();
    this.#planned?.cancel();
    this.#planned = undefined;
    this.#loop();
  }

  die(): void {
    this.#isAlive = false;
    this.#dueTimers = [];
    this.#arrivals = [];
    this.#turnEnds = [];
  }

  #after(delayMs: number, callback: () => void): () => void {
    const dueMs = this.nowMs() + Math.max(0, Math.ceil(delayMs));
    const timer: DueTimer = { callback, isCancelled: false };
    let scheduled: Scheduled | undefined;
    const plan = (soonestUs = 0): void => {
      // Compute the simulated time at which this process's drifting clock reaches `dueMs`, allowing for suspension.
      const toShowUs = (dueMs - this.#originMs) * 1000 - this.#ranUs.shown;
      const elapsedUs = this.#ranUs.truly + Math.ceil((toShowUs * 1_000_000) / (1_000_000 + this.#ratePpm));
      const toSleepUs = Math.max(0, this.#sleep.toUs - this.#world.nowUs);
      this.#planAgain.add(planAgain);
      const atUs = this.#startUs + elapsedUs + this.#sleptUs() + toSleepUs;
      scheduled = this.#world.at(Math.max(atUs, soonestUs), () => {
        this.#planAgain.delete(planAgain);
        if (!this.#isAlive) return;
        if (this.nowMs() < dueMs) {
          plan(this.#world.nowUs + 1);
          return;
        }
        this.#dueTimers.push(timer);
        this.#loop();
      });
    };
    const planAgain = (): void => {
      scheduled?.cancel();
      plan();
    };
    plan();
    return () => {
      timer.isCancelled = true;
      this.#planAgain.delete(planAgain);
      scheduled?.cancel();
    };
  }

  #planTimers(): void {
    const timers = [...this.#planAgain];
    this.#planAgain.clear();
    for (const planAgain of timers) planAgain();
  }

  /** How long the process has run by its own clock, in microseconds. */
  #shownUs(): number {
    const { truly, shown } = this.#ranUs;
    return shown + ((this.#awakeUs() - truly) * (1_000_000 + this.#ratePpm)) / 1_000_000;
  }

  #awakeUs(): number {
    return this.#world.nowUs - this.#startUs - this.#sleptUs();
  }

  #sleptUs(): number {
    const { fromUs, toUs } = this.#sleep;
    return this.#sleptBeforeUs + Math.min(this.#world.nowUs, toUs) - Math.min(this.#world.nowUs, fromUs);
  }

  #loop(): void {
    if (this.#planned !== undefined || !this.#isAlive) return;
    this.#planned = this.#world.at(Math.max(this.#world.nowUs, this.#stalledUntilUs), () => {
      this.#planned = undefined;
      this.#iterate();
    });
  }

  #iterate(): void {
    if (!this.#isAlive) return;
    // If the process was stalled after this iteration was scheduled, reschedule it for the end of the stall.
    if (this.isStalled) {
      this.#loop();
      return;
    }
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      next();
      if (!this.#isAlive) return;
      if (this.#world.isTouched || this.isStalled) {
        // Yield, so that promise handlers run before the next callback, as they do in Node.js.
        if (this.#dueTimers.length + this.#arrivals.length + this.#turnEnds.length > 0) this.#loop();
        return;
      }
    }
  }

  #next(): (() => void) | undefined {
    for (let timer = this.#dueTimers.shift(); timer !== undefined; timer = this.#dueTimers.shift())
      if (!timer.isCancelled) return timer.callback;
    return this.#arrivals.shift() ?? this.#turnEnds.shift();
  }
}
