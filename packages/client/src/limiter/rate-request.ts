import { countAsHandled, Deferred } from '../errors/deferred.ts';
import type { Limits } from './limiter-options.ts';
import type { RateApproval } from './rate-approval.ts';

/**
 * One call's request for the approval of all its rates. When the request's promise resolves, `approval` is normally
 * set. If `setLimits` has replaced the limits meanwhile, `approval` is undefined, and the call must make a new request.
 */
export class RateRequest extends Deferred<void> {
  readonly limits: Limits;
  readonly group: string;
  /** The call's estimate for each of `limits.rates`. */
  readonly costs: readonly number[];
  /** Whether the call has `wait: 0`, so that the request fails instead of waiting. */
  readonly isTry: boolean;
  /**
   * Called when a used-up rate or a pause is found to delay the request. Not called if the request only waits for the
   * cluster's response.
   */
  readonly onWaiting: () => void;
  /** The `RateBatch` that is acquiring permits for this request, if any. */
  batch: { remove(request: RateRequest): void } | undefined;
  approval: RateApproval | undefined;

  constructor(limits: Limits, group: string, costs: readonly number[], isTry: boolean, onWaiting: () => void) {
    super();
    countAsHandled(this.promise);
    this.limits = limits;
    this.group = group;
    this.costs = costs;
    this.isTry = isTry;
    this.onWaiting = onWaiting;
  }
}
