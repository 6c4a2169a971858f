/** The arguments and the result of `schedule`, and the options of the calls that change a schedule. */

import type { HeldLock } from '../../api/held-lock.ts';
import type { RetryOptions } from '../../api/options/each-options.ts';
import type { Duration, Period } from '../../settings/durations.ts';

/** Options of `schedule`. */
export interface ScheduleOptions {
  /**
   * The IANA time zone in which the pattern is read, such as `'Europe/Berlin'`. An `@every` interval allows only UTC.
   * Required if the process does not run in UTC, and the pattern has other ticks in its zone, as `0 3 * * *` has.
   *
   * @defaultValue `'UTC'`
   */
  readonly timeZone?: string | undefined;
  /**
   * How late the most recent tick may still start if no application instance could run it on time, up to 366 days. A
   * delay of up to 5 seconds counts as on time. A tick that has started is resumed however late it is, even if the
   * pattern has changed.
   *
   * @defaultValue `'1h'`
   */
  readonly catchUp?: Duration | undefined;
  /**
   * The longest time that a run may take, up to 7 days. At the limit, `signal` aborts and the tick fails. The lock is
   * freed when the function returns, or after `releaseTimeout`; then `onError` gets a `LockLost` with the reason
   * `max-hold`. A function that ignores `signal` can overlap later runs, and neither `stop()` nor `close()` waits for
   * it. If the instance is blocked or cut off at the limit, the tick is resumed instead of failing. The time for which
   * `retry` holds a list back does not count.
   *
   * @defaultValue no limit
   */
  readonly maxHold?: Duration | undefined;
  /**
   * Calls the function again if it or a list of `each` throws, within the same run. That repeats all code outside
   * `each`. It is also the default `retry` of `each`, whose attempts it never multiplies. Work that a failed attempt
   * leaves running overlaps the next one.
   *
   * @defaultValue one attempt
   */
  readonly retry?: RetryOptions | undefined;
  /**
   * Called on one application instance when a tick fails, or with LOCKD_WAIT_TIMEOUT when a tick is missed because it
   * is later than `catchUp` allows. Also called on each instance that cannot request the schedule's lock, for example
   * because it lacks access rights; that instance keeps trying. An unreachable cluster causes a warning
   * instead.
   *
   * @defaultValue a warning
   */
  readonly onError?:
    | ((error: unknown, tick: { readonly name: string; readonly scheduledAt: Date }) => unknown)
    | undefined;
}

/** Options of `forgetSchedule`. */
export interface ForgetScheduleOptions {
  /**
   * How long to wait for the schedule's lock, as in `acquire`. A run holds that lock.
   *
   * @defaultValue `'30s'`
   */
  readonly wait?: Duration | undefined;
  /**
   * Aborts the call, which rejects with the signal's reason. The schedule may still be forgotten.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

/** Options of `pauseSchedule`. */
export interface PauseScheduleOptions {
  /** How long the pause lasts once it has begun, from 1 second to 7 days. */
  readonly for: Period;
  /**
   * How long to wait for a run to end, as in `acquire`. Nothing is paused if the wait times out.
   *
   * @defaultValue `'30s'`
   */
  readonly wait?: Duration | undefined;
  /**
   * Cancels the wait. The call rejects with the signal's reason. Has no effect once the pause has begun.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Labels such as `by` and `reason`, which `lockd why` shows. The listing has `by` as `pausedBy`.
   *
   * @defaultValue `{ by: 'pauseSchedule()' }`
   */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

/** Options of `resumeSchedule`. */
export interface ResumeScheduleOptions {
  /**
   * How long to wait for the cluster, and for a pause that is still being recorded. After the first read, a request gets
   * at least `requestTimeout`, so the call can outlast `wait` in an outage.
   *
   * @defaultValue `'30s'`
   */
  readonly wait?: Duration | undefined;
  /**
   * Aborts the call, which rejects with the signal's reason. The schedule may still be resumed.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Labels for this operation. The node writes the keys `by` and `reason` to its audit log.
   *
   * @defaultValue none
   */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

/** Options of `rerunSchedule`. */
export interface RerunOptions {
  /**
   * The tick: a failed one, or one of the latest. `listSchedules` has the `unfinished` ones, but only for as long as
   * the schedule keeps the records of its ticks. You can name an older one while its items have their records.
   *
   * @defaultValue the latest tick that has failed or was missed, or else the latest
   */
  readonly scheduledAt?: Date | undefined;
  /**
   * Also runs a tick that has succeeded, a tick whose records have expired, and steps that the failed run did not have.
   * Items with a record are still skipped. It needs `scheduledAt`, unless the default is the latest tick.
   *
   * @defaultValue false
   */
  readonly force?: boolean | undefined;
  /**
   * How long to wait for the end of the run, up to 7 days, or `Infinity`.
   *
   * @defaultValue 0
   */
  readonly wait?: Duration | undefined;
  /**
   * Aborts the call, which rejects with the signal's reason. A request that is stored stays.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

/** The result of `rerunSchedule`. */
export interface RerunResult {
  /** The tick. */
  readonly scheduledAt: Date;
  /**
   * `pending` and `running` mean that `wait` has ended first. A request has `crashed` after two runs without a result. It
   * has `expired` if no instance has started or resumed it for an hour, or if the tick's records have expired.
   */
  readonly outcome: 'pending' | 'running' | 'succeeded' | 'failed' | 'crashed' | 'expired';
  /** The name and code of the error of a run that has `failed`. Its process has warned with the message. */
  readonly error?: { readonly name: string | null; readonly code: string | null };
}

/** The argument of a scheduled function: the schedule's lock, with the time of this tick and `each`. */
export type Tick = HeldLock & {
  /** The time for which this run was scheduled. A resumed or late run has the same. */
  readonly scheduledAt: Date;
};

/** The result of `schedule`. */
export interface ScheduledJob {
  readonly name: string;
  /** The time of the next tick. Undefined once the schedule is stopped, or the client is closed. */
  readonly next: Date | undefined;
  /**
   * Stops the schedule on this client; other instances keep running it. Resolves when a tick that runs here has ended,
   * or immediately if that tick is the caller. Does not abort the tick's `signal`, and `each` runs its whole list, so
   * do not await this call in a shutdown. In a browser, a tick must not await it, because it would wait for itself.
   */
  stop(): Promise<void>;
  /**
   * Waits for the schedule's lock, and runs the function in this process for the latest tick, even if that tick has
   * ended. Settles as the function does, without calling `onError`, and obeys `maxHold`. An unfinished earlier tick is
   * resumed first. Only success is recorded: it finishes the tick, and clears its failure in `lockd schedules`. If
   * the run is interrupted, the call rejects, and no instance resumes it. For an older tick, use `rerunSchedule`.
   *
   * Rejects with LOCKD_INVALID if it gets a `scheduledAt`, with LOCKD_CLOSED after `stop()`, and with LOCKD_DEADLOCK
   * inside the scheduled function. In a browser, the last is not detected, and the function would wait for itself.
   */
  runNow(): Promise<unknown>;
}
