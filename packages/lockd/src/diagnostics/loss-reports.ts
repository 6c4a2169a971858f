import { type EndReason, LIMITS } from '@lockd/client/protocol';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { Session } from '../lock-table/state/session.ts';

/** For each reason that a client can report, the one with which the cluster would have ended the lock. */
const END_REASONS: ReadonlyMap<unknown, EndReason> = new Map([
  ['max-hold', 'max-hold'],
  ['lease-expired', 'lease-expired'],
  ['session-expired', 'session-ended'],
]);

/**
 * The held locks that the clients of this node have reported as lost. A client's deadline comes before the cluster's, so
 * the log has an ordinary release for them. The reports are not replicated.
 */
export class LossReports {
  readonly #reasons = new WeakMap<LockRequest, EndReason>();

  /** `report` is the unchecked field of a `release` or `close`. */
  add(session: Session | undefined, report: unknown): void {
    if (session === undefined || !Array.isArray(report)) return;
    for (const loss of report.slice(0, LIMITS.maxLossesPerReport) as unknown[]) {
      const [handle, reported] = Array.isArray(loss) ? (loss as unknown[]) : [];
      const request = typeof handle === 'number' ? session.requests.get(handle) : undefined;
      const reason = END_REASONS.get(reported);
      if (request?.isGranted === true && reason !== undefined) this.#reasons.set(request.hold, reason);
    }
  }

  reasonOf(hold: LockRequest): EndReason | undefined {
    return this.#reasons.get(hold);
  }
}
