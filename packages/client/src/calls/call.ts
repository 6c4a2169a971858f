import type { AbortTarget } from '../errors/abort-relay.ts';
import type { LockdError, Refusal } from '../errors/errors.ts';
import type { ClientMessage, Outcome } from '../protocol/index.ts';
import { Operation } from '../session/operation.ts';
import type { Session } from '../session/session.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import type { Barrier, WireNames } from './pending-writes.ts';
import type { CallPipeline } from './pipeline.ts';
import type { CallPolicy, CallType } from './table.ts';

/** The caller's `timeout` and `signal`, validated. */
export interface CallBounds {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** What a single call adds to its row in the table. */
export interface CallSpec extends CallBounds {
  /** The names for `after: 'own-names'`. */
  readonly names?: WireNames;
  /** How long the node may take to respond, because the call waits for a keyed lock. It may be infinite. */
  readonly waitMs?: number;
  /** Whether no caller waits for the call, so that it does not keep the process alive. */
  readonly isCleanup?: boolean;
  /** For a watch: whether it continues while the client drains. */
  readonly isInside?: boolean;
  /** While this returns true, no request is sent under a request ID, not even a repeat. */
  isHeldBack?(): boolean;
  /**
   * Receives the response first, with the time from the call to the sending of its request. Returns `more` to send the
   * request again. If it throws, the connection is closed as faulty.
   */
  onResponse?(value: unknown, sentAfterMs: number): 'more' | undefined;
  /** Receives the response to an operation whose call has already failed. */
  onLateResponse?(value: unknown): void;
  /** Called before the call fails, if a request that it sent may take effect anyway. */
  onUncertain?(operation: CallOperation | undefined): void;
}

/** Receives the result of a call. Exactly one method is called, unless the call is dropped. */
export interface CallResult {
  resolve(value: unknown): void;
  fail(error: unknown): void;
}

/** A call in the pipeline. */
export interface Call extends AbortTarget {
  /** Ascends in the order of the calls. */
  readonly number: number;
  readonly type: CallType;
  readonly policy: CallPolicy;
  readonly spec: CallSpec;
  /** Returns the request's fields, given the rest of its wait. In the `lock` lane, sends it and returns its promise. */
  readonly request: (waitMs: number) => readonly unknown[] | Promise<unknown>;
  readonly result: CallResult;
  readonly startMs: number;
  /** Whether the call continues while the client drains. */
  readonly isInside: boolean;
  /** The call is held until these have passed. */
  barriers: readonly (Barrier<Call> | undefined)[];
  /** For an acquire: the earlier background releases of any name, whose locks still count towards the quota. */
  quotaBarrier: Barrier<Call> | undefined;
  /** Its number among the ordered operations, or 0. */
  orderNumber: number;
  /** The latest operation, in the `session` lane. */
  operation: CallOperation | undefined;
  /** The ID of the latest request, or 0. Responses to earlier ones are ignored. */
  id: number;
  sentMs: number;
  sentWaitMs: number;
  /** Requests that may have taken effect, not counting `operation`. */
  uncertainCount: number;
  /** Why the latest request was refused, until the next one is sent. */
  lastRefusal: Refusal | undefined;
  deadline: Alarm | undefined;
  repeat: Alarm | undefined;
}

/** The outcome of a call that ends now, without a response. */
export function outcomeOf({ policy, uncertainCount, operation }: Call): Outcome {
  if (policy.lane === 'read' || policy.lane === 'watch') return 'not-applied';
  return uncertainCount > 0 || (operation?.seq ?? 0) !== 0 ? 'unknown' : 'not-applied';
}

/** A call in the queue of a session. */
export class CallOperation extends Operation {
  readonly session: Session;
  /** Whether it has its final response, even if its call failed before that. */
  isAnswered = false;
  readonly #call: Call;
  readonly #pipeline: CallPipeline;

  constructor(session: Session, call: Call, pipeline: CallPipeline) {
    super();
    this.session = session;
    this.#call = call;
    this.#pipeline = pipeline;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return messageOf(this.#call, [session, seq, acked]);
  }

  succeeded(value: unknown): void {
    this.isAnswered = true;
    this.#pipeline.answered(this.#call, value);
  }

  refused(refusal: Refusal): 'retry' | undefined {
    const next = this.#pipeline.refused(this.#call, refusal);
    this.isAnswered = next !== 'retry';
    return next;
  }

  abandoned(error: LockdError): void {
    this.#pipeline.abandoned(this.#call, error);
  }
}

/** Builds the request of a call. `header` is its request ID or its session numbers. */
export function messageOf(call: Call, header: readonly number[]): ClientMessage {
  // `CallPipeline` has checked the fields against the type.
  return [call.type, ...header, ...(call.request(call.sentWaitMs) as readonly unknown[])] as unknown as ClientMessage;
}
