/**
 * A pause is a reservation of the schedule's lock, which every instance obeys. A note lets the next holder
 * skip its ticks. Nothing here steals the lock, so no race can abort a run.
 */

import type { HeldLock } from '../../api/held-lock.ts';
import { auditMetadataOf } from '../../api/options/call-options.ts';
import { checkPeriod } from '../../api/options/checks.ts';
import { checkWait } from '../../api/options/lock-options.ts';
import { LOCK } from '../../api/results.ts';
import { finalError, invalid, LockdError, ofLock } from '../../errors/errors.ts';
import { throwUncertain, uncertain } from '../../errors/outcome.ts';
import { HOLD_METADATA, LIMITS, type NameInfo } from '../../protocol/index.ts';
import { noteKey, notesOf, RETIRED_KEEP_MS } from '../../schedule-format/schedule-notes.ts';
import { pauseOf } from '../../schedule-format/schedule-pause.ts';
import { decisiveTicks, tickInProgress, tickTimeOf } from '../../schedule-format/schedule-records.ts';
import { dateOf } from '../../time/clock.ts';
import { sleep } from '../../time/sleep.ts';
import { lookUp } from './lookup.ts';
import { endOf, historyOf, listedForMs, MINUTE_MS } from './plan.ts';
import { markResume } from './resume-mark.ts';
import { iso, type ScheduleParts } from './run.ts';
import type { PauseScheduleOptions, ResumeScheduleOptions } from './schedule-options.ts';

const MIN_PAUSE_MS = 1000;
const POLL_MS = 500;
/** A note that a full cluster refuses must not keep the lock held. */
const WRITE_TIMEOUT_MS = 10_000;

/** Resolves with the end of the pause. */
export async function pause(parts: ScheduleParts, name: string, options: PauseScheduleOptions): Promise<Date> {
  const { core, acquiring, sections, inspect } = parts;
  if (options?.for === undefined) throw invalid("pauseSchedule(name, options) needs a duration, like { for: '2h' }");
  const minHold = checkPeriod(options.for, '`for`', MIN_PAUSE_MS);
  // A reservation keeps its metadata only if that has `by`.
  const metadata = { by: 'pauseSchedule()', ...auditMetadataOf(options), [HOLD_METADATA.purpose]: 'pause' };
  const { info, isSchedule, wait } = await lookUp(parts, 'pauseSchedule', name, options);
  refuseUnlisted(info, isSchedule);
  refuseIfPaused(parts, info);

  const { signal } = options;
  const waiting = new AbortController();
  const abort = (): void => waiting.abort(signal?.reason);
  signal?.throwIfAborted();
  signal?.addEventListener('abort', abort);
  let lock: HeldLock;
  try {
    const request = acquiring.acquire('pauseSchedule', LOCK, name, { wait, metadata }, undefined, waiting);
    refuseRivals(parts, name, waiting.signal).catch((error: unknown) => waiting.abort(error));
    lock = (await request) as HeldLock;
  } finally {
    signal?.removeEventListener('abort', abort);
    waiting.abort(null);
  }

  return await sections.within(lock, async () => {
    const keepMs = listedForMs(minHold, 0);
    const records = await inspect(name, { signal });
    refuseUnlisted(records, true);
    await renewRecords(parts, lock, records, keepMs);
    signal?.throwIfAborted();
    const until = Math.floor(core.timers.now().wallMs) + minHold;
    const key = noteKey({ type: 'paused', until, since: startOfPause(records, until - minHold) });
    await write(parts, lock, key, keepMs);
    await retireNotes(parts, lock, records, key).catch(throwUncertain);
    await reserve(parts, lock, minHold).catch(throwUncertain);
    return dateOf(until);
  });
}

/** A pause continues one that has just ended, if no instance has skipped that one's ticks. They would count as lost. */
function startOfPause(info: NameInfo, nowMs: number): number | undefined {
  const { paused } = historyOf(info);
  if (paused === undefined || paused.ended !== undefined) return nowMs;
  return Math.abs(nowMs - paused.until) < MINUTE_MS ? paused.since : nowMs;
}

