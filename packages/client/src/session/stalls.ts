/** Decides how long a session waits for a response before it treats its request as lost. */
import type { Connector } from '../connection/connector.ts';
import { slowWriteText } from '../connection/last-failure.ts';
import type { Link } from '../connection/link.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { warn } from '../warnings/warn.ts';
import type { Session } from './session.ts';

/**
 * After this time without a response on an otherwise working connection, an operation or a session attach is sent
 * again.
 */
export const STALL_MS = 5000;
/**
 * The same while the leader reports that it is still writing the request, because another attach would wait for the
 * same write. Also how long a session is renewed while its next attach is pending.
 */
export const SLOW_WRITE_MS = 120_000;

/** Returns when the session's pending attach, or its oldest operation, will have been unanswered for too long. */
export function stallsAtMs(session: Session, connector: Connector): number {
  const { waitingSinceMs, leaderReport } = session;
  if (leaderReport === undefined || leaderReport.askedMs <= waitingSinceMs)
    return waitingSinceMs + STALL_MS * (session.isAttached ? 1 : connector.backoff);
  if (leaderReport.isWriting && !session.isOvertaken) return waitingSinceMs + SLOW_WRITE_MS;
  // The renewal has ended the connection's silence. That must not delay the repetition of a lost operation.
  return waitingSinceMs + Math.min(STALL_MS, connector.silenceTimeoutMs);
}

/**
 * Returns when to renew ahead of schedule, because a response of the leader is late. A renewal needs no log write, so
 * its acknowledgement tells a slow write from a dead connection or a lost operation.
 */
export function earlyRenewalAtMs(session: Session, connector: Connector): number {
  const { waitingSinceMs, leaderReport } = session;
  if (!connector.isAtLeader) return Number.POSITIVE_INFINITY;
  const isReported = leaderReport !== undefined && leaderReport.askedMs > waitingSinceMs;
  return Math.min(connector.lateAtMs, isReported ? Number.POSITIVE_INFINITY : waitingSinceMs + STALL_MS / 2);
}

/** Records a new `leaderReport` for error messages, and warns when a write has delayed a request for too long. */
export function reportWriteDelay(
  { leaderReport, waitingSinceMs, isOvertaken }: Session,
  link: Link,
  timers: TimerQueue,
): void {
  const hasWarned = link.writeDelayMs >= STALL_MS;
  const isDelayed = leaderReport?.isWriting === true && !isOvertaken;
  link.writeDelayMs = isDelayed ? Math.max(0, leaderReport.askedMs - waitingSinceMs) : 0;
  if (hasWarned || link.writeDelayMs < STALL_MS) return;
  const seconds = Math.floor(link.writeDelayMs / 1000);
  const message = `a call has had no response for ${seconds} s, although the session is still renewed: ${slowWriteText(link)}`;
  warn('LOCKD_SLOW_WRITES', message, { clock: timers.warningClock });
}
