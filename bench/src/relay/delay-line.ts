import type { Duplex } from 'node:stream';

/** A clock that is exact to fractions of a millisecond. */
export interface PreciseClock {
  nowMs(): number;
  /** Calls `callback` at the time `dueMs`, or shortly afterwards. */
  at(dueMs: number, callback: () => void): void;
}

/** The source stream is paused while this many bytes are in flight, like a TCP sender whose window is full. */
export const MAX_BYTES_UNDER_WAY: number = 4 * 1024 * 1024;

interface Underway {
  readonly dueMs: number;
  /** The bytes to pass on, or how the stream has ended. */
  readonly item: Buffer | 'end' | 'reset';
}

/** Delays one direction of a connection: bytes from `from` reach `to` in order, `delayMs` after they were sent. */
export class DelayLine {
  readonly #clock: PreciseClock;
  readonly #from: Duplex;
  readonly #to: Duplex;
  readonly #delayMs: number;
  readonly #openMs: number;
  #underWay: Underway[] = [];
  #bytes = 0;
  /** Whether a `#deliver` call is already scheduled, by a timer or by the destination's `drain` event. */
  #isAwaited = false;

  /** `openMs` is the time at which the connection opens. The delay of earlier writes starts at that time. */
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

  /** Writes to the destination. On backpressure, returns false and resumes delivery at the next `drain` event. */
  #pass(bytes: Buffer): boolean {
    this.#bytes -= bytes.length;
    if (this.#bytes < MAX_BYTES_UNDER_WAY / 2 && this.#from.isPaused()) this.#from.resume();
    if (this.#to.destroyed || this.#to.write(bytes)) return true;
    this.#isAwaited = true;
    this.#to.once('drain', () => this.#deliver());
    return false;
  }
}
