/** The parameters of an acquire, and its errors. */
import type { Feature } from '../calls/table.ts';
import { finalError, LockdError, noQuorumError, type Refusal } from '../errors/errors.ts';
import { ownName } from '../errors/shown.ts';
import { type AcquireOptions, type EndReason, LIMITS, type Outcome } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import { type Blocker, describeBlocker } from './blockers.ts';

/** The validated parameters of an acquire. */
export interface RequestSpec {
  /** The name as the user wrote it; the first of several. */
  readonly name: string;
  /** The canonical name, or several for an acquire-all. */
  readonly wireNames: string | readonly string[];
  readonly waitMs: number;
  /** Whether the request is made again when `waitMs` is over, so that a try must not take that for its response. */
  readonly isEndless: boolean;
  /**
   * How long the first response may take. If undefined, as long as the wait, whose end is then reported like any other.
   */
  readonly answerMs: number | undefined;
  readonly leaseMs: number | undefined;
  readonly options: AcquireOptions | null;
  readonly signal: AbortSignal | undefined;
  /**
   * Whether a body that runs under another lock of this client asks for it. Such a request goes on while the client
   * closes.
   */
  readonly isInside: boolean;
  /** Set if the calling body holds one of the names itself. */
  readonly ownHold: OwnHold | undefined;
  /** Called when the request has been queued. */
  readonly onWaiting?: (() => void) | undefined;
}

/**
 * Locks that block a request and are held by the body that made it. That is a deadlock only if the body awaits the
 * request, which cannot be detected. So the request is rejected after a timeout.
 */
export interface OwnHold {
  readonly locks: readonly OwnLock[];
  readonly timeoutMs: number;
}

export interface OwnLock {
  readonly hold: { isHeld(now: Instant): boolean };
  /** Which of the names it holds, as the user writes it. */
  readonly name: string;
  /** Whether the request could share the hold with `reentrant`. */
  readonly isShareable: boolean;
}

/** Returns the feature of a request that needs the highest cluster level. Undefined if level 1 is enough. */
export function newestFeature({ wireNames, options }: RequestSpec): Feature | undefined {
  if (typeof wireNames !== 'string' && wireNames.length > LIMITS.maxNamesAtLevel1)
    return [2, `acquireAll with more than ${LIMITS.maxNamesAtLevel1} names`];
  if (options === null) return undefined;
  if (options.skipIfRunning === true) return [3, '`skipIfRunning`'];
  if (options.latch !== undefined) return [2, 'a latch'];
  if (options.count !== undefined) return [2, 'several permits in one acquire'];
  if (options.stealAfterMs !== undefined) return [2, '`steal` with a duration'];
  return undefined;
}

/**
 * Rewrites a server's error for the user: with the names as the program wrote them, and with the blocker or a remedy in
 * terms of SDK options.
 */
export function rewordRefusal(
  refusal: Refusal,
  { wireNames }: RequestSpec,
  prefix: string,
  ownSession: number,
): Refusal {
  let { message } = refusal;
  for (const wireName of [wireNames].flat()) {
    // The access file needs the whole name.
    const name = ownName(wireName, refusal.code === 'LOCKD_UNAUTHORIZED' ? '' : prefix);
    if (name !== wireName) message = message.replace(JSON.stringify(wireName), () => JSON.stringify(name));
  }
  if (refusal.code === 'LOCKD_SELF_DEADLOCK') message += ` (${waysOut(typeof wireNames === 'string')})`;
  const blocker = refusal.code === 'LOCKD_BUSY' ? describeBlocker(refusal.detail ?? {}, ownSession) : undefined;
  return { ...refusal, message: blocker === undefined ? message : `${message}: ${blocker}` };
}

/** The remedies for a self-deadlock. `isShareable` means that the request could re-enter the lock. */
function waysOut(isShareable: boolean): string {
  const way = isShareable ? 'pass `reentrant: true` to share its lock' : 'release the lock first';
  return `if the enclosing call awaits this call, ${way}; otherwise pass \`background: true\` to wait for the lock`;
}

