import { LockdError, type LockLost, ofLock } from '../../errors/errors.ts';
import { publishSkipped, type SkippedMessage } from '../../locks/diagnostics-channels.ts';
import type { PausedNote } from '../../schedule-format/schedule-notes.ts';
import { tickInProgress } from '../../schedule-format/schedule-records.ts';
import { lockdCommand } from '../../support/shell-word.ts';
import { dateOf } from '../../time/clock.ts';
import {
  crashesOf,
  type Decision,
  firstOpenTick,
  gapOf,
  isInTime,
  MINUTE_MS,
  mayHaveLostTick,
  type Situation,
  supersededTicks,
  type TickRange,
} from './plan.ts';
import { iso, type Schedule, warnOfSchedule } from './run.ts';

const CHECK_WORK = 'check whether the job has work left from that period';
const HELD = 'its lock was held or reserved, for example by runNow() or a crashed process';

/** What `onError` gets. `what` completes the warning that replaces a missing `onError`. */
export interface Failure {
  readonly error: unknown;
  readonly tick: number;
  readonly what: string;
}

export interface StartedRun {
  readonly tick: number;
  readonly attempt: number;
  readonly startedAt: number;
}

/**
 * Reports the ticks of one schedule that do not run, or that lose their lock. The holder of the lock reports a tick
 * before it writes a record that passes over it, so after a crash in between, the next holder reports it again. Only a
 * pause, and a gap of under a minute, pass over ticks without a report.
 */
