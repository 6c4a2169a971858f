import {
  LIMITS,
  SCHEDULE_STATES,
  type ScheduleCounts,
  type ScheduleInfo,
  type SchedulePage,
  type ScheduleQuery,
  type ScheduleState,
} from '@lockd/client/protocol';
import { pauseOf } from '@lockd/client/schedule-format';
import {
  historyOf,
  type Occupants,
  type Progress,
  rowOf,
  scheduleOf,
  stateOf,
  TICKS_LISTED,
} from '../explain/schedule-report.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { ScheduleTotals } from '../metrics/schedule-metrics.ts';
import type { Clock } from '../support/clock.ts';
import type { ListQuery } from './lock-search.ts';
import { UnfinishedTicks } from './unfinished-ticks.ts';
import type { UnreachedSessions } from './unreached-sessions.ts';

/** The work between two yields, of which a grant may wait for a few. Visiting a name costs 1. */
const SLICE_COST = 500;
const RECORD_COST = 8;
/** Records that are read for a row, and if those are not enough. Records last up to about 100 ticks. */
const RECORDS_READ = 3 * TICKS_LISTED + 6;
const RECORDS_SEARCHED = 512;
const NONE: ScheduleCounts = { stuck: 0, overdue: 0, failed: 0, ok: 0 };
const FREE: Occupants = { holders: [] };

type Scope = Pick<ListQuery, 'prefix' | 'after' | 'isVisible'>;
type Sliced<Result> = Generator<void, Result, void>;

interface Work {
  cost: number;
}

/**
 * Lists and counts the schedules of the lock table. It works only when asked. Its generators yield after each slice,
 * and the table may change or be replaced meanwhile.
 */
export class ScheduleListing {
  readonly #table: LockTable;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #unreached: Pick<UnreachedSessions, 'has'>;
  readonly #unfinished: UnfinishedTicks;
  /** By a name's list of records. Every change of that list changes its newest record or its length. */
  readonly #cache = new WeakMap<object, { generation: number; count: number; progress: Progress | undefined }>();

  constructor(table: LockTable, clock: Pick<Clock, 'wallMs'>, unreached: Pick<UnreachedSessions, 'has'>) {
    this.#table = table;
    this.#clock = clock;
    this.#unreached = unreached;
    this.#unfinished = new UnfinishedTicks(table);
  }