/** Commits the pause. As the last step, it leaves no reservation without its records if the caller is killed. */
async function reserve({ core, acquiring }: ScheduleParts, lock: HeldLock, minHold: number): Promise<void> {
  try {
    const options = { reentrant: lock, minHold: `${minHold}ms` } as const;
    const reentry = await acquiring.acquire('pauseSchedule', LOCK, lock.name, options, undefined);
    await reentry?.release();
  } catch (cause) {
    if (core.isClosing || !(cause instanceof LockdError)) throw cause;
    const message = `the pause of ${JSON.stringify(lock.name)} is not confirmed, but may be in effect: check lockd schedules (${cause.message})`;
    throw ofLock(
      lock.name,
      new LockdError('LOCKD_OUTCOME_UNKNOWN', message, { retryable: false, outcome: 'unknown', cause }),
    );
  }
}

function refuseUnlisted(info: NameInfo, isSchedule: boolean): void {
  if (isSchedule && !historyOf(info).isForgotten) return;
  const message = `there is no schedule ${JSON.stringify(info.name)}: listSchedules() returns the names`;
  throw ofLock(info.name, invalid(message));
}

function refuseIfPaused({ core }: ScheduleParts, info: NameInfo): void {
  // A holder may be the caller's own request, or one that fails.
  const earlier = pauseOf({ ...info, holders: [] }, core.timers.now().wallMs);
  if (earlier === undefined) return;
  const message = `the schedule ${JSON.stringify(info.name)} is already paused until ${iso(earlier.pausedUntil)}, by ${JSON.stringify(earlier.pausedBy)}: to change the end, resume it between two ticks, and pause it again`;
  throw ofLock(info.name, finalError('LOCKD_CONFLICT', message));
}

/** Rejects if another pause begins. The caller's request would otherwise pause the job again when that one ends. */
async function refuseRivals(parts: ScheduleParts, name: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await sleep(parts.core.timers, POLL_MS, { timer: 'referenced', signals: [signal] });
    // The request for the lock reports an outage.
    const info = await parts.inspect(name, { signal }).catch(() => undefined);
    if (info !== undefined) refuseIfPaused(parts, info);
  }
}

/** Makes the pattern, the results and an unfinished tick outlast the pause. */
async function renewRecords(parts: ScheduleParts, lock: HeldLock, info: NameInfo, keepMs: number): Promise<void> {
  const { ticks, exists } = historyOf(info);
  const nowMs = parts.core.timers.now().wallMs;
  const unfinished = tickInProgress(ticks, nowMs);
  // One after the other, because records of one log entry lose their order in a snapshot.
  for (const { key, restMs } of info.completions?.toReversed() ?? [])
    if (unfinished !== undefined && tickTimeOf(key) === unfinished.scheduledAt)
      await write(parts, lock, key, Math.max(keepMs, restMs));
  if (exists === undefined) return;
  // `--fail-tick` writes no note.
  const [last] = decisiveTicks(ticks, nowMs);
  const isStopped = last?.state === 'failed' && last.scheduledAt > Math.max(exists.ended ?? 0, exists.succeeded ?? 0);
  const key = isStopped
    ? noteKey({ ...exists, ...endOf(last.scheduledAt, last.runs[0]?.attempt ?? 1), failing: last.scheduledAt })
    : exists.key;
  await write(parts, lock, key, Math.max(keepMs, exists.restMs));
  if (key !== exists.key) await write(parts, lock, exists.key, RETIRED_KEEP_MS);
}

