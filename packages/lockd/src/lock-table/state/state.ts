import type { ErrorCode, ErrorDetail } from '@lockd/client/protocol';
import { type LevelRules, rulesAt } from '../commands/level-rules.ts';
import { FIRST_LEVEL } from '../commands/levels.ts';
import { DONE } from './answers.ts';
import { EndedNonces } from './ended-nonces.ts';
import { BYTES, type Footprint, keyedLockBytes, rateBytes, reservationBytes, sessionBytes } from './footprint.ts';
import { valueIn } from './identity.ts';
import { EndedKeys, type KeyedLock } from './keyed-lock.ts';
import { LifeIndex } from './life-index.ts';
import type { TableLimits } from './limits.ts';
import { LockRequest, partsOf } from './lock-request.ts';
import { NameMap } from './name-map.ts';
import type { NameRecord, SharingState } from './name-record.ts';
import type { RecordTally } from './record-tally.ts';
import {
  completionRecord,
  endedKeyRecord,
  limitRecord,
  nonceRecord,
  requestRecord,
  type StateRecord,
  sessionRecords,
} from './records.ts';
import type { Usage } from './request-map.ts';
import type { Session } from './session.ts';
import { ShardedMap } from './sharded-map.ts';
import type { ChangeListener, TableSink } from './sink.ts';
import { SortedNames } from './sorted-names.ts';
import { TimeNotes } from './time-notes.ts';

/** The record of a completed `once` job, or of a latch. It is kept for `keepMs`. */
export interface Completion {
  readonly key: string;
  readonly keepMs: number;
  /**
   * Index of the log entry that wrote this record. An expiry that was proposed for an earlier record with the same key
   * is ignored.
   */
  readonly generation: number;
  /** The log's count of elapsed minutes (`TableState.minutes`) when this record was written. */
  readonly minute: number;
  /** Keys that a latch has counted. */
  readonly keys: Set<string> | undefined;
  stamp: number;
  /** Links in the list of the job completion records of the same lock. Latches are in no list. */
  older: Completion | undefined;
  newer: Completion | undefined;
}

/** The job completion records of one lock, as a linked list. Only reads use it. */
export interface CompletionList {
  newest: Completion;
  count: number;
  /** The part of `count` that only a schedule can have written. */
  scheduleCount: number;
  /** Those records and any `forgotten` note, oldest first. They expire within about 100 ticks, so they are few. */
  ofSchedule: Completion[] | undefined;
  /** Of the records whose key is only a time, the one with the latest time. Undefined once that one is removed. */
  lastEnd: Completion | undefined;
  /** The records of a scheduled job's failed runs, oldest first. Undefined until a run has failed. */
  failures: Completion[] | undefined;
}

/**
 * Deferred work: recheck the queues in which a session waits, because the session has disconnected, reconnected or
 * begun to end.
 */
export interface Revisit {
  readonly type: 'revisit';
  readonly session: Session;
  after: number;
  upTo: number;
}

/** Work that exceeded the budget of its log entry. `continueWork` commands run the items in order. */
export type WorkItem =
  /** Clears away the requests of an ended session. */
  | { readonly type: 'clear'; readonly session: Session; readonly isClean: boolean }
  | Revisit
  /** Grants more from the queue of this name. */
  | { readonly type: 'pump'; readonly record: NameRecord }
  /** Answers the requests that wait for the completed job `key`. From cluster level 3 on. */
  | { readonly type: 'answer'; readonly key: string };

/**
 * A snapshot or state hash that is in progress while the table keeps changing. It needs a copy of each record before
 * that record changes.
 */
export interface CopyOnWrite {
  /**
   * The snapshot's id. A record whose `stamp` equals it needs no copy: it was read or copied already, or is newer than
   * the snapshot.
   */
  readonly id: number;
  /** Whether the snapshot in progress has yet to read the nonce of a session that ended at the log index `endedAt`. */
  wantsNonce(endedAt: number): boolean;
  save(record: StateRecord): void;
}

