/** Reads a schedule's pause from the state of its lock, and its resumes from the keys of `NAME/lockd:resumed`. */

import type { CompletionInfo, NameInfo } from '../protocol/messages.ts';
import { HOLD_METADATA } from '../protocol/stored-names.ts';
import { notesOf, type PausedNote } from './schedule-notes.ts';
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

/** The planned end tells a pause from earlier ones. */
const resumeKeyStartOf = ({ until }: PausedNote): string => `until=${until} resumed=`;

export function resumeKey(paused: PausedNote, nowMs: number): string {
  return `${resumeKeyStartOf(paused)}${nowMs}`;
}

/** Returns the time of the latest resume of this pause, if there was one. `keys` are newest first. */
export function resumeTimeOf(keys: readonly string[], paused: PausedNote): number | undefined {
  const start = resumeKeyStartOf(paused);
  return Number(keys.find((key) => key.startsWith(start))?.slice(start.length)) || undefined;
}
