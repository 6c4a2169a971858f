/** Words for what failed ticks have left undone. The CLI and the dashboard share them, so this must run in a browser. */
import { lockdCommand, printable } from '@lockd/client/portable';
import type { FailedItems } from '@lockd/client/schedule-format';
import { errorText, relativeText } from './schedule-text.ts';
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
export function idsText({ ids, count }: FailedItems, limit: number = ids.length): string {
  const shown = ids
    .slice(0, limit)
    .map((id) => (id.includes(',') ? printable(JSON.stringify(id)) : printable(id, 'word')));
  return `${shown.join(', ')}${shown.length > 0 && count > shown.length ? ` and ${count - shown.length} more` : ''}`;
}

/** Returns a line for each kind of failure, like `charge: 1 failed with Error (code 402): 7033`. */
export function failureLines({ items, error }: OpenTick, idLimit?: number): string[] {
  if (items.length === 0)
    return [
      error.name === null && error.code === null
        ? 'no failed item is recorded'
        : `no item failed, but the run: ${errorText(error)}`,
    ];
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

export function olderText(older: readonly number[]): string {
  return `${older.length} earlier ${older.length === 1 ? 'tick is' : 'ticks are'} unfinished too: lockd schedules --json lists all.`;
}

/** Returns the lines of `lockd why`. */
export function explainUnfinished(
  name: string,
  { ticks, older, requests }: UnfinishedState,
  nowMs: number,
  timeText: (wallMs: number) => string,
): string[] {
  return [
    ...ticks.flatMap((tick) => [
      `The tick due at ${timeText(tick.scheduledAt)} is unfinished. Until ${timeText(tick.until)}, ${rerunCommand(name, tick.scheduledAt)} runs ${tick.hasSteps ? 'the rest' : 'it again'}.`,
      ...failureLines(tick).map((line) => `  ${line}`),
    ]),
    ...(older.length > 0 ? [olderText(older)] : []),
    ...requests.map((request) => requestText(request, nowMs, timeText)),
  ];
}
