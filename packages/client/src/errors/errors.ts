import {
  type EndReason,
  type ErrorCode,
  type ErrorDetail,
  type HolderInfo,
  type Outcome,
  originalName,
  printable,
} from '../protocol/index.ts';
import { markExpected } from './expected-errors.ts';
import { shownHolder } from './shown.ts';

export interface LockdErrorOptions {
  readonly retryable: boolean;
  readonly outcome: Outcome;
  readonly cause?: unknown;
  readonly detail?: ErrorDetail | null;
}

/**
 * Every failure of the SDK. Branch on `code`; the message is for people and may change.
 * docs/protocol.md has one heading per code.
 */
export class LockdError extends Error {
  readonly code: ErrorCode;
  /** The same call may succeed later. */
  readonly retryable: boolean;
  /** Whether the operation took effect. `unknown` is honest: it may have. */
  readonly outcome: Outcome;
  /** LOCKD_BUSY, LOCKD_WAIT_TIMEOUT: who holds the name, where that is known. */
  readonly holder: HolderInfo | undefined;
  /** LOCKD_BUSY, LOCKD_WAIT_TIMEOUT: what stands in the way. */
  readonly because: ErrorDetail['because'];
  /** Milliseconds to wait before trying again. An earlier try is pointless. */
  readonly retryAfterMs: number | undefined;
  /** LOCKD_DEADLOCK, LOCKD_SELF_DEADLOCK: the names in the cycle. */
  readonly cycle: readonly string[] | undefined;

  constructor(code: ErrorCode, message: string, options: LockdErrorOptions) {
    // It may quote servers, proxies and other clients.
    super(printable(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'LockdError';
    this.code = code;
    this.retryable = options.retryable;
    this.outcome = options.outcome;
    this.holder = options.detail?.holder && shownHolder(options.detail.holder);
    this.because = options.detail?.because;
    this.retryAfterMs = options.detail?.retryAfterMs;
    this.cycle = options.detail?.cycle?.map(originalName);
  }
}

shareInstanceof(LockdError, 'LockdError');

/**
 * Why a lock is no longer held, without its holder's release.
 * - `session-expired`: no renewal was acknowledged in time. The SDK's own, earlier, deadline; the service may still keep the lock for a moment.
 * - `lease-expired`, `max-hold`: its own deadline has passed.
 * - `session-ended`: the service ended the session.
 * - `stolen`, `forced`, `revoked`: somebody took it, in so many words.
 * - `client-closed`: `client.close()`.
 */
export type LossReason =
  | 'session-expired'
  | 'client-closed'
  | Exclude<EndReason, 'wait-timeout' | 'cancelled' | 'deadlock'>;

const LOSS_TEXT: Readonly<Record<LossReason, string>> = {
  'session-expired':
    'no renewal was acknowledged in time (was this process or its network stopped, or the clock set forward, by more than the session TTL allows?)',
  'lease-expired': 'its own lease ran out: extend() it earlier, or acquire without `lease` to have it renewed',
  'max-hold': 'it was held for longer than its `maxHold`',
  'session-ended': 'the service ended the session',
  stolen: 'another client stole it',
  forced: 'an administrator released it',
  revoked: 'it was revoked',
  'client-closed': 'the client was closed',
  unknown: 'the service no longer knows the grant',
};

/** Reason of a held lock's `signal`, and what `assertHeld`, `release` and `withLock` fail with after a loss. */
export class LockLost extends LockdError {
  readonly reason: LossReason;
  readonly lockName: string;
  readonly token: number;

  /**
   * `outcome` is `applied` for an acquire whose lock was held for a while, and `not-applied` for a request about a lock
   * that is gone. `authFailure` is set if the session was lost because nodes did not let this client in. It is what they
   * said.
   */
  constructor(reason: LossReason, lockName: string, token: number, outcome: Outcome = 'applied', authFailure?: string) {
    const known = Object.hasOwn(LOSS_TEXT, reason) ? LOSS_TEXT[reason] : reason;
    const text = authFailure === undefined ? known : `its session could not be renewed: ${authFailure}`;
    super('LOCKD_LOST', `lock ${JSON.stringify(lockName)} (token ${token}) is lost: ${text}`, {
      retryable: false,
      outcome,
    });
    this.name = 'LockLost';
    this.reason = reason;
    this.lockName = lockName;
    this.token = token;
  }
}

shareInstanceof(LockLost, 'LockLost');

/** Makes an error cheaply: its `stack` is only its message. */
export function withoutStack<Failure extends Error>(make: () => Failure): Failure {
  // Only V8 has it, and a program may have frozen `Error`: then it stays as it is.
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
  if (typeof limit !== 'number' || !Reflect.set(Error, 'stackTraceLimit', 0)) return make();
  try {
    return make();
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit);
  }
}

/** What a server said about an operation or a request. */
export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly outcome: Outcome;
  readonly retryable: boolean;
  readonly detail: ErrorDetail | null;
}

