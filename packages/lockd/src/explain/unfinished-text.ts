/** Words for what failed ticks have left undone. The CLI and the dashboard share them, so this must run in a browser. */
import { lockdCommand, printable } from '@lockd/client/portable';
import type { FailedItems } from '@lockd/client/schedule-format';
import { errorText, REPORTED_TO, relativeText, thrownText } from './schedule-text.ts';
import type { OpenTick, PendingRerun, UnfinishedState } from './unfinished-state.ts';

/** The form in which `--tick` is the same in every time zone. */
function tickText(tick: number): string {
  // oxlint-disable-next-line no-restricted-globals -- It only converts a time.
  return new Date(tick).toISOString();
}

export function rerunCommand(name: string, tick: number): string {
  return lockdCommand('schedules rerun', name, '--tick', tickText(tick));
}

/** Describes the error of failed items like `HttpError (code 402), not retried`. */
export function kindText({ name, code, isPermanent }: FailedItems): string {
  return `${errorText({ name, code })}${isPermanent ? ', which is not retried' : ''}`;
}

/** Lists IDs like `7030, 7031 and 8 more`. Empty if the failures have none. */
export function idsText({ ids, count }: Pick<FailedItems, 'ids' | 'count'>, limit: number = ids.length): string {
  const shown = ids
    .slice(0, limit)
    .map((id) => (id.includes(',') ? printable(JSON.stringify(id)) : printable(id, 'word')));
  return `${shown.join(', ')}${shown.length > 0 && count > shown.length ? ` and ${count - shown.length} more` : ''}`;
}

/** Returns a line for each kind of failure, like `charge: 1 failed with Error (code 402): 7033`. */
export function failureLines({ items, error }: OpenTick, idLimit?: number): string[] {
  const isNamed = error.name !== null || error.code !== null;
  if (items.length === 0)
    return [`the run ${isNamed ? thrownText(error) : 'crashed, or threw a value that has no name'}`];
  const lines = items.flatMap((kind) => {
    const ids = idsText(kind, idLimit);
    return kind.count === 0
      ? []
      : `${printable(kind.step, 'word')}: ${kind.count} failed with ${kindText(kind)}${ids && `: ${ids}`}`;
  });
  const incomplete = new Set(items.filter(({ isIncomplete }) => isIncomplete).map(({ step }) => step));
  return [
    ...lines,
    ...Array.from(incomplete, (step) => `${printable(step, 'word')}: its list was not read to its end`),
    // `each` rejects with an `AggregateError` of the errors above.
    ...(isNamed && error.name !== 'AggregateError' ? [`the run ${thrownText(error)}`] : []),
  ];
}

export function requestText(
  { scheduledAt, requestedAt, state }: PendingRerun,
  nowMs: number,
  timeText: (wallMs: number) => string,
): string {
  const progress =
    state === 'running' ? 'is running' : `waits for an instance to ${state === 'pending' ? 'start' : 'resume'} it`;
  return `A rerun of the tick due at ${timeText(scheduledAt)}, requested ${relativeText(Math.min(requestedAt, nowMs), nowMs)}, ${progress}.`;
}

/** Returns where to find what the cluster does not store about these ticks. */
export function unstoredNotes(ticks: readonly OpenTick[]): string[] {
  const isCut = ticks.some(({ items }) => items.some(({ ids, count }) => ids.length < count));
  return [
    ...(ticks.length > 0
      ? [`Error messages are not stored. The process that ran a tick has reported them ${REPORTED_TO}.`]
      : []),
    ...(isCut
      ? [
          'Only these IDs are stored, but a rerun covers all items. The error of each() has the other IDs, in its failures.',
        ]
      : []),
  ];
}

/** Returns the lines of `lockd why`. */
export function explainUnfinished(
  name: string,
  { ticks, requests }: UnfinishedState,
  nowMs: number,
  timeText: (wallMs: number) => string,
): string[] {
  return [
    ...ticks.flatMap((tick) => [
      `The tick due at ${timeText(tick.scheduledAt)} is unfinished. Until ${timeText(tick.until)}, ${rerunCommand(name, tick.scheduledAt)} runs ${tick.hasSteps ? 'the rest' : 'it again'}.`,
      ...failureLines(tick).map((line) => `  ${line}`),
    ]),
    ...unstoredNotes(ticks),
    ...requests.map((request) => requestText(request, nowMs, timeText)),
  ];
}
