import { membersOf, type NodeId, type RaftStatus } from '@lockd/raft';
import type { LockTable } from '../lock-table/lock-table.ts';
import { ORDINARY_BYTES } from '../lock-table/state/footprint.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import type { LocalSession } from './local-session.ts';
import { FEWER_RECORDS } from './refusals.ts';

/** Multiples of the lock table's memory budget up to which a command is admitted. */
export const CEILING: Readonly<Record<'normal' | 'lenient' | 'operator', number>> = {
  normal: 1,
  /**
   * For operations whose refusal would block their client: resent operations, acquires of jobs that have already run,
   * and job completions without reserved room.
   */
  lenient: 1 + 1 / 32,
  /** For the requests that an operator needs to free memory, such as forced releases. */
  operator: 1 + 1 / 16,
};

/** Fraction of the memory budget that unacknowledged responses may use when the lock table is full. */
const ANSWERS_SHARE = 1 / 4;
export const WARN_EVERY_MS = 60_000;
/** Up to this many sessions are tracked before those without pending commands are pruned. */
const FEW_SESSIONS = 64;
const MIB = 1024 * 1024;

export interface MemoryUse {
  readonly tableBytes: number;
  /** The part of `tableBytes` that is used by job completion records and latches. */
  readonly recordBytes: number;
  /** The part of `tableBytes` that is used by permits with a `minHold`, as for the rates of limiters. */
  readonly rateBytes: number;
  /** Estimated bytes of requests in flight in the cluster, assuming that every member has as many as this node. */
  readonly inFlightBytes: number;
  /** The smallest memory budget of any member. `member` names that member. */
  readonly budgetBytes: number;
  readonly member: NodeId | undefined;
}

const mib = (bytes: number): number => Math.round((10 * bytes) / MIB) / 10;

/** Describes the lock table's memory use, with advice for what uses most of it. */
export function memoryText(use: MemoryUse): string {
  const { tableBytes, budgetBytes, member } = use;
  return `it uses ${mib(tableBytes)} of the ${mib(budgetBytes)} MiB that ${member} has for it, not counting requests in flight. ${remedyFor(use)}, or raise --max-old-space-size in NODE_OPTIONS of ${member}`;
}

function remedyFor({ tableBytes, recordBytes, rateBytes }: MemoryUse): string {
  if (tableBytes - recordBytes - rateBytes >= Math.max(recordBytes, rateBytes)) return 'Release locks';
  return recordBytes > rateBytes
    ? `Completions (records of finished jobs) and latches take ${mib(recordBytes)} MiB until they expire. Use ${FEWER_RECORDS}`
    : `The rates of limiters, and other permits with a \`minHold\`, take ${mib(rateBytes)} MiB until their periods end. Use fewer limiters or shorter periods, keep the budgets of users in a database`;
}

export interface MemoryGuardDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: Pick<LockTable, 'estimatedBytes' | 'answerBytes' | 'recordBytes' | 'rateBytes'>;
  /**
   * Returns the bytes that a member has for the lock table. Undefined if it is not connected, or does not report them.
   */
  readonly budgetOf: (member: NodeId) => number | undefined;
}

/**
 * Bytes of a session's commands that are not applied yet. They are counted in an older batch (up to `seq`) and a newer
 * batch (up to `laterSeq`), and a batch is subtracted once it is fully answered. A single batch would never finish for
 * a session that always has a command in flight.
 */
interface Pending {
  seq: number;
  bytes: number;
  laterSeq: number;
  laterBytes: number;
}

/**
 * Refuses new state before the lock table outgrows the heap of any member. The check is in the gateway, because `apply`
 * must give the same result on all replicas, whatever their heaps are.
 */
