/** The list of schedules that a node derives from their records. Times are milliseconds since the Unix epoch. */
import { noteOf } from './schedule-notes.ts';
import { isScheduleRecord, tickRecordType } from './schedule-records.ts';

/** In order of precedence, which is also the order of a listing. */
export const SCHEDULE_STATES = ['stuck', 'overdue', 'failed', 'ok'] as const;

/**
 * The state of a schedule. The first that matches applies.
 * - `stuck`: a run without `maxHold` has lasted an hour, and a later tick is due.
 * - `overdue`: no regular run is in progress, and a tick has not ended a minute after it was due.
 * - `failed`: a tick failed, crashed or was missed, and none has succeeded since.
 * - `ok`: otherwise.
 */
export type ScheduleState = 'stuck' | 'overdue' | 'failed' | 'ok';

/**
 * The outcome of a tick.
 * - `running`, `succeeded`, `skipped` (an earlier run was in progress).
 * - `failed`: the function threw, or exceeded `maxHold`.
 * - `interrupted`: the latest run ended without a result, and another instance may resume the tick.
 * - `crashed`: too many runs ended without a result, so the tick has failed.
 * - `missed`: no instance started the tick in time.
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

/** A run of a schedule. Times are Unix milliseconds, and a field is null if it is unknown. */
export interface ScheduleRun {
  readonly scheduledAt: number;
  readonly outcome: TickOutcome;
  readonly host: string | null;
  readonly pid: number | null;
  /** Approximate time of the start. */
  readonly startedAt: number | null;
  /** How long the run took, or has lasted so far. */
  readonly durationMs: number | null;
}

/** One row of `listSchedules`. Times are Unix milliseconds. */
export interface ScheduleInfo {
  readonly name: string;
  readonly state: ScheduleState;
  /** The pattern and the time zone, such as `0 3 * * * UTC`. Null if only 0.4 has run the schedule. */
  readonly pattern: string | null;
  /** The latest tick that is recorded as a success, or null. */
  readonly lastSuccess: number | null;
  /** Null if no run is recorded. */
  readonly latestRun: ScheduleRun | null;
  /** The tick after the recorded ones, which is in the past if nothing has started it. Null if it is unknown. */
  readonly next: number | null;
  /** Up to 20 recorded ticks, latest first. Consecutive skipped or missed ticks may share one entry. */
  readonly ticks: readonly { readonly scheduledAt: number; readonly outcome: TickOutcome }[];
}

export const SCHEDULE_ORDERS = ['name', 'state'] as const;

/**
 * Makes `list` return schedules instead of locks. It is no request of its own, because a node closes the connection on
 * an unknown request. Nodes before 0.5.0 ignore it, and respond with an array.
 */
export interface ScheduleQuery {
  /** Replaces the `limit` of `list`. Set that to 0, so that an older node does not scan its locks. */
  readonly limit: number;
  /** `name` reads only as far as the page reaches. `state` reads and counts all schedules that match. */
  readonly order: (typeof SCHEDULE_ORDERS)[number];
  /** Text that the names must contain, in upper or lower case. */
  readonly contains?: string | null;
  /** Selects the schedules in this state. It does not affect `counts`. */
  readonly state?: ScheduleState | null;
}

export type ScheduleCounts = Readonly<Record<ScheduleState, number>>;

/** The result of a `list` with a {@link ScheduleQuery}. */
export interface SchedulePage {
  readonly schedules: readonly ScheduleInfo[];
  /** Whether the limit has left out schedules. */
  readonly isMore: boolean;
  /** Only for the order `state`. */
  readonly counts?: ScheduleCounts;
}

/** Sorts problems first. */
export function byState(a: Pick<ScheduleInfo, 'state'>, b: Pick<ScheduleInfo, 'state'>): number {
  return SCHEDULE_STATES.indexOf(a.state) - SCHEDULE_STATES.indexOf(b.state);
}

/** Whether this record shows that its lock is a schedule's. An operator's `forgotten` note does not. */
export function showsSchedule(record: { readonly key: string }): boolean {
  return isScheduleRecord(record) || (noteOf(record.key)?.type ?? 'forgotten') !== 'forgotten';
}

/** Returns the tick of the record with this key, or undefined if it is no record of a tick. */
export function tickTimeOf(key: string): number | undefined {
  // oxlint-disable-next-line no-restricted-globals -- `Date` only converts a time here.
  return tickRecordType(key) && Date.parse(key.slice(0, key.indexOf('Z') + 1));
}
