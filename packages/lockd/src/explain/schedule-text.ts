/** Reports the runs of a schedule. The CLI and the dashboard share this wording, so it must run in a browser too. */
import { printable, type ScheduleRun } from '@lockd/client/protocol';
import { durationText, elapsedText, preciseDurationText } from '../support/duration-text.ts';
import type { ScheduleReport, TickReport } from './schedule-report.ts';

/** Formats a time like `in 5 min` or `3 h ago`. */
export function relativeText(time: number, nowMs: number): string {
  return time > nowMs ? `in ${durationText(time - nowMs)}` : `${elapsedText(time, nowMs)} ago`;
}

/** Describes a run like `succeeded in 40 ms` or `running for 2 h`. */
export function runText({ outcome, durationMs }: ScheduleRun): string {
  if (durationMs === null) return outcome;
  if (outcome === 'running') return durationMs === 0 ? outcome : `running for ${durationText(durationMs)}`;
  return `${outcome} ${outcome === 'succeeded' ? 'in' : 'after'} ${preciseDurationText(durationMs)}`;
}

/** Describes a process like `web-2 (pid 7)`. */
export function placeOf({ host, pid }: ScheduleRun | TickReport['runs'][number]): string {
  const place = typeof host === 'string' ? printable(host, 'word') : 'an unnamed host';
  return typeof pid === 'number' ? `${place} (pid ${pid})` : place;
}

/** Returns the latest ticks, followed by older failed ones. */
export function ticksToList({ ticks, failures }: ScheduleReport): TickReport[] {
  return [...ticks, ...failures.filter(({ scheduledAt }) => ticks.every((tick) => tick.scheduledAt !== scheduledAt))];
}

/** Describes where a tick ran, like `web-2 (pid 7), after an attempt on web-1 (pid 5)`. Empty if no run is recorded. */
export function placesOf({ runs }: TickReport): string {
  const [last = '', ...earlier] = runs.map(placeOf);
  if (earlier.length === 0) return last;
  return `${last}, after ${earlier.length === 1 ? 'an attempt' : 'attempts'} on ${earlier.toReversed().join(' and ')}`;
}

/** Returns sentences that say whether and where the latest tick took place, and whether any run has failed. */
export function explainSchedule(
  name: string,
  report: ScheduleReport,
  nowMs: number,
  timeText: (wallMs: number) => string,
): string[] {
  const {
    ticks,
    failures,
    failureCount,
    next,
    gaps: [gap],
  } = report;
  const when = (time: number): string => `${timeText(time)} (${relativeText(time, nowMs)})`;
  const told = (tick: TickReport): string => `due at ${when(tick.scheduledAt)}, ${outcomeText(tick)}`;
  const sentences = [`${printable(name, 'name')} is a schedule.`];
  const latest = ticks.find(({ outcome }) => outcome !== 'skipped');
  sentences.push(latest === undefined ? 'No run is recorded.' : `Its latest run, ${told(latest)}.`);
  if (ticks[0]?.outcome === 'skipped')
    sentences.push(
      `The ticks after it, up to ${when(ticks[0].scheduledAt)}, were skipped because it was still running.`,
    );
  sentences.push(...explainState(report, when));
  if (gap !== undefined) {
    const range = gap.first === gap.last ? 'tick due at' : `ticks from ${timeText(gap.first)} to`;
    sentences.push(`No instance ran the ${range} ${when(gap.last)}.`);
  }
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

function explainState(
  { state, ticks, next, failing, isForgotten }: ScheduleReport,
  when: (time: number) => string,
): string[] {
  if (isForgotten) return ['It was forgotten, so it is not listed until it next starts or runs.'];
  if (state === 'stuck')
    return ['It is stuck: a run has lasted over an hour, and blocks later ticks. Restart the holder, and set maxHold.'];
  if (state === 'overdue') {
    const isOpen = next === null || ticks[0]?.outcome === 'interrupted';
    return [
      `It is overdue.${isOpen ? '' : ` The tick due at ${when(next)} has not started.`} Check that an instance is running, still schedules this job with the same pattern, and reports no error. If the job was removed, use lockd schedules forget.`,
    ];
  }
  return failing === null
    ? []
    : [`It is listed as failed, because no run has succeeded since the tick due at ${when(failing)}.`];
}

function outcomeText(tick: TickReport): string {
  const on = tick.runs.length === 0 ? '' : ` on ${placesOf(tick)}`;
  switch (tick.outcome) {
    case 'running':
      return `is running${on}`;
    case 'failed':
      return `threw an error${on}. That process has reported the error to onError, or as a warning. Exceeding maxHold counts as an error`;
    case 'crashed':
      return `crashed or lost its lock too often${on === '' ? '' : `, last${on}`}. It is not repeated`;
    case 'missed':
      return 'was missed: no instance could start it within catchUp';
    case 'interrupted':
      return `was interrupted${on}. No instance has resumed it yet`;
    default:
      return `${tick.outcome}${tick.isManual ? ' with runNow()' : ''}${on}`;
  }
}
