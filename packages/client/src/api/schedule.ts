import type { ClientCore } from '../core/client-core.ts';
import { closedError, invalid, LockdError } from '../errors/errors.ts';
import { warnOfError } from '../errors/warnings.ts';
import {
  type Duration,
  type ErrorCode,
  LIMITS,
  type NameInfo,
  type TickInfo,
  type TickRecord,
  tickKey,
  ticksOf,
} from '../protocol/index.ts';
import { dateOf } from '../time/clock.ts';
import { CronTimes } from '../time/cron-times.ts';
import { Alarm } from '../time/deadline-heap.ts';
import type { Acquiring } from './acquiring.ts';
import { checkDuration, checkIsObject, checkName, shown } from './checks.ts';
import type { CriticalSections } from './critical-sections.ts';
import type { HeldLock } from './held-lock.ts';
import type { HoldingContext } from './holding.ts';
import { checkOptions } from './known-options.ts';
import type { Names } from './names.ts';
import { LOCK } from './results.ts';
import type { Shutdown } from './shutdown.ts';

/** Options of `schedule`. */
export interface ScheduleOptions {
  /**
   * The IANA time zone in which the pattern is read, such as `'Europe/Berlin'`.
   *
   * @defaultValue `'UTC'`, not the machine's zone
   */
  readonly timeZone?: string | undefined;
  /**
   * How late the most recent scheduled run (tick) may still start if no application instance could run it on time, up
   * to 366 days. A delay of up to 5 seconds counts as on time. A tick that has started is resumed however late it is.
   *
   * @defaultValue `'1h'`
   */
  readonly catchUp?: Duration | undefined;
  /**
   * Called on one application instance when a scheduled run (a tick) fails, or with LOCKD_WAIT_TIMEOUT when a tick is
   * missed because it is later than `catchUp` allows. Also called on each instance that cannot request the schedule's
   * lock, for example because it lacks access rights; that instance keeps trying.
   *
   * @defaultValue emits a process warning
   */
  readonly onError?:
    | ((error: unknown, tick: { readonly name: string; readonly scheduledAt: Date }) => unknown)
    | undefined;
}

/** The argument of a scheduled function: the schedule's lock, and the instant for which this run was scheduled. */
export type Tick = HeldLock & { readonly scheduledAt: Date };

/** The result of `schedule`. */
export interface ScheduledJob {
  readonly name: string;
  /**
   * The time of the next scheduled run. Undefined once the schedule is stopped or replaced, or the client is closed.
   */
  readonly next: Date | undefined;
  /**
   * Stops the schedule on this client; other instances keep running it. Resolves when a tick that runs here has ended,
   * or immediately if that tick is the caller. Does not abort the tick's `signal`. In a browser, or with
   * `trackHolding: false`, a tick must not await this call, because it would wait for itself.
   */
  stop(): Promise<void>;
}

/** The parts of the client that `schedule` uses. */
export interface ScheduleParts {
  readonly core: ClientCore;
  readonly names: Names;
  readonly holding: HoldingContext;
  readonly sections: CriticalSections;
  readonly shutdown: Shutdown;
  readonly acquiring: Acquiring;
  inspect(name: string): Promise<NameInfo>;
}

const MINUTE_MS = 60_000;
const DEFAULT_CATCH_UP_MS = 60 * MINUTE_MS;
/**
 * A scheduled run that starts within this time does not count as late. The time is long enough for a leader failover.
 */
const ON_TIME_MS = 5000;
const MAX_CRASHES = 2;
const MIN_RETRY_MS = 500;
const MAX_RETRY_MS = 15_000;
/** Errors that only mean that the lock or the session has ended. */
const LOSSES: readonly ErrorCode[] = ['LOCKD_LOST', 'LOCKD_NOT_HELD', 'LOCKD_OUTCOME_UNKNOWN'];

/** The input from which the holder of a schedule's lock decides what to run. */
export interface Situation {
  /** The scheduled runs (ticks) that the cluster has recorded, latest first. */
  readonly ticks: readonly TickInfo[];
  readonly nowMs: number;
  readonly times: Pick<CronTimes, 'latest' | 'next'>;
  readonly catchUpMs: number;
  /** The most recent scheduled time at the moment when `schedule` was called. */
  readonly tickAtStart: number;
}

/**
 * What to do about one scheduled time: run the job, or record and report that its runs crashed too often or that it was
 * missed.
 */
export type Decision =
  | { readonly type: 'run'; readonly scheduledAt: number; readonly attempt: number }
  | { readonly type: 'crashed' | 'missed'; readonly scheduledAt: number };