const noop = (): void => {};

/** Ignores all events, for callers that want only the state. */
export const SILENT_SINK: TableSink = {
  sessionOpened: noop,
  openRefused: noop,
  sessionAttached: noop,
  attachRefused: noop,
  sessionDetached: noop,
  sessionHeard: noop,
  sessionEnded: noop,
  answered: noop,
  refused: noop,
  granted: noop,
  waiting: noop,
  ended: noop,
  wanted: noop,
  keyedAnswered: noop,
  keyedExtended: noop,
  deadlineStarted: noop,
  deadlineEnded: noop,
  workLeft: noop,
};

/**
 * The whole state of the table, and the entry that is being applied. Two tables that applied the same entries have the
 * same content, even if one was restored from a snapshot. Before you change a record, call its `touch` method: a
 * running snapshot may need the old content.
 */
export class TableState {
  readonly limits: TableLimits;
  /** Includes ended sessions until their last request is cleared away. */
  readonly sessions: ShardedMap<number, Session> = new ShardedMap();
  /** Live sessions only. */
  readonly byNonce: ShardedMap<string, Session> = new ShardedMap();
  readonly byLife: LifeIndex = new LifeIndex();
  readonly endedNonces: EndedNonces;
  /** By id. */
  readonly keyedLocks: ShardedMap<number, KeyedLock> = new ShardedMap();
  /** Keyed locks by key hash. Locks of the Redis adapter have no key, and are not included. */
  readonly byKey: ShardedMap<string, KeyedLock> = new ShardedMap();
  readonly endedKeys: EndedKeys;
  /**
   * Every lock in use, by name. The value is its `NameRecord`, or just the request if that is the only one. `recordOf`
   * hides the difference.
   */
  readonly names: NameMap<NameRecord | LockRequest> = new NameMap();
  /** Held and released grants whose `minHold` or `lockDelay` is still running, by grant number. */
  readonly reserved: ShardedMap<number, LockRequest> = new ShardedMap();
  /** Holds that their owner has released while re-entries still share them. */
  readonly orphans: Set<LockRequest> = new Set();
  /** The names that have waiters. For display only: its order differs between replicas. */
  readonly contended: Set<NameRecord> = new Set();
  /** Waiting requests that can be part of a deadlock, because their callers hold other locks. */
  readonly deadlockCandidates: Set<LockRequest> = new Set();
  /** Waiting `once` jobs, by the key of their completion record, in order of arrival. */
  readonly onceWaiters: Map<string, Set<LockRequest>> = new Map();
  /** Waiters by the name of their latch. For display only. */
  readonly latchWaiters: Map<string, Set<LockRequest>> = new Map();
  readonly completions: ShardedMap<string, Completion> = new ShardedMap();
  readonly completionsByName: ShardedMap<string, CompletionList> = new ShardedMap();
  /** The names that have records of a schedule. For display only. */
  readonly scheduleNames: SortedNames = new SortedNames();
  readonly work: WorkQueue = new WorkQueue();
  /**
   * Sessions that have reconnected, but whose waiters have not all been rechecked. While this set is not empty, queues
   * are searched from the front, because `WaitQueue.candidate` may point past such a waiter.
   */
  readonly returning: Set<Session> = new Set();
  /**
   * Number of times that a reconnected session was added to `returning` on this replica. Wait queues compare it to
   * detect that they must be searched from the front again.
   */
  returnCount = 0;
  readonly footprint: Footprint = { bytes: 0, answerBytes: 0, rateBytes: 0, reservedRecords: 0 };
  /** Estimated heap bytes of job completion records and latches. */
  recordBytes = 0;
  /** Counts of job completion records per credential. Undefined unless the node has an access file. */
  recordTally: RecordTally | undefined = undefined;
  /** Resource usage by credential name, for quotas. It is derived state, and never affects `apply`. */
  readonly usages: Map<string, { readonly sessions: Usage; readonly keyed: Usage }> = new Map();
  /** Number of grants made so far. It also provides each grant's unique number. */
  grantCount = 0;
  /**
   * Elapsed minutes that leaders have recorded while job completion records existed. They tell the next leader the
   * minimum age of each record.
   */
  minutes = 0;
  /** Steps of STEP_MS that leaders have counted while a lease or a reservation was running. From cluster level 2 on. */
  steps = 0;
  /**
   * The value of `steps` at which the `minHold` of every re-entry has passed. It tells the leader how long to record
   * elapsed time, and is not replicated.
   */
  innerMinHoldEndStep = 0;
  /** Wall-clock timestamps of log indexes, for display. From cluster level 2 on. */
  times: TimeNotes = new TimeNotes();
  /** Longest session TTL ever granted. It decides how long a recovery pauses. From cluster level 3 on. */
  longestTtlMs = 0;
  /** Longest lease that any keyed lock has had. Like `longestTtlMs`, it determines how long a recovery pauses. */
  longestKeyedLeaseMs = 0;
  /** Numbers of live sessions, of granted requests and of waiting requests. */
  liveSessionCount = 0;
  heldCount = 0;
  waitingCount = 0;

