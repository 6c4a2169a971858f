import type { LimiterContext } from './context.ts';
import type { Limits } from './limiter-options.ts';
import { type BatchOwner, RateBatch } from './rate-batch.ts';
import type { RateRequest } from './rate-request.ts';
import type { WaitReason } from './wait-reason.ts';

/** Combines the rate requests of one local queue into batches, so that many calls share a few acquires. */
export class RateBatcher implements BatchOwner {
  readonly context: LimiterContext;
  readonly name: string;
  /** When the latest batch began, on the monotonic clock. */
  lastBatchMs = 0;
  /** The requests that are not in a batch yet, in the order in which they will be sent. */
  #unsent = new Set<RateRequest>();
  readonly #batches = new Set<RateBatch>();
  /**
   * The batches that have had to wait for a rate or a pause, each with its wait reason. While this map has an entry, no
   * new batch is formed, except for a try.
   */
  readonly #waitReasons = new Map<RateBatch, WaitReason>();
  #isFlushScheduled = false;
  /**
   * The most requests that may be in batches at once. While a rate is used up, the limit falls to 1. The remaining
   * requests then wait in the batcher, which is fair to the groups, instead of in the cluster's queue, which is not.
   */
  #maxInFlight = Number.POSITIVE_INFINITY;
  #lastGroup: string | undefined;
  /** False if all unsent requests are known to have the same group. `#flush` then skips sorting them. */
  #mayHaveSeveralGroups = false;

  constructor(context: LimiterContext, name: string) {
    this.context = context;
    this.name = name;
  }

  /** Why the requests are waiting. Undefined if they only wait for the cluster's response. */
  get waitReason(): WaitReason | undefined {
    return this.#waitReasons.values().next().value;
  }

  add(request: RateRequest): void {
    if (request.isTry) {
      this.#beginBatch([request]);
      return;
    }
    this.#mayHaveSeveralGroups ||= request.group !== (this.#lastGroup ??= request.group);
    this.#unsent.add(request);
    this.#flushSoon();
  }

  /** Withdraws a request. If the request is already approved, its estimates go back to the rates. */
  discard(request: RateRequest): void {
    this.#unsent.delete(request);
    request.batch?.remove(request);
    request.approval?.discard();
    request.approval = undefined;
  }

  /**
   * Resolves each request that was made with the outdated `limits`, without approving it. The request's call then makes
   * a new request with the current limits.
   */
  restart(limits: Limits): void {
    const waiting = [...this.#unsent, ...[...this.#batches].flatMap((batch) => [...batch.requests])];
    for (const request of waiting.filter((each) => each.limits === limits)) {
      this.discard(request);
      request.resolve();
    }
  }

  onWaiting(batch: RateBatch, reason: WaitReason): void {
    this.#waitReasons.set(batch, reason);
    this.#maxInFlight = Math.ceil(this.#maxInFlight / 2);
    for (const request of [...batch.requests, ...this.#unsent]) request.onWaiting();
  }

  onSplit(removed: readonly RateRequest[]): void {
    this.#maxInFlight = 1;
    for (const request of removed) request.batch?.remove(request);
    this.#unsent = new Set([...removed, ...this.#unsent]);
  }

  onApprovedWithoutWait(count: number): void {
    this.#maxInFlight += count;
  }

  onEnd(batch: RateBatch): void {
    this.#batches.delete(batch);
    this.#waitReasons.delete(batch);
    this.#flushSoon();
  }

  /** Forms the batches in a microtask, so that calls which are made together end up in the same batch. */
  #flushSoon(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    void Promise.resolve().then(() => {
      this.#isFlushScheduled = false;
      if (this.#waitReasons.size === 0) this.#flush();
    });
  }

  /**
   * Sends as many requests as `#maxInFlight` allows. The requests of one batch have the same rates, and together
   * cost at most the `maxBatchCost` of each rate.
   */
  #flush(): void {
    const maxCount = this.#maxInFlight - [...this.#batches].reduce((sum, { requests }) => sum + requests.size, 0);
    if (maxCount <= 0) return;
    if (this.#mayHaveSeveralGroups && maxCount < this.#unsent.size) this.#interleaveGroups();
    const chosen: RateRequest[] = [];
    for (const request of this.#unsent) {
      if (chosen.length >= maxCount) break;
      this.#unsent.delete(request);
      chosen.push(request);
    }
    if (this.#mayHaveSeveralGroups) this.#lastGroup = chosen.at(-1)?.group ?? this.#lastGroup;
    for (let from = 0; from < chosen.length;) {
      const { limits } = chosen[from] as RateRequest;
      const room = limits.rates.map(({ maxBatchCost }) => maxBatchCost);
      const fits = ({ limits: { ratesId }, costs }: RateRequest): boolean =>
        ratesId === limits.ratesId && costs.every((cost, at) => (room[at] = (room[at] as number) - cost) >= 0);
      let to = from;
      while (to < chosen.length && fits(chosen[to] as RateRequest)) to++;
      to = Math.max(to, from + 1);
      this.#beginBatch(chosen.slice(from, to));
      from = to;
    }
  }

  /**
   * Sorts the unsent requests round-robin: every group's first request, then every group's second, and so on. In each
   * round, the most recently sent group comes last.
   */
  #interleaveGroups(): void {
    const counts = new Map([[this.#lastGroup, 0.5]]);
    const ranked = Array.from(this.#unsent, (request) => {
      const rank = counts.get(request.group) ?? 0;
      counts.set(request.group, rank + 1);
      return { request, rank };
    });
    this.#unsent = new Set(ranked.sort((a, b) => a.rank - b.rank).map(({ request }) => request));
    this.#mayHaveSeveralGroups = counts.size > 1;
  }

  #beginBatch(requests: readonly RateRequest[]): void {
    this.lastBatchMs = this.context.parts.core.timers.now().monotonicMs;
    const batch = new RateBatch(this, requests);
    this.#batches.add(batch);
    void batch.run();
  }
}