/** Returns what the holder of the schedule's lock must do, or undefined if nothing is due. */
export function decide({ ticks, nowMs, times, catchUpMs, tickAtStart }: Situation): Decision | undefined {
  // Ignore recorded runs that lie in the future or are marked as missed. Otherwise one application instance with a
  // wrong clock or a shorter `catchUp` could keep all the others from running the job.
  const past = ticks.filter(({ scheduledAt, state }) => scheduledAt <= nowMs + MINUTE_MS && state !== 'missed');
  const [newest] = past;
  const fits = newest !== undefined && times.latest(newest.scheduledAt) === newest.scheduledAt;
  if (fits && (newest.state === 'started' || newest.state === 'interrupted')) {
    const { scheduledAt, runs } = newest;
    if (runs.filter(({ isInterrupted }) => !isInterrupted).length >= MAX_CRASHES)
      return { type: 'crashed', scheduledAt };
    return { type: 'run', scheduledAt, attempt: (runs[0]?.attempt ?? 0) + 1 };
  }
  const scheduledAt = times.latest(nowMs);
  if (newest !== undefined && newest.scheduledAt >= scheduledAt) return undefined;
  // Do not catch up a run that was due before `schedule` was called, unless the records show that this schedule already
  // existed then.
  if (scheduledAt === tickAtStart && (!fits || hadOtherPattern(past, times))) return undefined;
  if (nowMs - scheduledAt <= Math.max(catchUpMs, ON_TIME_MS)) return { type: 'run', scheduledAt, attempt: 1 };
  return ticks.some((tick) => tick.scheduledAt === scheduledAt) ? undefined : { type: 'missed', scheduledAt };
}

/**
 * Whether the last recorded run used a different cron pattern, judging by the next time that it recorded. The run's own
 * time is not enough, because the times of a daily pattern also match an hourly one.
 */
function hadOtherPattern(ticks: Situation['ticks'], times: Situation['times']): boolean {
  const tick = ticks.find(({ runs }) => runs.length > 0);
  const next = tick?.runs[0]?.next;
  return tick !== undefined && next !== undefined && next !== times.next(tick.scheduledAt);
}

interface Settings extends Pick<Situation, 'catchUpMs'> {
  readonly times: CronTimes;
  readonly body: (tick: Tick) => unknown;
  readonly onError: ScheduleOptions['onError'];
}

/** The schedules of one client, by name. */
export class Schedules {
  readonly #parts: ScheduleParts;
  readonly #runners = new Map<string, Runner>();

  constructor(parts: ScheduleParts) {
    this.#parts = parts;
    parts.core.hasSchedules = () => this.#runners.size > 0;
  }