export class TickAccount {
  readonly #schedule: Schedule;
  /** The latest tick of which this instance has warned. The records lag behind it during a run, or if one is refused. */
  #reported = 0;
  /** The decision that `giveUp` has reported last. It recurs if its record was not stored. */
  #givenUp: Decision | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** Reports the ticks that were lost before this hold of the lock. */
  beforeHold(situation: Situation): void {
    const { ticks, nowMs } = situation;
    // The clock was set back.
    if (this.#reported > nowMs) this.#reported = 0;
    const superseded = supersededTicks(situation);
    if (superseded === undefined) return;
    const gap = gapOf(situation);
    if (gap !== undefined)
      this.#report(
        'LOCKD_SCHEDULE_GAP',
        gap,
        `${causeOfGap(gap, situation)}. Only the latest tick can be made up: ${CHECK_WORK}`,
      );
    const unfinished = tickInProgress(ticks, nowMs);
    // A run that `close()` has interrupted has reported its own ticks, so the rest were lost behind another holder.
    if (unfinished?.state === 'interrupted') this.#report('LOCKD_SCHEDULE_GAP', superseded, `${HELD}: ${CHECK_WORK}`);
    else if (unfinished !== undefined)
      this.#report(
        'LOCKD_SCHEDULE_LONG_RUN',
        superseded,
        `its run of ${iso(unfinished.scheduledAt)} held the lock, and then ended without a result: ${CHECK_WORK}`,
      );
  }

  /** Reports that the previous run of the tick has crashed, because its own process could not. */
  beforeRun(situation: Situation): void {
    const unfinished = tickInProgress(situation.ticks, situation.nowMs);
    const [crash] = unfinished?.state === 'started' ? crashesOf(unfinished, situation) : [];
    if (unfinished === undefined || crash === undefined) return;
    const tick = iso(unfinished.scheduledAt);
    const place = crash.pid === undefined ? '' : ` (pid ${crash.pid} on ${crash.host})`;
    const predicate = `repeats its run of ${tick}, because the process${place} ended or lost the lock during that run. The work that was running then may run twice. After a deploy, check that your platform lets close() finish`;
    warnOfSchedule(this.#schedule, 'LOCKD_SCHEDULE_REPEATED', predicate, tick);
  }

  /** Reports the ticks that a run has displaced by `nowMs`, including one that was waiting for a resumed run to end. */
  duringRun(situation: Situation, { tick, attempt, startedAt }: StartedRun, nowMs: number): void {
    const { times, maxHoldMs } = this.#schedule;
    const last = times.latest(nowMs);
    const first = Math.max(times.next(tick), times.latest(situation.nowMs), firstOpenTick(situation));
    const lateSeconds = Math.floor((startedAt - tick) / 1000);
    const start = lateSeconds === 0 ? '' : `${attempt > 1 ? 'was restarted' : 'started'} ${lateSeconds} s late, and `;
    const advice =
      maxHoldMs === undefined
        ? '. A run that hangs stops the job on every instance: set `maxHold` to the longest time that a run may take'
        : '';
    this.#report(
      'LOCKD_SCHEDULE_LONG_RUN',
      { first, last },
      `its run of ${iso(tick)} ${start}was still in progress after ${Math.round((nowMs - startedAt) / 1000)} s: ${CHECK_WORK}${advice}`,
    );
  }

  /** The record of a pause passes over all open ticks up to `last`. Reports those that were lost before or after it. */
  afterPause(situation: Situation, { since, until }: PausedNote, last: number): void {
    const { times } = this.#schedule;
    const report = (range: TickRange, cause: string): void => {
      if (times.next(range.last) - range.first >= MINUTE_MS)
        this.#report('LOCKD_SCHEDULE_GAP', range, `${cause}: ${CHECK_WORK}`);
    };
    const first = firstOpenTick(situation);
    if (since !== undefined) {
      // The latest tick at the start of the pause belongs to the pause if it could still have run.
      const due = times.latest(since);
      const lost = isInTime(due, { ...situation, nowMs: since }) ? times.latest(due - 1) : due;
      report(
        { first, last: Math.min(last, lost) },
        'no instance was running or could get its lock before its pause began',
      );
    }
    report(
      { first: Math.max(first, times.next(until)), last },
      'its lock was still unavailable after the end of its pause, as after an outage',
    );
  }

  lostLock(tick: number, loss: LockLost | undefined): void {
    if (loss === undefined || loss.reason === 'client-closed') return;
    const predicate = `lost its lock during its run of ${iso(tick)}, because ${loss.message}. The tick may run again, even before this run has stopped`;
    warnOfSchedule(this.#schedule, 'LOCKD_LOST', predicate, iso(tick));
  }

  /** Reports that the lock was lost after the function had ended, but before its result was confirmed. */
  lostResult(tick: number, loss: LockLost): void {
    const predicate = `has finished its run of ${iso(tick)}, but the cluster has not confirmed the result, because ${loss.message}. The tick may run again: make the job safe to repeat`;
    warnOfSchedule(this.#schedule, 'LOCKD_RESULT_UNRECORDED', predicate, iso(tick));
  }

  /** Reports the latest tick if its records may have been lost with an earlier cluster. */
  checkCluster(situation: Situation): void {
    const { core, times } = this.#schedule;
    if (!mayHaveLostTick(situation, core.connector.link?.welcome ?? {})) return;
    const last = times.latest(situation.nowMs);
    this.#publish({ first: last, last }, 'new-cluster');
    const tick = iso(last);
    const predicate = `has no records, because the cluster was created after the tick ${tick}. An earlier cluster may have left that tick unfinished. It does not run now: check its result, and call runNow() if it is missing`;
    warnOfSchedule(this.#schedule, 'LOCKD_SCHEDULE_NEW_CLUSTER', predicate, tick);
  }

  /** Publishes a tick that is given up, and returns its report for `onError`, unless this instance has done so. */
  giveUp(decision: Exclude<Decision, { type: 'run' }>): Failure | undefined {
    const { name } = this.#schedule;
    const { type, scheduledAt: tick } = decision;
    if (this.#givenUp?.type === type && this.#givenUp.scheduledAt === tick) return undefined;
    this.#givenUp = decision;
    this.#publish({ first: tick, last: tick }, type);
    if (decision.type === 'missed') {
      const message = `no instance could start this tick within \`catchUp\`, so it does not run: to make it up, call runNow() or schedule the job with a longer \`catchUp\` before its next tick`;
      const error = new LockdError('LOCKD_WAIT_TIMEOUT', message, { retryable: false, outcome: 'not-applied' });
      return { error: ofLock(name, error), tick, what: 'was missed' };
    }
    const why = lockdCommand('why', `${this.#schedule.core.prefix}${name}`);
    const message = `${decision.crashCount} runs of this tick crashed or lost their lock, so it is not started again: check the logs of the hosts that ${why} names`;
    const error = new LockdError('LOCKD_LOST', message, { retryable: false, outcome: 'unknown' });
    return { error: ofLock(name, error), tick, what: 'has failed' };
  }

  #report(code: 'LOCKD_SCHEDULE_GAP' | 'LOCKD_SCHEDULE_LONG_RUN', range: TickRange, cause: string): void {
    const { last } = range;
    const first = range.first > this.#reported ? range.first : this.#schedule.times.next(this.#reported);
    if (first > last) return;
    this.#reported = last;
    this.#publish({ first, last }, code === 'LOCKD_SCHEDULE_GAP' ? 'gap' : 'long-run');
    const label = first === last ? iso(last) : `${iso(first)} to ${iso(last)}`;
    const verb = code === 'LOCKD_SCHEDULE_GAP' ? 'did not run' : 'skips';
    const predicate = `${verb} its ${first === last ? 'tick' : 'ticks from'} ${label}, because ${cause}`;
    warnOfSchedule(this.#schedule, code, predicate, label);
  }

  /** A subscriber may request the schedule's lock to make the work up, so it must not appear to hold that lock. */
  #publish({ first, last }: TickRange, cause: SkippedMessage['cause']): void {
    const { holding, name } = this.#schedule;
    holding.outsideOf(() => publishSkipped({ name, first: dateOf(first), last: dateOf(last), cause }));
  }
}

/** An instance has evidence only for the time since its own start. */
function causeOfGap({ first }: TickRange, { times, tickAtStart, nowMs, queuedAt = nowMs }: Situation): string {
  if (queuedAt < times.next(first)) return HELD;
  if (first <= tickAtStart) return 'no instance was running or could get its lock';
  return 'this instance was running, but could not get its lock, for example in an outage of the cluster or a pause of the process';
}