  /** Counts all schedules, the paused ones among them, and their unfinished ticks. */
  *count(): Sliced<ScheduleTotals> {
    const scope = { prefix: '', after: undefined, isVisible: undefined };
    const [all, paused, work] = [{ ...NONE }, { ...NONE }, { cost: 0 }];
    const unfinishedTicks = { batch: 0, other: 0 };
    for (const name of this.#names(scope)) {
      if (isSliceOver(work)) yield;
      const state = this.#stateOf(name, work);
      if (state === undefined) continue;
      all[state]++;
      const nowMs = this.#clock.wallMs();
      if (pauseOf(this.#occupantsOf(name, nowMs), nowMs) !== undefined) paused[state]++;
      for (const { hasSteps } of this.#unfinishedOf(name, work)) unfinishedTicks[hasSteps ? 'batch' : 'other']++;
    }
    return { all, paused, unfinishedTicks };
  }

  *page(scope: Scope, query: ScheduleQuery): Sliced<SchedulePage> {
    const limit = Math.min(query.limit, LIMITS.maxRowsPerReport);
    const text = query.contains?.toLowerCase() ?? '';
    const isByName = query.order === 'name';
    const work = { cost: 0 };
    const counts = { ...NONE };
    const groups = SCHEDULE_STATES.map((): string[] => []);
    let found = 0;
    for (const name of this.#names(scope)) {
      if (isSliceOver(work)) yield;
      if (scope.isVisible?.(name) === false || (text !== '' && !name.toLowerCase().includes(text))) continue;
      const state = this.#stateOf(name, work);
      if (state === undefined) continue;
      counts[state]++;
      if (state !== (query.state ?? state)) continue;
      const group = groups[isByName ? 0 : SCHEDULE_STATES.indexOf(state)] as string[];
      if (group.length < limit) group.push(name);
      if (++found > limit && isByName) break;
    }
    const schedules: ScheduleInfo[] = [];
    for (const name of groups.flat().slice(0, limit)) {
      if (isSliceOver(work)) yield;
      const row = this.#rowOf(name, work, RECORDS_READ);
      if (row !== undefined) schedules.push(row);
    }
    return { schedules, isMore: found > limit, ...(!isByName && { counts }) };
  }

  *#names({ prefix, after = '' }: Scope): Generator<string, void, void> {
    // Appending U+0000 gives the smallest string after a name.
    let names = this.#table.scheduleNames(after < prefix ? prefix : `${after}\0`);
    for (; names.length > 0; names = this.#table.scheduleNames(`${names.at(-1)}\0`))
      for (const name of names) {
        if (!name.startsWith(prefix)) return;
        yield name;
      }
  }

  /** Uses the records of `inspect`, so that `lockd why` agrees. Undefined if the schedule is not listed. */
  #stateOf(name: string, work: Work): ScheduleState | undefined {
    const list = this.#table.completionList(name);
    if (list === undefined) return undefined;
    const {
      count,
      newest: { generation },
    } = list;
    const nowMs = this.#clock.wallMs();
    let cached = this.#cache.get(list);
    if (cached?.generation !== generation || cached.count !== count) {
      const completions = this.#table.latestCompletions(name, nowMs);
      work.cost += RECORD_COST * completions.length;
      cached = { generation, count, progress: historyOf({ completions, completionCount: count })?.progress };
      this.#cache.set(list, cached);
    }
    if (cached.progress?.isForgotten !== false) return undefined;
    const occupants = this.#occupantsOf(name, nowMs);
    if (occupants !== FREE) work.cost += RECORD_COST;
    return stateOf(cached.progress, occupants, nowMs);
  }

  #occupantsOf(name: string, nowMs: number): Occupants {
    const holder = this.#table.firstHolder(name, nowMs);
    if (holder !== undefined) {
      const isDisconnected = this.#table.isDetached(holder.session) || this.#unreached.has(holder.session);
      return { holders: [{ ...holder, isDisconnected }] };
    }
    const reservation = this.#table.firstReservation(name);
    return reservation === undefined ? FREE : { holders: [], reservations: [reservation] };
  }

  #rowOf(name: string, work: Work, records: number): ScheduleInfo | undefined {
    const state = this.#stateOf(name, work);
    const nowMs = this.#clock.wallMs();
    const completions = this.#table.latestCompletions(name, nowMs, records);
    const completionCount = this.#table.completionList(name)?.count ?? 0;
    work.cost += RECORD_COST * completions.length;
    const report = scheduleOf({ completions, completionCount, ...this.#occupantsOf(name, nowMs) }, nowMs);
    if (state === undefined) return undefined;
    const hasSuccess = report?.ticks.some(({ outcome }) => outcome === 'succeeded') === true;
    if (!hasSuccess && records < Math.min(completionCount, RECORDS_SEARCHED))
      return this.#rowOf(name, work, RECORDS_SEARCHED);
    const unfinished = this.#unfinishedOf(name, work).map(({ scheduledAt }) => scheduledAt);
    return report && { ...rowOf(name, { ...report, state }, nowMs), unfinished };
  }

  #unfinishedOf(name: string, work: Work): ReturnType<UnfinishedTicks['of']> {
    return this.#unfinished.of(name, this.#clock.wallMs(), () => void (work.cost += RECORD_COST));
  }
}

function isSliceOver(work: Work): boolean {
  if (++work.cost < SLICE_COST) return false;
  work.cost = 0;
  return true;
}
