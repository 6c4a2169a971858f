import type { EndReason, HoldCause, HoldInfo, Owner, PastHold } from '@lockd/client/protocol';
import { keyedMark, metadataOf } from '../lock-table/apply/acquire.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { identityFrom } from '../lock-table/state/identity.ts';
import { FLAG, type LockRequest, modeName } from '../lock-table/state/lock-request.ts';
import type { Clock } from '../support/clock.ts';
import { type EntryTimes, LONG_MS } from '../support/entry-times.ts';
import type { Logger } from '../support/log.ts';
import type { HistoryStore } from './history-files.ts';
import { beganBy, type HistoryQuery, holdLine, type Records, type Span, search, spanLine } from './history-lines.ts';

/** The rate limit for each kind of hold, so that frequent kinds cannot displace rare ones. */
const LINES_PER_SECOND = 10;
const BURST_LINES = 2000;
/** Holds of this length share the rate limit of lost ones. */
const VERY_LONG_MS = 60_000;
/** If the rate limit drops holds of more names than this in one span, the span is a gap for all names. */
const MAX_EXCEPTIONS = 8;
const FLUSH_MS = 1000;
/** Length of a span with and without holds. After a crash, the unwritten span is a gap. */
const BUSY_SPAN_MS = 60_000;
const IDLE_SPAN_MS = 600_000;
/** Bounds the lines that wait for a slow disk, in UTF-16 code units. */
const MAX_PENDING_LENGTH = 8_388_608;
/** Metadata in one line: keys and values, in UTF-16 code units. */
const MAX_METADATA_LENGTH = 600;
const MAX_CURRENT_HOLDS = 20;
const MAX_WAITING_SEARCHES = 16;

type Kind = 'lost' | 'long' | 'contended';

/** One node's answer about a name. `current` is null if the node is not live. */
export interface NodeHistory extends Records {
  readonly current: readonly HoldInfo[] | null;
}

export interface HistoryDependencies {
  readonly clock: Clock;
  readonly log: Logger;
  readonly times: EntryTimes;
  readonly table: LockTable;
  /** Without a store, nothing is recorded. */
  readonly store: HistoryStore | undefined;
}

/** The period whose span has not been written yet. */
interface OpenSpan {
  readonly since: number;
  /** Up to this time, no hold can have ended unseen. */
  until: number;
  hasHolds: boolean;
  /** Names whose holds the rate limit has dropped, and the time of the last drop. */
  readonly except: Set<string>;
  droppedAt: number;
}

/** Records this node's history: holds that were long, kept others waiting or were lost. No turn waits for its writes. */
export class History {
  readonly #dependencies: HistoryDependencies;
  /** For each kind, the time at which its budget will be full again. */
  readonly #refilledAtMs: Record<Kind, number> = { lost: 0, long: 0, contended: 0 };
  #span: OpenSpan | undefined;
  #pending = '';
  #flushAtMs = 0;
  #writing: Promise<void> | undefined;
  #isFailing = false;
  #isDiskFull = false;
  #searching: Promise<unknown> = Promise.resolve();
  #searchCount = 0;

  constructor(dependencies: HistoryDependencies) {
    this.#dependencies = dependencies;
  }

  /** Records the hold if it is notable. Call this only while the node is live. */
  holdEnded(request: LockRequest, reason: EndReason | undefined, isUnclean: boolean): void {
    const isLong = request.grantIndex <= this.#dependencies.times.longIndex;
    if (!isLong && !isUnclean && request.isAlone) return;
    const parts = request.extra?.parts;
    if (parts === undefined) this.#consider(request, reason, isUnclean, isLong);
    else for (const part of parts) this.#consider(part, reason, isUnclean, isLong);
  }

