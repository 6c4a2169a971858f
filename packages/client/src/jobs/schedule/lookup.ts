import { checkIsObject } from '../../api/options/checks.ts';
import { checkWait, DEFAULT_WAIT_MS } from '../../api/options/lock-options.ts';
import { checkNames, type Kinds } from '../../api/options/option-names.ts';
import { LIMITS, type NameInfo } from '../../protocol/index.ts';
import { RETIRED_KEEP_MS, showsSchedule } from '../../schedule-format/schedule-notes.ts';
import type { Duration } from '../../settings/durations.ts';
import type { ScheduleParts } from './run.ts';
import { deadlockOf } from './runner.ts';
import type {
  ForgetScheduleOptions,
  PauseScheduleOptions,
  RerunOptions,
  ResumeScheduleOptions,
} from './schedule-options.ts';

const WAIT: Kinds<ForgetScheduleOptions> = { wait: 'any', signal: 'any' };
const RESUME: Kinds<ResumeScheduleOptions> = { ...WAIT, metadata: 'any' };
const PAUSE: Kinds<PauseScheduleOptions> = { for: 'any', ...RESUME };
export const RERUN: Kinds<RerunOptions> = { scheduledAt: 'any', force: 'flag', ...WAIT };
const KNOWN = { forgetSchedule: WAIT, resumeSchedule: RESUME, pauseSchedule: PAUSE, rerunSchedule: RERUN };

/** The first read may outlast `wait` by this much, so that a short wait does not look like an outage. */
const READ_MARGIN_MS = 1000;

interface Lookup {
  readonly info: NameInfo;
  readonly isSchedule: boolean;
  /** What is left of `wait`. */
  readonly wait: Duration;
}

/** Begins a call that changes a schedule from outside: checks its options, and reads the schedule's lock. */
export async function lookUp(
  parts: ScheduleParts,
  call: 'forgetSchedule' | 'pauseSchedule' | 'resumeSchedule' | 'rerunSchedule',
  name: string,
  options: ForgetScheduleOptions | undefined,
): Promise<Lookup> {
  const { core, inspect } = parts;
  checkIsObject(options, "{ wait: '5m' }");
  checkNames(call, KNOWN[call], options);
  const { wait = DEFAULT_WAIT_MS, signal } = options ?? {};
  const waitMs = checkWait(wait);
  const untilMs = core.timers.now().monotonicMs + waitMs;
  const deadlock = deadlockOf(parts, name, `${call}()`);
  if (deadlock !== undefined) throw deadlock;

  const timeout = waitMs === 0 ? undefined : Math.min(waitMs + READ_MARGIN_MS, LIMITS.maxDurationMs);
  const info = await inspect(name, { timeout, signal });
  const isTimed = waitMs > 0 && wait !== Number.POSITIVE_INFINITY;
  return {
    info,
    isSchedule: info.completions?.some((record) => record.restMs > RETIRED_KEEP_MS && showsSchedule(record)) === true,
    wait: isTimed ? Math.max(1, untilMs - core.timers.now().monotonicMs) : wait,
  };
}
