import type { NodeId, RaftStatus, ReadRound } from '@lockd/raft';
import { type OpenDriver, STALL_REPORT_MS, type TurnSchedule } from '@lockd/raft/node';
import type { LeaseManager } from '../leases/lease-manager.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { AppSender } from '../peers/app-payload.ts';
import type { Clock } from '../support/clock.ts';
import type { Reader } from '../support/proposer.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import type { LocalSession } from './local-session.ts';

/**
 * After a change of leader or link, a renewal is sent again if it arrived within this time. A living client sends
 * another renewal at least every 3.4 s while it has no answer. An older renewal could make a dead client seem alive.
 */
const REPEATED_FOR_MS = 3500;

export interface RenewalDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly leases: LeaseManager;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: Reader & Pick<OpenDriver, 'status' | 'progressOf' | 'pendingWriteMs'>;
  readonly table: Pick<LockTable, 'attachmentOf'>;
  readonly electionTimeoutMs: number;
  readonly peers: AppSender;
  readonly sessions: {
    /** Sends the client the acknowledgement of its renewal. */
    renewed(session: number, stamp: number, isLeader: boolean): void;
    /** The sessions attached here. Those with a `renewStamp` have a renewal without an acknowledgement. */
    attached(): Iterable<LocalSession>;
  };
}

/**
 * Routes session renewals to the leader, and their acknowledgements back. The leader's lease manager moves the deadline
 * when a renewal arrives. It acknowledges the renewal when a later round of heartbeats has confirmed that it still
 * leads. Renewals are not in the log, and one round serves all renewals of a turn. A lost acknowledgement does no harm:
 * the client counts from the last acknowledged renewal.
 */
export class Renewals {
  readonly #dependencies: RenewalDependencies;
  #isLeader = false;
  #isReady = false;
  #leader: NodeId | undefined;
  #term = 0;
  /** Renewals to forward to the leader in this turn: session, stamp, session, stamp, … */
  #forward: number[] = [];
  /**
   * Renewals that followers forwarded after this node was elected, but before it was ready. They are buffered because a
   * follower cannot know when the leader becomes ready.
   */
  #early: { readonly from: NodeId; readonly renewals: readonly number[] }[] = [];
  /** Whether there is something for `send` to do. */
  #isDue = false;

  constructor(dependencies: RenewalDependencies) {
    this.#dependencies = dependencies;
  }

  /** Number of renewals that wait to be forwarded, or to be accepted. */
  get underWay(): number {
    return this.#forward.length + this.#early.length;
  }

  /** Handles a client's renewal, which `session.renewStamp` identifies. */
  add(session: LocalSession): void {
    session.renewArrivedMs = this.#dependencies.clock.nowMs();
    this.#handOn(session);
  }