  /** Statistics of this replica only: repeated or late operations, ignored expiries, and unreadable entries. */
  staleOperations = 0;
  refusedEnds = 0;
  unreadableCommands = 0;

  #level: number = FIRST_LEVEL;
  /** The rules that apply at `level`. Only the setter of `level` assigns it. */
  rules: LevelRules = rulesAt(FIRST_LEVEL);

  /** Index and term of the last entry applied, or of the one being applied. */
  index = 0;
  term = 0;
  sink: TableSink = SILENT_SINK;
  changeListener: ChangeListener | undefined = undefined;
  /** Remaining work budget: how many more requests the current log entry may grant or end. Further work is deferred. */
  budget = 0;
  /**
   * How many more steps the current log entry may spend on queue overtaking (see overtaking.ts). From cluster level 3
   * on.
   */
  overtakingBudget = 0;
  /** Locks whose wait queues must be processed before the current log entry is finished. */
  readonly due: NameRecord[] = [];

  /** The snapshot or state hash that is in progress, if any. `snapshotCount` is the number that were started so far. */
  copyOnWrite: CopyOnWrite | undefined = undefined;
  snapshotCount = 0;

  constructor(limits: TableLimits) {
    this.limits = limits;
    this.endedNonces = new EndedNonces(limits.maxEndedNonces);
    this.endedKeys = new EndedKeys(limits.maxEndedNonces);
  }

  /** Cluster level. It decides what commands mean: see levels.ts. */
  get level(): number {
    return this.#level;
  }

  set level(level: number) {
    this.#level = level;
    this.rules = rulesAt(level);
  }

  /**
   * Returns the holders and waiters of a name, or undefined if it has none. Makes the record if one request has held
   * the name alone until now.
   */
  recordOf(name: string): NameRecord | undefined {
    const found = this.names.get(name);
    if (!(found instanceof LockRequest)) return found;
    this.names.replace(found.record);
    return found.record;
  }

  /**
   * Copy-on-write marker for a new record. It excludes the record from a snapshot in progress, which shows an earlier
   * state.
   */
  get freshStamp(): number {
    return this.copyOnWrite === undefined ? 0 : this.copyOnWrite.id;
  }

  /** Estimated heap bytes of this state: see footprint.ts. */
  get estimatedBytes(): number {
    return (
      this.footprint.bytes +
      this.recordBytes +
      this.names.nameBytes +
      this.names.size * BYTES.name +
      (this.heldCount + this.waitingCount + this.orphans.size) * BYTES.request +
      this.waitingCount * BYTES.wait +
      this.reserved.size * BYTES.reservation
    );
  }

