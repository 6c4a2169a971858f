import type { DeadlineStarts, LeaseTable } from '../leases/lease-types.ts';
import { MINUTE_MS } from '../lock-table/state/completions.ts';
import { KEYED_HANDLE } from '../lock-table/state/keyed-lock.ts';
import type { DeadlineKind } from '../lock-table/state/sink.ts';
import { STEP_MS, UNCERTAIN_STEPS } from '../lock-table/state/steps.ts';
import { type Moment, type RecordedRequest, type ServingRecord, uncertaintyMs } from './serving-record.ts';

/**
 * Maximum number of sessions, and of requests, in a serving record. The deadlines of any others count from when the
 * previous node stopped serving.
 */
const MAX_LISTED = 1000;

/**
 * Maps the log's count of time steps, or of minutes, to machine time (see serving-record.ts). The lock table stamps
 * each deadline with the count at which it began.
 *
 * Two rules hold: count `n` is proposed no sooner than `timeOf(n)`, and a deadline with the stamp `n` began no later
 * than `startOf(n)`. Every leader follows these rules, so the table reads the counts correctly.
 */
export class LogTime {
  readonly #unitMs: number;
  /** Machine time of count 0. It is moved forward to skip time that must not be counted. */
  originMs: number;
  /** The value that the lock table's elapsed-time counter will have once all proposed increments are applied. */
  proposed: number;
  /**
   * Lower bound for the value of the elapsed-time counter that the lock table will store as the start of a deadline,
   * for log entries that are not applied yet.
   */
  lowestStamp: number;

  /**
   * `count` is the current value of the lock table's elapsed-time counter. `originMs`, the time of count 0, is adjusted
   * so that the time of `count` lies between `earliestMs` and `nowMs`.
   */
  constructor(unitMs: number, count: number, originMs: number, earliestMs: number, nowMs: number) {
    this.#unitMs = unitMs;
    this.originMs = Math.min(Math.max(originMs, earliestMs - count * unitMs), nowMs - count * unitMs);
    this.proposed = count;
    this.lowestStamp = count;
  }

  timeOf(count: number): number {
    return this.originMs + count * this.#unitMs;
  }

  startOf(stamp: number): number {
    return this.timeOf(stamp + UNCERTAIN_STEPS);
  }

