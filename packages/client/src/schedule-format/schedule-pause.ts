/** Reads a schedule's pause from the state of its lock. */
import type { CompletionInfo, NameInfo } from '../protocol/messages.ts';
import { HOLD_METADATA, notesOf, type PausedNote } from './schedule-notes.ts';
import { isFreshStart, MAX_SKEW_MS } from './schedule-records.ts';

/** Returns the note of the latest pause, unless the schedule has started a new tick, or was forgotten, since. */
export function pausedNoteOf({
  completions = [],
}: Pick<NameInfo, 'completions'>): (PausedNote & CompletionInfo) | undefined {
  const start = completions.findIndex(isFreshStart);
  const notes = notesOf({ completions: start === -1 ? completions : completions.slice(0, start) });
  const note = notes.find(({ type }) => type === 'paused' || type === 'forgotten');
  return note?.type === 'paused' ? note : undefined;
}

/** Returns the pause that is in effect, if any. */
export function pauseOf(
  info: Pick<NameInfo, 'holders' | 'reservations' | 'completions'>,
  nowMs: number,
): { readonly pausedUntil: number; readonly pausedBy: string } | undefined {
  const reservation = info.reservations?.[0];
  const { metadata } = reservation ?? info.holders[0] ?? {};
  if (metadata?.[HOLD_METADATA.purpose] !== 'pause') return undefined;
  // The note is exact, but the reservation outlasts it after a recovery, and by up to `MAX_SKEW_MS` after an outage.
  const { until = 0, ended } = pausedNoteOf(info) ?? {};
  const limit = until + MAX_SKEW_MS > nowMs ? until + MAX_SKEW_MS : Number.POSITIVE_INFINITY;
  const reservedUntil = Math.min(limit, Math.round(nowMs + (reservation?.restMs ?? 0)));
  const pausedUntil = until > nowMs && ended === undefined ? until : reservedUntil;
  return { pausedUntil, pausedBy: metadata['by'] ?? '' };
}
