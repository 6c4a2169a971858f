/**
 * The format in which `schedule` records its runs, as the keys of finished jobs under its lock. Each key begins with a
 * tick: the scheduled instant, as `toISOString()` writes it. Clients of different releases read each other's records,
 * so these forms never change.
 *
 * - `TICK started attempt=1 next=TICK pid=12 host=web-1`: a run began. `pid` and `host` are optional.
 * - `TICK interrupted attempt=1`: `close()` interrupted that run. A run that crashes or loses its lock leaves no
 *   record.
 * - `TICK advanced attempt=2`: that run has got past the items of `each` that were running at an earlier crash.
 * - `TICK failed`: the function threw, or an operator stopped the tick.
 * - `TICK crashed`: too many runs ended without a record.
 * - `TICK`: the tick has ended. It follows `failed` and `crashed` too.
 * - `TICK skipped next=TICK`: this tick, and those between it and the previous run, were due during that run.
 *   With `cause=pause` at the end, they were due during a pause.
 * - `TICK missed next=TICK`: the tick was too late to start, which has been reported. An instance with a longer
 *   `catchUp` may still run it.
 *
 * Data of format 3 can also have `skipped` and `missed` without `next`. `schedule-notes.ts` has the other records.
 */
// oxlint-disable no-restricted-globals -- `Date` only converts times here, and never reads the clock.
import type { NameInfo } from '../protocol/messages.ts';

/** One attempt to run a schedule's job for one tick. Times are milliseconds since the Unix epoch. */
export interface TickRun {
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The next scheduled time after this run's. Absent if the cron pattern has none. */
  readonly next?: number | undefined;
  /** The process that ran the job. Absent for a browser, and for a client with `identity: false`. */
  readonly pid?: number | undefined;
  readonly host?: string | undefined;
}

export type TickRecord =
  | ({ readonly type: 'started' } & TickRun)
  | { readonly type: 'interrupted' | 'advanced'; readonly attempt: number }
  | { readonly type: 'finished' | 'failed' | 'crashed' }
  | { readonly type: 'skipped' | 'missed'; readonly next?: number | undefined; readonly cause?: 'pause' };

/** The recorded state of one tick of a schedule. Times are milliseconds since the Unix epoch. */
export interface TickInfo {
  readonly scheduledAt: number;
  /**
   * `started` means that the latest run has recorded no end: it is running if the lock is held, and was otherwise
   * interrupted by a crash or the loss of its lock. `failed` and `crashed` are the two kinds of failure.
   */
  readonly state: Exclude<TickRecord['type'], 'advanced'>;
  /**
   * The attempts to run the job, newest first. Empty if the scheduled time was skipped or missed, and for a `cronJob`
   * whose key merely looks like a schedule's.
   */
  readonly runs: readonly (TickRun & {
    readonly startedAt: number | undefined;
    readonly isInterrupted: boolean;
    /** Set if the run has got past the items of `each` that were running at an earlier crash. */
    readonly hasAdvanced?: true;
  })[];
  /** The approximate time of the newest record for this scheduled time. */
  readonly recordedAt: number | undefined;
  /** The tick after this one, according to the newest record that names it. */
  readonly next?: number | undefined;
  /** Set if the tick was skipped because of a pause. */
  readonly cause?: 'pause';
}

const KEY =
  /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.000Z)(?: (started|interrupted|advanced|failed|crashed|skipped|missed)( .*)?)?$/s;
const RUN = /^(?: attempt=(\d+))?(?: next=(\S+))?(?: pid=(\d+))?(?: host=(.*))?/s;

/**
 * The most records that one tick writes: its start, a failure or interruption, its end, and a later run that it caused
 * to be skipped.
 */
export const RECORDS_PER_RUN = 4;

/** Returns the type of the schedule record with this job key, or undefined if the key is not in a schedule's format. */
export function tickRecordType(key: string): TickRecord['type'] | undefined {
  const match = KEY.exec(key);
  return match === null ? undefined : ((match[2] ?? 'finished') as TickRecord['type']);
}

/**
 * Whether only `schedule` can have written this job record. A plain timestamp key does not count, because a `cronJob`
 * can have one too.
 */
export function isScheduleRecord({ key }: { readonly key: string }): boolean {
  return (tickRecordType(key) ?? 'finished') !== 'finished';
}

