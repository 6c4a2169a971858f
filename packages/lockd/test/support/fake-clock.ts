import type { Clock as ClientClock, Instant } from '@lockd/client';
import type { Clock } from '../../src/support/clock.ts';

interface Timer {
  readonly dueMs: number;
  readonly callback: () => void;
  readonly keepsAlive: boolean;
}

/** A clock for a node or a client, which advances only when the test moves it. */
export class FakeClock implements Clock, ClientClock {
  /** In the order of their creation. */
  readonly timers = new Set<Timer>();
  /** The callbacks that wait for the end of the current event loop iteration. */
  readonly turns: (() => void)[] = [];
  #nowMs: number;
  #wallOffsetMs: number;

  constructor(nowMs = 0, wallMs = 0) {
    this.#nowMs = nowMs;
    this.#wallOffsetMs = wallMs - nowMs;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs + this.#wallOffsetMs;
  }

  now(): Instant {
    return { monotonicMs: this.#nowMs, wallMs: this.wallMs() };
  }

  after(delayMs: number, callback: () => void, keepsAlive = false): () => void {
    const timer = { dueMs: this.#nowMs + delayMs, callback, keepsAlive };
    this.timers.add(timer);
    return () => void this.timers.delete(timer);
  }

  endOfTurn(callback: () => void): void {
    this.turns.push(callback);
  }

  /** Runs the callbacks queued with `endOfTurn`, but not those that they queue. */
  endOneTurn(): void {
    for (const callback of this.turns.splice(0)) callback();
  }

  /** Runs the callbacks queued with `endOfTurn` until none is left. */
  endTurn(): void {
    while (this.turns.length > 0) for (const callback of this.turns.splice(0)) callback();
  }

  /** Time until the next timer is due. */
  get waitMs(): number {
    return Math.max(0, Math.min(...[...this.timers].map(({ dueMs }) => dueMs)) - this.#nowMs);
  }

  /** Advances time, and runs the due timers in order. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms;
    for (let next = this.takeTimer(endMs); next !== undefined; next = this.takeTimer(endMs)) {
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      next.callback();
      this.endTurn();
    }
    this.#nowMs = endMs;
  }

  /** Advances time without running timers, like a blocked event loop. */
  freeze(ms: number): void {
    this.#nowMs += ms;
  }

  /** Advances only the wall clock, like a suspended host. */
  suspend(ms: number): void {
    this.#wallOffsetMs += ms;
  }

  /** Removes and returns the earliest timer, if it is due by `limitMs`. */
  takeTimer(limitMs: number): Timer | undefined {
    let first: Timer | undefined;
    for (const timer of this.timers)
      if (timer.dueMs <= limitMs && (first === undefined || timer.dueMs < first.dueMs)) first = timer;
    if (first !== undefined) this.timers.delete(first);
    return first;
  }
}
