import { LOCK } from '../../api/results.ts';
import { LockdError } from '../../errors/errors.ts';
import { HOLD_METADATA, LIMITS } from '../../protocol/index.ts';
import { noteKey } from '../../schedule-format/schedule-notes.ts';
import { pauseOf } from '../../schedule-format/schedule-pause.ts';
import { lookUp } from './lookup.ts';
import { historyOf } from './plan.ts';
import type { ScheduleParts } from './run.ts';
import type { ForgetScheduleOptions } from './schedule-options.ts';

/** Writes the note that hides a schedule from the listing. Resolves with false if `name` is no schedule. */
export async function forget(
  parts: ScheduleParts,
  name: string,
  options: ForgetScheduleOptions | undefined,
): Promise<boolean> {
  const { core, acquiring, sections, inspect } = parts;
  const { info, isSchedule, wait } = await lookUp(parts, 'forgetSchedule', name, options);
  if (!isSchedule) return false;
  // A holder that belongs to the schedule is about to list it again.
  const isActive = info.holders.some(({ metadata }) => metadata?.[HOLD_METADATA.purpose] !== undefined);
  if (historyOf(info).isForgotten && !isActive) return true;

  // As the job key, the note has its room reserved. The index keeps an earlier note from counting as this job.
  const onceKey = `${noteKey({ type: 'forgotten' })} index=${info.index}`;
  const signal = options?.signal;
  const metadata = { [HOLD_METADATA.purpose]: 'notes' };
  const lock = await acquiring
    .acquire('forgetSchedule', LOCK, name, { wait, signal, metadata }, { onceKey })
    .catch((error: unknown) => {
      // The node's refusal describes a pause as an ordinary reservation.
      const isBlocked =
        error instanceof LockdError && (error.code === 'LOCKD_BUSY' || error.code === 'LOCKD_WAIT_TIMEOUT');
      if (isBlocked && error.holder === undefined && pauseOf(info, core.timers.now().wallMs) !== undefined) {
        const message = `the schedule ${JSON.stringify(name)} is paused: call resumeSchedule() before forgetSchedule()`;
        const { code, retryable, outcome, because, retryAfterMs } = error;
        throw Object.assign(new LockdError(code, message, { retryable, outcome }), {
          lockName: name,
          because,
          retryAfterMs,
        });
      }
      throw error;
    });
  if (lock !== undefined)
    await sections.within(lock, async () => {
      // Every instance may make this call, and one note is enough.
      if (historyOf(await inspect(name, { signal })).isForgotten) return;
      lock.assertHeld();
      await core.calls.call('complete', [lock.handle, onceKey, LIMITS.maxKeepMs], { signal });
    });
  return true;
}