  /** Adds a reservation to the footprint, or with -1 subtracts it. */
  countReservation(reservation: LockRequest, sign: 1 | -1): void {
    this.footprint.bytes += sign * reservationBytes(reservation);
    this.footprint.rateBytes += sign * rateBytes(reservation);
  }

  addSession(session: Session): void {
    this.sessions.set(session.id, session);
    this.byLife.add(session);
    this.footprint.bytes += sessionBytes(session);
    this.charge(session);
  }

  /**
   * Counts the locks of a session or keyed lock toward the credential in its identity. Call this whenever the identity
   * is set.
   */
  charge({ id, identity, requests }: Session): void {
    const credential = valueIn(identity, 'credential');
    if (credential !== undefined && !this.usages.has(credential))
      this.usages.set(credential, { sessions: { names: 0, records: 0 }, keyed: { names: 0, records: 0 } });
    const usage = credential === undefined ? undefined : this.usages.get(credential);
    requests.chargeTo(usage?.[this.keyedLocks.has(id) ? 'keyed' : 'sessions']);
  }

  /** Updates the size counters. Call this when a job completion record or latch is added, grows or is deleted. */
  countRecords(key: string, records: number, bytes: number): void {
    this.recordBytes += bytes;
    this.recordTally?.change(key, records, bytes);
  }

  /** Deletes an ended session that has no requests. Call `touchSession` first. */
  deleteSession(session: Session): void {
    this.sessions.delete(session.id);
    this.byLife.delete(session);
    this.footprint.bytes -= sessionBytes(session);
    session.answers.clear();
  }

  /** Returns the session or keyed lock with this id. */
  ownerOf(id: number): Session | undefined {
    return this.sessions.get(id) ?? this.keyedLocks.get(id);
  }

  /** Yields all sessions, then all keyed locks. The table may change meanwhile: see `ShardedMap.values`. */
  *owners(): Generator<Session, void, void> {
    yield* this.sessions.values();
    yield* this.keyedLocks.values();
  }

  addKeyedLock(lock: KeyedLock): void {
    this.keyedLocks.set(lock.id, lock);
    if (lock.key !== '') this.byKey.set(lock.key, lock);
    this.footprint.bytes += keyedLockBytes(lock);
    this.charge(lock);
  }

  /** Deletes a keyed lock whose request has ended, unless names are still reserved for it. */
  dropKeyedLock(lock: KeyedLock): void {
    if ((lock.revoked?.size ?? 0) > 0) return;
    this.touchSession(lock);
    this.keyedLocks.delete(lock.id);
    this.byKey.delete(lock.key);
    this.footprint.bytes -= keyedLockBytes(lock);
  }

  /** Remembers the key of an ended keyed lock, so that it cannot acquire again. May evict the oldest remembered key. */
  rememberEndedKey(key: string): void {
    const { endedKeys, copyOnWrite } = this;
    if (key === '' || endedKeys.has(key)) return;
    const forgotten = endedKeys.add({ key, number: endedKeys.lastNumber + 1, stamp: this.freshStamp });
    if (forgotten !== undefined && copyOnWrite !== undefined && forgotten.stamp !== copyOnWrite.id)
      copyOnWrite.save(endedKeyRecord(forgotten));
  }

  noteReturning(session: Session): void {
    this.returning.add(session);
    this.returnCount++;
  }

  touchSession(session: Session): void {
    const copyOnWrite = this.copyOnWrite;
    if (copyOnWrite === undefined || session.stamp === copyOnWrite.id) return;
    session.stamp = copyOnWrite.id;
    for (const record of sessionRecords(session)) copyOnWrite.save(record);
  }

  /** Reports the names of a request as changed. `touchRequest` does this too, so only a new request needs the call. */
  noteChange(request: LockRequest): void {
    const listener = this.changeListener;
    if (listener !== undefined) for (const { name } of partsOf(request)) listener.changed(name);
  }

