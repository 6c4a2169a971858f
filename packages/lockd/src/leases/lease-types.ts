import type { NodeId } from '@lockd/raft';
import type { DeadlineVisitor } from '../lock-table/apply/deadlines.ts';
import type { Command } from '../lock-table/commands/definitions.ts';
import type { DeadlineKind } from '../lock-table/state/sink.ts';

/** The part of the applied state that deadlines need. `LockTable` implements it. */
export interface LeaseTable {
  isAlive(session: number): boolean;
  isRenewable(session: number): boolean;
  /** Returns the index of the entry that last attached the session, or undefined if the session is not alive. */
  attachmentOf(session: number): number | undefined;
  deadlineStands(kind: DeadlineKind, session: number, handle: number, key: string, generation: number): boolean;
  /** Returns the session's TTL in milliseconds, or undefined if the session is not alive. */
  ttlOf(session: number): number | undefined;
  /**
   * Entries may be applied during the iteration. It may include sessions that were opened since. Sessions that ended
   * since are marked as dead or missing.
   */
  sessions(): Iterator<{ readonly id: number; readonly ttlMs: number; readonly isDead: boolean }>;
  /** Like `sessions`. Each step visits a few of the current deadlines. */
  deadlines(visit: DeadlineVisitor): Iterator<void>;
  readonly hasWorkLeft: boolean;
  /**
   * Whether there are records of `once`. They may last up to a year, longer than any leader, so the leader counts
   * minutes for them in the log.
   */
  readonly hasCompletions: boolean;
  /** Number of minutes that leaders have counted in the log. */
  readonly minutes: number;
  /** Number of 2-second steps that leaders have counted in the log. Undefined if the cluster level has none. */
  readonly steps: number | undefined;
  /** Whether the `minHold` of a re-entry may still be running. It has no deadline, but needs steps. */
  readonly hasInnerMinHold: boolean;
  /** Number of `continue-work` commands that this replica has applied. */
  readonly workRounds: number;
}

/**
 * When the deadlines of earlier leaders began. Only a node that is the sole member for good can know this (see downtime.ts).
 * Results are on the leader's monotonic clock, and never too early. They may lie in the future.
 */
export interface DeadlineStarts {
  /** Returns the time of the session's last sign of life. */
  lastHeardMs(session: number): number;
  /** Takes the arguments of a `DeadlineVisitor`. */
  startMs(
    kind: DeadlineKind,
    session: number,
    handle: number,
    generation: number,
    lengthMs: number,
    since: number,
  ): number;
  /** Called for each sign of life, before it is acknowledged. */
  onHeard(session: number): void;
  /** Called when a wait begins, and when a keyed lease is extended. The log has no time for either. */
  onUnstamped(session: number, handle: number, generation: number): void;
}

export interface SessionLease {
  readonly session: number;
  /** Time from a sign of life to the expiry of the session. Milliseconds. */
  readonly keptMs: number;
  /** When the session ends unless it is renewed. */
  expiresMs: number;
  /** When the session would end if no end had been proposed. Valid again if the proposal fails. */
  heardUntilMs: number;
  /** Whether the session's end was proposed. Until the outcome is known, no renewal is acknowledged. */
  isExpiryProposed: boolean;
  /** Confirmed renewals that wait until the outcome of the proposed end is known. */
  heldBack: RenewalAck[] | undefined;
}

/** An entry of a heap. A session has one entry, which is moved only when it is due. */
export type Deadline = SessionDeadline | GrantDeadline;

export interface SessionDeadline {
  readonly kind: 'session';
  readonly dueMs: number;
  readonly lease: SessionLease;
}

export interface GrantDeadline {
  readonly dueMs: number;
  readonly kind: DeadlineKind;
  readonly session: number;
  readonly handle: number;
  readonly key: string;
  readonly generation: number;
}

/** A command for the log. The leader that gets a proposal must propose it at once, or withdraw it. */
export interface Proposal {
  readonly command: Command;
  /** Undefined if the proposal is not about a deadline. */
  readonly deadline: Deadline | undefined;
}

/** Sent to the client as `renewed`. Its lease begins when it sent the renewal with this stamp. */
export interface RenewalAck {
  readonly session: number;
  readonly stamp: number;
  /** The node that forwarded the renewal. Undefined if the client is connected to this node. */
  readonly origin: NodeId | undefined;
}