/** Whether this record is the start of a tick's first attempt. */
export function isFreshStart({ key }: { readonly key: string }): boolean {
  const [, , type, fields = ''] = KEY.exec(key) ?? [];
  return type === 'started' && (RUN.exec(fields)?.[1] ?? '1') === '1';
}

/** Returns the job key under which a schedule stores this record. */
export function tickKey(scheduledAt: number, record: TickRecord): string {
  const tick = new Date(scheduledAt).toISOString();
  if (record.type === 'finished') return tick;
  const { attempt, next, pid, host, cause }: Partial<TickRun> & Pick<TickInfo, 'cause'> & Pick<TickRecord, 'type'> =
    record;
  const fields = Object.entries({ attempt, next: next && new Date(next).toISOString(), pid, host, cause });
  return [tick, record.type, ...fields.flatMap(([name, value]) => (value ? `${name}=${value}` : []))].join(' ');
}

/**
 * Parses a lock's job records into the states of its ticks, latest first. Keys that are not in a schedule's format are
 * ignored.
 */
export function ticksOf(info: Pick<NameInfo, 'completions' | 'completionCount'>): TickInfo[] {
  const { completions = [], completionCount = 0 } = info;
  const ticks = new Map<number, TickInfo>();
  for (const [position, { key, completedAt }] of completions.toReversed().entries()) {
    const [, tick = '', suffix = 'finished', fields = ''] = KEY.exec(key) ?? [];
    const type = suffix as TickRecord['type'];
    const scheduledAt = Date.parse(tick);
    // Skip the oldest record of a truncated list if it says `finished`: the record of that run's failure may have been
    // cut off.
    const isUnclear = position === 0 && type === 'finished' && completionCount > completions.length;
    if (Number.isNaN(scheduledAt) || isUnclear) continue;
    const [, attempt = '1', nextText = '', pid, host] = RUN.exec(fields) ?? [];
    const next = Date.parse(nextText) || undefined;
    const before = ticks.get(scheduledAt);
    const marked = (mark: Partial<TickInfo['runs'][number]>): TickInfo['runs'] =>
      before?.runs.map((run) => (run.attempt === Number(attempt) ? { ...run, ...mark } : run)) ?? [];
    if (type === 'advanced') {
      if (before !== undefined) ticks.set(scheduledAt, { ...before, runs: marked({ hasAdvanced: true }) });
      continue;
    }
    let { state, runs }: Pick<TickInfo, 'state' | 'runs'> = before ?? { state: type, runs: [] };
    if (type === 'started') {
      const run = { attempt: Number(attempt), next, pid: Number(pid) || undefined, host };
      runs = [{ ...run, startedAt: completedAt, isInterrupted: false }, ...runs];
    }
    if (type === 'interrupted') runs = marked({ isInterrupted: true });
    if (type !== 'finished' || (state !== 'failed' && state !== 'crashed')) state = type;
    const cause = type === 'skipped' && fields.includes(' cause=pause') && ({ cause: 'pause' } as const);
    ticks.set(scheduledAt, { scheduledAt, state, runs, recordedAt: completedAt, next: next ?? before?.next, ...cause });
  }
  return [...ticks.values()].sort((a, b) => b.scheduledAt - a.scheduledAt);
}

/** The clocks of the instances may differ by this much. */
export const MAX_SKEW_MS = 60_000;

/**
 * Returns the ticks that decide what runs next. Future and missed ones do not count: otherwise one instance with a
 * wrong clock or a shorter `catchUp` could keep all the others from running the job.
 */
export function decisiveTicks(ticks: readonly TickInfo[], nowMs: number): TickInfo[] {
  return ticks.filter(({ scheduledAt, state }) => scheduledAt <= nowMs + MAX_SKEW_MS && state !== 'missed');
}

/** Returns the tick that is running, or that the next holder of the lock resumes. */
export function tickInProgress(ticks: readonly TickInfo[], nowMs: number): TickInfo | undefined {
  const [newest] = decisiveTicks(ticks, nowMs);
  return newest?.state === 'started' || newest?.state === 'interrupted' ? newest : undefined;
}

/** Returns the tick of the record with this key, or undefined if it is no record of a tick. */
export function tickTimeOf(key: string): number | undefined {
  // oxlint-disable-next-line no-restricted-globals -- `Date` only converts a time here.
  return tickRecordType(key) && Date.parse(key.slice(0, key.indexOf('Z') + 1));
}
