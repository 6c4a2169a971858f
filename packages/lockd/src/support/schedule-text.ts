/** Reports the runs of a schedule. The CLI and the dashboard share this wording, so it must run in a browser too. */
import { isScheduleRecord, type NameInfo, printable, type TickInfo, tickKey, ticksOf } from '@lockd/client/protocol';
import { durationText, elapsedText } from './duration-text.ts';

/** Time after which a scheduled run that has not started is overdue. It allows for clock skew and a failover. */
const OVERDUE_MS = 60_000;

/**
 * The outcome of a tick, which is one scheduled run.
 * - `running`, `succeeded`, `failed` (the function threw), `skipped` (an earlier run was in progress).
 * - `interrupted`: the latest run ended without a result, and another instance may resume the tick.
 * - `crashed`: too many runs ended without a result, so the tick has failed.
 * - `missed`: no instance could start the tick within `catchUp`.
 * - `finished`: the tick has ended, but its start is not recorded, as for a `cronJob`.
 */
export type TickOutcome =
  | 'running'
  | 'succeeded'
  | 'failed'
  | 'crashed'
  | 'interrupted'
  | 'skipped'
  | 'missed'
  | 'finished';

export interface TickReport extends Omit<TickInfo, 'state'> {
  readonly outcome: TickOutcome;
}

/** The recent runs of a schedule. Times are milliseconds since the Unix epoch. */
export interface ScheduleReport {
  /** The latest scheduled runs, starting with the one that was recorded last. */
  readonly ticks: readonly TickReport[];
  /** The latest runs that have failed or crashed, which may be older than all of `ticks`. */
  readonly failures: readonly TickReport[];
  /** Number of failures among all records that the cluster keeps. Null if the node is too old to report it. */
  readonly failureCount: number | null;
  /** The time at which the next run is due. Null if it is unknown. */
  readonly next: number | null;
  /** Whether no process has started the run that was due at `next`, although the lock is free. */
  readonly isOverdue: boolean;
}

/** Returns undefined if the name has no records of a schedule. */
export function scheduleOf(info: NameInfo, nowMs: number): ScheduleReport | undefined {
  const { completions = [], completionCount = 0, holders } = info;
  if (!completions.some(isScheduleRecord)) return undefined;
  const isCut = completionCount > completions.length;
  const positionOf = ({ scheduledAt }: TickInfo): number => {
    const prefix = tickKey(scheduledAt, { type: 'finished' });
    return completions.findIndex(({ key }) => key.startsWith(prefix));
  };
  // Sort by the order of recording, not by time. Otherwise a run that a wrong clock has dated in the future would hide
  // later runs.
  const all = ticksOf(info).sort((a, b) => positionOf(a) - positionOf(b));
  // If the node has truncated the list of records, the record of the oldest run's start may be missing. Drop that run.
  const whole = all.filter((tick, at) => !isCut || at === 0 || at < all.length - 1 || tick.runs.length > 0);
  const latestRun = whole.find(({ runs }) => runs.length > 0);
  const [run] = latestRun?.runs ?? [];
  const isRunning = holders.some(({ identity }) => (identity?.pid ?? run?.pid) === (run?.pid ?? identity?.pid));
  const ticks = whole.map((tick) => reportOf(tick, isRunning && tick === latestRun));
  const failures =
    info.failureRecords === undefined
      ? ticks.filter(isFailure)
      : ticksOf({ completions: info.failureRecords }).map((tick) => reportOf(tick, false));
  const sinceRun = whole.slice(0, whole.indexOf(latestRun as TickInfo));
  const next =
    run?.next !== undefined && sinceRun.every(({ scheduledAt }) => scheduledAt < (run.next ?? 0)) ? run.next : null;
  return {
    ticks,
    failures,
    failureCount: info.failureCount ?? (isCut ? null : failures.length),
    next,
    isOverdue: next !== null && holders.length === 0 && nowMs - next > OVERDUE_MS,
  };
}

