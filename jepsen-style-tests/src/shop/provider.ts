/** A payment provider that enforces nothing, and records what it sees. On request, it answers one call with a 429. */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { monotonicNs, sleep } from '../clock.ts';
import { LIMITS, type PauseReport, PRICE, type ProviderCall, TOKENS } from './messages.ts';

/** The part of a limiter's margin that it always keeps. A slower request was delayed by a freeze or a busy machine. */
const MAX_TRAVEL_NS = 0.075 * LIMITS.per * 1e6;
const RETRY_AFTER_S = 3;
/** A call starts within a second of its request to the rates, and the read of the pause is at most 100 ms older. */
const PAUSE_LAG_NS = 1.2e9;

/** A call at a time of the monotonic clock. */
interface Seen {
  readonly atNs: number;
  readonly tokens: number;
}

export class Provider {
  /** Makes it refuse the next call of the batch. */
  throttlesNext = false;
  readonly pauses: PauseReport[] = [];
  /** For each cart, the idempotency keys that have charged it. */
  readonly charges: Map<number, Set<string>> = new Map();
  /** For each account, the credits that it has spent. */
  readonly spent: Map<number, number> = new Map();
  /** The charges that repeated an idempotency key. */
  replayCount = 0;
  lateCount = 0;
  mostAtOnce = 0;
  readonly #arrivals: Seen[] = [];
  readonly #starts: Seen[] = [];
  #runningCount = 0;
  readonly #server = createServer((request, response) => {
    this.#serve(request).then(
      (status) => response.writeHead(status, status === 429 ? { 'retry-after': `${RETRY_AFTER_S}` } : {}).end(),
      () => response.destroy(),
    );
  });

  get callCount(): number {
    return this.#starts.length;
  }

  get mostInPeriod(): number {
    return this.#most(LIMITS.per, () => 1);
  }

  get mostTokens(): number {
    return this.#most(TOKENS.per, ({ tokens }) => tokens);
  }

  get pausedCallCount(): number {
    const isPaused = ({ atNs }: Seen): boolean =>
      this.pauses.some(
        ({ askedNs, storedNs }) => atNs > storedNs + PAUSE_LAG_NS && atNs < askedNs + RETRY_AFTER_S * 1e9,
      );
    return this.#starts.filter(isPaused).length;
  }

  /** The largest sum in any period: by the arrivals of timely calls, and by the starts of all. */
  #most(periodMs: number, costOf: (call: Seen) => number): number {
    const starts = this.#starts.toSorted((a, b) => a.atNs - b.atNs);
    return Math.max(...[this.#arrivals, starts].map((calls) => mostInPeriod(calls, periodMs, costOf)));
  }

  /** Resolves to its URL. */
  async start(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }

  /** Resolves with the status of the response. */
  async #serve(request: IncomingMessage): Promise<number> {
    const body = await json(request);
    if (request.url === '/paused') this.pauses.push(body as PauseReport);
    else await this.#call(body as ProviderCall);
    const isThrottled = this.throttlesNext && request.url === '/batch';
    if (isThrottled) this.throttlesNext = false;
    return isThrottled ? 429 : 200;
  }

  async #call({ startedNs, takesMs, tokens, account, charge }: ProviderCall): Promise<void> {
    const nowNs = monotonicNs();
    this.#starts.push({ atNs: startedNs, tokens });
    if (account !== undefined) this.spent.set(account, (this.spent.get(account) ?? 0) + PRICE);
    if (charge !== undefined) {
      const keys = this.charges.getOrInsertComputed(charge.cart, () => new Set());
      if (keys.has(charge.idempotencyKey)) this.replayCount += 1;
      keys.add(charge.idempotencyKey);
    }
    if (nowNs - startedNs > MAX_TRAVEL_NS) {
      this.lateCount += 1;
      return;
    }
    this.#arrivals.push({ atNs: nowNs, tokens });
    this.mostAtOnce = Math.max(this.mostAtOnce, ++this.#runningCount);
    await sleep(takesMs);
    this.#runningCount -= 1;
  }
}

/** Returns the largest sum of costs in any period. `calls` must be in the order of their times. */
export function mostInPeriod(calls: readonly Seen[], periodMs: number, costOf: (call: Seen) => number): number {
  let [most, sum, first] = [0, 0, 0];
  for (const call of calls) {
    sum += costOf(call);
    while (call.atNs - (calls[first] as Seen).atNs >= periodMs * 1e6) sum -= costOf(calls[first++] as Seen);
    most = Math.max(most, sum);
  }
  return most;
}
