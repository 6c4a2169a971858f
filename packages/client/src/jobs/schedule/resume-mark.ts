/**
 * A resume can write its note only after it has ended the reservation, and may be killed in between. It therefore first
 * leaves its time in a latch, which is the only record that needs no lock. The latch has a name of its own, because the
 * application may use that of the schedule.
 */

import { appendToLog, EMPTY_LOG, readLog } from '../../api/latch-log.ts';
import type { CallBounds } from '../../calls/call.ts';
import { LockdError } from '../../errors/errors.ts';
import { resumedNameOf } from '../../protocol/index.ts';
import type { PausedNote } from '../../schedule-format/schedule-notes.ts';
import { resumeKey, resumeTimeOf } from '../../schedule-format/schedule-pause.ts';
import { MAX_SKEW_MS } from '../../schedule-format/schedule-records.ts';
import type { ScheduleParts } from './run.ts';

/** The request is sent at once, so the session's next operation is applied after it. */
export function markResume(parts: ScheduleParts, name: string, paused: PausedNote, bounds: CallBounds): Promise<void> {
  const nowMs = Math.floor(parts.core.timers.now().wallMs);
  const keepMs = Math.max(0, paused.until - nowMs) + 2 * MAX_SKEW_MS;
  return appendToLog(parts, resumedNameOf(name), resumeKey(paused, nowMs), keepMs, bounds);
}

export async function resumedAtOf(parts: ScheduleParts, name: string, paused: PausedNote): Promise<number | undefined> {
  const { keys } = await readLog(parts, resumedNameOf(name)).catch((error: unknown) => {
    // The schedule's name is too long to have this latch.
    if (error instanceof LockdError && error.code === 'LOCKD_INVALID') return EMPTY_LOG;
    throw error;
  });
  return resumeTimeOf(keys, paused);
}
