import type { RateLimit } from './rate-limit.ts';

/**
 * Why a call cannot start now. The limiter throws a `WaitReason` internally to end a call whose `wait` is over.
 * `refusalOf` converts it into the `LockdError` with which `run` rejects.
 */
export class WaitReason extends Error {
  readonly retryAfterMs: number | undefined;
  /**
   * The used-up rate, if the time until its permits are freed is unknown. `retryAfterMs` is then a whole period plus
   * the margin, and reading the rate's semaphore can give a more exact time.
   */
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

/** Returns the reason for a used-up rate. `restMs` is the time until the rate's oldest permits are freed, if known. */
export function usedUp(rate: RateLimit, restMs?: number): WaitReason {
  const { key, perMs, marginMs } = rate;
  const text = `its ${key === undefined ? 'rate' : `rate ${JSON.stringify(key)}`} is used up`;
  return restMs === undefined ? new WaitReason(text, Math.ceil(perMs + marginMs), rate) : new WaitReason(text, restMs);
}
