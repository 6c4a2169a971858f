import { withGrace } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import { type Command, OP } from '../lock-table/commands/definitions.ts';
import { MINUTE_MS } from '../lock-table/state/completions.ts';
import { KEYED_HANDLE } from '../lock-table/state/keyed-lock.ts';
import { ShardedMap } from '../lock-table/state/sharded-map.ts';
import type { DeadlineKind } from '../lock-table/state/sink.ts';
import { STEP_MS } from '../lock-table/state/steps.ts';
import { type Counter, MetricsRegistry } from '../metrics/registry.ts';
import { DeadlineHeap } from './deadline-heap.ts';
import type {
  Deadline,
  DeadlineStarts,
  GrantDeadline,
  LeaseTable,
  Proposal,
  RenewalAck,
  SessionLease,
} from './lease-types.ts';
import { RenewalQueue } from './renewal-queue.ts';
import { isExtendedKeyed } from './timeline.ts';

export interface LeaseOptions {
  /** Number of proposals that one call of `due` returns. The next call continues. Default 1,000. */
  readonly maxProposals: number;
  /**
   * Renewals that wait for a round. Further ones get no acknowledgement. Default 1,000,000, one for each possible
   * session.
   */
  readonly maxWaitingRenewals: number;
}

export const DEFAULT_LEASE_OPTIONS: LeaseOptions = { maxProposals: 1000, maxWaitingRenewals: 1_000_000 };

/** Kinds of deadlines that continue under a new leader, instead of restarting at their full length. */
const AGING = ['lease', 'max-hold', 'reserve', 'steal'] as const;

/** Number of deadlines that are started, and number that are checked, in one call. This takes a few milliseconds. */
const DEADLINES_AT_ONCE = 5000;

/**
 * The leader's deadlines, on its monotonic clock. Time is an argument, in whole milliseconds, and no method waits. If a client relies on a deadline, it is one
 * sixth later than its nominal length (see `withGrace`). This holds for sessions, leases of single locks and `maxHold`, but not for waits and reservations.
 *
 * Deadlines are started, renewals acknowledged and ends proposed only between `becameReady` and `lostLeadership`.
 * Before each call of `due`, the node must have read everything that arrived before `nowMs`, because renewals that
 * waited in its sockets still count. The node must propose what `due` returns in the same turn, to its own Raft, and
 * never forward or keep it.
 */
