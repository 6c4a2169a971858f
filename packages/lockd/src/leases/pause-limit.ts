import { HOLD_METADATA, MAX_SKEW_MS, pausedNoteOf } from '@lockd/client/schedule-format';
import type { LockTable } from '../lock-table/lock-table.ts';

/**
 * Returns the longest time for which the pause of a schedule may still last, or Infinity for another reservation.
 * The log counts no time while the cluster is off, but a pause has promised a date, and protects no former holder.
 */
export function maxPausedMs(table: LockTable, name: string, wallMs: number): number {
  const { metadata, isRecovered } = table.firstReservation(name) ?? {};
  if (metadata?.[HOLD_METADATA.purpose] !== 'pause' || isRecovered === true) return Number.POSITIVE_INFINITY;
  const { until = Number.POSITIVE_INFINITY } =
    pausedNoteOf({ completions: table.latestCompletions(name, wallMs) }) ?? {};
  return Math.max(0, Math.ceil(until + MAX_SKEW_MS - wallMs));
}
