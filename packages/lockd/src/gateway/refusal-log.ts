import type { Condition } from '@lockd/client/protocol';
import { condition } from '../explain/conditions.ts';
import { RECENT_MS } from '../requests/refusals.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';

const LINES_PER_MINUTE = 10;
const MINUTE_MS = 60_000;

/** The texts are fixed, so that an unauthenticated client cannot write into the status. */
const AUTH_FAILURES = {
  'expired-certificate': 'an expired certificate',
  'early-certificate': 'a certificate that is not valid yet',
  'untrusted-certificate': 'an untrusted certificate',
  'unlisted-certificate': 'a certificate that the access file does not list',
  'no-certificate': 'a missing certificate',
  secret: 'a wrong or missing secret',
  'wrong-token': 'a wrong auth token',
  'no-token': 'a missing auth token',
  origin: 'an origin or host that is not allowed',
} as const;

export type AuthFailure = keyof typeof AUTH_FAILURES;

/**
 * Reports the clients that failed to authenticate, and never their auth tokens. Each address is logged once a minute
 * for each cause. After ten lines in a minute, only the first client of each further cause is logged.
 */
export class RefusalLog {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** Causes and addresses logged in this minute. */
  readonly #logged = new Set<string>();
  readonly #lastMs = new Map<string, number>();
  #minuteStartMs = Number.NEGATIVE_INFINITY;

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /**
   * `address` is undefined for a client in this process. `certificate` is the subject that the client has presented.
   */
  refused(cause: AuthFailure, address = 'this process', certificate?: string): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#minuteStartMs >= MINUTE_MS) {
      this.#minuteStartMs = nowMs;
      this.#logged.clear();
    }
    const isCauseLogged = this.#lastMsOf(cause) >= this.#minuteStartMs;
    this.#lastMs.set(cause, nowMs);
    const key = `${cause} ${address}`;
    if (this.#logged.has(key) || (isCauseLogged && this.#logged.size >= LINES_PER_MINUTE)) return;
    this.#logged.add(key);
    this.#log.warn(`refused a client: ${AUTH_FAILURES[cause]}`, { address, certificate });
  }

  conditions(): Condition[] {
    if (this.#lastMs.size === 0) return [];
    const sinceMs = this.#clock.nowMs() - RECENT_MS;
    const causes = Object.entries(AUTH_FAILURES).flatMap(([cause, text]) =>
      this.#lastMsOf(cause) > sinceMs ? text : [],
    );
    const message = `clients failed to authenticate in the last minute: ${causes.join(', ')}. The log of the node names the clients`;
    return causes.length === 0 ? [] : [condition('unauthorized', message)];
  }

  #lastMsOf(cause: string): number {
    return this.#lastMs.get(cause) ?? Number.NEGATIVE_INFINITY;
  }
}
