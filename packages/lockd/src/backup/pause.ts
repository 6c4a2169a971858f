import { printable, withGrace } from '@lockd/client/protocol';
import type { LockTable } from '../lock-table/lock-table.ts';
import { durationText } from '../support/duration-text.ts';

/** Sessions opened after the backup may have a longer TTL than any that the backup knows. */
const PAUSE_MIN_MS = 60_000;
/** Cap for keyed leases, and for TTLs of sessions that have ended. One session with a TTL of a day must not delay every later recovery by a day. */
const PAUSE_CAP_MS = 600_000;

/** Which leases of a lost cluster a pause outlasts. */
export interface PauseCoverage {
  /** The pause outlasts session TTLs and keyed leases up to this. */
  readonly coveredTtlMs: number;
  /** Longest TTL that the source knows. Below cluster level 3, it knows only sessions that were open. */
  readonly longestTtlMs: number;
  /** Longest lease that a keyed lock ever had. Absent if there never was one. */
  readonly longestKeyedLeaseMs?: number;
}

/**
 * Returns how long a recovered cluster must wait after the last node of the lost cluster has stopped, in milliseconds, so that the
 * leases of old clients have expired. `table` is the state of the lost cluster.
 */
export function pauseAfter(table: LockTable): number {
  const everMs = Math.min(PAUSE_CAP_MS, withGrace(Math.max(table.longestTtlMs, table.longestKeyedLeaseMs)));
  return Math.max(PAUSE_MIN_MS, everMs, withGrace(longestOpenTtlMs(table)));
}

export function pauseCoverage(table: LockTable, pauseMs: number): PauseCoverage {
  return {
    coveredTtlMs: Math.floor((pauseMs * 6) / 7),
    longestTtlMs: Math.max(table.longestTtlMs, longestOpenTtlMs(table)),
    ...(table.longestKeyedLeaseMs > 0 ? { longestKeyedLeaseMs: table.longestKeyedLeaseMs } : {}),
  };
}

/** Returns the lines that tell an operator what the pause assumes, and how to extend it if the source knows a longer TTL or lease. */
export function pauseAssumptions(coverage: PauseCoverage): readonly string[] {
  return [...sessionAssumptions(coverage), ...keyedAssumptions(coverage)];
}

/** Returns the lines that tell an operator which keyed locks stay reserved. `withoutExpiry` has names as their owners wrote them. */
export function keyedReservations(
  { longestKeyedLeaseMs }: PauseCoverage,
  withoutExpiry: readonly string[],
): readonly string[] {
  return [
    ...(longestKeyedLeaseMs === undefined ? [] : ['Each keyed lock stays reserved for its full lease.']),
    ...withoutExpiry.map(
      (name) => `This lock had no expiry, and is reserved until lockd release --force: ${printable(name, 'name')}`,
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