  #consider(part: LockRequest, reason: EndReason | undefined, isUnclean: boolean, isLong: boolean): void {
    const { times, clock, store } = this.#dependencies;
    const queue = part.isAlone ? undefined : part.record.queue;
    // A stealing request is in front, but has not waited.
    const stealer = queue?.head !== undefined && (queue.head.flags & FLAG.steal) !== 0 ? queue.head : undefined;
    const waiter = stealer === undefined ? queue?.head : stealer.next;
    const isContended = waiter !== undefined && Math.abs(waiter.order) <= times.longIndex;
    if ((!isUnclean && !isLong && !isContended) || store === undefined) return;
    const until = clock.wallMs();
    const start = this.#startOf(part.grantIndex, until);
    const heldMs = until - start.since;
    const waitedMs = waiter === undefined ? 0 : until - this.#startOf(Math.abs(waiter.order), until).since;
    if (!isUnclean && heldMs <= LONG_MS && waitedMs <= LONG_MS) return;
    const kind = isUnclean || heldMs >= VERY_LONG_MS ? 'lost' : heldMs > LONG_MS ? 'long' : 'contended';
    if (!this.#spend(kind)) {
      this.#drop(part.name, until);
      return;
    }
    const { ending } = part.session;
    const cause = causeOf(part, reason, isUnclean);
    const hold: PastHold = {
      ...start,
      until,
      cause,
      waiters: (queue?.count ?? 0) - (stealer === undefined ? 0 : 1),
      waitedMs,
      ...(cause === 'stolen' && stealer !== undefined ? { takenBy: ownerOf(stealer) } : {}),
      ...(cause === 'session-ended' && ending !== undefined ? { ending: metadataOf(ending) } : {}),
      ...holderOf(part),
    };
    if (this.#span !== undefined) this.#span.hasHolds = true;
    this.#pending += holdLine(part.name, hold);
    if (this.#pending.length > MAX_PENDING_LENGTH) this.#lose();
  }

  /** Returns the wall-clock time of an entry. For one that was replayed, the times in the log give an upper bound. */
  #startOf(index: number, wallMs: number, nowMs?: number): Pick<HoldInfo, 'since' | 'isApproximate'> {
    const { times, table } = this.#dependencies;
    const since = Math.max(0, Math.round(wallMs - times.ageOf(index, nowMs)));
    if (times.isExact(index)) return { since };
    return { since: Math.min(since, table.timeOf(index) ?? since), isApproximate: true };
  }

  #spend(kind: Kind): boolean {
    const { nowMs } = this.#dependencies.times;
    const lineMs = 1000 / LINES_PER_SECOND;
    const refilledAtMs = Math.max(this.#refilledAtMs[kind], nowMs) + lineMs;
    if (refilledAtMs > nowMs + BURST_LINES * lineMs) return false;
    this.#refilledAtMs[kind] = refilledAtMs;
    return true;
  }

  #drop(name: string, wallMs: number): void {
    // The time before the first drop is complete.
    if (this.#span?.except.size === 0) this.#nextSpan(wallMs - 1);
    const span = this.#span;
    if (span === undefined) return;
    span.droppedAt = wallMs;
    if (span.except.size <= MAX_EXCEPTIONS) span.except.add(name);
  }

  /** Ends the span, because holds have ended that this node did not see when it happened. */
  interrupt(): void {
    const span = this.#closed();
    if (span !== undefined) this.#pending += spanLine(span);
    this.#span = undefined;
  }

  /** Call this at the end of each turn. The node has seen everything that happened more than `lagMs` ago, if it is live. */
  tick(nowMs: number, lagMs: number, isDiskFull: boolean): void {
    const { clock, times, store } = this.#dependencies;
    if (store === undefined) return;
    this.#isDiskFull = isDiskFull;
    if (times.isLive) this.#span ??= openSpan(clock.wallMs());
    if (nowMs < this.#flushAtMs) return;
    this.#flushAtMs = nowMs + FLUSH_MS;
    const span = this.#span;
    if (span !== undefined && times.isLive) {
      span.until = Math.max(span.until, clock.wallMs() - lagMs);
      const hasRecovered = span.except.size > 0 && span.until > span.droppedAt + FLUSH_MS;
      const isDue = span.until - span.since >= (span.hasHolds ? BUSY_SPAN_MS : IDLE_SPAN_MS);
      if (hasRecovered || isDue) this.#nextSpan(span.until);
    }
    void this.#flush();
  }

  #nextSpan(wallMs: number): void {
    const span = this.#span;
    if (span === undefined) return;
    span.until = Math.max(span.since, wallMs);
    this.interrupt();
    this.#span = openSpan(span.until);
    // A span may end a moment ago, so its latest drops belong to the next one too.
    if (span.droppedAt < span.until) return;
    this.#span.droppedAt = span.droppedAt;
    for (const name of span.except) this.#span.except.add(name);
  }

