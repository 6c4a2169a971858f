import type { RateLimit } from './rate-limit.ts';

/**
 * Why a call cannot start now. The limiter throws it internally to end a call whose `wait` is over. The caller never
 * sees it, because `refusalOf` turns it into a `LockdError`.
 */
export class WaitReason extends Error {
  readonly retryAfterMs: number | undefined;
  /** The used-up rate, if `retryAfterMs` is only its whole period. Reading its semaphore can give a better figure. */
  readonly rateToRead: RateLimit | undefined;

  constructor(text: string, retryAfterMs?: number, rateToRead?: RateLimit) {
    super(text);
    this.rateToRead = rateToRead;
    this.retryAfterMs = retryAfterMs;
  }
}

export const CONCURRENCY: WaitReason = new WaitReason('its concurrency is used up');
export const EARLIER_CALLS: WaitReason = new WaitReason('earlier calls are still waiting');
export const SLOW_CLUSTER: WaitReason = new WaitReason('the cluster has responded too slowly');

export function paused(restMs: number): WaitReason {
  return new WaitReason('it is paused', restMs);
}

/** Returns the reason for a used-up rate. `restMs` is the time until its oldest permits are freed, if that is known. */
export function usedUp(rate: RateLimit, restMs?: number): WaitReason {
  const { key, perMs, marginMs } = rate;
  const text = `its ${key === undefined ? 'rate' : `rate ${JSON.stringify(key)}`} is used up`;
  return restMs === undefined ? new WaitReason(text, Math.ceil(perMs + marginMs), rate) : new WaitReason(text, restMs);
}
