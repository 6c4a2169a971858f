import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';

const LINES_PER_MINUTE = 10;
const MINUTE_MS = 60_000;

/**
 * Logs the addresses of clients that were refused with `LOCKD_UNAUTHORIZED`, and never what they sent. Each address is logged once a
 * minute, and ten addresses at most. `lockd_refused_unauthorized_total` in /metrics counts all of them.
 */
export class RefusalLog {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** Addresses logged in this minute. */
  readonly #logged = new Set<string>();
  #minuteStartMs = Number.NEGATIVE_INFINITY;

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Logs that a client was refused. `address` is undefined for a client in this process. */
  refused(address = 'this process'): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#minuteStartMs >= MINUTE_MS) {
      this.#minuteStartMs = nowMs;
      this.#logged.clear();
    }
    if (this.#logged.has(address) || this.#logged.size >= LINES_PER_MINUTE) return;
    this.#logged.add(address);
    this.#log.warn('refused a client: wrong or missing auth token or certificate, or an origin that is not allowed', {
      address,
    });
  }
}
