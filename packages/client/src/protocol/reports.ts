/** Values of the requests `sessions`, `end-session`, `top` and `history`. Times are milliseconds since the Unix epoch. */
import type { HolderInfo, Identity } from './messages.ts';

type Metadata = Readonly<Record<string, string>>;

/** The session or keyed lock behind a hold or a wait. */
export type Owner = Pick<HolderInfo, 'session' | 'isKeyed' | 'metadata' | 'identity'>;

export interface SessionInfo {
  readonly identity?: Identity;
  readonly metadata?: Metadata;
  /** When the session was opened, to within some seconds. Absent if that is unknown. */
  readonly since?: number;
  /** Numbers of granted and of waiting requests. An `acquire-all` counts once, and so does each re-entry. */
  readonly held: number;
  readonly waiting: number;
  /** Up to five of its oldest locks. */
  readonly locks: readonly { readonly name: string; readonly since?: number }[];
  readonly ttlMs: number;
  readonly isDisconnected?: true;
  /** Present after `end-session`, with the `by` and `reason` of that request. */
  readonly ending?: Metadata;
  readonly session: number;
}

/** Value of `sessions`. */
export interface SessionList {
  /** Those that hold the most locks come first, then those with the most waits, then the oldest. */
  readonly sessions: readonly SessionInfo[];
  /** Number of live sessions, including those beyond the limit. */
  readonly total: number;
}

export const TOP_ORDERS = ['wait', 'grants'] as const;
export type TopOrder = (typeof TOP_ORDERS)[number];

/** The activity of one lock, or of all locks with a prefix. Under heavy load, the sums are estimates. */
export interface TopRow {
  /** The lock name or the prefix. */
  readonly name: string;
  /** Total time that requests have waited in the window, including those that still wait. */
  readonly waitMs: number;
  readonly grants: number;
  /** Requests that were refused because the lock was taken and they did not wait. */
  readonly busy: number;
  /** Requests that wait now. */
  readonly waiting: number;
  /** The lock's first holder now. Absent for a prefix. */
  readonly holder?: HolderInfo;
}

/** Value of `top`. */
export interface TopReport {
  /** The time that the sums cover: about a minute, or less if the node has just started. */
  readonly windowMs: number;
  /** Whether the node is not following a leader, so that it may have missed recent activity. */
  readonly isStale: boolean;
  readonly names: readonly TopRow[];
  readonly prefixes: readonly TopRow[];
}

/**
 * Why a hold ended.
 * - `released`, `closed`: its owner released it, or closed the session.
 * - `session-expired`, `disconnected`, `session-ended`: its session was not renewed, lost the connection to which it was
 *   bound, or was ended by an operator.
 * - `lease-expired`, `max-hold`, `stolen`, `forced`: as in the message `ended`.
 */
export type HoldCause =
  | 'released'
  | 'closed'
  | 'session-expired'
  | 'disconnected'
  | 'session-ended'
  | 'lease-expired'
  | 'max-hold'
  | 'stolen'
  | 'forced';

/** A hold of a lock. Long metadata is left out. */
export interface HoldInfo extends Owner, Pick<HolderInfo, 'handle' | 'token' | 'mode'> {
  readonly since: number;
  /** Set if no node saw the grant when it happened. The hold may then have begun earlier than `since`. */
  readonly isApproximate?: true;
}

export interface PastHold extends HoldInfo {
  readonly until: number;
  readonly cause: HoldCause;
  /** Number of requests that waited for the lock at the end, and for how long the first of them had waited. */
  readonly waiters: number;
  readonly waitedMs: number;
  /** For `stolen`: the owner of the stealing request. */
  readonly takenBy?: Owner;
  /** For `session-ended`: the `by` and `reason` of the operator. */
  readonly ending?: Metadata;
}

export interface Period {
  readonly since: number;
  readonly until: number;
}

/** Value of `history`. */
export interface LockHistory {
  readonly name: string;
  /** Up to 20 holds that began before the end of the requested period and have not ended. */
  readonly current: readonly HoldInfo[];
  /** Holds that lasted over a second, ended after a waiter had waited over a second, or were lost. Latest end first. */
  readonly holds: readonly PastHold[];
  /** Whether the limit has cut off earlier holds. */
  readonly isMore: boolean;
  /** Holds that ended in these periods may be missing. Latest first. `since` is 0 for the time before any record. */
  readonly gaps: readonly Period[];
  /** Members whose records are included, and those that did not send any. */
  readonly nodes: readonly string[];
  readonly missingNodes: readonly string[];
}
