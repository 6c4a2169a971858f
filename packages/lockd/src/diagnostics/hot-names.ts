import type { StandbyRow, TopFigure, TopOrder, TopReport, TopRow } from '@lockd/client/protocol';
import { MODE } from '../lock-table/commands/definitions.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { type LockRequest, partsOf } from '../lock-table/state/lock-request.ts';
import { isItem } from '../lock-table/state/marks.ts';
import type { WaitQueue } from '../lock-table/state/name-record.ts';
import type { PollCounts } from '../peers/health-report.ts';
import type { Clock } from '../support/clock.ts';
import type { EntryTimes } from '../support/entry-times.ts';

/** The statistics cover the current interval and the five before it. */
const INTERVAL_MS = 10_000;
const INTERVALS = 6;
/**
 * When a `Tally` (per-lock statistics) is trimmed, it keeps this many top lock names for each of its statistics.
 * It is trimmed when it has twice as many names as it would keep.
 */
const KEPT_PER_SUM = 64;
/**
 * In each interval, this many events of each kind are counted exactly. After that, the sampling rate halves every
 * `SAMPLES_PER_RATE` samples.
 */
const EXACT_EVENTS = 4096;
const SAMPLES_PER_RATE = 1024;
/** Maximum number of wait queues that one report visits, the oldest first. */
const MAX_QUEUES = 100_000;
/**
 * A `lockd top` report counts this many wait queues exactly, whatever their length. Further queues need a minimum
 * length to be counted exactly, and that minimum doubles every `QUEUES_PER_LENGTH` queues.
 */
const EXACT_QUEUES = 4000;
const QUEUES_PER_LENGTH = 500;
/**
 * Sampling rate for short wait queues in `lockd top`. One queue out of this many is added to the total of its name
 * prefix, and is multiplied by this number to represent the skipped queues.
 */
const SHORT_QUEUE_WEIGHT = 61;
/** Maximum number of standbys that a report skips at each end of a queue, to find the age of the other waiters. */
const STANDBYS_PASSED = 16;
/** Number of name hashes that `RecentNames` keeps. Must be a power of two. */
const RECENT_NAMES = 16_384;
/** Polls bypass the log, so a node sends its peers the counts of this many names and prefixes, at most this often. */
const SHARED_POLLS = 32;
const SHARE_INTERVAL_MS = 1000;
/**
 * A caller that polls waits outside the queue, so the order by wait time counts each poll as this long. By default,
 * Redlock reads twice every 200 ms.
 */
const POLL_WAIT_MS = 100;

interface Sums {
  waitMs: number;
  grants: number;
  busy: number;
  polls: number;
}

const SUMS = ['waitMs', 'grants', 'busy', 'polls'] as const;
const NO_SUMS: Readonly<Sums> = { waitMs: 0, grants: 0, busy: 0, polls: 0 };

type SummedRow = TopRow & Pick<Sums, 'polls'>;

const delayOf = ({ waitMs, polls }: SummedRow): number => waitMs + polls * POLL_WAIT_MS;

const ORDERS: Readonly<Record<TopOrder, (a: SummedRow, b: SummedRow) => number>> = {
  wait: (a, b) => delayOf(b) - delayOf(a) || b.waiting - a.waiting || b.busy - a.busy || b.grants - a.grants,
  grants: (a, b) => b.grants - a.grants || b.waitMs - a.waitMs || b.busy - a.busy,
};

/**
 * Returns the part of a name that related locks share, such as `app:order:` of `app:order:17:line`. It ends with the
 * last `:` or `/` before a later segment that has a digit. Names without these characters are cut at `.`, `_` or `-`.
 */
export function prefixOf(name: string): string | undefined {
  return /^[^:/]*[:/](?:[^:/\d]*[:/])*|^[^._-]+[._-]/.exec(name)?.[0];
}

/** Remembers the hashes of about the last 16,000 lock names, which is far more names than a `Tally` keeps. */
class RecentNames {
  readonly #hashes = new Int32Array(RECENT_NAMES);

  /** Adds the name, and returns whether it was known. */
  add(name: string): boolean {
    // FNV-1a.
    let hash = 0x811c_9dc5 | 0;
    for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x0100_0193);
    const slot = (hash ^ (hash >>> 16)) & (RECENT_NAMES - 1);
    const isKnown = this.#hashes[slot] === hash;
    this.#hashes[slot] = hash;
    return isKnown;
  }
}