  /** Returns the open span as it would be written, or undefined if it covers nothing. */
  #closed(): Span | undefined {
    if (this.#span === undefined) return undefined;
    const { since, until, except } = this.#span;
    if (except.size > MAX_EXCEPTIONS) return undefined;
    return except.size === 0 ? { since, until } : { since, until, except: [...except] };
  }

  /** Gives up the unwritten lines. Later spans must not cover their time. */
  #lose(): void {
    this.#pending = '';
    this.#span = undefined;
  }

  /** Starts a write, unless one is in progress. Resolves when that has finished. Never rejects. */
  #flush(): Promise<void> | undefined {
    const { store, log } = this.#dependencies;
    // The rest of a nearly full disk is for the log.
    if (this.#isDiskFull && this.#pending !== '') this.#lose();
    if (this.#writing !== undefined || this.#pending === '') return this.#writing;
    const lines = this.#pending;
    this.#pending = '';
    const finish = (error?: unknown): void => {
      this.#writing = undefined;
      if (error !== undefined) this.#lose();
      if (error !== undefined && !this.#isFailing)
        log.warn('cannot write the lock history, so it will have a gap', { reason: (error as Error).message });
      this.#isFailing = error !== undefined;
    };
    this.#writing = store?.append(lines).then(() => finish(), finish);
    return this.#writing;
  }

  async #flushAll(): Promise<void> {
    await this.#writing;
    await this.#flush();
  }

  /** Writes the open span. Call this when no more entries will be applied. Never rejects. */
  stop(): Promise<void> {
    const { times, clock } = this.#dependencies;
    if (this.#span !== undefined && times.isLive) this.#span.until = clock.wallMs();
    this.interrupt();
    return this.#flushAll();
  }

  /** Resolves to this node's records, or to undefined if too many searches are waiting. Never rejects. */
  async read(query: HistoryQuery): Promise<NodeHistory | undefined> {
    if (this.#searchCount >= MAX_WAITING_SEARCHES) return undefined;
    this.#searchCount++;
    const found = this.#searching.then(() => this.#read(query)).catch(() => undefined);
    this.#searching = found;
    await found;
    this.#searchCount--;
    return found;
  }

  async #read(query: HistoryQuery): Promise<NodeHistory> {
    const { store, times, table, clock } = this.#dependencies;
    // Read the holders first. A hold that ends in between is then in both lists, instead of in neither.
    const [wallMs, nowMs] = [clock.wallMs(), clock.nowMs()];
    const holds = table
      .holdsOf(query.name, MAX_CURRENT_HOLDS)
      .map((hold) => ({ ...this.#startOf(hold.grantIndex, wallMs, nowMs), ...holderOf(hold) }));
    const current = times.isLive ? holds.filter((hold) => beganBy(hold, query.until, wallMs)) : null;
    if (store === undefined) return { current, holds: [], covered: [] };
    await this.#flushAll();
    const span = this.#closed();
    // The node that merges the answers has another clock, so a live span has no end.
    const open = span !== undefined && times.isLive ? { ...span, until: Number.MAX_SAFE_INTEGER } : span;
    return { current, ...(await search(store, query, open)) };
  }
}

function openSpan(wallMs: number): OpenSpan {
  return { since: wallMs, until: wallMs, hasHolds: false, except: new Set(), droppedAt: 0 };
}

function causeOf({ session }: LockRequest, reason: EndReason | undefined, isUnclean: boolean): HoldCause {
  if (reason !== 'session-ended') return (reason ?? 'released') as HoldCause;
  if (session.ending !== undefined) return 'session-ended';
  if (!isUnclean) return 'closed';
  return session.isReleasedOnDisconnect ? 'disconnected' : 'session-expired';
}

function holderOf(part: LockRequest): Omit<HoldInfo, 'since' | 'isApproximate'> {
  return { mode: modeName(part.mode), ...ownerOf(part), handle: part.handle, token: part.token };
}

function ownerOf(request: LockRequest): Owner {
  const { session, extra } = request;
  const identity = identityFrom(session.identity);
  let room = MAX_METADATA_LENGTH;
  const entries = Object.entries(metadataOf([...session.metadata, ...(extra?.metadata ?? [])])).filter(
    ([key, value]) => {
      if (key.length + value.length > room) return false;
      room -= key.length + value.length;
      return true;
    },
  );
  return {
    ...(identity === undefined ? {} : { identity }),
    ...(entries.length === 0 ? {} : { metadata: Object.fromEntries(entries) }),
    ...keyedMark(request),
    session: session.id,
  };
}
