/** A payment provider that enforces nothing, and records what it sees. */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { monotonicNs, sleep } from '../clock.ts';
import { LIMITS, type ProviderCall } from './messages.ts';

/** The part of a limiter's margin that it always keeps. A slower request was delayed by a freeze or a busy machine. */
const MAX_TRAVEL_NS = 0.075 * LIMITS.per * 1e6;

export class Provider {
  /** For each cart, the idempotency keys that have charged it. */
  readonly charges: Map<number, Set<string>> = new Map();
  /** The charges that repeated an idempotency key. */
  replayCount = 0;
  lateCount = 0;
  mostAtOnce = 0;
  readonly #arrivalsNs: number[] = [];
  readonly #startsNs: number[] = [];
  #runningCount = 0;
  readonly #server = createServer((request, response) => {
    this.#serve(request).then(
      () => response.end(),
      () => response.destroy(),
    );
  });

  get callCount(): number {
    return this.#startsNs.length;
  }

  /** The most calls in any period of the quota: by the arrivals of timely calls, and by the starts of all. */
  get mostInPeriod(): number {
    return Math.max(mostInPeriod(this.#arrivalsNs), mostInPeriod(this.#startsNs.toSorted((a, b) => a - b)));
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

  async #serve(request: IncomingMessage): Promise<void> {
    const { startedNs, takesMs, charge } = (await json(request)) as ProviderCall;
    const nowNs = monotonicNs();
    this.#startsNs.push(startedNs);
    if (charge !== undefined) {
      const keys = this.charges.get(charge.cart) ?? new Set();
      if (keys.has(charge.idempotencyKey)) this.replayCount += 1;
      this.charges.set(charge.cart, keys.add(charge.idempotencyKey));
    }
    if (nowNs - startedNs > MAX_TRAVEL_NS) {
      this.lateCount += 1;
      return;
    }
    this.#arrivalsNs.push(nowNs);
    this.mostAtOnce = Math.max(this.mostAtOnce, ++this.#runningCount);
    await sleep(takesMs);
    this.#runningCount -= 1;
  }
}

function mostInPeriod(timesNs: readonly number[]): number {
  let [most, first] = [0, 0];
  for (const [last, timeNs] of timesNs.entries()) {
    while (timeNs - (timesNs[first] as number) >= LIMITS.per * 1e6) first += 1;
    most = Math.max(most, last - first + 1);
  }
  return most;
}
