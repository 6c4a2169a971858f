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
 * The shortest and the longest interval at which a batch polls a pause. The batch cannot just sleep until the pause
 * ends, because the cluster reports the end only roughly. Also, `unreserve` can end a pause early.
 */
const MIN_POLL_MS = 250;
const MAX_POLL_MS = 5000;
const RETRY_MS = 250;
/**
 * After being queued for this long, a batch is split: it keeps only its first request. The free permits may be enough
 * for one request, although they are too few for the whole batch.
 */
const SPLIT_AFTER_MS = 1500;

/** The part of `RateBatcher` that a batch uses. */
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
  /** Called when a batch approves `count` requests, if the cluster has queued none of the batch's acquires. */
  onApprovedWithoutWait(count: number): void;
  onEnd(batch: RateBatch): void;
}

/**
 * Rate requests that are sent together. The batch acquires one permit set of each rate, for the sum of the requests'
 * estimates. The batch approves the requests once all sets are fresh at the same time, and the limiter is not paused.
 */
export class RateBatch {
  readonly requests: Set<RateRequest>;
  readonly #owner: BatchOwner;
  readonly #core: ClientCore;
  readonly #isTry: boolean;
  readonly #rates: readonly RateLimit[];
  /**
   * The permit set for each of `#rates`. An element is undefined if the batch has no set for the rate yet, or needs no
   * set.
   */
  readonly #sets: (PermitSet | undefined)[] = [];
  /** How many of the batch's acquires the cluster has queued so far. */
  #queuedCount = 0;

  /** All `requests` must have the same rates. A request with `isTry` must be alone in its batch. */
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
   * Acquires every permit set that is missing or no longer fresh, while reading whether the limiter is paused. Approves
   * the requests if all sets are fresh and there is no pause. Otherwise `run` makes another attempt.
   */
  async #attempt(): Promise<void> {
    const { context, name } = this.#owner;
    const { pauses, waitingExcesses } = context;
    const { timers } = this.#core;
    // An excess must delay all later calls. Usually it does, because the cluster queues later acquires behind the
    // excess's acquire. But a batch whose cost for the exceeded rate is 0 sends no acquire for that rate, so the batch
    // waits here instead.
    const exceeded = this.#rates.find((rate, at) => waitingExcesses.has(rate.wireName) && this.#costOf(at) === 0);
    if (exceeded !== undefined) return await this.#awaitExcess(exceeded);
    const [pauseRead, sentMs, queuedCount] = [pauses.restMs(name), timers.now().monotonicMs, this.#queuedCount];
    const acquired = this.#rates.map((rate, at) => this.#acquire(rate, at));
    for (const granted of acquired) countAsHandled(granted);
    for (const granted of acquired) await granted;
    // While an acquire was queued, a pause may have begun, and the sets of other rates may have stopped being fresh. So
    // return, and let the next attempt check the pause and the sets again.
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
      // Cancel the sets of the rates that come later in the order. All clients use the same order, so two batches can
      // then never wait for each other's permits.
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

  /** Whether the batch has a fresh permit set of this rate, or needs no set. */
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