  touchRequest(request: LockRequest): void {
    this.noteChange(request);
    const copyOnWrite = this.copyOnWrite;
    if (copyOnWrite === undefined) return;
    const main = request.main;
    if (main.stamp === copyOnWrite.id) return;
    // Mark the object of every name of an acquire-all, because each can outlive the request as a separate reservation.
    for (const part of main.extra?.parts ?? [main]) part.stamp = copyOnWrite.id;
    copyOnWrite.save(requestRecord(main));
  }

  touchLimit(record: NameRecord, sharing: SharingState): void {
    const copyOnWrite = this.copyOnWrite;
    if (copyOnWrite === undefined || sharing.stamp === copyOnWrite.id) return;
    sharing.stamp = copyOnWrite.id;
    copyOnWrite.save(limitRecord(record.name, sharing));
  }

  touchCompletion(completion: Completion): void {
    const copyOnWrite = this.copyOnWrite;
    if (copyOnWrite === undefined || completion.stamp === copyOnWrite.id) return;
    completion.stamp = copyOnWrite.id;
    copyOnWrite.save(completionRecord(completion));
  }

  /** Remembers the nonce of a session that ends in this entry. May evict the oldest remembered nonce. */
  rememberEnded(nonce: string): void {
    const forgotten = this.endedNonces.add(nonce, this.index);
    if (forgotten === undefined) return;
    const [forgottenNonce, endedAt] = forgotten;
    if (this.copyOnWrite?.wantsNonce(endedAt) === true) this.copyOnWrite.save(nonceRecord(forgottenNonce, endedAt));
  }

  /** Returns the sink for a notice that the session's client must get before its next renewal is acknowledged. */
  notify(session: Session): TableSink {
    session.noticeIndex = this.index;
    return this.sink;
  }

  /**
   * Answers that the operation succeeded, without a value. Call `touchSession` before this method, `done` and `refuse`.
   */
  acknowledge(session: Session, seq: number): void {
    session.answers.set(seq, DONE);
    this.sink.answered(session.id, seq, null);
  }

  done(session: Session, seq: number, value: unknown): void {
    session.answers.set(seq, { type: 'done', value });
    this.sink.answered(session.id, seq, value);
  }

  refuse(session: Session, seq: number, code: ErrorCode, message: string, detail: ErrorDetail | null = null): void {
    session.answers.set(seq, { type: 'refused', code, message, detail });
    this.sink.refused(session.id, seq, code, message, detail);
  }

  /** Returns the first waiter that may be granted the lock. Disconnected waiters are skipped. */
  firstEligible(record: NameRecord): LockRequest | undefined {
    return record.queue === undefined
      ? undefined
      : record.firstEligible(this.returning.size === 0 ? undefined : this.returnCount);
  }

  /** Schedules the wait queue of `record` to be processed before the current log entry is finished. */
  markDue(record: NameRecord): void {
    if (record.isDue) return;
    record.isDue = true;
    this.due.push(record);
  }
}

/** A FIFO queue of deferred work, with amortized constant-time operations. */
export class WorkQueue {
  #items: WorkItem[] = [];
  /** Index of the first item that is not done. */
  #head = 0;
  readonly #revisits: Map<Session, Revisit> = new Map();

  get length(): number {
    return this.#items.length - this.#head;
  }

  get first(): WorkItem | undefined {
    return this.#items[this.#head];
  }

  /** Returns the session's pending `revisit` item, or undefined. A session has at most one. */
  revisitOf(session: Session): Revisit | undefined {
    return this.#revisits.get(session);
  }

  push(item: WorkItem): void {
    this.#items.push(item);
    if (item.type === 'revisit') this.#revisits.set(item.session, item);
  }

  /** Removes the first item. Call this when it is done. */
  shift(): void {
    const { first } = this;
    if (first?.type === 'revisit') this.#revisits.delete(first.session);
    this.#head++;
    if (this.#head * 2 < this.#items.length) return;
    this.#items = this.#items.slice(this.#head);
    this.#head = 0;
  }

  toArray(): WorkItem[] {
    return this.#items.slice(this.#head);
  }
}
