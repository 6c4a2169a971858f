/** Publishes lock events through `node:diagnostics_channel`. Without subscribers, nothing is measured. */
import { channel } from '#diagnostics';
import { type Deferred, settledAs } from '../errors/deferred.ts';
import { LockdError, type LossReason } from '../errors/errors.ts';
import type { Clock, Instant } from '../time/clock.ts';
import type { RequestSpec } from './request-spec.ts';

export interface Channel {
  readonly hasSubscribers: boolean;
  publish(message: unknown): void;
}

/**
 * The message of the diagnostics channel `lockd:waited`, published when a request for a lock or a permit is granted or
 * ends without a grant.
 */
export interface WaitedMessage {
  /** The lock name as the application passed it. For a request with several names, the first name. */
  readonly name: string;
  readonly waitedMs: number;
  /** How the request ended. `done` means that `once` did not run the job, because it had already run. */
  readonly outcome: 'granted' | 'busy' | 'done' | 'failed';
  /** The error with which the request failed. */
  readonly error: unknown;
  /** The fencing token, if the lock was granted. */
  readonly token: number | undefined;
}

/** The message of the diagnostics channel `lockd:held`, published when a lock or a permit is released or lost. */
export interface HeldMessage {
  readonly name: string;
  readonly heldMs: number;
  readonly token: number;
}

/**
 * The message of the diagnostics channel `lockd:lost`, published when a lock or a permit is lost, other than by
 * `close()`. The loss is also published on `lockd:held`.
 */
export interface LostMessage extends HeldMessage {
  readonly reason: LossReason;
}

/** The message of the diagnostics channel `lockd:ran`, published when a run of a schedule ends. */
export interface RanMessage {
  readonly name: string;
  readonly scheduledAt: Date;
  readonly durationMs: number;
  /** `timed-out`: the run reached `maxHold`. `interrupted`: it was ended by `close()` or by the loss of its lock. */
  readonly outcome: 'succeeded' | 'failed' | 'timed-out' | 'interrupted';
  /** Why the run did not succeed. */
  readonly error: unknown;
  /** Whether `runNow()` started the run. */
  readonly isRunNow: boolean;
}

/**
 * The message of the diagnostics channel `lockd:skipped`, published when an instance reports ticks of a schedule as
 * lost. Unlike the warnings, it has no rate limit. The ticks of a pause, and a gap of under a minute, are not reported.
 */
export interface SkippedMessage {
  /** The schedule's name as the application passed it. */
  readonly name: string;
  /** The first lost tick. */
  readonly first: Date;
  /** The last lost tick, which may equal `first`. All ticks in between are lost too. */
  readonly last: Date;
  /**
   * - `gap`: no instance was running, or could get the lock.
   * - `long-run`: an earlier run was still in progress.
   * - `missed`: the tick was older than `catchUp`.
   * - `crashed`: too many runs of the tick crashed or lost their lock.
   * - `new-cluster`: the cluster is younger than the tick, which an earlier cluster may or may not have run.
   */
  readonly cause: 'gap' | 'long-run' | 'missed' | 'crashed' | 'new-cluster';
}

const ran = channel('lockd:ran');
const skipped = channel('lockd:skipped');
const waited = channel('lockd:waited');
const held = channel('lockd:held');
const lost = channel('lockd:lost');

interface TracedRequest {
  readonly spec: RequestSpec;
  readonly deferred: Deferred<unknown>;
  /** Set if the request was granted. */
  readonly hold: { readonly root: { readonly token: number } } | undefined;
}

/**
 * Returns a promise that settles like the acquire request, and publishes its outcome on `lockd:waited`. `since` is when
 * the request began.
 */
export function traceWait(request: TracedRequest, since: Instant, clock: Pick<Clock, 'now'>): Promise<unknown> {
  const { spec, deferred } = request;
  if (waited?.hasSubscribers !== true) return deferred.promise;
  const publish = (outcome: WaitedMessage['outcome'], token?: number, error?: unknown): void => {
    const waitedMs = clock.now().monotonicMs - since.monotonicMs;
    const message: WaitedMessage = { name: spec.name, waitedMs, outcome, error, token };
    waited.publish(message);
  };
  const traced = deferred.promise.then(
    (value) => {
      if (request.hold !== undefined) publish('granted', request.hold.root.token);
      else publish(value === undefined ? 'done' : 'busy');
      return value;
    },
    (error: unknown) => {
      publish(isBusy(error) ? 'busy' : 'failed', undefined, error);
      throw error;
    },
  );
  return settledAs(traced, [spec]);
}

/**
 * Whether the request failed because the lock was busy. A wait timeout with a `cause` means instead that the cluster
 * did not respond.
 */
export function isBusy(error: unknown): boolean {
  if (!(error instanceof LockdError)) return false;
  return error.code === 'LOCKD_BUSY' || (error.code === 'LOCKD_WAIT_TIMEOUT' && error.cause === undefined);
}

/**
 * Returns the time at which a lock was acquired, to compute `heldMs` later. Undefined if the channels have no
 * subscribers.
 */
export function traceHoldStart(clock: Pick<Clock, 'now'>): number | undefined {
  return held?.hasSubscribers === true || lost?.hasSubscribers === true ? clock.now().monotonicMs : undefined;
}

/** Publishes that a lock was released or lost. `reason` is undefined after a release. */
export function publishHoldEnd({ name, token, heldMs }: HeldMessage, reason: LossReason | undefined): void {
  const message: HeldMessage = { name, heldMs, token };
  held?.publish(message);
  if (reason === undefined || reason === 'client-closed') return;
  const loss: LostMessage = { ...message, reason };
  lost?.publish(loss);
}

export function publishRun(message: RanMessage): void {
  ran?.publish(message);
}

export function publishSkipped(message: SkippedMessage): void {
  skipped?.publish(message);
}
