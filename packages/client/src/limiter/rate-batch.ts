import type { ClientCore } from '../core/client-core.ts';
import { countAsHandled } from '../errors/deferred.ts';
import { LockdError } from '../errors/errors.ts';
import { isTransient } from '../errors/transient.ts';
import { sleep } from '../time/sleep.ts';
import type { LimiterContext } from './context.ts';
import { CountedCost } from './counted-cost.ts';
import { PermitSet } from './permit-set.ts';
import { RateApproval } from './rate-approval.ts';
import { FRESH_MS, type RateLimit } from './rate-limit.ts';
import type { RateRequest } from './rate-request.ts';
import { paused, usedUp, type WaitReason } from './wait-reason.ts';

/**
 * The shortest and the longest interval at which a batch polls a pause. It cannot just sleep until the pause ends,
 * because the cluster reports that time only roughly, and `unreserve` can end a pause early.
 */
const MIN_POLL_MS = 250;
const MAX_POLL_MS = 5000;
const RETRY_MS = 250;
/**
 * A batch of several requests that has been queued for this long keeps only its first request. The free permits may be
 * enough for that one, although they are too few for the whole batch.
 */
const SPLIT_AFTER_MS = 1500;

/** The `RateBatcher`, as its batches use it. */
export interface BatchOwner {
  readonly context: LimiterContext;
  /** The limiter's name, without the client's prefix. */
  readonly name: string;
  /** Called when the batch has to wait for a used-up rate or a pause. */
  onWaiting(batch: RateBatch, reason: WaitReason): void;
  /**
   * Called when a batch has waited for `SPLIT_AFTER_MS`. The owner must move the `removed` requests to later batches.
   */
  onSplit(removed: readonly RateRequest[]): void;
  /** Called when a batch approves `count` requests, and none of its acquires was queued. */
  onApprovedWithoutWait(count: number): void;
  onEnd(batch: RateBatch): void;
}

/**
 * Rate requests that are sent together. The batch acquires one permit set of each rate, for the sum of their costs. It
 * approves the requests once all sets are fresh at the same time, and the limiter is not paused.
 */
export class RateBatch {
  readonly requests: Set<RateRequest>;
  readonly #owner: BatchOwner;
  readonly #core: ClientCore;
  readonly #isTry: boolean;
  readonly #rates: readonly RateLimit[];
  /** The permit set for each of `#rates`. Undefined where the batch has none yet, or needs none. */
  readonly #sets: (PermitSet | undefined)[] = [];
  /** How many of the batch's acquires the cluster has queued so far. */
  #queuedCount = 0;

  /** All `requests` must have the same rates. A request with `isTry` must be the only one. */
  constructor(owner: BatchOwner, requests: readonly RateRequest[]) {
    const { isTry, limits } = requests[0] as RateRequest;
    this.#owner = owner;
    this.#core = owner.context.parts.core;
    this.requests = new Set(requests);
    this.#isTry = isTry;
    this.#rates = limits.rates;
    for (const request of requests) request.batch = this;
  }