export class MemoryGuard {
  readonly #dependencies: MemoryGuardDependencies;
  /** Last known budget of each member. A member that is down must still fit the table when it restarts. */
  #budgets = new Map<NodeId, number>();
  #smallest: { readonly member: NodeId; readonly bytes: number } | undefined;
  #memberCount = 1;
  readonly #pending = new Map<LocalSession, Pending>();
  /**
   * Estimated bytes of all session commands and keyed acquires in flight. Commands that were already applied stay
   * included until `#settle` runs.
   */
  #pendingBytes = 0;
  #settleAtSize = FEW_SESSIONS;
  #isSettled = true;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: MemoryGuardDependencies) {
    this.#dependencies = dependencies;
  }

  /** Budget of the member with the smallest heap. Infinity if no budget is known. */
  get budgetBytes(): number {
    return this.#smallest?.bytes ?? Number.POSITIVE_INFINITY;
  }

  get memberCount(): number {
    return this.#memberCount;
  }

  /** Call when the members have changed, or one has connected. */
  update({ configuration }: Pick<RaftStatus, 'configuration'>): void {
    const { self, budgetOf } = this.#dependencies;
    const members = new Set([self, ...membersOf(configuration)]);
    const known = this.#budgets;
    this.#budgets = new Map();
    this.#memberCount = members.size;
    this.#smallest = undefined;
    for (const member of members) {
      const bytes = budgetOf(member) ?? known.get(member);
      if (bytes === undefined) continue;
      this.#budgets.set(member, bytes);
      if (bytes < this.budgetBytes) this.#smallest = { member, bytes };
    }
  }

  /** Call after entries were applied. */
  onApplied(): void {
    this.#isSettled = false;
    if (this.#pending.size >= this.#settleAtSize) this.#settle();
  }

  /** Whether the table has room for `bytes` more. `ceiling` is one of `CEILING`. */
  hasRoomFor(bytes: number, ceiling: number): boolean {
    const roomBytes = this.budgetBytes * ceiling - this.#dependencies.table.estimatedBytes - bytes;
    // Assume that every other member has as many bytes in flight as this node.
    if (this.#pendingBytes * this.#memberCount <= roomBytes) return true;
    if (!this.#isSettled) this.#settle();
    return this.#pendingBytes * this.#memberCount <= roomBytes;
  }

  /**
   * Whether the lock table has room to store more unacknowledged responses. A table that is full of other state still
   * returns true, because releases must keep working.
   */
  hasRoomForAnswers(): boolean {
    const { table } = this.#dependencies;
    const { budgetBytes } = this;
    if (table.estimatedBytes + this.#pendingBytes <= budgetBytes * CEILING.operator) return true;
    if (!this.#isSettled) this.#settle();
    return (
      table.estimatedBytes + this.#pendingBytes <= budgetBytes * CEILING.operator ||
      table.answerBytes + this.#pendingBytes <= budgetBytes * ANSWERS_SHARE
    );
  }

  /** Returns the message for a refusal if the table has no room for an ordinary session or lock. Logs nothing. */
  whyFull(): string | undefined {
    return this.#dependencies.table.estimatedBytes + ORDINARY_BYTES > this.budgetBytes ? this.#message() : undefined;
  }

  #message(): string {
    return `the lock table has no room: ${memoryText(this.use())}`;
  }

  use(): MemoryUse {
    if (!this.#isSettled) this.#settle();
    const { estimatedBytes, recordBytes, rateBytes } = this.#dependencies.table;
    return {
      tableBytes: estimatedBytes,
      recordBytes,
      rateBytes,
      inFlightBytes: this.#pendingBytes * this.#memberCount,
      budgetBytes: this.budgetBytes,
      member: this.#smallest?.member,
    };
  }

  /** Returns the message for a refusal, and logs it at most once a minute. */
  refusal(): string {
    const { clock, log } = this.#dependencies;
    const message = this.#message();
    if (clock.nowMs() - this.#warnedMs >= WARN_EVERY_MS) {
      this.#warnedMs = clock.nowMs();
      log.warn('refusing new locks and sessions', { reason: message });
    }
    return message;
  }

  /** Counts `bytes` as used until the operation `seq` is answered. */
  notePending(session: LocalSession, seq: number, bytes: number): void {
    this.#pendingBytes += bytes;
    const pending = this.#pending.get(session);
    if (pending === undefined) {
      this.#pending.set(session, { seq, bytes, laterSeq: seq, laterBytes: 0 });
      return;
    }
    this.#dropAnswered(pending, session.answeredSeq);
    pending.laterSeq = Math.max(pending.laterSeq, seq);
    pending.laterBytes += bytes;
  }

  /** Counts the bytes of a keyed acquire as used. Call it with the negative number once the acquire is applied. */
  noteKeyed(bytes: number): void {
    this.#pendingBytes += bytes;
  }

  #dropAnswered(pending: Pending, answeredSeq: number): void {
    if (answeredSeq < pending.seq) return;
    const unansweredBytes = answeredSeq < pending.laterSeq ? pending.laterBytes : 0;
    this.#pendingBytes -= pending.bytes + pending.laterBytes - unansweredBytes;
    pending.seq = pending.laterSeq;
    pending.bytes = unansweredBytes;
    pending.laterBytes = 0;
  }

  #settle(): void {
    for (const [session, pending] of this.#pending) {
      this.#dropAnswered(pending, session.isGone ? Number.POSITIVE_INFINITY : session.answeredSeq);
      if (pending.bytes + pending.laterBytes === 0) this.#pending.delete(session);
    }
    this.#settleAtSize = Math.max(FEW_SESSIONS, 2 * this.#pending.size);
    this.#isSettled = true;
  }
}