  /** Validates the arguments of `schedule`, and starts it. */
  add(name: string, pattern: unknown, rest: readonly unknown[]): ScheduledJob {
    const { core, names, holding, shutdown } = this.#parts;
    const settings = settingsOf(pattern, rest, core.timers.now().wallMs);
    names.wire(name);
    if (shutdown.hasBegun) throw closedError('not-applied');
    checkLevel(core);
    void this.#runners.get(name)?.stop();
    const runner = holding.outsideOf(() => new Runner(name, settings, this.#parts, () => this.#runners.delete(name)));
    this.#runners.set(name, runner);
    return runner;
  }

  /** Stops all schedules of this client from starting further runs. */
  stop(): void {
    for (const runner of this.#runners.values()) void runner.stop();
  }
}

function settingsOf(pattern: unknown, rest: readonly unknown[], nowMs: number): Settings {
  const usage = "as in schedule('report', '0 3 * * *', { timeZone: 'UTC' }, fn)";
  const [given, body] = rest.length === 1 ? [undefined, rest[0]] : rest;
  if (typeof pattern !== 'string') throw invalid(`\`schedule\` needs a name and then a cron pattern, ${usage}`);
  if (typeof body !== 'function' || typeof given === 'function')
    throw invalid(`\`schedule\` needs one function as its last argument, after the options, ${usage}`);
  checkIsObject(given, "{ timeZone: 'Europe/Berlin' }");
  checkOptions('schedule', given, true);
  const { timeZone = 'UTC', catchUp = DEFAULT_CATCH_UP_MS, onError }: ScheduleOptions = given ?? {};
  if (typeof timeZone !== 'string')
    throw invalid(`\`timeZone\` must be a name such as 'Europe/Berlin', not ${shown(timeZone)}`);
  if (onError !== undefined && typeof onError !== 'function') throw invalid('`onError` must be a function');
  const catchUpMs = checkDuration(catchUp, '`catchUp`', 0, LIMITS.maxKeepMs);
  return { times: new CronTimes(pattern, timeZone, nowMs), catchUpMs, body: body as Settings['body'], onError };
}

/**
 * Runs one schedule on one client. At each scheduled time (tick) it requests the lock as `once` does, with the tick as
 * the job key. It therefore waits as a standby while another instance runs the tick, and gets the lock only if the tick
 * has not finished.
 */
class Runner implements ScheduledJob {
  readonly name: string;
  readonly #settings: Settings;
  readonly #parts: ScheduleParts;
  readonly #onStop: () => void;
  readonly #stopping = new AbortController();
  readonly #tickAtStart: number;
  readonly #ended: Promise<void>;
  #lock: HeldLock | undefined;
  #wake: () => void = () => {};

  constructor(name: string, settings: Settings, parts: ScheduleParts, onStop: () => void) {
    this.name = name;
    this.#settings = settings;
    this.#parts = parts;
    this.#onStop = onStop;
    this.#tickAtStart = settings.times.latest(this.#nowMs);
    this.#ended = this.#loop();
  }

  get next(): Date | undefined {
    return this.#isStopped ? undefined : dateOf(this.#settings.times.next(this.#nowMs));
  }

  readonly stop = (): Promise<void> => {
    if (!this.#isStopped) this.#onStop();
    this.#stopping.abort();
    this.#wake();
    return this.#parts.sections.enclosing().some((lock) => lock === this.#lock) ? Promise.resolve() : this.#ended;
  };

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #nowMs(): number {
    return this.#parts.core.timers.now().wallMs;
  }

  async #loop(): Promise<void> {
    let settled: number | undefined;
    let reported: number | undefined;
    let retryMs = MIN_RETRY_MS;
    while (!this.#isStopped) {
      const tick = this.#settings.times.latest(this.#nowMs);
      if (tick === settled) {
        await this.#sleep(tick, MINUTE_MS);
        continue;
      }
      try {
        if (await this.#contend(tick)) settled = tick;
        retryMs = MIN_RETRY_MS;
      } catch (error) {
        // Also check `isClosing`: when the user leaves a browser page, the client closes without a call of `close()`.
        if (this.#isStopped || this.#parts.core.isClosing) return void this.stop();
        if (!isTransient(error) && reported !== tick) {
          reported = tick;
          this.#report(error, tick, 'cannot start, and will be tried again');
        }
        await this.#sleep(tick, retryMs);
        retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
      }
    }
  }

  /**
   * Resolves at the next scheduled time after `tick`, or earlier: after `maxMs`, on `stop()`, or when the wall clock
   * jumps.
   */
  #sleep(tick: number, maxMs: number): Promise<void> | undefined {
    if (this.#isStopped) return undefined;
    const { timers } = this.#parts.core;
    const { monotonicMs, wallMs } = timers.now();
    return new Promise((resolve) => {
      const alarm = new Alarm(() => resolve());
      timers.leases.add(alarm, monotonicMs + Math.max(1, Math.min(maxMs, this.#settings.times.next(tick) - wallMs)));
      timers.wakeAt(alarm.dueMs);
      this.#wake = () => {
        timers.leases.remove(alarm);
        resolve();
      };
    });
  }

  /**
   * Acquires the schedule's lock and runs what is due, unless the run for the time `tick` has already finished.
   * Resolves with false if `tick` must be tried again.
   */
  async #contend(tick: number): Promise<boolean> {
    const { core, acquiring, sections } = this.#parts;
    // A waiting request would keep the process alive, so after `client.unref()` the schedule polls instead of waiting.
    const options = { wait: core.isUnreferenced ? 0 : Number.POSITIVE_INFINITY, signal: this.#stopping.signal };
    const lock = await acquiring.acquire(LOCK, this.name, options, { onceKey: tickKey(tick, { type: 'finished' }) });
    if (lock === undefined) return true;
    this.#lock = lock;
    let report: (() => void) | undefined;
    try {
      return await sections.within(lock, async () => {
        checkLevel(core);
        const info = await this.#parts.inspect(this.name);
        const { times, catchUpMs } = this.#settings;
        const ticks = ticksOf(info);
        const decision = decide({ ticks, nowMs: this.#nowMs, times, catchUpMs, tickAtStart: this.#tickAtStart });
        if (decision === undefined || this.#isStopped) return true;
        const hasEnded = await this.#run(lock, decision, info, (error) => {
          report = () =>
            this.#report(error, decision.scheduledAt, decision.type === 'missed' ? 'was missed' : 'has failed');
        });
        return hasEnded && decision.scheduledAt === tick;
      });
    } finally {
      // Report a failure only after it is recorded and the lock is released, because `onError` may exit the process.
      report?.();
    }
  }

  /**
   * Runs the job or reports its failure, as `decision` says, and records the outcome in the cluster. Resolves with
   * false if `close()` interrupted the run.
   */
  async #run(
    lock: HeldLock,
    decision: Decision,
    { holders }: NameInfo,
    onFailure: (error: unknown) => void,
  ): Promise<boolean> {
    const { sections, shutdown } = this.#parts;
    const { times, body } = this.#settings;
    const { scheduledAt } = decision;
    if (decision.type === 'missed') {
      const message = `no instance could start this tick within \`catchUp\`, so it does not run: to make it up, schedule the job with a longer \`catchUp\` before its next tick`;
      await this.#record(lock, [[scheduledAt, { type: 'missed' }]]);
      onFailure(new LockdError('LOCKD_WAIT_TIMEOUT', message, { retryable: false, outcome: 'not-applied' }));
      return true;
    }
    const records: [number, TickRecord][] = [[scheduledAt, { type: 'finished' }]];
    if (decision.type !== 'run') {
      const message = `${MAX_CRASHES} runs of this tick crashed or lost their lock, so it is not started again: check the logs of the hosts that \`lockd why\` names`;
      onFailure(new LockdError('LOCKD_LOST', message, { retryable: false, outcome: 'unknown' }));
      await this.#record(lock, [[scheduledAt, { type: 'crashed' }], ...records]);
      return true;
    }
    const { attempt } = decision;
    const { pid, host } = holders[0]?.identity ?? {};
    await this.#record(lock, [[scheduledAt, { type: 'started', attempt, next: times.next(scheduledAt), pid, host }]]);
    const startedMs = this.#nowMs;
    try {
      if (shutdown.hasBegun) throw closedError('not-applied');
      lock.assertHeld();
      await sections.jobs.run([], lock, () => body(Object.assign(lock, { scheduledAt: dateOf(scheduledAt) })));
    } catch (error) {
      if (lock.signal.aborted || (shutdown.hasBegun && isOfClose(error))) {
        await this.#record(lock, [[scheduledAt, { type: 'interrupted', attempt }]]);
        return false;
      }
      onFailure(error);
      records.unshift([scheduledAt, { type: 'failed' }]);
    }
    const latest = times.latest(this.#nowMs);
    if (latest > Math.max(scheduledAt, startedMs)) records.push([latest, { type: 'skipped' }]);
    await this.#record(lock, records);
    return true;
  }

  /**
   * Writes the records of scheduled runs to the cluster, in order. Each is kept for 100 intervals of the schedule.
   * Rejects if the lock is lost.
   */
  async #record(lock: HeldLock, records: readonly (readonly [tick: number, TickRecord])[]): Promise<void> {
    lock.assertHeld();
    const writes = records.map(([tick, record]) => {
      const key = checkName(tickKey(tick, record));
      const keepMs = Math.min(
        Math.max(100 * (this.#settings.times.next(tick) - tick), 2 * MINUTE_MS),
        LIMITS.maxKeepMs,
      );
      return this.#parts.core.calls.call('complete', [lock.handle, key, keepMs]);
    });
    await Promise.all(writes);
  }

  #report(error: unknown, tick: number, what: string): void {
    const { name } = this;
    const { onError } = this.#settings;
    const scheduledAt = dateOf(tick);
    const subject = `the tick ${scheduledAt.toISOString()} of the schedule ${JSON.stringify(name)}`;
    if (onError === undefined) return warnOfError(`${subject} ${what} (set \`onError\` to handle this)`, error);
    new Promise((resolve) => resolve(onError(error, { name, scheduledAt }))).catch((thrown: unknown) =>
      warnOfError(`\`onError\` threw for ${subject}`, thrown),
    );
  }
}

/**
 * Throws LOCKD_UNSUPPORTED below cluster level 3, where `inspect` does not return the records of finished jobs. Does
 * nothing while the level is unknown.
 */
function checkLevel(core: ClientCore): void {
  const error = core.calls.levelError([3, '`schedule`']);
  if (error !== undefined) throw error;
}

function isTransient(error: unknown): boolean {
  if (!(error instanceof LockdError)) return false;
  return LOSSES.includes(error.code) || (error.retryable && error.code !== 'LOCKD_OVERLOADED');
}

/**
 * Whether `close()` can cause this error in a scheduled callback, even though the callback's own signal has not
 * aborted.
 */
function isOfClose(error: unknown): boolean {
  return error instanceof LockdError && (error.code === 'LOCKD_CLOSED' || error.code === 'LOCKD_LOST');
}
