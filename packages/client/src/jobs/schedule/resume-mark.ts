/**
 * A resume can write its note only after it has ended the reservation, and may be killed in between. It therefore first
 * leaves its time in a latch, which is the only record that needs no lock. The latch has a name of its own, because the
 * application may use that of the schedule.
 */

import type { CallBounds } from '../../calls/call.ts';
import { LockdError } from '../../errors/errors.ts';
import { LIMITS } from '../../protocol/index.ts';
import type { PausedNote } from '../../schedule-format/schedule-notes.ts';
import { MAX_SKEW_MS } from '../../schedule-format/schedule-records.ts';
import type { ScheduleParts } from './run.ts';

const latchOf = (name: string): string => `${name}/lockd:resumed`;
/** The planned end tells a pause from earlier ones. */
const keyStartOf = ({ until }: PausedNote): string => `until=${until} resumed=`;

/** The request is sent at once, so the session's next operation is applied after it. */
export async function markResume(
  { core, names }: ScheduleParts,
  name: string,
  paused: PausedNote,
  bounds: CallBounds,
): Promise<void> {
  const nowMs = Math.floor(core.timers.now().wallMs);
  const keepMs = Math.min(Math.max(0, paused.until - nowMs) + 2 * MAX_SKEW_MS, LIMITS.maxKeepMs);
  await core.calls.call('count-down', [names.wire(latchOf(name)), `${keyStartOf(paused)}${nowMs}`, keepMs], bounds);
}

/** Returns the time of the latest resume of this pause, if there was one. */
export async function resumedAtOf(
  { inspect }: ScheduleParts,
  name: string,
  paused: PausedNote,
): Promise<number | undefined> {
  const info = await inspect(latchOf(name)).catch((error: unknown) => {
    // The schedule's name is too long to have this latch.
    if (error instanceof LockdError && error.code === 'LOCKD_INVALID') return undefined;
    throw error;
  });
  const start = keyStartOf(paused);
  const key = info?.latch?.keys.find((each) => each.startsWith(start));
  return Number(key?.slice(start.length)) || undefined;
}
