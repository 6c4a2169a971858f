import { lockdCommand } from '@lockd/client/portable';
import { withGrace } from '@lockd/client/protocol';
import type { LockTable } from '../lock-table/lock-table.ts';
import { durationText } from '../support/duration-text.ts';

/** Minimum pause after a recovery. Sessions opened after the backup may have a longer TTL than any in the backup. */
const PAUSE_MIN_MS = 60_000;
/**
 * A recovered cluster waits for old leases to expire before it grants locks. This caps the wait for HTTP and Redis
 * locks and for already closed sessions. Otherwise one session with a TTL of a day would delay every later recovery by
 * a day.
 */
const PAUSE_CAP_MS = 600_000;

/** Describes which of a lost cluster's leases expire during the pause before the recovered cluster grants locks. */
export interface PauseCoverage {
  /**
   * Session TTLs, and leases of HTTP and Redis locks, of at most this length expire during the pause after a recovery.
   */
  readonly coveredTtlMs: number;
  /** Longest session TTL recorded in the recovered data. Below cluster level 3, only open sessions are recorded. */
  readonly longestTtlMs: number;
  /** Longest lease that any HTTP or Redis lock ever had. Absent if there never was such a lock. */
  readonly longestKeyedLeaseMs?: number;
}

/**
 * Returns how long a recovered cluster must wait after the last node of the lost cluster has stopped, in milliseconds,
 * so that the leases of old clients have expired. `table` is the state of the lost cluster.
 */
export function pauseAfter(table: LockTable): number {
  const everMs = Math.min(PAUSE_CAP_MS, withGrace(Math.max(table.longestTtlMs, table.longestKeyedLeaseMs)));
  return Math.max(PAUSE_MIN_MS, everMs, withGrace(longestOpenTtlMs(table)));
}

/** Returns the longest TTL or lease that expires during this pause, in milliseconds. */
function coveredBy(pauseMs: number): number {
  return Math.floor((pauseMs * 6) / 7);
}

export function pauseCoverage(table: LockTable, pauseMs: number): PauseCoverage {
  return {
    coveredTtlMs: coveredBy(pauseMs),
    longestTtlMs: Math.max(table.longestTtlMs, longestOpenTtlMs(table)),
    ...(table.longestKeyedLeaseMs > 0 ? { longestKeyedLeaseMs: table.longestKeyedLeaseMs } : {}),
  };
}

/** Combines the coverages of several logs of one cluster. */
export function widestCoverage(all: readonly PauseCoverage[]): PauseCoverage {
  const largest = (field: keyof PauseCoverage): number => Math.max(...all.map((each) => each[field] ?? 0));
  const longestKeyedLeaseMs = largest('longestKeyedLeaseMs');
  return {
    coveredTtlMs: largest('coveredTtlMs'),
    longestTtlMs: largest('longestTtlMs'),
    ...(longestKeyedLeaseMs > 0 && { longestKeyedLeaseMs }),
  };
}

/**
 * Returns the output lines that explain the assumptions behind the recovery pause, and how to extend the pause if the
 * recovered data has a longer TTL or lease.
 */
export function pauseAssumptions(coverage: PauseCoverage): readonly string[] {
  return [...sessionAssumptions(coverage), ...keyedAssumptions(coverage)];
}

/** Like `pauseAssumptions`, if no log tells which TTLs and leases the old cluster has granted. */
export function assumptionWithoutLog(pauseMs: number): string {
  return `Assumption: no session TTL and no lease of a keyed lock was above ${Math.floor(coveredBy(pauseMs) / 1000)} s. If one was, cancel this command, and run it with a --pause of that time plus a sixth.`;
}

/**
 * Returns the output lines that explain which HTTP and Redis locks stay reserved after a recovery. `withoutExpiry`
 * lists the unescaped names of the locks that had no lease.
 */
export function keyedReservations(
  { longestKeyedLeaseMs }: PauseCoverage,
  withoutExpiry: readonly string[],
): readonly string[] {
  return [
    ...(longestKeyedLeaseMs === undefined ? [] : ['Each keyed lock stays reserved for its full lease.']),
    ...withoutExpiry.map(
      (name) => `This lock had no expiry, and is reserved until you run: ${lockdCommand('release', name, '--force')}`,
    ),
  ];
}

function keyedAssumptions({ coveredTtlMs, longestKeyedLeaseMs }: PauseCoverage): readonly string[] {
  if (longestKeyedLeaseMs === undefined) return [];
  const assumption = `Assumption: since the recovered state was saved, no keyed lock was acquired or extended with a lease above ${Math.floor(coveredTtlMs / 1000)} s.`;
  if (longestKeyedLeaseMs <= coveredTtlMs) return [assumption];
  return [
    assumption,
    `Warning: the old cluster granted a keyed lease of ${durationText(longestKeyedLeaseMs)}. If such a holder may still be working, stop it first, or use ${pauseFlag(longestKeyedLeaseMs)}.`,
  ];
}

function pauseFlag(leaseMs: number): string {
  return `--pause ${Math.ceil(withGrace(leaseMs) / 1000)}s`;
}

function sessionAssumptions({ coveredTtlMs, longestTtlMs }: PauseCoverage): readonly string[] {
  const assumption =
    coveredTtlMs < 1000
      ? 'Assumption: the leases of all clients of the old cluster have expired.'
      : `Assumption: all old nodes are stopped, and no client has a session TTL above ${Math.floor(coveredTtlMs / 1000)} s.`;
  if (longestTtlMs <= coveredTtlMs) return [assumption];
  return [
    assumption,
    `Warning: the old cluster granted a session TTL of ${durationText(longestTtlMs)}. If such a client may still hold locks, stop it first, or use ${pauseFlag(longestTtlMs)}.`,
  ];
}

function longestOpenTtlMs(table: LockTable): number {
  let longestMs = 0;
  const sessions = table.sessions();
  for (let next = sessions.next(); next.done !== true; next = sessions.next())
    longestMs = Math.max(longestMs, next.value.ttlMs);
  return longestMs;
}
