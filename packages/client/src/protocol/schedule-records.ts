/**
 * The records that `schedule` keeps as completions of its lock. Each key begins with a tick: the scheduled instant, as
 * `toISOString()` writes it. Clients of different releases read each other's records, so these forms never change.
 *
 * - `TICK started attempt=1 next=TICK pid=12 host=web-1`: a run began. `pid` and `host` are optional.
 * - `TICK interrupted attempt=1`: `close()` interrupted that run. A run that crashes or loses its lock leaves no record.
 * - `TICK failed`: the function threw. `TICK crashed`: too many runs ended without a record.
 * - `TICK`: the tick has ended. It follows `failed` and `crashed` too.
 * - `TICK skipped`: this tick, and those between it and the previous run, were due during that run.
 * - `TICK missed`: the tick was too late to start, which has been reported. An instance with a longer `catchUp` may still run it.
 */
// oxlint-disable no-restricted-globals -- `Date` only converts times here, and never reads the clock.
import type { NameInfo } from './messages.ts';

/** One run of a tick. Times are milliseconds since the Unix epoch. */
export interface TickRun {
  /** Counts from 1. */
  readonly attempt: number;
  /** The tick that follows this one. Absent if the pattern has no more. */
  readonly next?: number | undefined;
  /** Absent for a browser, and for a client with `identity: false`. */
  readonly pid?: number | undefined;
  readonly host?: string | undefined;
}

export type TickRecord =
  | ({ readonly type: 'started' } & TickRun)
  | { readonly type: 'interrupted'; readonly attempt: number }
  | { readonly type: 'finished' | 'failed' | 'crashed' | 'skipped' | 'missed' };

/** What the records show of one tick. Times are milliseconds since the Unix epoch. */
export interface TickInfo {
  readonly scheduledAt: number;
  /**
   * `started` means that the latest run has recorded no end: it is running if the lock is held, and was otherwise
   * interrupted by a crash or the loss of its lock. `failed` and `crashed` are the two kinds of failure.
   */
  readonly state: TickRecord['type'];
  /** Newest first. Empty for a skipped or missed tick, and for a `cronJob` whose key has the form of a tick. */
  readonly runs: readonly (TickRun & { readonly startedAt: number | undefined; readonly isInterrupted: boolean })[];
  /** Approximate time of the tick's newest record. */
  readonly recordedAt: number | undefined;
}

const KEY = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.000Z)(?: (started|interrupted|failed|crashed|skipped|missed)( .*)?)?$/s;
const RUN = /^ attempt=(\d+)(?: next=(\S+))?(?: pid=(\d+))?(?: host=(.*))?/s;

/** Most records that one run writes while it holds the lock: its start, a failure or interruption, the tick's end, and a skipped tick. */
export const RECORDS_PER_RUN = 4;

/** Returns the type of the record with this key, or undefined if the key has another form. */
export function tickRecordType(key: string): TickRecord['type'] | undefined {
  const match = KEY.exec(key);
  return match === null ? undefined : ((match[2] ?? 'finished') as TickRecord['type']);
}

/** Whether a schedule has written this record. A `cronJob` can have the key of a finished tick too. */
export function isScheduleRecord({ key }: { readonly key: string }): boolean {
  return (tickRecordType(key) ?? 'finished') !== 'finished';
}

/** Returns the key of a record. */
export function tickKey(scheduledAt: number, record: TickRecord): string {
  const tick = new Date(scheduledAt).toISOString();
  if (record.type === 'finished') return tick;
  const { attempt, next, pid, host }: Partial<TickRun> = 'attempt' in record ? record : {};
  const fields = Object.entries({ attempt, next: next && new Date(next).toISOString(), pid, host });
  return [tick, record.type, ...fields.flatMap(([name, value]) => (value ? `${name}=${value}` : []))].join(' ');
}

/** Returns the ticks that the completions of a name show, latest first. Keys of other forms are ignored. */
export function ticksOf(info: Pick<NameInfo, 'completions' | 'completionCount'>): TickInfo[] {
  const { completions = [], completionCount = 0 } = info;
  const ticks = new Map<number, TickInfo>();
  for (const [position, { key, completedAt }] of completions.toReversed().entries()) {
    const [, tick = '', suffix = 'finished', fields = ''] = KEY.exec(key) ?? [];
    const type = suffix as TickRecord['type'];
    const scheduledAt = Date.parse(tick);
    // If the list is cut off here, the tick's failure may be the first record that is missing.
    const isUnclear = position === 0 && type === 'finished' && completionCount > completions.length;
    if (Number.isNaN(scheduledAt) || isUnclear) continue;
    const [, attempt = '1', next, pid, host] = RUN.exec(fields) ?? [];
    let { state, runs }: Pick<TickInfo, 'state' | 'runs'> = ticks.get(scheduledAt) ?? { state: type, runs: [] };
    if (type === 'started') {
      const run = {
        attempt: Number(attempt),
        next: Date.parse(next ?? '') || undefined,
        pid: Number(pid) || undefined,
      };
      runs = [{ ...run, host, startedAt: completedAt, isInterrupted: false }, ...runs];
    }
    if (type === 'interrupted')
      runs = runs.map((run) => (run.attempt === Number(attempt) ? { ...run, isInterrupted: true } : run));
    if (type !== 'finished' || (state !== 'failed' && state !== 'crashed')) state = type;
    ticks.set(scheduledAt, { scheduledAt, state, runs, recordedAt: completedAt });
  }
  return [...ticks.values()].sort((a, b) => b.scheduledAt - a.scheduledAt);
}