export class LeaseManager {
  readonly heldBackRenewals: Counter;
  readonly #acknowledgedRenewals: Counter;
  readonly #proposedExpiries: Counter;
  readonly #options: LeaseOptions;
  #table: LeaseTable | undefined;
  #starts: DeadlineStarts | undefined;
  /** Set if this node leads and has applied the first entry of its own term. */
  #term: number | undefined;
  #isTransferring = false;
  #sessions = new ShardedMap<number, SessionLease>();
  /** When the lease of each keyed lock ends, by id. An extend never moves it back. */
  #keyedDueMs = new ShardedMap<number, number>();
  /** Sessions for which a new leader has not started a deadline yet. */
  #unarmed: ReturnType<LeaseTable['sessions']> | undefined;
  /** Deadlines, other than those of sessions, that a new leader has not started yet. */
  #unvisited: Iterator<void> | undefined;
  #visitedAtMs = 0;
  /**
   * One heap for each kind of deadline. Nearly all waits end early, and cleaning them up must not visit every session or record of `once`.
   */
  readonly #heaps: Readonly<Record<Deadline['kind'], DeadlineHeap<Deadline>>> = {
    session: new DeadlineHeap(),
    wait: new DeadlineHeap(),
    steal: new DeadlineHeap(),
    lease: new DeadlineHeap(),
    'max-hold': new DeadlineHeap(),
    reserve: new DeadlineHeap(),
    once: new DeadlineHeap(),
  };
  readonly #allHeaps: readonly DeadlineHeap<Deadline>[] = Object.values(this.#heaps);
  readonly #renewals = new RenewalQueue();
  /**
   * Renewals that can be acknowledged because the proposed end of their session was refused. The next `takeAcks`
   * returns them.
   */
  #freed: RenewalAck[] = [];
  /** `workRounds` of the table when `continue-work` was last proposed. */
  #workProposedAt = -1;
  /** When to propose the next `count-minute`. */
  #minuteEndsMs = 0;
  /** When to propose the next time step, and `steps` of the table when the last one was proposed. */
  #stepEndsMs = 0;
  #stepProposedAt = -1;

  constructor(options: LeaseOptions = DEFAULT_LEASE_OPTIONS, metrics: MetricsRegistry = new MetricsRegistry()) {
    this.#options = options;
    this.#acknowledgedRenewals = metrics.counter(
      'lockd_renewals_acknowledged_total',
      'Session renewals that this node acknowledged as the leader.',
    );
    this.heldBackRenewals = metrics.counter(
      'lockd_renewals_held_back_total',
      "Renewals that arrived after their session's expiry had been proposed.",
    );
    this.#proposedExpiries = metrics.counter(
      'lockd_ends_proposed_total',
      'Expiries of sessions and leases that this node proposed as the leader.',
    );
  }

  /** Number of deadlines in memory. Some may have ended early. */
  get pendingDeadlines(): number {
    return this.#allHeaps.reduce((sum, heap) => sum + heap.size, 0);
  }

  /** Number of sessions with a deadline, plus renewals without an acknowledgement. */
  get underWay(): number {
    return this.#sessions.size + this.#renewals.size + this.#freed.length;
  }

  get isReady(): boolean {
    return this.#term !== undefined;
  }

  /**
   * This node leads `term`, has applied its first entry, and accepts clients. Sessions and waits start again at their
   * full length, because this node has no record of the renewals that the last leader received. The table has the
   * remaining time of other deadlines.
   *
   * With `starts`, every deadline continues from its start instead, and the caller counts the steps and minutes in the
   * log.
   */
  becameReady(term: number, nowMs: number, table: LeaseTable, starts?: DeadlineStarts): void {
    this.lostLeadership();
    this.#term = term;
    this.#table = table;
    this.#starts = starts;
    const countsFromMs = starts === undefined ? nowMs : Number.POSITIVE_INFINITY;
    this.#minuteEndsMs = countsFromMs + MINUTE_MS;
    this.#stepEndsMs = countsFromMs + STEP_MS;
    this.#unarmed = table.sessions();
    this.#unvisited = table.deadlines((kind, session, handle, key, restMs, generation, lengthMs, since) => {
      if (starts === undefined) {
        this.deadlineStarted(kind, session, handle, key, restMs, generation, this.#visitedAtMs);
      } else {
        const startMs = Math.min(this.#visitedAtMs, starts.startMs(kind, session, handle, generation, lengthMs, since));
        this.deadlineStarted(kind, session, handle, key, lengthMs, generation, startMs);
      }
    });
    this.#armSome(nowMs);
  }

  /**
   * Starts some of the deadlines. Starting a million at once would take so long that the others elect another leader.
   * Deadlines that start later end later.
   */
  #armSome(nowMs: number): void {
    this.#visitedAtMs = nowMs;
    for (let visited = 0; visited < DEADLINES_AT_ONCE && this.#unvisited !== undefined; visited++)
      if (this.#unvisited.next().done === true) this.#unvisited = undefined;
    for (let armed = 0; armed < DEADLINES_AT_ONCE && this.#unarmed !== undefined; armed++) {
      const next = this.#unarmed.next();
      if (next.done === true) this.#unarmed = undefined;
      else if (!next.value.isDead && !this.#sessions.has(next.value.id))
        this.#arm(next.value.id, next.value.ttlMs, Math.min(nowMs, this.#starts?.lastHeardMs(next.value.id) ?? nowMs));
    }
  }

  /**
   * Stops acknowledging and proposing, and forgets all deadlines and renewals. May also be called if this node did not
   * lead.
   */
  lostLeadership(): void {
    this.#term = undefined;
    this.#table = undefined;
    this.#starts = undefined;
    this.#isTransferring = false;
    this.#unarmed = undefined;
    this.#unvisited = undefined;
    this.#sessions = new ShardedMap();
    this.#keyedDueMs = new ShardedMap();
    for (const heap of this.#allHeaps) heap.clear();
    this.#renewals.clear();
    this.#freed = [];
    this.#workProposedAt = -1;
    this.#stepProposedAt = -1;
  }

  /**
   * While leadership is being handed over, this node proposes no end and acknowledges no renewal, because its successor
   * may count already. Renewals stay. If the transfer fails, they need a new round.
   */
  setTransferring(isTransferring: boolean): void {
    this.#isTransferring = isTransferring;
    if (isTransferring) this.#renewals.forgetRounds();
  }

  // Applying the log calls the next methods, like those of TableSink. They do nothing unless this node is ready,
  // because `becameReady` reads the table.

  sessionOpened(session: number, ttlMs: number, nowMs: number): void {
    if (this.#term === undefined) return;
    // A repeated `open` is reported again. It counts like a renewal, because the client counts from sending it.
    if (!this.#heard(session, nowMs)) this.#arm(session, ttlMs, nowMs);
  }

  #arm(session: number, ttlMs: number, nowMs: number): void {
    const keptMs = withGrace(ttlMs);
    const expiresMs = nowMs + keptMs;
    const lease: SessionLease = {
      session,
      keptMs,
      expiresMs,
      heardUntilMs: expiresMs,
      isExpiryProposed: false,
      heldBack: undefined,
    };
    this.#sessions.set(session, lease);
    this.#heaps.session.add({ kind: 'session', dueMs: lease.expiresMs, lease });
  }

  /**
   * The log shows that the client is alive. This counts like a renewal, and the table will refuse any end that was
   * proposed before.
   */
  sessionHeard(session: number, nowMs: number): void {
    this.#heard(session, nowMs);
    const lease = this.#sessions.get(session);
    if (lease?.isExpiryProposed === true) this.#revive(lease);
  }

  /** The proposed end was refused or not accepted. All renewals that arrived in the meantime count. */
  #revive(lease: SessionLease): void {
    lease.isExpiryProposed = false;
    lease.expiresMs = lease.heardUntilMs;
    // The session's entry left the heap when its end was proposed.
    this.#heaps.session.add({ kind: 'session', dueMs: lease.expiresMs, lease });
    if (lease.heldBack !== undefined) this.#freed.push(...lease.heldBack);
    lease.heldBack = undefined;
  }

  sessionEnded(session: number): void {
    // The entry in the heap is removed when it is due. Waiting renewals get no acknowledgement.
    if (this.#sessions.delete(session)) this.#heaps.session.noteEnded();
  }

  deadlineStarted(
    kind: DeadlineKind,
    session: number,
    handle: number,
    key: string,
    lengthMs: number,
    generation: number,
    nowMs: number,
  ): void {
    if (this.#term === undefined) return;
    if (this.#starts !== undefined && (kind === 'wait' || isExtendedKeyed(kind, handle, generation)))
      this.#starts.onUnstamped(session, handle, generation);
    // A restarted lease leaves its earlier deadline in the heap.
    if (kind === 'lease' && generation > 0) this.#heaps.lease.noteEnded();
    const keptMs = kind === 'lease' || kind === 'max-hold' ? withGrace(lengthMs) : lengthMs;
    this.#heaps[kind].add({ kind, dueMs: nowMs + keptMs, session, handle, key, generation });
    if (kind === 'lease' && handle === KEYED_HANDLE) this.#keyedDueMs.set(session, nowMs + keptMs);
  }

  keyedExtended(lock: number, key: string, lengthMs: number, restMs: number, generation: number, nowMs: number): void {
    if (this.#term === undefined) return;
    this.#starts?.onUnstamped(lock, KEYED_HANDLE, generation);
    // A new leader may not have started the earlier deadline yet.
    const earlierMs = this.#keyedDueMs.get(lock) ?? nowMs + withGrace(restMs);
    const dueMs = Math.max(earlierMs, nowMs + withGrace(lengthMs));
    this.#keyedDueMs.set(lock, dueMs);
    this.#heaps.lease.noteEnded();
    this.#heaps.lease.add({ kind: 'lease', dueMs, session: lock, handle: KEYED_HANDLE, key, generation });
  }

  deadlineEnded(kind: DeadlineKind, session: number, handle: number): void {
    if (this.#term === undefined) return;
    this.#heaps[kind].noteEnded();
    if (kind === 'lease' && handle === KEYED_HANDLE) this.#keyedDueMs.delete(session);
  }

  // Renewals.

  /**
   * Handles a client's renewal, which `origin` has forwarded. Moves the session's deadline now, unless its end has been
   * proposed. The acknowledgement needs a round that starts after this call (see `roundFor`). Returns false if there will
   * be no acknowledgement: this node is not ready, the session has ended or is bound to a closed connection, or too many
   * renewals wait.
   */
  renewalArrived(session: number, stamp: number, nowMs: number, origin?: NodeId): boolean {
    const table = this.#table;
    if (table?.isRenewable(session) !== true) return false;
    if (!this.#heard(session, nowMs)) this.#arm(session, table.ttlOf(session) as number, nowMs);
    if (this.#renewals.size >= this.#options.maxWaitingRenewals) return false;
    this.#renewals.add({ session, stamp, origin });
    return true;
  }

  /** Whether there are renewals for which no round has been started. */
  get wantsRound(): boolean {
    return this.#term !== undefined && !this.#isTransferring && this.#renewals.hasUnassigned;
  }

  /** Assigns `round` to all renewals that have arrived so far. It must start after this call. Rounds ascend. */
  roundFor(round: number): void {
    if (this.#term !== undefined && !this.#isTransferring) this.#renewals.assign(round);
  }

  /**
   * A quorum has confirmed this leader in `round`, and this node has applied everything up to that round's read index.
   * Returns the renewals to acknowledge. If the expiry of a session was proposed, its renewals wait for the outcome.
   */
  confirmed(round: number): RenewalAck[] {
    if (this.#term === undefined || this.#isTransferring) return [];
    for (const renewal of this.#renewals.take(round)) {
      const lease = this.#sessions.get(renewal.session);
      if (lease === undefined || this.#table?.isAlive(renewal.session) !== true) continue;
      if (lease.isExpiryProposed) {
        lease.heldBack ??= [];
        lease.heldBack.push(renewal);
        this.heldBackRenewals.add();
      } else {
        this.#freed.push(renewal);
      }
    }
    return this.takeAcks();
  }

  /** Returns the acknowledgements that became possible since the last call. To be called after entries were applied. */
  takeAcks(): RenewalAck[] {
    if (this.#freed.length === 0 || this.#isTransferring) return [];
    const acks = this.#freed;
    this.#freed = [];
    // After a renewal was freed, the expiry of its session may have been proposed again.
    const sent = acks.filter((ack) => {
      const lease = this.#sessions.get(ack.session);
      if (lease === undefined) return false;
      if (!lease.isExpiryProposed) return true;
      lease.heldBack ??= [];
      lease.heldBack.push(ack);
      return false;
    });
    this.#acknowledgedRenewals.add(sent.length);
    return sent;
  }

  // Ends.

  /** Time at which `due` must be called, on the same clock. Undefined if there is nothing to wait for. */
  nextDeadlineMs(): number | undefined {
    if (this.#term === undefined || this.#isTransferring) return undefined;
    if (this.#wantsWork || this.#unarmed !== undefined || this.#unvisited !== undefined) return 0;
    this.#cleanUp();
    const first = this.#next.first;
    if (first === undefined) return undefined;
    let { dueMs } = first;
    if (this.#table?.hasCompletions === true) dueMs = Math.min(dueMs, this.#minuteEndsMs);
    return this.#wantsSteps ? Math.min(dueMs, this.#stepEndsMs) : dueMs;
  }

  /** Checks the deadlines that are due, and returns what this node must propose in this turn to its own Raft. */
  due(nowMs: number): Proposal[] {
    const table = this.#table;
    const term = this.#term;
    if (term === undefined || table === undefined || this.#isTransferring) return [];
    const proposals: Proposal[] = [];
    if (this.#wantsWork) {
      this.#workProposedAt = table.workRounds;
      proposals.push({ command: [OP.continueWork], deadline: undefined });
    }
    if (table.hasCompletions && nowMs >= this.#minuteEndsMs) {
      this.#minuteEndsMs = nowMs + MINUTE_MS;
      proposals.push({ command: [OP.countMinute], deadline: undefined });
    }
    if (this.#wantsSteps && nowMs >= this.#stepEndsMs) {
      this.#stepEndsMs = nowMs + STEP_MS;
      if (this.countsDown) {
        this.#stepProposedAt = table.steps as number;
        proposals.push({ command: [OP.countStep], deadline: undefined });
      }
    }
    this.#armSome(nowMs);
    // After a change of leader all deadlines are due at the same time, but most sessions have been renewed since.
    for (let visited = 0; visited < DEADLINES_AT_ONCE && proposals.length < this.#options.maxProposals; visited++) {
      const heap = this.#next;
      const first = heap.first;
      if (first === undefined || first.dueMs > nowMs) break;
      heap.takeFirst();
      const command =
        first.kind === 'session'
          ? this.#sessionExpiry(first.lease, table, term, nowMs)
          : grantExpiry(first, table, term);
      if (command === undefined) continue;
      proposals.push({ command, deadline: first });
      this.#proposedExpiries.add();
    }
    return proposals;
  }

  /** Raft did not accept the proposal, so its deadline is due again. */
  withdraw(proposal: Proposal): void {
    if (this.#term === undefined) return;
    const deadline = proposal.deadline;
    if (deadline === undefined) {
      this.#workProposedAt = -1;
      this.#stepProposedAt = -1;
    } else if (deadline.kind !== 'session') {
      this.#heaps[deadline.kind].add(deadline);
    } else if (deadline.lease.isExpiryProposed) {
      this.#revive(deadline.lease);
    }
  }

  get #wantsWork(): boolean {
    return this.#table?.hasWorkLeft === true && this.#table.workRounds !== this.#workProposedAt;
  }

  /** Whether to propose a time step: a deadline may have an age to pass on, and the last step is applied. */
  get #wantsSteps(): boolean {
    const steps = this.#table?.steps;
    if (steps === undefined || steps === this.#stepProposedAt) return false;
    return this.#table?.hasInnerMinHold === true || AGING.some((kind) => this.#heaps[kind].size > 0);
  }

  /** Whether a lease, a reservation or a re-entry's `minHold` is still valid. Forgets invalid ones at the front of the heaps. */
  get countsDown(): boolean {
    if (this.#table?.hasInnerMinHold === true) return true;
    return AGING.some((kind) => {
      const heap = this.#heaps[kind];
      for (let visited = 0; visited < DEADLINES_AT_ONCE; visited++) {
        if (heap.first === undefined) return false;
        if (this.#isCurrent(heap.first)) return true;
        heap.takeFirst();
      }
      return true;
    });
  }

  #sessionExpiry(lease: SessionLease, table: LeaseTable, term: number, nowMs: number): Command | undefined {
    if (this.#sessions.get(lease.session) !== lease) return undefined;
    const attachment = table.attachmentOf(lease.session);
    if (attachment === undefined) return undefined;
    if (lease.expiresMs > nowMs) {
      // The session was renewed. A renewal moves only the lease, not its entry in the heap.
      this.#heaps.session.add({ kind: 'session', dueMs: lease.expiresMs, lease });
      return undefined;
    }
    lease.isExpiryProposed = true;
    return [OP.endSession, lease.session, term, attachment];
  }

  /**
   * The client is alive, so its lease starts again, unless its end was proposed. Returns false if there is no such
   * session.
   */
  #heard(session: number, nowMs: number): boolean {
    this.#starts?.onHeard(session);
    const lease = this.#sessions.get(session);
    if (lease === undefined) return false;
    lease.heardUntilMs = Math.max(lease.heardUntilMs, nowMs + lease.keptMs);
    if (!lease.isExpiryProposed) lease.expiresMs = lease.heardUntilMs;
    return true;
  }

  /** The heap with the earliest deadline. */
  get #next(): DeadlineHeap<Deadline> {
    let next = this.#heaps.session;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const heap of this.#allHeaps) {
      const { first } = heap;
      if (first === undefined || first.dueMs >= nextMs) continue;
      next = heap;
      nextMs = first.dueMs;
    }
    return next;
  }

  /** Most waits end long before their deadline. Their entries must not pile up until then. */
  #cleanUp(): void {
    for (const heap of this.#allHeaps) heap.cleanUp(this.#isCurrent);
  }

  readonly #isCurrent = (entry: Deadline): boolean =>
    entry.kind === 'session'
      ? this.#sessions.get(entry.lease.session) === entry.lease
      : this.#table?.deadlineStands(entry.kind, entry.session, entry.handle, entry.key, entry.generation) === true;
}

function grantExpiry(deadline: GrantDeadline, table: LeaseTable, term: number): Command | undefined {
  const { kind, session, handle, key, generation } = deadline;
  if (!table.deadlineStands(kind, session, handle, key, generation)) return undefined;
  switch (kind) {
    case 'wait':
      if (handle === KEYED_HANDLE) return [OP.endKeyedWait, session, term, generation];
      return [OP.endWait, session, handle, term];
    case 'steal':
      return [OP.endAsking, session, handle, term];
    case 'lease':
      return [OP.endGrant, session, handle, term, generation];
    case 'max-hold':
      return [OP.endMaxHold, session, handle, term];
    case 'reserve':
      return [OP.endReserve, generation, term];
    default:
      return [OP.endOnce, key, generation, term];
  }
}
