/**
 * The results of the requests `sessions`, `end-session`, `top` and `history`. Times are milliseconds since the Unix
 * epoch.
 */
import type { ForcedBy, HolderInfo, Identity, NameInfo } from './messages.ts';
import type { SessionOrder } from './search.ts';

type Metadata = Readonly<Record<string, string>>;

/** The session or keyed lock that holds a lock or waits for it. */
export type Owner = Pick<HolderInfo, 'session' | 'isKeyed' | 'metadata' | 'identity'>;

export interface SessionInfo {
  readonly identity?: Identity;
  readonly metadata?: Metadata;
  /** When the session was opened, to within some seconds. Absent if that is unknown. */
  readonly since?: number;
  /**
   * The numbers of the session's granted and waiting requests. An `acquireAll` counts once, and so does each re-entrant
   * acquire.
   */
  readonly held: number;
  readonly waiting: number;
  /** Up to five of the session's oldest locks. */
  readonly locks: readonly { readonly name: string; readonly since?: number }[];
  readonly ttlMs: number;
  /** Set if the client is disconnected, or has not reached the present leader. */
  readonly isDisconnected?: true;
  /**
   * Set if an operator has ended the session with `end-session`. It has the `by` and `reason` labels of that request.
   */
  readonly ending?: Metadata;
  readonly session: number;
}

/** The result of a `sessions` request. */
export interface SessionList {
  /**
   * By default, sorted by the number of held locks, then by the number of waits (both descending), then oldest first.
   */
  readonly sessions: readonly SessionInfo[];
  /** Number of live sessions, including those beyond the limit. */
  readonly total: number;
  /** The sort order that the request asked for, if any. */
  readonly order?: SessionOrder | undefined;
}

/** The result of a `list` request that has a `search`. */
export interface LockSearchResult {
  readonly locks: readonly NameInfo[];
  /** The `session` of the search. A node of an earlier release ignores that field, and omits this one. */
  readonly session?: number;
}

/** The items of a spread, by the session that holds their locks or waits for them. */
export interface SpreadShares {
  readonly shares: readonly { readonly session: number; readonly owned: number; readonly awaited: number }[];
}

/** A spread with items on which nobody works. */
export interface StalledSpread {
  readonly name: string;
  /** The length of its list. */
  readonly listed: number;
  /** The numbers of items without a holder, and of those whose holder is disconnected. */
  readonly unowned: number;
  readonly disconnected: number;
  /** When its last instance left. Absent if it has one. A node remembers that for a day, or until it restarts. */
  readonly leftAt?: number;
}

/** Work that stands still. Each list has the first few of its `count`, by name. */
export interface Stalls {
  readonly spreads: readonly StalledSpread[];
  readonly spreadCount: number;
  readonly pausedLimiters: readonly string[];
  readonly pausedLimiterCount: number;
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
  /** The number of non-waiting requests that failed because the lock was busy, including polls of the Redis adapter. */
  readonly busy: number;
  /** The number of requests that are waiting now. */
  readonly waiting: number;
  /** The lock's first holder now. Absent for a prefix. */
  readonly holder?: HolderInfo;
  /** The fields of this row whose values are estimates. Absent if there are none. */
  readonly estimates?: readonly TopFigure[];
}

export type TopFigure = 'waitMs' | 'waiting' | 'grants' | 'busy';

/** A lock with standby waiters: requests with the longest possible wait (7 days), such as election candidates. */
export type StandbyRow = Pick<TopRow, 'name' | 'waiting' | 'holder'>;

/** The result of a `top` request. */
export interface TopReport {
  /** The time that the sums cover: about a minute, or less if the node has just started. */
  readonly windowMs: number;
  /** Whether the node is not following a leader, so that it may have missed recent activity. */
  readonly isStale: boolean;
  readonly names: readonly TopRow[];
  readonly prefixes: readonly TopRow[];
  /**
   * The locks with the most standby waiters, such as election candidates, which the other rows do not count as waiting.
   */
  readonly standbys?: readonly StandbyRow[];
}

/**
 * Why a holder stopped holding a lock.
 * - `released`, `closed`: its owner released it, or closed the session.
 * - `cancelled`: its client withdrew the request, as it does if the grant arrives too late.
 * - `upgraded`, `downgraded`: the mode changed. The time in the new mode is listed as a separate entry.
 * - `deleted`: another process or credential sent a Redis `DEL`.
 * - `session-expired`, `disconnected`, `session-ended`: its session was not renewed, lost the connection to which it
 *   was bound, or was ended by an operator.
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

/** Whether this `HoldCause` means that the holder lost the lock, instead of giving it up itself. */
export function isLossCause(cause: string): boolean {
  return !OWN_CAUSES.includes(cause);
}

/** One period in which an owner held a lock in one mode. Long metadata is omitted. */
export interface HoldInfo extends Owner, Pick<HolderInfo, 'handle' | 'token' | 'mode'> {
  readonly since: number;
  /** Set if no node recorded the time of the grant. The lock may then have been acquired earlier than `since`. */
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
  /**
   * For `lease-expired`: set for a keyed lock that was never extended, such as an abandoned cart, and for a key of the
   * Redis adapter without a heartbeat, such as a cooldown. A search for lost locks omits it. Never set for a lock of
   * Redlock.
   */
  readonly isKeyExpiry?: true;
  /** For `session-expired`: set if `onCrash: 'release'` has proved that the process had ended. */
  readonly isCrash?: true;
  /**
   * The number of requests that were waiting when this holder's lock ended, and how long the first of them had waited.
   */
  readonly waiters: number;
  readonly waitedMs: number;
  /** For `stolen`: the owner of the stealing request. */
  readonly takenBy?: Owner;
  /** For `stolen`, `forced` and `deleted`: who took the lock from its holder, and why. */
  readonly forcedBy?: ForcedBy;
  /**
   * For `stolen`: set if the lock was part of an `acquireAll`, and was lost because another of its names was stolen.
   */
  readonly isOtherNameStolen?: true;
  /** For a job with a `key`: whether it was recorded as done when the lock ended. */
  readonly isCompleted?: boolean;
  /** For `session-ended`: the `by` and `reason` of the operator. */
  readonly ending?: Metadata;
}

export interface Period {
  readonly since: number;
  readonly until: number;
}

/** The result of a `history` or `search-history` request. */
export interface LockHistory {
  readonly name: string;
  /**
   * The current holders that acquired the lock before the end of the requested period: up to 20, or up to the request's
   * limit. Empty for `search-history`.
   */
  readonly current: readonly HoldInfo[];
  /**
   * The total number of holders that qualify for `current`, including those that are not listed. Null if no node is up
   * to date. Absent for `search-history`.
   */
  readonly currentCount?: number | null;
  /**
   * The past holders that held the lock for over a second, kept a waiter waiting for over a second, or lost the lock,
   * and all those of a spread's item. Sorted by end time, latest first.
   */
  readonly holds: readonly PastHold[];
  /** For a search for lost locks: how many holds with `isKeyExpiry` it has omitted, at least. */
  readonly keyExpiryCount?: number;
  /** For a search with `unownedAfter`: the number of such items, regardless of `unownedLimit`. A node of an earlier release omits it. */
  readonly unownedCount?: number;
  /** Whether earlier holders were omitted because of the request's limit. */
  readonly isMore: boolean;
  /**
   * Periods for which the history may be incomplete, latest first. `since` is 0 for the time before the first record.
   */
  readonly gaps: readonly Period[];
  /** Members whose records are included, and those that did not send any. */
  readonly nodes: readonly string[];
  readonly missingNodes: readonly string[];
}
