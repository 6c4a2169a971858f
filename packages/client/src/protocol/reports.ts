/** Values of the requests `sessions`, `end-session`, `top` and `history`. Times are milliseconds since the Unix epoch. */
import type { ForcedBy, HolderInfo, Identity, NameInfo } from './messages.ts';
import type { SessionOrder } from './search.ts';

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
  /** The order that was requested, if one was. Nodes before 0.4.0 ignore that, and omit this field. */
  readonly order?: SessionOrder | undefined;
}

/** Value of a `list` with a `search`. */
export interface LockSearchResult {
  readonly locks: readonly NameInfo[];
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
  /** The figures that are estimates. Absent if there are none, and before 0.4.0. */
  readonly estimates?: readonly TopFigure[];
}

export type TopFigure = 'waitMs' | 'waiting' | 'grants' | 'busy';

/** A lock with requests that wait for seven days, such as the candidates of an election. */
export type StandbyRow = Pick<TopRow, 'name' | 'waiting' | 'holder'>;

/** Value of `top`. */
export interface TopReport {
  /** The time that the sums cover: about a minute, or less if the node has just started. */
  readonly windowMs: number;
  /** Whether the node is not following a leader, so that it may have missed recent activity. */
  readonly isStale: boolean;
  readonly names: readonly TopRow[];
  readonly prefixes: readonly TopRow[];
  /** The locks with the most standbys, which the other rows do not count as waiting. Absent before 0.4.0. */
  readonly standbys?: readonly StandbyRow[];
}

/**
 * Why a hold ended.
 * - `released`, `closed`: its owner released it, or closed the session.
 * - `cancelled`: its client withdrew the request, as it does if the grant arrives too late.
 * - `upgraded`, `downgraded`: the mode changed. The time in the new mode is a hold of its own.
 * - `deleted`: another process or credential sent a Redis `DEL`.
 * - `session-expired`, `disconnected`, `session-ended`: its session was not renewed, lost the connection to which it was
 *   bound, or was ended by an operator.
 * - `lease-expired`, `max-hold`, `stolen`, `forced`: as in the message `ended`.
 */
export type HoldCause =
  | 'released'
  | 'closed'
  | 'cancelled'
  | 'upgraded'
  | 'downgraded'
  | 'deleted'
  | 'session-expired'
  | 'disconnected'
  | 'session-ended'
  | 'lease-expired'
  | 'max-hold'
  | 'stolen'
  | 'forced';

const OWN_CAUSES: readonly string[] = [
  'released',
  'closed',
  'cancelled',
  'upgraded',
  'downgraded',
] satisfies HoldCause[];

/** Whether a hold with this `HoldCause` was lost, instead of being ended by its owner. */
export function isLossCause(cause: string): boolean {
  return !OWN_CAUSES.includes(cause);
}

/** A hold of a lock in one mode. Long metadata is left out. */
export interface HoldInfo extends Owner, Pick<HolderInfo, 'handle' | 'token' | 'mode'> {
  readonly since: number;
  /** Set if no node saw the grant when it happened. The hold may then have begun earlier than `since`. */
  readonly isApproximate?: true;
  /** Number of permits, if it is above 1. */
  readonly permits?: number;
  /** The key of the job that runs under the lock. */
  readonly key?: string;
}

export interface PastHold extends HoldInfo {
  /** The lock's name, in a search by prefix. */
  readonly name?: string;
  readonly until: number;
  readonly cause: HoldCause;
  /** Number of requests that waited for the lock at the end, and for how long the first of them had waited. */
  readonly waiters: number;
  readonly waitedMs: number;
  /** For `stolen`: the owner of the stealing request. */
  readonly takenBy?: Owner;
  /** For `stolen`, `forced` and `deleted`: who ended the hold, and why. */
  readonly forcedBy?: ForcedBy;
  /** For `stolen`: set if the steal was of another name of the same request. */
  readonly isOtherNameStolen?: true;
  /** With `key`: whether the key had a completion record at the end. */
  readonly isCompleted?: boolean;
  /** For `session-ended`: the `by` and `reason` of the operator. */
  readonly ending?: Metadata;
}

export interface Period {
  readonly since: number;
  readonly until: number;
}

/** Value of `history` and `search-history`. */
export interface LockHistory {
  readonly name: string;
  /** Holds that began before the end of the requested period and have not ended: up to 20, or up to the limit. A search has none. */
  readonly current: readonly HoldInfo[];
  /** Number of such holds, including those that are not listed. Null if no node is up to date. Absent in a search, and before 0.4.0. */
  readonly currentCount?: number | null;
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
