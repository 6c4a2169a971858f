/**
 * Requests to run a tick again. Those for all schedules under one prefix are the records of one lock, the *board*, so
 * that a client needs one watch. A schedule's `exists` note tells where its board is. Only requesters write there.
 * The keys are JSON arrays, to which later releases may append.
 *
 * - On `PREFIXlockd:rerun-requests`: `[NAME, TICK, ID, TIME, isForced]`. NAME lacks the prefix.
 * - In the latch `NAME/lockd:rerun/ID`, for each change: `[STATE, TIME, CRASHES, RUN, ERROR_NAME, ERROR_CODE]`.
 */

import type { NameInfo } from '../protocol/messages.ts';
import { boardNameOf } from '../protocol/stored-names.ts';
import { RETIRED_KEEP_MS } from './schedule-notes.ts';
import { errorOf, fieldsOf, isTime, type StoredError } from './unfinished-ticks.ts';

/** A request that nobody has worked on for this long never runs. */
export const RERUN_PATIENCE_MS = 3_600_000;

const OPEN = ['pending', 'running', 'interrupted'] as const;
const ENDS = ['succeeded', 'failed', 'crashed', 'expired'] as const;

export interface RerunRequest {
  /** Without the prefix of the board. */
  readonly name: string;
  readonly tick: number;
  readonly id: number;
  /** When it was made. */
  readonly at: number;
  readonly isForced: boolean;
}

export interface RerunProgress {
  readonly state: (typeof OPEN | typeof ENDS)[number];
  /** When that was last true. */
  readonly at: number;
  readonly crashCount: number;
  readonly error?: StoredError | undefined;
}

/** `nameLength` is that of the schedule's `exists` note, and `schedule` its name with any prefix. */
export function boardOf(schedule: string, nameLength: number): { readonly board: string; readonly name: string } {
  const at = Math.max(0, schedule.length - nameLength);
  return { board: boardNameOf(schedule.slice(0, at)), name: schedule.slice(at) };
}

export function requestKey({ name, tick, id, at, isForced }: RerunRequest): string {
  return JSON.stringify([name, tick, id, at, isForced]);
}

/** Oldest first. They include those that have ended since the last request. */
export function requestsOf({
  completions = [],
}: Pick<NameInfo, 'completions'>): (RerunRequest & { readonly key: string })[] {
  return completions.toReversed().flatMap(({ key, restMs }) => {
    const [name, tick, id, at, isForced] = fieldsOf(key);
    const isValid = typeof name === 'string' && isTime(tick) && typeof id === 'number' && isTime(at);
    return isValid && restMs > RETIRED_KEEP_MS ? { key, name, tick, id, at, isForced: isForced === true } : [];
  });
}

/** `run` is the fencing token of the writer, which keeps equal changes apart. */
export function progressKey({ state, at, crashCount, error }: RerunProgress, run: number): string {
  return JSON.stringify([state, at, crashCount, run, ...(error ? [error.name, error.code] : [])]);
}

/**
 * `keys` are those of the request's latch, newest first. A request that has not changed for `RERUN_PATIENCE_MS` before
 * `nowMs` has expired, even if nobody has written that.
 */
export function progressOf(request: RerunRequest, keys: readonly string[], nowMs: number): RerunProgress {
  const changes = keys.flatMap((key): RerunProgress[] => {
    const [given, at, crashCount, , name, code] = fieldsOf(key);
    const state = [...OPEN, ...ENDS].find((each) => each === given);
    if (state === undefined || !isTime(at)) return [];
    return [{ state, at, crashCount: Number(crashCount), ...(state === 'failed' && { error: errorOf(name, code) }) }];
  });
  const latest = changes.findLast(hasEnded) ?? changes[0] ?? { state: 'pending', at: request.at, crashCount: 0 };
  return hasEnded(latest) || nowMs - latest.at <= RERUN_PATIENCE_MS ? latest : { ...latest, state: 'expired' };
}

export function hasEnded({ state }: Pick<RerunProgress, 'state'>): boolean {
  return ENDS.some((each) => each === state);
}