  /** Resolves when every request is approved, rejected or removed. Never rejects. */
  async run(): Promise<void> {
    while (this.requests.size > 0) {
      try {
        await this.#attempt();
      } catch (error) {
        this.#cancelSetsFrom(0);
        if (isTransient(error) && !this.#isTry && !this.#core.isClosing) await this.#sleep(RETRY_MS);
        else for (const request of this.#end()) request.reject(error);
      }
    }
  }

  remove(request: RateRequest): void {
    request.batch = undefined;
    if (!this.requests.delete(request) || this.requests.size > 0) return;
    this.#cancelSetsFrom(0);
    this.#end();
  }

  /**
   * Acquires every permit set that is missing or no longer fresh, and reads the pause at the same time. Then it
   * approves the requests if it can. Otherwise `run` calls it again.
   */
  async #attempt(): Promise<void> {
    const { context, name } = this.#owner;
    const { pauses, waitingExcesses } = context;
    const { timers } = this.#core;
    // An excess must delay all later calls. The cluster queues their acquires behind it, but a batch that costs nothing
    // of that rate sends no acquire, and so waits here.
    const exceeded = this.#rates.find((rate, at) => waitingExcesses.has(rate.wireName) && this.#costOf(at) === 0);
    if (exceeded !== undefined) return await this.#awaitExcess(exceeded);
    const [pauseRead, sentMs, queuedCount] = [pauses.restMs(name), timers.now().monotonicMs, this.#queuedCount];
    const acquired = this.#rates.map((rate, at) => this.#acquire(rate, at));
    for (const granted of acquired) countAsHandled(granted);
    for (const granted of acquired) await granted;
    // If an acquire was queued, the read of the pause and the other sets may be stale. The next attempt renews both.
    if (this.requests.size === 0 || this.#queuedCount > queuedCount) return;
    const isReadFresh = timers.now().monotonicMs - sentMs <= FRESH_MS && !pauses.isWriting(name);
    const pauseRestMs = await (isReadFresh ? pauseRead : pauses.restMs(name));
    if (this.requests.size === 0) return;
    if (pauseRestMs > 0) return await this.#awaitEndOfPause(pauseRestMs);
    if (this.#rates.every((rate, at) => this.#isCovered(rate, at))) this.#approve();
  }

  async #acquire(rate: RateLimit, at: number): Promise<void> {
    if (this.#isCovered(rate, at)) return;
    const set = (this.#sets[at] ??= new PermitSet(this.#core, rate, this.#costOf(at)));
    const canSplit = this.requests.size > 1;
    let cancelSplit: (() => void) | undefined;
    const onQueued = (): void => {
      // All clients order the rates alike. A batch that waits for one rate holds no permits of the rates after it, so
      // two batches cannot deadlock.
      this.#cancelSetsFrom(at + 1);
      this.#queuedCount += 1;
      if (canSplit) cancelSplit ??= this.#core.timers.lastingAlarmIn(SPLIT_AFTER_MS, () => this.#split(set), false);
      this.#owner.onWaiting(this, usedUp(rate));
    };
    try {
      await set.acquire(this.#isTry, onQueued);
    } catch (error) {
      throw error instanceof LockdError && error.code === 'LOCKD_BUSY' ? usedUp(rate, error.retryAfterMs) : error;
    } finally {
      cancelSplit?.();
    }
  }

  #split(set: PermitSet): void {
    if (!set.isQueued) return;
    this.#owner.onSplit([...this.requests].slice(1));
    this.#cancelSetsFrom(0);
  }

  async #awaitExcess(rate: RateLimit): Promise<void> {
    if (this.#isTry) throw usedUp(rate);
    const excess = this.#owner.context.waitingExcesses.get(rate.wireName);
    this.#cancelSetsFrom(0);
    this.#owner.onWaiting(this, usedUp(rate));
    await excess;
  }

  async #awaitEndOfPause(firstRestMs: number): Promise<void> {
    const { context, name } = this.#owner;
    if (this.#isTry) throw paused(firstRestMs);
    this.#cancelSetsFrom(0);
    for (let restMs = firstRestMs; restMs > 0 && this.requests.size > 0;) {
      this.#owner.onWaiting(this, paused(restMs));
      await this.#sleep(Math.min(Math.max(restMs / 100, MIN_POLL_MS), MAX_POLL_MS));
      if (this.requests.size > 0) restMs = await context.pauses.restMs(name);
    }
  }

  /** Hands the permit sets over to the pools of their rates, and resolves each request with its approval. */
  #approve(): void {
    const { context } = this.#owner;
    const countedByRate = this.#rates.map((_, at) => {
      const set = this.#sets[at];
      const costs = Array.from(this.requests, (request) => request.costs[at] as number);
      return set && CountedCost.addAll(context, set, costs);
    });
    this.#sets.length = 0;
    if (this.#queuedCount === 0) this.#owner.onApprovedWithoutWait(this.requests.size);
    for (const [position, request] of this.#end().entries()) {
      const costs = this.#rates.map((rate, at) => ({
        rate,
        amount: request.costs[at] as number,
        counted: countedByRate[at]?.[position],
      }));
      request.approval = new RateApproval(context, costs);
      request.resolve();
    }
  }

  /** Ends the batch, and returns the requests that were still in it. */
  #end(): readonly RateRequest[] {
    const requests = [...this.requests];
    for (const request of requests) request.batch = undefined;
    this.requests.clear();
    this.#owner.onEnd(this);
    return requests;
  }

  /** Whether the batch has a fresh permit set of this rate, or needs none. */
  #isCovered(rate: RateLimit, at: number): boolean {
    const now = this.#core.timers.now();
    const set = this.#sets[at];
    return set === undefined ? this.#costOf(at) === 0 : rate.isFresh(set.grantedAfter, now);
  }

  #costOf(at: number): number {
    return this.requests.values().reduce((sum, { costs }) => sum + (costs[at] as number), 0);
  }

  #cancelSetsFrom(at: number): void {
    for (const set of this.#sets.splice(at)) set?.cancel();
  }

  #sleep(ms: number): Promise<unknown> {
    return sleep(this.#core.timers, ms, { timer: 'unreferenced' });
  }
}