  #handOn(session: LocalSession): void {
    if (session.renewStamp === undefined) return;
    if (this.#isLeader) {
      const { leases, clock } = this.#dependencies;
      if (leases.renewalArrived(session.session, session.renewStamp, clock.nowMs())) this.#begin();
    } else if (this.#leader !== undefined) {
      this.#forward.push(session.session, session.renewStamp);
      this.#begin();
    }
  }

  /**
   * Handles renewals that another node has forwarded to this one as the leader. If this node does not lead, it drops
   * them, and the other node sends them again when it learns of the new leader.
   */
  onForwarded(from: NodeId, renewals: readonly number[]): void {
    if (!this.#isLeader) return;
    if (!this.#isReady) {
      if (this.#early.length < GATEWAY_LIMITS.maxEarlyRenewals) this.#early.push({ from, renewals });
      return;
    }
    const { leases, clock, table } = this.#dependencies;
    const nowMs = clock.nowMs();
    const stuckIndex = this.#stuckIndexOf(from);
    for (let i = 0; i < renewals.length; i += 2) {
      const session = renewals[i] as number;
      // That node does not learn that the session has attached again, nor of a steal. Its client must go elsewhere.
      if (stuckIndex !== undefined && (table.attachmentOf(session) ?? 0) > stuckIndex) continue;
      leases.renewalArrived(session, renewals[i + 1] as number, nowMs, from);
    }
    this.#begin();
  }

  /** Returns the end of a member's log if its writes have stalled while those of a quorum have not. */
  #stuckIndexOf(member: NodeId): number | undefined {
    const { self, driver, electionTimeoutMs } = this.#dependencies;
    const progress = driver.progressOf(member);
    if (progress === undefined || progress.stalledMs < STALL_REPORT_MS) return undefined;
    const stalledMsOf = (voter: NodeId): number =>
      voter === self ? driver.pendingWriteMs : (driver.progressOf(voter)?.stalledMs ?? 0);
    const { voters } = driver.status().configuration;
    const storing = voters.filter((voter) => stalledMsOf(voter) < electionTimeoutMs);
    return storing.length > voters.length / 2 ? progress.matchIndex : undefined;
  }

  onStatus(status: RaftStatus): void {
    const isLeader = status.role === 'leader';
    const isReady = isLeader && status.isReady;
    const isSame =
      isLeader === this.#isLeader &&
      isReady === this.#isReady &&
      status.term === this.#term &&
      status.leader === this.#leader;
    if (isSame) return;
    this.#isLeader = isLeader;
    this.#isReady = isReady;
    this.#leader = status.leader;
    this.#term = status.term;
    // Resend unacknowledged renewals: a leader that is new, or has only now become ready, has not received them.
    this.#forward = [];
    this.#again();
    const early = this.#early;
    this.#early = [];
    for (const { from, renewals } of early) this.onForwarded(from, renewals);
  }

  onPeerUp(): void {
    if (!this.#isLeader) this.#again();
  }

  onReadsConfirmed(round: ReadRound): void {
    this.#acknowledge(this.#dependencies.leases.confirmed(round));
  }

  /**
   * Called after entries were applied. If the table refused the expiry of a lease, the renewals that waited for the
   * outcome can be acknowledged.
   */
  onTurnEnd(): void {
    const { leases } = this.#dependencies;
    if (!this.#isReady) return;
    this.#acknowledge(leases.takeAcks());
    if (leases.wantsRound) this.#begin();
  }

  #acknowledge(acks: ReturnType<LeaseManager['confirmed']>): void {
    if (acks.length === 0) return;
    const remote = new Map<NodeId, number[]>();
    for (const { session, stamp, origin } of acks) {
      if (origin === undefined) {
        this.#dependencies.sessions.renewed(session, stamp, true);
        continue;
      }
      const list = remote.get(origin);
      if (list === undefined) remote.set(origin, [session, stamp]);
      else list.push(session, stamp);
    }
    for (const [peer, renewals] of remote) this.#dependencies.peers.sendApp(peer, { type: 'renewed', renewals });
  }

  #again(): void {
    const oldestMs = this.#dependencies.clock.nowMs() - REPEATED_FOR_MS;
    for (const session of this.#dependencies.sessions.attached())
      if (session.renewArrivedMs >= oldestMs) this.#handOn(session);
  }

  #begin(): void {
    this.#isDue = true;
    this.#dependencies.turns.wake();
  }

  /** False if `send` would do nothing. */
  get hasWork(): boolean {
    return this.#isDue;
  }

  /** Called at the start of each turn. Asks for a round of heartbeats, or forwards renewals to the leader. */
  send(): void {
    if (!this.#isDue) return;
    this.#isDue = false;
    const { leases, driver } = this.#dependencies;
    if (this.#isLeader) {
      if (!leases.wantsRound) return;
      const result = driver.requestRead();
      if (result.type === 'round') leases.roundFor(result.round);
    } else if (this.#leader !== undefined && this.#forward.length > 0) {
      this.#dependencies.peers.sendApp(this.#leader, { type: 'renew', renewals: this.#forward });
      this.#forward = [];
    }
  }
}
