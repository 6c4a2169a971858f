import type { Duplex } from 'node:stream';

/** A clock that is exact to fractions of a millisecond. */
export interface PreciseClock {
  nowMs(): number;
  /** Calls `callback` at this time or shortly afterwards. */
  at(dueMs: number, callback: () => void): void;
}

/** The stream to read is paused while this many bytes are in progress, like a sender whose window is full. */
export const MAX_BYTES_UNDER_WAY: number = 4 * 1024 * 1024;

interface Underway {
  readonly dueMs: number;
  /** The bytes to pass on, or how the stream has ended. */
  readonly item: Buffer | 'end' | 'reset';
}

/** One direction of a connection. Everything arrives in order, `delayMs` after it was sent. */
export class DelayLine {
  readonly #clock: PreciseClock;
  readonly #from: Duplex;
  readonly #to: Duplex;
  readonly #delayMs: number;
  readonly #openMs: number;
  #underWay: Underway[] = [];
  #bytes = 0;
  /** Whether the clock, or the receiver's `drain`, will call `#deliver`. */
  #isAwaited = false;

  /** Nothing counts as sent before `openMs`. */
  constructor(clock: PreciseClock, from: Duplex, to: Duplex, delayMs: number, openMs: number) {
    this.#clock = clock;
    this.#from = from;
    this.#to = to;
    this.#delayMs = delayMs;
    this.#openMs = openMs;
  }

  start(): void {
    this.#from.on('data', (bytes: Buffer) => this.#send(bytes));
    this.#from.on('end', () => this.#send('end'));
    this.#from.on('error', () => this.#send('reset'));
  }

  #send(item: Underway['item']): void {
    const sentMs = Math.max(this.#clock.nowMs(), this.#openMs);
    this.#underWay.push({ dueMs: sentMs + this.#delayMs, item });
    if (typeof item !== 'string') this.#bytes += item.length;
    if (this.#bytes >= MAX_BYTES_UNDER_WAY) this.#from.pause();
    this.#awaitNext();
  }

  #awaitNext(): void {
    const [next] = this.#underWay;
    if (next === undefined || this.#isAwaited) return;
    this.#isAwaited = true;
    this.#clock.at(next.dueMs, () => this.#deliver());
  }

  #deliver(): void {
    this.#isAwaited = false;
    const nowMs = this.#clock.nowMs();
    for (let next = this.#underWay[0]; next !== undefined && next.dueMs <= nowMs; next = this.#underWay[0]) {
      this.#underWay.shift();
      if (next.item === 'end') this.#to.end();
      else if (next.item === 'reset') this.#to.destroy();
      else if (!this.#pass(next.item)) return;
    }
    this.#awaitNext();
  }

  /** Returns false if the receiver has no more room. The rest then waits for it. */
  #pass(bytes: Buffer): boolean {
    this.#bytes -= bytes.length;
    if (this.#bytes < MAX_BYTES_UNDER_WAY / 2 && this.#from.isPaused()) this.#from.resume();
    if (this.#to.destroyed || this.#to.write(bytes)) return true;
    this.#isAwaited = true;
    this.#to.once('drain', () => this.#deliver());
    return false;
  }
}