/**
 * The error for a wait that timed out. `blocker` is the last known blocker. `silence` is set if the cluster did not
 * respond, and explains why. It becomes the error's `cause`, which distinguishes an outage from a busy lock.
 */
export function waitTimeoutError(
  spec: RequestSpec,
  outcome: Outcome,
  blocker: Blocker | undefined,
  silence?: string,
): LockdError {
  const because = silence ?? blocker?.description;
  const message = `${missing(spec)} within ${spec.waitMs} ms${because === undefined ? '' : `: ${because}`}`;
  const cause = silence === undefined ? undefined : noResponseError(spec, outcome, silence);
  return new LockdError('LOCKD_WAIT_TIMEOUT', message, { retryable: true, outcome, detail: blocker ?? null, cause });
}

function noResponseError({ name }: RequestSpec, outcome: Outcome, silence: string): LockdError {
  return noQuorumError(`no response to the request for ${JSON.stringify(name)}: ${silence}`, outcome);
}

/** Describes what the request did not get. */
function missing({ name, wireNames, options }: RequestSpec): string {
  const first = JSON.stringify(name);
  if (options?.latch !== undefined) return `latch ${first} did not open`;
  const others = typeof wireNames === 'string' ? 0 : wireNames.length - 1;
  return others === 0 ? `${first} was not granted` : `${first} and ${others} more were not free together`;
}

/** The error for a wait that the server ended. */
export function endError(reason: EndReason, spec: RequestSpec, blocker?: Blocker): LockdError {
  const name = JSON.stringify(spec.name);
  switch (reason) {
    case 'wait-timeout':
      return waitTimeoutError(spec, 'not-applied', blocker);
    case 'deadlock':
      return new LockdError(
        'LOCKD_DEADLOCK',
        `waiting for ${name} would deadlock: release the locks that you hold and try again`,
        { retryable: true, outcome: 'not-applied' },
      );
    // These reasons also end grants, so the lock may have been held briefly without the client knowing.
    case 'session-ended':
      return new LockdError('LOCKD_SESSION_EXPIRED', `the session ended while waiting for ${name}: try again`, {
        retryable: true,
        outcome: 'unknown',
      });
    case 'unknown':
      return new LockdError('LOCKD_OUTCOME_UNKNOWN', `the cluster has no record of the request for ${name}`, {
        retryable: true,
        outcome: 'unknown',
      });
    default:
      return new LockdError('LOCKD_LOST', `the request for ${name} was ended (${reason})`, {
        retryable: true,
        outcome: 'unknown',
      });
  }
}

/** Returns the name that is asked for; of an acquire-all the first. */
export function firstWireName(wireNames: RequestSpec['wireNames']): string {
  return typeof wireNames === 'string' ? wireNames : (wireNames[0] as string);
}

/** The error for a grant that ended before its caller could have it. */
export function endedEarlyError(spec: RequestSpec): LockdError {
  const name = JSON.stringify(spec.name);
  return new LockdError(
    'LOCKD_LOST',
    `the grant of ${name} ended before this client received it: try again, or ask for a longer lease`,
    { retryable: true, outcome: 'unknown' },
  );
}

/** The error for a request that has waited long enough for its own caller's lock. */
export function selfDeadlockError({ name, isShareable }: OwnLock): LockdError {
  const message = `${JSON.stringify(name)} is already held by an enclosing call that has not returned: ${waysOut(isShareable)}`;
  return finalError('LOCKD_SELF_DEADLOCK', message);
}

/** The error for a request that timed out before its first response. `silence` explains why there was none. */
export function unansweredError(spec: RequestSpec, outcome: Outcome, silence: string): LockdError {
  return spec.waitMs > 0 && spec.answerMs === undefined
    ? waitTimeoutError(spec, outcome, undefined, silence)
    : noResponseError(spec, outcome, silence);
}