  /** Number of steps or minutes that have elapsed at `timeMs` and are not proposed yet. */
  missingAt(timeMs: number): number {
    return Math.max(0, Math.floor((timeMs - this.originMs) / this.#unitMs) - this.proposed);
  }

  /**
   * Moves `originMs` (the time of count 0) forward if necessary, so that `startOf` is never too early for a deadline
   * that begins up to `untilMs`. The origin stays while the log's elapsed-time counter is up to date. `isIdle` means
   * that no deadline depends on the counter, so its next increment is postponed until `untilMs`.
   */
  extendTo(untilMs: number, isIdle: boolean): void {
    const coveredMs = isIdle ? this.timeOf(this.lowestStamp + 1) : this.startOf(this.lowestStamp);
    this.originMs += Math.max(0, untilMs - coveredMs);
  }
}

/**
 * The content of the serving record during one term: when each deadline began, in machine time.
 *
 * It relates three time scales. Suppose that step 0 of the log is at machine time 100 s, so that step 5 is at 110 s:
 *
 * 1. A lease is granted at 111 s. The lock table stores only its stamp, 5.
 * 2. The next host starts at machine time 130 s. `steps.startOf(5)` is 114 s, the latest time that the stamp allows.
 * 3. That host's monotonic clock is then at 1 s, so `startMs` returns -15 s, plus `uncertaintyMs`.
 *
 * The lease thus counts as at most 16 s old, and is really 19 s old.
 */
export class Timeline implements DeadlineStarts {
  readonly steps: LogTime;
  readonly minutes: LogTime;
  at: Moment;
  untilMs: number;
  readonly #table: LeaseTable;
  /**
   * Converts machine time (the clock that continues across restarts) to this process's monotonic time, by addition. The
   * result may be late but never early, so that nothing expires early.
   */
  readonly #offsetMs: number;
  readonly #heardMs = new Map<number, number>();
  /** Sessions in `#heardMs` that were renewed or attached since the serving record was last written. */
  readonly #newlyHeard = new Set<number>();
  readonly #requests = new Map<string, RecordedRequest>();

  /**
   * Continues the serving record `earlier`. If there is none, no downtime is counted. `nowMs` is the monotonic time,
   * read after the clocks of `at`.
   */
  constructor(earlier: ServingRecord | undefined, at: Moment, nowMs: number, table: LeaseTable) {
    // The serving record (see serving-record.ts) is not fsynced, so a reboot may have lost its latest updates, such as
    // renewals. Assume therefore that a deadline started no earlier than the boot, unless the log proves an earlier
    // start.
    const earliestMs = earlier === undefined ? at.timeMs : at.timeMs - at.uptimeMs;
    const { stepOriginMs = 0, minuteOriginMs = 0, untilMs = earliestMs, sessions = [], requests = [] } = earlier ?? {};
    this.steps = new LogTime(STEP_MS, table.steps ?? 0, stepOriginMs, earliestMs, at.timeMs);
    this.minutes = new LogTime(MINUTE_MS, table.minutes, minuteOriginMs, earliestMs, at.timeMs);
    this.at = at;
    this.untilMs = Math.max(untilMs, earliestMs);
    this.#table = table;
    this.#offsetMs = nowMs - at.timeMs + uncertaintyMs(at);
    for (const [session, heardMs] of sessions) this.#heardMs.set(session, Math.max(heardMs, earliestMs));
    for (const request of requests) {
      const [session, handle, generation] = request;
      this.#requests.set(requestKey(session, handle, generation), request);
    }
  }

  /** Whether a session was renewed or attached since the serving record was last written. */
  get hasUnsavedRenewals(): boolean {
    return this.#newlyHeard.size > 0;
  }

  /** Converts a deadline on the monotonic clock, computed from `startMs` or `lastHeardMs`, back to machine time. */
  machineTimeOf(dueMs: number): number {
    return dueMs - this.#offsetMs;
  }

  lastHeardMs(session: number): number {
    if (this.#newlyHeard.has(session)) return Number.POSITIVE_INFINITY;
    this.#list(session);
    return (this.#heardMs.get(session) ?? this.untilMs) + this.#offsetMs;
  }

  startMs(
    kind: DeadlineKind,
    session: number,
    handle: number,
    generation: number,
    lengthMs: number,
    since: number,
  ): number {
    if (kind === 'wait') return this.#requestedMs(session, handle, generation) + this.#offsetMs;
    const startMs = (kind === 'once' ? this.minutes : this.steps).startOf(since);
    if (kind !== 'lease' || !this.#table.mayHideExtend(session)) return startMs + this.#offsetMs;
    // An extend that is shorter than the remaining lease leaves no start time in the lock table. Its client still
    // relies on the grace period for clock drift, so the lease must not end sooner than one full grace period after the
    // last extend.
    return Math.max(startMs, this.#requestedMs(session, handle, generation) - lengthMs) + this.#offsetMs;
  }

  onHeard(session: number): void {
    this.#list(session);
    if (this.#heardMs.has(session)) this.#newlyHeard.add(session);
  }

  onUnstamped(session: number, handle: number, generation: number): void {
    if (this.#requests.size >= MAX_LISTED) return;
    const key = requestKey(session, handle, generation);
    if (!this.#requests.has(key)) this.#requests.set(key, [session, handle, generation, this.untilMs]);
  }

  /** Returns the current serving record, and drops the sessions and requests that have ended. */
  toRecord(term: number): Omit<ServingRecord, 'home'> {
    for (const session of this.#newlyHeard) this.#heardMs.set(session, this.untilMs);
    this.#newlyHeard.clear();
    for (const session of this.#heardMs.keys()) if (!this.#table.isAlive(session)) this.#heardMs.delete(session);
    for (const [key, [session, handle, generation]] of this.#requests) {
      const stands = (kind: DeadlineKind): boolean => this.#table.deadlineStands(kind, session, handle, '', generation);
      if (!stands('wait') && !(handle === KEYED_HANDLE && stands('lease'))) this.#requests.delete(key);
    }
    return {
      terms: [term],
      at: this.at,
      untilMs: this.untilMs,
      stepOriginMs: this.steps.originMs,
      minuteOriginMs: this.minutes.originMs,
      sessions: [...this.#heardMs],
      requests: [...this.#requests.values()],
    };
  }

  #requestedMs(session: number, handle: number, generation: number): number {
    const [, , , startMs = this.untilMs] = this.#requests.get(requestKey(session, handle, generation)) ?? [];
    return startMs;
  }

  #list(session: number): void {
    if (this.#heardMs.size < MAX_LISTED && !this.#heardMs.has(session)) this.#heardMs.set(session, this.untilMs);
  }
}

function requestKey(session: number, handle: number, generation: number): string {
  return `${session} ${handle} ${generation}`;
}
