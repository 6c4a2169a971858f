/** Calls a scheduled function once, within its `maxHold`. */

import type { ClientParts } from '../../api/acquiring.ts';
import { HeldLock } from '../../api/held-lock.ts';
import type { CallOptions } from '../../api/options/call-options.ts';
import { startWork } from '../../api/sections/unawaited-work.ts';
import { withRunSpan } from '../../api/spans.ts';
import { Deferred } from '../../errors/deferred.ts';
import { codeOf, nameOf } from '../../errors/error-traits.ts';
import { closedError, hasCause } from '../../errors/errors.ts';
import { publishRun, type RanMessage } from '../../locks/diagnostics-channels.ts';
import type { NameInfo } from '../../protocol/index.ts';
import { MAX_HOLD_ERROR } from '../../schedule-format/schedule-notes.ts';
import type { StoredError } from '../../schedule-format/unfinished-ticks.ts';
import { dateOf } from '../../time/clock.ts';
import { warn } from '../../warnings/warn.ts';
import type { WarningCode } from '../../warnings/warning-codes.ts';
import type { StepResult, TickRun } from '../each/batch.ts';
import { RetryTime } from '../each/retry-time.ts';
import { Steps } from '../each/steps.ts';
import type { ScheduleSettings } from './settings.ts';

/** The parts of the client that `schedule` uses. */
export interface ScheduleParts extends ClientParts {
  readonly inspect: (name: string, options?: CallOptions) => Promise<NameInfo>;
}

/** One schedule on one client. */
export interface Schedule extends ScheduleParts, ScheduleSettings {
  readonly name: string;
}

/** Warns of an event of a schedule. `label` names its ticks. */
export function warnOfSchedule({ core, name }: Schedule, code: WarningCode, predicate: string, label?: string): void {
  const subject = `the schedule ${JSON.stringify(name)}`;
  warn(code, `${subject} ${predicate}`, { clock: core.timers.warningClock, subject, label });
}

export interface RunResult extends Pick<RanMessage, 'outcome' | 'error' | 'durationMs'> {
  readonly value: unknown;
  readonly steps: readonly StepResult[];
  /** The steps that the tick has reached, which a later rerun compares with its own. */
  readonly stepIds: readonly string[];
}

/** Returns the name and code of an error. Its message is never stored, because it may contain secrets. */
export function storedError(error: unknown): StoredError {
  return { name: nameOf(error) ?? null, code: codeOf(error) ?? null };
}

export function errorOfRun({ outcome, error }: RunResult): StoredError {
  return outcome === 'timed-out' ? { name: MAX_HOLD_ERROR, code: null } : storedError(error);
}

interface Run extends Omit<TickRun, 'schedule' | 'tick' | 'retryTime'> {
  readonly isRunNow: boolean;
  /** Called at `maxHold`, just before the signal aborts. */
  readonly onLimit?: () => void;
}

/** Resolves when the function has settled, or is abandoned `releaseTimeout` after its `maxHold`. Never rejects. */
export function runFunction(schedule: Schedule, lock: HeldLock, run: Run): Promise<RunResult> {
  if (schedule.sections.hasCrashed()) return new Promise(() => {});
  const call = (): Promise<RunResult> => callFunction(schedule, lock, run);
  return schedule.tracer === undefined ? call() : withRunSpan(schedule.tracer, schedule.name, call);
}

async function callFunction(schedule: Schedule, lock: HeldLock, run: Run): Promise<RunResult> {
  const { core, sections, shutdown, name, body, maxHoldMs } = schedule;
  const { timers } = core;
  const hold = HeldLock.holdOf(lock);
  const startMs = timers.now().monotonicMs;
  const abandoned = new Deferred<void>();
  let hasEnded = false;
  let cancelAlarm: (() => void) | undefined;
  const alarmIn = (ms: number, action: () => void): void => {
    cancelAlarm = timers.lastingAlarmIn(ms, () => hasEnded || action(), false);
  };
  const retryTime = new RetryTime(schedule, hold);
  const steps = new Steps({ schedule, tick: lock, retryTime, ...run });
  const onMaxHold = (): void => {
    const creditMs = retryTime.takeCredit();
    if (creditMs > 0) return alarmIn(creditMs, onMaxHold);
    alarmIn(core.releaseTimeoutMs, abandoned.resolve);
    // A run that was interrupted earlier, or has outlasted a drain, counts as interrupted.
    shutdown.endOvertime();
    if (hold.signal.aborted) return;
    run.onLimit?.();
    hold.overrun();
  };
  if (maxHoldMs !== undefined) alarmIn(maxHoldMs, onMaxHold);

  let outcome: RunResult['outcome'] = 'succeeded';
  let value: unknown;
  let error: unknown;
  const job = { call: 'schedule', key: iso(run.scheduledAt) } as const;
  try {
    if (shutdown.hasBegun) throw closedError('not-applied');
    lock.assertHeld();
    const tick = Object.assign(lock, { scheduledAt: dateOf(run.scheduledAt) });
    // An enumerable function would keep the tick from being cloned, as by `postMessage`.
    Object.defineProperty(tick, 'each', { value: steps.each, writable: true, configurable: true });
    value = await sections.jobs.run(job, [], lock, () => {
      const ended = new Deferred<unknown>();
      const work = steps.around(() => startWork('schedule', body, tick), ended);
      const abandon = (): void => {
        sections.abandon(lock, work);
        hold.signal.throwIfAborted();
      };
      abandoned.promise.then(abandon).then(ended.resolve, ended.reject);
      return ended.promise;
    });
  } catch (thrown) {
    error = thrown;
    hold.expectLoss();
    // `lock.signal` would count as a read by the application, and interrupt the jobs that still run inside the tick.
    // The overtime only postpones the abort, and must not turn a handover into a failure.
    const isStopped = hold.signal.aborted || shutdown.isInOvertime;
    outcome = isStopped || (shutdown.hasBegun && mayBeOfClose(thrown)) ? 'interrupted' : 'failed';
    // Nothing else reports this error, and the tick is handed over while its other branches run on without an abort.
    if (shutdown.isInOvertime && !hold.signal.aborted)
      sections.jobs.results.threw(
        lock,
        job,
        thrown,
        'Await all its branches before it throws, as with Promise.allSettled',
      );
    sections.jobs.leftovers.stop(hold);
  }
  hasEnded = true;
  cancelAlarm?.();
  const { overrunLoss } = hold;
  if (overrunLoss !== undefined) {
    [outcome, error] = ['timed-out', overrunLoss];
    // A re-entry of the abandoned function would keep the lock held.
    for (const reentry of [...core.holds(timers.now())].filter((each) => each !== hold && each.root === hold)) {
      reentry.lose('max-hold');
      reentry.discard();
    }
  }
  const durationMs = Math.round(timers.now().monotonicMs - startMs);
  publishRun({ name, scheduledAt: dateOf(run.scheduledAt), durationMs, outcome, error, isRunNow: run.isRunNow });
  return { outcome, value, error, durationMs, steps: steps.results, stepIds: steps.order.ids };
}

/** Whether `close()` can cause this error in a scheduled function whose own signal has not aborted. */
function mayBeOfClose(error: unknown): boolean {
  return hasCause(error, 'LOCKD_CLOSED') || hasCause(error, 'LOCKD_LOST');
}

export function iso(time: number): string {
  return dateOf(time).toISOString();
}