interface TalliedSums extends Sums {
  /** Whether the lock name had already been seen before it was added to these statistics. */
  readonly recurs: boolean;
  /** Whether the sums may be too low, because earlier events of this lock name may have been evicted. */
  readonly isPartial: boolean;
}

/**
 * Keeps sums for a bounded number of lock names. When it is full, it evicts the names with the smallest sums. Among
 * equal sums, it first evicts the names that were seen only once.
 */
class Tally {
  sums = new Map<string, TalliedSums>();
  isTrimmed = false;
  readonly #recent: RecentNames;

  constructor(recent: RecentNames) {
    this.#recent = recent;
  }

  /**
   * Adds a weighted sample to a sum. A name's first sample is not weighted, because a name that occurs only once would
   * otherwise look busy.
   */
  add(name: string, sum: keyof Sums, amount: number, weight: number): void {
    let sums = this.sums.get(name);
    if (sums === undefined) {
      if (this.sums.size >= 2 * SUMS.length * KEPT_PER_SUM) this.#trim();
      sums = { waitMs: 0, grants: 0, busy: 0, polls: 0, recurs: this.#recent.add(name), isPartial: this.isTrimmed };
      this.sums.set(name, sums);
    }
    sums[sum] += sums[sum] > 0 ? weight * amount : amount;
  }

  #trim(): void {
    const all = [...this.sums];
    const largest = (sum: keyof Sums): [string, TalliedSums][] =>
      all
        .filter(([, sums]) => sums[sum] > 0)
        .sort(([, a], [, b]) => b[sum] - a[sum] || Number(b.recurs) - Number(a.recurs))
        .slice(0, KEPT_PER_SUM);
    this.sums = new Map(SUMS.flatMap(largest));
    this.isTrimmed = true;
  }
}

/** Samples events at a decreasing rate, so that the cost of counting grows only with the logarithm of the load. */
class Sampler {
  #weight = 1;
  #samplesLeft = EXACT_EVENTS;
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  get isSampling(): boolean {
    return this.#weight > 1;
  }

  /**
   * Returns the number of events that this event represents as a sample, or 0 to skip it. An event with several lock
   * names uses up one sample for each name.
   */
  next(nameCount: number): number {
    const weight = this.#weight;
    if (weight > 1) {
      // Sample pseudo-randomly. A fixed stride would always select the same names of a regular workload.
      this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) & 0x3fff_ffff;
      if (this.#state * weight > 0x3fff_ffff) return 0;
    }
    this.#samplesLeft -= nameCount;
    if (this.#samplesLeft <= 0) [this.#weight, this.#samplesLeft] = [2 * weight, SAMPLES_PER_RATE];
    return weight;
  }
}

class Interval {
  readonly number: number;
  readonly names: Tally;
  readonly prefixes: Tally;
  readonly grants: Sampler;
  readonly waits: Sampler;
  readonly busy: Sampler;
  hasPolls = false;

  constructor(number: number, recent: RecentNames) {
    this.number = number;
    this.names = new Tally(recent);
    this.prefixes = new Tally(recent);
    this.grants = new Sampler(number);
    this.waits = new Sampler(number + 1);
    this.busy = new Sampler(number + 2);
  }

  /** Whether the sums for this name or prefix are exact, which means that no event was sampled or evicted. */
  isExact(tally: 'names' | 'prefixes', name: string): boolean {
    if (this.grants.isSampling || this.waits.isSampling || this.busy.isSampling) return false;
    return !(this[tally].sums.get(name)?.isPartial ?? this[tally].isTrimmed);
  }

  add(name: string, sum: keyof Sums, amount: number, weight: number): void {
    this.names.add(name, sum, amount, weight);
    const prefix = prefixOf(name);
    if (prefix !== undefined) this.prefixes.add(prefix, sum, amount, weight);
  }
}

function nameCountOf({ extra }: LockRequest): number {
  return extra?.parts?.length ?? 1;
}

/**
 * Returns the first waiter from one end of a queue, skipping standbys. Returns undefined if there is none within
 * `STANDBYS_PASSED` places.
 */
function endOf(queue: WaitQueue, end: 'head' | 'tail'): LockRequest | undefined {
  let waiter = queue[end];
  for (let passed = 0; waiter?.isStandby === true && passed < STANDBYS_PASSED; passed++)
    waiter = end === 'head' ? waiter.next : waiter.prev;
  return waiter?.isStandby === false ? waiter : undefined;
}

/** Counts the grants, waits and refusals of the last minute by name and by prefix, in bounded memory. */
export class HotNames {
  readonly #clock: Clock;
  readonly #times: EntryTimes;
  readonly #table: LockTable;
  readonly #startedMs: number;
  readonly #recent = new RecentNames();
  #current = new Interval(0, this.#recent);
  #intervals: readonly Interval[] = [this.#current];
  readonly #peerPolls: () => readonly PollCounts[];
  #shared: { readonly atMs: number; readonly counts: PollCounts } | undefined;