/** Resolves with false if the schedule is not paused. */
export async function resume(
  parts: ScheduleParts,
  name: string,
  options: ResumeScheduleOptions | undefined,
): Promise<boolean> {
  const { core, acquiring, sections, inspect } = parts;
  const [audit, signal] = [auditMetadataOf(options), options?.signal];
  const lookup = await lookUp(parts, 'resumeSchedule', name, options);
  let { info } = lookup;
  const untilMs = core.timers.now().monotonicMs + checkWait(lookup.wait);
  // A request still needs time for its response when `wait` is 0, or nearly over.
  const timeoutMs = (): number => Math.max(core.requestTimeoutMs, Math.floor(untilMs - core.timers.now().monotonicMs));
  const isPaused = (): boolean => pauseOf(info, core.timers.now().wallMs) !== undefined;
  // The reservation exists only once the pauser has released the lock, or its session has expired.
  while (isPaused() && info.holders.length > 0) {
    if (core.timers.now().monotonicMs >= untilMs) {
      const message = `the client that pauses ${JSON.stringify(name)} still holds its lock: try again, or set a longer \`wait\``;
      throw ofLock(name, new LockdError('LOCKD_WAIT_TIMEOUT', message, { retryable: true, outcome: 'not-applied' }));
    }
    await sleep(parts.core.timers, POLL_MS, { timer: 'referenced', signals: [signal] });
    info = await inspect(name, { signal, timeout: Math.min(timeoutMs(), LIMITS.maxDurationMs) });
  }
  if (!isPaused()) return false;

  // This request is queued first, so that only instances that have waited, and so know the end, read the old note.
  const waiting = new AbortController();
  const metadata = { [HOLD_METADATA.purpose]: 'notes' };
  const noted = acquiring
    .acquire('resumeSchedule', LOCK, name, { wait: Number.POSITIVE_INFINITY, metadata }, undefined, waiting)
    .then((lock) => lock && sections.within(lock, () => shortenNote(parts, lock)))
    // The job resumes without the note too.
    .catch(() => {});
  const { paused } = historyOf(info);
  // It also resumes without the mark, which a full cluster refuses.
  if (paused !== undefined)
    markResume(parts, name, paused, { signal: waiting.signal, timeoutMs: timeoutMs() }).catch(() => {});
  try {
    await unreserve(parts, name, info.reservations?.[0]?.token, audit, { signal, timeoutMs: timeoutMs() });
    await Promise.race([noted, sleep(parts.core.timers, POLL_MS, { timer: 'referenced', signals: [waiting.signal] })]);
  } finally {
    waiting.abort(null);
  }
  await noted;
  return true;
}

/** Removes the reservation that has `token`. A new session reads it again, so that a repeat spares a later pause. */
async function unreserve(
  { core, names, inspect }: ScheduleParts,
  name: string,
  token: number | undefined,
  audit: ReturnType<typeof auditMetadataOf>,
  { signal, timeoutMs }: { readonly signal: AbortSignal | undefined; readonly timeoutMs: number },
): Promise<void> {
  const untilMs = core.timers.now().monotonicMs + timeoutMs;
  const restMs = (): number => Math.max(1, Math.round(untilMs - core.timers.now().monotonicMs));
  const wireName = names.wire(name);
  for (let isRepeat = false; ; isRepeat = true) {
    try {
      if (isRepeat) {
        const info = await inspect(name, { signal, timeout: Math.min(restMs(), LIMITS.maxDurationMs) });
        if (info.reservations?.[0]?.token !== token) return;
      }
      await core.calls.call('unreserve', [wireName, audit], { signal, names: wireName, timeoutMs: restMs() });
      return;
    } catch (error) {
      const hasExpired = error instanceof LockdError && error.code === 'LOCKD_SESSION_EXPIRED';
      if (!hasExpired || signal?.aborted === true) throw isRepeat ? uncertain(error, signal) : error;
    }
  }
}

async function shortenNote(parts: ScheduleParts, lock: HeldLock): Promise<void> {
  const until = parts.core.timers.now().wallMs;
  const info = await parts.inspect(lock.name);
  const { paused } = historyOf(info);
  if (paused?.ended !== undefined) return;
  const key = noteKey({ type: 'paused', until, since: paused?.since });
  if (paused !== undefined) await write(parts, lock, key, paused.restMs);
  await retireNotes(parts, lock, info, key);
}

async function retireNotes(parts: ScheduleParts, lock: HeldLock, info: NameInfo, kept: string): Promise<void> {
  for (const { type, key } of notesOf(info))
    if (type === 'paused' && key !== kept) await write(parts, lock, key, RETIRED_KEEP_MS);
}

async function write({ core }: ScheduleParts, lock: HeldLock, key: string, keepMs: number): Promise<void> {
  lock.assertHeld();
  await core.calls.call('complete', [lock.handle, key, Math.min(keepMs, LIMITS.maxKeepMs)], {
    timeoutMs: WRITE_TIMEOUT_MS,
  });
}
