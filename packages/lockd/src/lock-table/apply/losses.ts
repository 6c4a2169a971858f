/**
 * The losses that a client reports with a release or a `close`, because its deadlines come before the cluster's. They
 * change no grant. The hold keeps its loss in its flags, because the cleanup of a session can take several entries.
 */
import { type EndReason, LIMITS } from '@lockd/client/protocol';
import { LOSS } from '../commands/definitions.ts';
import { FLAG, type LockRequest } from '../state/lock-request.ts';
import type { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';

/** The lowest bit of `FLAG.loss`. */
const UNIT = FLAG.loss & -FLAG.loss;
const REASONS = new Map<number, EndReason>(Object.entries(LOSS).map(([reason, loss]) => [loss, reason as EndReason]));

/** Does nothing unless `handle` is held, and `loss` is a value of `LOSS`. */
export function noteLoss(state: TableState, session: Session, handle: number, loss: number | undefined): void {
  if (loss === undefined || !REASONS.has(loss)) return;
  const request = session.requests.get(handle);
  if (request?.isGranted !== true) return;
  const { hold } = request;
  state.touchRequest(hold);
  hold.flags = (hold.flags & ~FLAG.loss) | (loss * UNIT);
}

/** `losses` has a handle and a loss for each lock. */
export function noteLosses(state: TableState, session: Session, losses: readonly number[] = []): void {
  for (let at = 0; at < losses.length; at += 2) noteLoss(state, session, losses[at] as number, losses[at + 1]);
  if (losses.length >= 2 * LIMITS.maxLossesPerReport) state.sink.lossesOmitted?.();
}

/** Returns the reason with which the cluster would have ended the hold, if its holder has reported a loss. */
export function reportedLossOf({ flags }: LockRequest): EndReason | undefined {
  return (flags & FLAG.loss) === 0 ? undefined : REASONS.get((flags & FLAG.loss) / UNIT);
}