function reportOf({ state, ...tick }: TickInfo, isRunning: boolean): TickReport {
  if (state === 'started') return { ...tick, outcome: isRunning ? 'running' : 'interrupted' };
  return { ...tick, outcome: state === 'finished' && tick.runs.length > 0 ? 'succeeded' : state };
}

function isFailure({ outcome }: TickReport): boolean {
  return outcome === 'failed' || outcome === 'crashed';
}

/** Returns the latest scheduled runs, followed by older failed ones. */
export function ticksToList({ ticks, failures }: ScheduleReport): TickReport[] {
  return [...ticks, ...failures.filter(({ scheduledAt }) => ticks.every((tick) => tick.scheduledAt !== scheduledAt))];
}

/** Describes where a tick ran, like `web-2 (pid 7), after an attempt on web-1 (pid 5)`. Empty if no run is recorded. */
export function placesOf({ runs }: TickReport): string {
  const [last = '', ...earlier] = runs.map(({ host, pid }) => {
    const place = host === undefined ? 'an unnamed host' : printable(host, 'word');
    return pid === undefined ? place : `${place} (pid ${pid})`;
  });
  if (earlier.length === 0) return last;
  return `${last}, after ${earlier.length === 1 ? 'an attempt' : 'attempts'} on ${earlier.toReversed().join(' and ')}`;
}

/** Returns sentences that say whether and where the latest scheduled run took place, and whether any run has failed. */
export function explainSchedule(
  name: string,
  { ticks, failures, failureCount, next, isOverdue }: ScheduleReport,
  nowMs: number,
  timeText: (wallMs: number) => string,
): string[] {
  const when = (time: number): string =>
    `${timeText(time)} (${time > nowMs ? `in ${durationText(time - nowMs)}` : `${elapsedText(time, nowMs)} ago`})`;
  const told = (tick: TickReport): string => `due at ${when(tick.scheduledAt)}, ${outcomeText(tick)}`;
  const sentences = [`${printable(name, 'name')} is a schedule.`];
  if (next !== null && isOverdue)
    sentences.push(
      `The tick due at ${when(next)} has not started. Check that an instance is running, still schedules this job with the same pattern, and reports no error.`,
    );
  const latest = ticks.find(({ outcome }) => outcome !== 'skipped');
  if (latest !== undefined) sentences.push(`Its latest run, ${told(latest)}.`);
  if (ticks[0]?.outcome === 'skipped')
    sentences.push(
      `The ticks after it, up to ${when(ticks[0].scheduledAt)}, were skipped because it was still running.`,
    );
  if (next !== null && next > nowMs) sentences.push(`The next tick is due at ${when(next)}.`);
  const [failure] = failures;
  const failed =
    (failureCount ?? 0) > 1 ? `${failureCount} recorded ticks have` : `${failureCount || 'No'} recorded tick has`;
  // Mention the retention, because a frequent job may no longer have records of last night.
  if (failureCount !== null) sentences.push(`${failed} failed. Records last 100 intervals, at most 366 days.`);
  if (failure !== undefined && failure.scheduledAt !== latest?.scheduledAt)
    sentences.push(`The latest failure, ${told(failure)}.`);
  if (failureCount === null)
    sentences.push(
      `This node reports only the latest ${ticks.length} ticks. Earlier failures need lockd 0.4.0 or later on the node.`,
    );
  return sentences;
}

function outcomeText(tick: TickReport): string {
  const on = tick.runs.length === 0 ? '' : ` on ${placesOf(tick)}`;
  switch (tick.outcome) {
    case 'running':
      return `is running${on}`;
    case 'failed':
      return `threw an error${on}. That process has reported the error to onError, or as a warning`;
    case 'crashed':
      return `crashed or lost its lock too often${on === '' ? '' : `, last${on}`}. It is not repeated`;
    case 'missed':
      return 'was missed: no instance could start it within catchUp';
    case 'interrupted':
      return `was interrupted${on}. No instance has resumed it yet`;
    default:
      return `${tick.outcome}${on}`;
  }
}
