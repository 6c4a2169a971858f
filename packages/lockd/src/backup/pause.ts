import { withGrace } from '@lockd/client/protocol';
import type { LockTable } from '../lock-table/lock-table.ts';
import { durationText } from '../support/duration-text.ts';

/** Sessions opened after the backup may have a longer TTL than any that the backup knows. */
const PAUSE_MIN_MS = 60_000;
/** Cap for TTLs of sessions that have ended. One session with a TTL of a day must not delay every later recovery by a day. */
const PAUSE_CAP_MS = 600_000;

/** Which leases of a lost cluster a pause outlasts. */
export interface PauseCoverage {
  /** The pause outlasts sessions with a TTL up to this. */
  readonly coveredTtlMs: number;
  /** Longest TTL that the source knows. Below cluster level 3, it knows only sessions that were open. */
  readonly longestTtlMs: number;
}

/**
 * Returns how long a recovered cluster must wait after the last node of the lost cluster has stopped, in milliseconds, so that the
 * leases of old clients have expired. `table` is the state of the lost cluster.
 */
export function pauseAfter(table: LockTable): number {
  const everMs = Math.min(PAUSE_CAP_MS, withGrace(table.longestTtlMs));
  return Math.max(PAUSE_MIN_MS, everMs, withGrace(longestOpenTtlMs(table)));
}

export function pauseCoverage(table: LockTable, pauseMs: number): PauseCoverage {
  return {
    coveredTtlMs: Math.floor((pauseMs * 6) / 7),
    longestTtlMs: Math.max(table.longestTtlMs, longestOpenTtlMs(table)),
  };
}

/** Returns the lines that tell an operator what the pause assumes, and how to extend it if the source knows a longer TTL. */
export function pauseAssumptions({ coveredTtlMs, longestTtlMs }: PauseCoverage): readonly string[] {
  const assumption =
    coveredTtlMs < 1000
      ? 'Assumption: the leases of all clients of the old cluster have expired.'
      : `Assumption: all old nodes are stopped, and no client has a session TTL above ${Math.floor(coveredTtlMs / 1000)} s.`;
  if (longestTtlMs <= coveredTtlMs) return [assumption];
  const fullPause = `${Math.ceil(withGrace(longestTtlMs) / 1000)}s`;
  return [
    assumption,
    `Warning: the old cluster granted a session TTL of ${durationText(longestTtlMs)}. If such a client may still hold locks, stop it first, or use --pause ${fullPause}.`,
  ];
}

function longestOpenTtlMs(table: LockTable): number {
  let longestMs = 0;
  const sessions = table.sessions();
  for (let next = sessions.next(); next.done !== true; next = sessions.next())
    longestMs = Math.max(longestMs, next.value.ttlMs);
  return longestMs;
}
