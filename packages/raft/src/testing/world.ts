import { workBetweenPromises } from './clock.ts';

export interface Scheduled {
  cancel(): void;
}

class Occurrence implements Scheduled {
  readonly atUs: number;
  readonly order: number;
  run: (() => void) | undefined;

  constructor(atUs: number, order: number, run: () => void) {
    this.atUs = atUs;
    this.order = order;
    this.run = run;
  }

  cancel(): void {
    this.run = undefined;
  }
}

/** Largest number of steps in one `run`. */
const LIMIT_OF_STEPS = 5_000_000;

/**
 * A discrete-event simulator, with virtual time in whole microseconds. Events run one at a time, and the promise
 * handlers that an event triggers finish before the next event.
 */
export class World {
  #heap: Occurrence[] = [];
  #order = 0;
  #nowUs = 0;
  #isTouched = false;
  #failure: { readonly error: unknown } | undefined;
  /** Number of simulated events that have run so far. Failure reports show it as `step`. */
  steps = 0;

  get nowUs(): number {
    return this.#nowUs;
  }

  at(atUs: number, run: () => void): Scheduled {
    const occurrence = new Occurrence(Math.max(atUs, this.#nowUs), this.#order, run);
    this.#order += 1;
    this.#push(occurrence);
    return occurrence;
  }

  in(delayUs: number, run: () => void): Scheduled {
    return this.at(this.#nowUs + delayUs, run);
  }

  /** Whether an event is scheduled for the current simulated time. */
  get isDue(): boolean {
    const next = this.#heap[0];
    return next !== undefined && next.atUs <= this.#nowUs;
  }

  /** Signals that the current event may have resolved promises, so that their handlers run before the next event. */
  touch(): void {
    this.#isTouched = true;
  }

  get isTouched(): boolean {
    return this.#isTouched;
  }

  /** Makes `run` reject with this error. For errors that are thrown where no caller could catch them. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /**
   * Runs simulated events until the time `untilUs`, or until `isDone`, which is checked after each event, returns true.
   */
  run(untilUs: number, isDone?: () => boolean): Promise<void> {
    const lastStep = this.steps + LIMIT_OF_STEPS;
    let hasStepped = false;
    this.#isTouched = false;
    return workBetweenPromises(() => {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure.error;
        if (hasStepped && isDone?.() === true) return true;
        const next = this.#takeNext(untilUs);
        if (next === undefined) {
          if (this.#nowUs < untilUs) this.#nowUs = untilUs;
          return true;
        }
        if (this.steps === lastStep) throw new Error(`this takes more than ${LIMIT_OF_STEPS} steps of simulated time`);
        this.#nowUs = next.atUs;
        this.steps += 1;
        hasStepped = true;
        next.run?.();
        if (this.#isTouched) {
          this.#isTouched = false;
          return false;
        }
      }
    });
  }

  /** Removes and returns the next event that is due by `untilUs` and was not canceled. */
  #takeNext(untilUs: number): Occurrence | undefined {
    for (let next = this.#heap[0]; next !== undefined && next.atUs <= untilUs; next = this.#heap[0]) {
      this.#pop();
      if (next.run !== undefined) return next;
    }
    return undefined;
  }

  #push(occurrence: Occurrence): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(occurrence);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Occurrence;
      if (!isBefore(occurrence, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = occurrence;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as Occurrence;
    const { length } = heap;
    if (length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= length) break;
      if (child + 1 < length && isBefore(heap[child + 1] as Occurrence, heap[child] as Occurrence)) child += 1;
      if (!isBefore(heap[child] as Occurrence, last)) break;
      heap[at] = heap[child] as Occurrence;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(left: Occurrence, right: Occurrence): boolean {
  return left.atUs < right.atUs || (left.atUs === right.atUs && left.order < right.order);
}
