import { HOLD_METADATA, LIMITS, noteKey, RETIRED_KEEP_MS, showsSchedule } from '../../protocol/index.ts';
import { checkIsObject } from '../options/checks.ts';
import { checkOptions } from '../options/known-options.ts';
import { checkWait, DEFAULT_WAIT_MS } from '../options/lock-options.ts';
import type { ForgetScheduleOptions } from '../options/schedule-options.ts';
import { LOCK } from '../results.ts';
import { historyOf } from './plan.ts';
import type { ScheduleParts } from './run.ts';
import { checkLevel, deadlockOf } from './runner.ts';

/** The first read may outlast `wait` by this much, so that a short wait does not look like an outage. */
const READ_MARGIN_MS = 1000;

/** Writes the note that hides a schedule from the listing. Resolves with false if `name` is no schedule. */
export async function forget(
  parts: ScheduleParts,
  name: string,
  options: ForgetScheduleOptions | undefined,
): Promise<boolean> {
  const { core, acquiring, sections, inspect } = parts;
  checkIsObject(options, "{ wait: '5m' }");
  checkOptions('forgetSchedule', options, true);
  const { wait = DEFAULT_WAIT_MS, signal } = options ?? {};
  const waitMs = checkWait(wait);
  const untilMs = core.timers.now().monotonicMs + waitMs;
  const deadlock = deadlockOf(parts, name, 'forgetSchedule()');
  if (deadlock !== undefined) throw deadlock;

  const timeout = waitMs === 0 ? undefined : Math.min(waitMs + READ_MARGIN_MS, LIMITS.maxDurationMs);
  const info = await inspect(name, { timeout, signal });
  checkLevel(core, '`forgetSchedule`');
  if (!info.completions?.some((record) => record.restMs > RETIRED_KEEP_MS && showsSchedule(record))) return false;
  // A holder that belongs to the schedule is about to list it again.
  const isActive = info.holders.some(({ metadata }) => metadata?.[HOLD_METADATA.purpose] !== undefined);
  if (historyOf(info).isForgotten && !isActive) return true;

  // As the job key, the note has its room reserved. The index keeps an earlier note from counting as this job.
  const onceKey = `${noteKey({ type: 'forgotten' })} index=${info.index}`;
  const isTimed = waitMs > 0 && wait !== Number.POSITIVE_INFINITY;
  const rest = isTimed ? Math.max(1, untilMs - core.timers.now().monotonicMs) : wait;
  const metadata = { [HOLD_METADATA.purpose]: 'notes' };
  const lock = await acquiring.acquire('forgetSchedule', LOCK, name, { wait: rest, signal, metadata }, { onceKey });
  if (lock !== undefined)
    await sections.within(lock, async () => {
      // Every instance may make this call, and one note is enough.
      if (historyOf(await inspect(name, { signal })).isForgotten) return;
      lock.assertHeld();
      await core.calls.call('complete', [lock.handle, onceKey, LIMITS.maxKeepMs], { signal });
    });
  return true;
}