  constructor(clock: Clock, times: EntryTimes, table: LockTable, peerPolls: () => readonly PollCounts[]) {
    this.#peerPolls = peerPolls;
    this.#clock = clock;
    this.#times = times;
    this.#table = table;
    this.#startedMs = clock.nowMs();
  }

  /** Starts a new interval if one is due. Call this before entries are applied. */
  advance(nowMs: number): void {
    const number = Math.floor((nowMs - this.#startedMs) / INTERVAL_MS);
    if (number === this.#current.number) return;
    this.#current = new Interval(number, this.#recent);
    this.#intervals = [...this.#intervals.filter((each) => each.number > number - INTERVALS), this.#current];
  }

  granted(request: LockRequest): void {
    const weight = this.#current.grants.next(nameCountOf(request));
    if (weight > 0) for (const { name } of partsOf(request)) this.#current.add(name, 'grants', 1, weight);
  }

  waited(request: LockRequest): void {
    if (request.isStandby) return;
    const index = Math.abs(request.order);
    // Short waits are sampled. A long wait is always counted, because it can outweigh thousands of short ones.
    const weight = index <= this.#times.longIndex ? 1 : this.#current.waits.next(nameCountOf(request));
    if (weight === 0 || request.mode === MODE.latch) return;
    const waitMs = Math.min(this.#times.ageOf(index), INTERVALS * INTERVAL_MS);
    for (const { name } of partsOf(request)) this.#current.add(name, 'waitMs', waitMs, weight);
  }

  foundBusy(name: string): void {
    const weight = this.#current.busy.next(1);
    // The members of a spread race for its free items, and the losers need none.
    if (weight > 0 && !isItem(this.#table.holdsOf(name, 1)[0])) this.#current.add(name, 'busy', 1, weight);
  }

  polled(name: string): void {
    this.advance(this.#clock.nowMs());
    this.#current.hasPolls = true;
    const weight = this.#current.busy.next(1);
    if (weight > 0) this.#current.add(name, 'polls', 1, weight);
  }

  /** Returns the polls of a name at all members. */
  pollCount(name: string): number {
    this.advance(this.#clock.nowMs());
    let count = 0;
    for (const { names } of this.#intervals) count += names.sums.get(name)?.polls ?? 0;
    for (const { names } of this.#peerPolls()) count += names.find(([each]) => each === name)?.[1] ?? 0;
    return count;
  }

  /** Returns what was polled most at this node, or undefined if nothing was. */
  ownPolls(): PollCounts | undefined {
    const nowMs = this.#clock.nowMs();
    this.advance(nowMs);
    if (!this.#intervals.some(({ hasPolls }) => hasPolls)) return undefined;
    const most = (tally: keyof PollCounts): [string, number][] => {
      const counts = new Map<string, number>();
      for (const interval of this.#intervals)
        for (const [name, { polls }] of interval[tally].sums)
          if (polls > 0) counts.set(name, (counts.get(name) ?? 0) + polls);
      return [...counts].sort(([, a], [, b]) => b - a).slice(0, SHARED_POLLS);
    };
    if (this.#shared === undefined || nowMs - this.#shared.atMs >= SHARE_INTERVAL_MS)
      this.#shared = { atMs: nowMs, counts: { names: most('names'), prefixes: most('prefixes') } };
    return this.#shared.counts;
  }

  /**
   * Returns the report for `lockd top`, for the locks under `prefix`. Each of its three lists has at most `limit` rows.
   */
  report(prefix: string, order: TopOrder, limit: number, isVisible?: (name: string) => boolean): TopReport {
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    this.advance(nowMs);
    const windowMs = nowMs - this.#startedMs - Math.max(0, this.#current.number - INTERVALS + 1) * INTERVAL_MS;
    const [names, prefixes] = [new Map<string, SummedRow>(), new Map<string, SummedRow>()];
    const add = (rows: Map<string, SummedRow>, name: string | undefined, sums: Sums, waiting = 0): void => {
      // A prefix is visible only if all names under it are.
      if (name?.startsWith(prefix) !== true || isVisible?.(name) === false) return;
      const row = rows.get(name);
      rows.set(name, {
        name,
        waitMs: (row?.waitMs ?? 0) + Math.round(sums.waitMs),
        grants: (row?.grants ?? 0) + sums.grants,
        busy: (row?.busy ?? 0) + sums.busy + sums.polls,
        waiting: (row?.waiting ?? 0) + waiting,
        polls: (row?.polls ?? 0) + sums.polls,
      });
    };
    for (const interval of this.#intervals) {
      for (const [name, sums] of interval.names.sums) add(names, name, sums);
      for (const [name, sums] of interval.prefixes.sums) add(prefixes, name, sums);
    }
    for (const peer of this.#peerPolls()) {
      for (const [name, polls] of peer.names) add(names, name, { ...NO_SUMS, polls });
      for (const [name, polls] of peer.prefixes) add(prefixes, name, { ...NO_SUMS, polls });
    }
    const waitedMs = (waiter: LockRequest | undefined): number =>
      waiter === undefined ? windowMs : Math.min(this.#times.ageOf(Math.abs(waiter.order), nowMs), windowMs);
    const averaged = { names: new Set<string>(), prefixes: new Set<string | undefined>() };
    let standbys: StandbyRow[] = [];
    const mostStandbys = (): StandbyRow[] => standbys.sort((a, b) => b.waiting - a.waiting).slice(0, limit);
    let [visited, shortCount, minLength, queuesLeft, minStandbys] = [0, 0, 1, EXACT_QUEUES, 1];
    for (const { name, queue } of this.#table.contended()) {
      if (++visited > MAX_QUEUES) break;
      if (queue === undefined || !name.startsWith(prefix) || queue.head?.mode === MODE.latch) continue;
      const { standbyCount } = queue;
      if (
        standbyCount >= minStandbys &&
        isVisible?.(name) !== false &&
        standbys.push({ name, waiting: standbyCount }) > 2 * limit
      ) {
        standbys = mostStandbys();
        minStandbys = (standbys.at(-1)?.waiting ?? Number.POSITIVE_INFINITY) + 1;
      }
      const length = queue.count - standbyCount;
      if (length <= 0) continue;
      const isShort = length < minLength;
      if (isShort && ++shortCount % SHORT_QUEUE_WEIGHT !== 0) continue;
      if (!isShort && --queuesLeft === 0) [minLength, queuesLeft] = [2 * minLength, QUEUES_PER_LENGTH];
      const count = isShort ? SHORT_QUEUE_WEIGHT * length : length;
      // Estimate the total wait from the oldest and the newest waiter, so that a long queue costs no more than a short
      // one.
      const [oldest, newest] = [endOf(queue, 'head'), endOf(queue, 'tail')];
      const waitMs = (count * (waitedMs(oldest ?? newest) + waitedMs(newest ?? oldest))) / 2;
      const [sums, ownPrefix] = [{ ...NO_SUMS, waitMs }, prefixOf(name)];
      if (!isShort) add(names, name, sums, count);
      add(prefixes, ownPrefix, sums, count);
      if (length <= 2 && oldest !== undefined && newest !== undefined) continue;
      averaged.names.add(name);
      averaged.prefixes.add(ownPrefix);
    }
    const areQueuesSkipped = shortCount > 0 || visited > MAX_QUEUES;
    const first = (rows: Map<string, SummedRow>, tally: 'names' | 'prefixes'): TopRow[] =>
      [...rows.values()]
        .sort(ORDERS[order])
        .slice(0, limit)
        .map(({ polls, ...row }) => {
          const isCounted = this.#intervals.every((interval) => interval.isExact(tally, row.name));
          const estimates: TopFigure[] = [];
          if (!isCounted || areQueuesSkipped || averaged[tally].has(row.name)) estimates.push('waitMs');
          if (areQueuesSkipped) estimates.push('waiting');
          if (!isCounted) estimates.push('grants', 'busy');
          // Concurrent attempts share one read, and Redlock reads twice for each attempt.
          else if (polls > 0) estimates.push('busy');
          return estimates.length === 0 ? row : { ...row, estimates };
        });
    const withHolder = <Row extends StandbyRow>(row: Row): Row => {
      const holder = this.#table.firstHolder(row.name, wallMs);
      return holder === undefined ? row : { ...row, holder };
    };
    return {
      windowMs: Math.round(windowMs),
      isStale: !this.#times.isLive,
      names: first(names, 'names').map(withHolder),
      prefixes: first(prefixes, 'prefixes'),
      standbys: mostStandbys().map(withHolder),
    };
  }
}