/** Worth another try by their nature, whatever node said so; a server marks what it could not do just now. */
const RETRYABLE: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LOCKD_BUSY',
  'LOCKD_WAIT_TIMEOUT',
  'LOCKD_CONFLICT',
  'LOCKD_SESSION_EXPIRED',
  'LOCKD_NO_QUORUM',
  'LOCKD_OVERLOADED',
]);

export function refusalError(refusal: Refusal): LockdError {
  return new LockdError(refusal.code, refusal.message, {
    retryable: refusal.retryable || RETRYABLE.has(refusal.code),
    outcome: refusal.outcome,
    detail: refusal.detail,
  });
}

export function invalid(message: string): LockdError {
  return new LockdError('LOCKD_INVALID', message, { retryable: false, outcome: 'not-applied' });
}

/**
 * The error for calls that a closed client refuses or has cut short. `outcome` is `not-applied` if nothing was sent.
 */
export function closedError(outcome: Outcome = 'unknown'): LockdError {
  return markExpected(new LockdError('LOCKD_CLOSED', 'the client is closed', { retryable: false, outcome }));
}

export function unacknowledgedError(): LockdError {
  const message = 'the client was closed before an answer came; what it held is free after the TTL of its session';
  return markExpected(new LockdError('LOCKD_OUTCOME_UNKNOWN', message, { retryable: false, outcome: 'unknown' }));
}

/** The error for calls that the end of the session has cut short. `outcome` is `not-applied` if nothing was sent. */
export function expiredError(outcome: Outcome = 'unknown'): LockdError {
  const message =
    'the session ended before an answer came: everything it held is lost; a new session is opened, so try again';
  return new LockdError('LOCKD_SESSION_EXPIRED', message, { retryable: true, outcome });
}

/** The error if nodes do not let this client in. `authFailure` is what a node said. */
export function unauthorizedError(authFailure: string, outcome: Outcome): LockdError {
  return new LockdError('LOCKD_UNAUTHORIZED', authFailure, { retryable: false, outcome });
}

/**
 * The error for a feature (`what`) that the cluster level does not know. The client refuses it itself, because nodes
 * would ignore it.
 */
export function unsupportedError(what: string, level: number): LockdError {
  const message = `${what} needs a cluster of lockd 0.2 or later, and this one is at level ${level}: upgrade all nodes, then run lockd finish-upgrade`;
  return new LockdError('LOCKD_UNSUPPORTED', message, { retryable: false, outcome: 'not-applied' });
}

/** The error for a request that this client refuses itself, before anything was sent. */
export function overloadedError(message: string): LockdError {
  return new LockdError('LOCKD_OVERLOADED', message, { retryable: true, outcome: 'not-applied' });
}

/**
 * Makes `instanceof` true for objects of the same class from another copy of this package. `lockd` carries the SDK, and
 * `@lockd/client` may be installed beside it. Subclasses that applications derive keep the ordinary `instanceof`.
 */
function shareInstanceof(kind: abstract new (...args: never[]) => object, name: string): void {
  const mark = Symbol.for(`@lockd/client ${name}`);
  Object.defineProperty(kind.prototype, mark, { value: true });
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== kind) return Function.prototype[Symbol.hasInstance].call(this as typeof kind, value);
      return typeof value === 'object' && value !== null && mark in value;
    },
  });
}
