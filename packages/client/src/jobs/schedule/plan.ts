/** Decides from a schedule's records what an instance must do. The functions here are pure. */

import { LIMITS, type NameInfo, type Welcome } from '../../protocol/index.ts';
import {
  type ExistsNote,
  isWrittenBySchedule,
  noteKey,
  noteOf,
  notesOf,
  type ScheduleNote,
} from '../../schedule-format/schedule-notes.ts';
import { pausedNoteOf } from '../../schedule-format/schedule-pause.ts';
import {
  decisiveTicks,
  MAX_SKEW_MS,
  type TickInfo,
  tickInProgress,
  tickKey,
  ticksOf,
  tickTimeOf,
} from '../../schedule-format/schedule-records.ts';
import { tickRetentionMs } from '../../schedule-format/tick-retention.ts';
import type { TickTimes } from '../../time/tick-times.ts';

export const MINUTE_MS = 60_000;
export const DAY_MS = 86_400_000;
/** A tick fails at this many crashes without an advance between them, and at `MAX_CRASHES` in any case. */
const MAX_CRASHES_IN_PLACE = 2;
const MAX_CRASHES = 5;
/** A tick that starts within this time is not late. It is long enough for a leader failover. */
const ON_TIME_MS = 5000;
/** Two patterns may run side by side for this long without a warning. */
const DEPLOY_MS = 30 * MINUTE_MS;

/** The parsed records of a schedule. */
export interface History {
  /** Latest first. */
  readonly ticks: readonly TickInfo[];
  readonly exists: (ExistsNote & { readonly key: string; readonly restMs: number }) | undefined;
  /** The tick of the latest successful `runNow()`. */
  readonly ranNow: number | undefined;
  readonly isForgotten: boolean;
  readonly paused?: ReturnType<typeof pausedNoteOf>;
}

export function historyOf(info: Pick<NameInfo, 'completions' | 'completionCount'>): History {
  const notes = notesOf(info);
  return {
    ticks: ticksOf(info),
    exists: notes.find((note) => note.type === 'exists'),
    ranNow: notes.find((note) => note.type === 'ran-now')?.tick,
    paused: pausedNoteOf(info),
    isForgotten:
      notes[0]?.type === 'forgotten' && noteOf(info.completions?.find(isWrittenBySchedule)?.key ?? '') !== undefined,
  };
}

export interface Situation extends History {
  readonly nowMs: number;
  readonly times: TickTimes;
  readonly catchUpMs: number;
  /** The latest tick at the moment when `schedule` was called. */
  readonly tickAtStart: number;
  /** The last tick that this instance is done with. */
  readonly settled?: number | undefined;
  /** Since when this instance has waited in the lock's queue without a break. */
  readonly queuedAt?: number | undefined;
  /** For the `exists` note, if this instance takes requests to run a tick again. */
  readonly nameLength?: number | undefined;
}

/**
 * Drops the records of other jobs whose key is a time between two ticks, such as that of an event. They would count as
 * later ticks, and pass over a due or unfinished one.
 */
export function withoutOtherJobs(situation: Situation): Situation {
  const { ticks, times, ranNow } = situation;
  if (ownNote(situation) === undefined) return situation;
  const isOfOtherJob = ({ scheduledAt, state, runs }: TickInfo): boolean =>
    state === 'finished' && runs.length === 0 && scheduledAt !== ranNow && times.latest(scheduledAt) !== scheduledAt;
  return { ...situation, ticks: ticks.filter((tick) => !isOfOtherJob(tick)) };
}

/** What to do about one tick: run it, or record and report that it crashed too often or was missed. */
export type Decision =
  | { readonly type: 'run'; readonly scheduledAt: number; readonly attempt: number; readonly next: number }
  | { readonly type: 'crashed'; readonly scheduledAt: number; readonly attempt: number; readonly crashCount: number }
  | { readonly type: 'missed'; readonly scheduledAt: number };

/** Returns what the holder of the schedule's lock must do, or undefined if nothing is due. */
export function decide(situation: Situation): Decision | undefined {
  const { ticks, nowMs, times } = situation;
  const unfinished = tickInProgress(ticks, nowMs);
  if (unfinished !== undefined) {
    const { scheduledAt, runs, next = times.next(scheduledAt) } = unfinished;
    const attempt = runs[0]?.attempt ?? 0;
    const crashes = crashesOf(unfinished, situation);
    const advanced = runs.find(({ hasAdvanced }) => hasAdvanced)?.attempt ?? 0;
    const inPlace = crashes.filter((run) => run.attempt >= advanced);
    if (inPlace.length >= MAX_CRASHES_IN_PLACE || crashes.length >= MAX_CRASHES)
      return { type: 'crashed', scheduledAt, attempt, crashCount: crashes.length };
    return { type: 'run', scheduledAt, attempt: attempt + 1, next };
  }
  const scheduledAt = dueTick(situation);
  if (scheduledAt === undefined) return undefined;
  return isInTime(scheduledAt, situation)
    ? { type: 'run', scheduledAt, attempt: 1, next: times.next(scheduledAt) }
    : { type: 'missed', scheduledAt };
}

/** Returns the runs of an unfinished tick that have crashed or lost their lock, newest first. */
export function crashesOf({ scheduledAt, runs }: TickInfo, { exists }: Situation): TickInfo['runs'] {
  // A reset deletes the record of a tick's end, after which its runs would look like crashes.
  const endedAttempt = exists?.ended === scheduledAt ? (exists.attempt ?? 0) : 0;
  return runs.filter((run) => !run.isInterrupted && run.attempt > endedAttempt);
}

export function isInTime(tick: number, { nowMs, catchUpMs }: Situation): boolean {
  return nowMs - tick <= Math.max(catchUpMs, ON_TIME_MS);
}

/** Returns the latest tick if it has yet to be started, or reported as missed. */
function dueTick(situation: Situation): number | undefined {
  const { ticks, nowMs, times, tickAtStart, settled } = situation;
  const tick = times.latest(nowMs);
  if (tick === settled || (decisiveTicks(ticks, nowMs)[0]?.scheduledAt ?? 0) >= tick) return undefined;
  const missed = ticks.find(({ scheduledAt }) => scheduledAt === tick);
  if ((missed !== undefined || isBeforeReturn(tick, situation)) && !isInTime(tick, situation)) return undefined;
  // A first deploy, or a changed pattern, does not make up a tick that was due before `schedule` was called.
  const existed =
    tick !== tickAtStart ||
    missed?.next === times.next(tick) ||
    (awaitedTick(situation) ?? Number.POSITIVE_INFINITY) <= tick ||
    ticksFitPattern(situation);
  return existed ? tick : undefined;
}

/**
 * Returns the time up to which the latest pause skips ticks. `blockedAt` is when this instance last found the lock
 * taken, and `resumedAt` is the mark of a resume. Undefined if the reservation was removed at an unknown time, as by
 * `unreserve`: a tick may have been due after that.
 */
export function pauseEndOf(
  situation: Situation,
  blockedAt: number | undefined,
  resumedAt: number | undefined,
): number | undefined {
  const { paused, nowMs, times } = situation;
  if (paused === undefined) return undefined;
  if (paused.ended !== undefined && paused.ended <= nowMs + MAX_SKEW_MS) return paused.ended;
  if (paused.until > nowMs) {
    // The lock is free, so an end that is just ahead means that this instance's clock is slow.
    const end = resumedAt ?? paused.until;
    return end <= nowMs + MAX_SKEW_MS ? Math.max(end, blockedAt ?? 0) : blockedAt;
  }
  if (blockedAt === undefined) return paused.until;
  // A reservation can outlast its note. Of the ticks in between, the latest runs if it still may.
  const tick = times.latest(blockedAt);
  return Math.max(paused.until, isInTime(tick, situation) ? tick - 1 : tick);
}

/** Returns the last tick of a pause that ended at `end`, if it has yet to be recorded as skipped. */
export function pausedTickOf(situation: Situation, end: number): number | undefined {
  const { exists, times, tickAtStart } = situation;
  const tick = times.latest(end);
  if ((pastTicks(situation)[0]?.scheduledAt ?? 0) >= tick) return undefined;
  return tick >= (exists?.next ?? 0) || tick > tickAtStart || tick === dueTick(situation) ? tick : undefined;
}

/** Whether the latest tick was due before the start of a schedule that had been forgotten. */
function isBeforeReturn(tick: number, { exists, isForgotten, tickAtStart }: Situation): boolean {
  return tick <= (isForgotten ? tickAtStart : (exists?.returned ?? 0));
}

function ticksFitPattern({ ticks, nowMs, times }: Situation): boolean {
  const past = decisiveTicks(ticks, nowMs);
  const [newest] = past;
  if (newest === undefined || times.latest(newest.scheduledAt) !== newest.scheduledAt) return false;
  const run = past.find(({ runs }) => runs.length > 0);
  return run?.next === undefined || run.next === times.next(run.scheduledAt);
}

/**
 * A tick's own time is not enough to tell its pattern, because the ticks of a daily pattern also match an hourly one.
 */
function isOfPattern({ scheduledAt, next }: TickInfo, { times }: Situation): boolean {
  return times.latest(scheduledAt) === scheduledAt && next === times.next(scheduledAt);
}

function pastTicks({ ticks, nowMs }: Situation): TickInfo[] {
  return ticks.filter(({ scheduledAt }) => scheduledAt <= nowMs + MAX_SKEW_MS);
}

/** Returns the `exists` note, unless an instance with another pattern or a wrong clock wrote it. */
export function ownNote({ exists, nowMs, times }: Situation): History['exists'] {
  if (exists?.pattern !== times.text) return undefined;
  return exists.next <= times.next(nowMs) || exists.next <= times.next(nowMs + MAX_SKEW_MS) ? exists : undefined;
}

/** Returns the first tick that the records do not account for. Undefined unless they are of this pattern. */
function awaitedTick(situation: Situation): number | undefined {
  const { exists, times } = situation;
  const past = pastTicks(situation);
  const newest = past[0]?.scheduledAt ?? 0;
  if (exists !== undefined && exists.next > newest) return ownNote(situation)?.next;
  // The note lags behind the ticks during a run.
  const telling = past.find(({ next }) => next !== undefined);
  return telling !== undefined && isOfPattern(telling, situation) ? times.next(newest) : undefined;
}

export interface TickRange {
  readonly first: number;
  readonly last: number;
}

/** Returns the first tick that has not been started, skipped or reported. */
export function firstOpenTick(situation: Situation): number {
  const { isForgotten, times, tickAtStart, settled = tickAtStart } = situation;
  return (
    (isForgotten ? undefined : awaitedTick(situation)) ??
    times.next(Math.max(settled, pastTicks(situation)[0]?.scheduledAt ?? 0))
  );
}

/** Returns the open ticks before the latest, which can no longer run, if the first is at least a minute old. */
export function supersededTicks(situation: Situation): TickRange | undefined {
  const { nowMs, times } = situation;
  const [first, latest] = [firstOpenTick(situation), times.latest(nowMs)];
  return first >= latest || nowMs - first < MINUTE_MS ? undefined : { first, last: times.latest(latest - 1) };
}

/** Returns the superseded ticks during which no run was in progress. */
export function gapOf(situation: Situation): Extract<ScheduleNote, { type: 'gap' }> | undefined {
  const { ticks, nowMs, times, queuedAt = nowMs } = situation;
  const superseded = supersededTicks(situation);
  if (superseded === undefined) return undefined;
  const { first } = superseded;
  // A run that crashes records no skipped ticks. It was in progress for as long as this instance was queued behind it.
  const last = Math.min(superseded.last, times.latest(tickInProgress(ticks, nowMs) === undefined ? nowMs : queuedAt));
  return first <= last ? { type: 'gap', first, last } : undefined;
}

/** Returns the `exists` note that describes the situation, once its gap is recorded. */
export function existsNoteOf(situation: Situation): ExistsNote {
  const { nowMs, times } = situation;
  const latest = times.latest(nowMs);
  const next = dueTick(situation) ?? times.next(Math.max(nowMs, pastTicks(situation)[0]?.scheduledAt ?? 0));
  return {
    type: 'exists',
    // An instance with a slow clock must not move the note back.
    next: Math.max(next, ownNote(situation)?.next ?? 0),
    ...resultsOf(situation),
    returned: isBeforeReturn(latest, situation) ? latest : undefined,
    nameLength: situation.nameLength,
    each: situation.exists?.each,
    pattern: times.text,
  };
}

/** The changes to an `exists` note when a run has ended, before its duration and error are added. */
export function endOf(ended: number, attempt: number): Partial<ExistsNote> {
  return { ended, attempt, ms: undefined, error: undefined, code: undefined };
}

/** The changes to an `exists` note when a run has succeeded. */
export function successOf(succeeded: number): Partial<ExistsNote> {
  return { succeeded, failing: undefined, error: undefined, code: undefined };
}

/** Returns the results in the `exists` note, with those that only the other records have. */
function resultsOf(situation: Situation): Partial<ExistsNote> {
  const { exists, ranNow = 0 } = situation;
  const past = pastTicks(situation);
  const { next = 0, ended, attempt, ms, failing, error, code }: Partial<ExistsNote> = exists ?? {};
  const success = past.find(({ state, runs }) => state === 'finished' && runs.length > 0)?.scheduledAt ?? 0;
  const succeeded = Math.max(exists?.succeeded ?? 0, success, ranNow);
  const results = { ended, attempt, ms, failing, succeeded, error, code };
  for (const { scheduledAt, state, runs } of past.toReversed()) {
    const [run] = runs;
    // `--fail-tick` writes no note, and an interruption may have moved `next` past its tick.
    const isStopped = state === 'failed' && scheduledAt > Math.max(ended ?? 0, succeeded);
    if ((scheduledAt < next && !isStopped) || ['started', 'interrupted', 'skipped'].includes(state)) continue;
    if (run !== undefined) Object.assign(results, endOf(scheduledAt, run.attempt));
    if (state === 'finished') Object.assign(results, successOf(scheduledAt));
    else results.failing = Math.max(scheduledAt, results.failing ?? 0);
  }
  return { ...results, succeeded: succeeded || undefined };
}

/** Returns how long the records of a tick last. */
export function retentionMs(tick: number, { nowMs, times }: Pick<Situation, 'nowMs' | 'times'>): number {
  // The attempts at a frequent job's tick could not be counted if each outlasted the record of its start.
  const resumedMs = Math.min(2 * Math.ceil(nowMs - tick), DAY_MS);
  return Math.max(tickRetentionMs(times.next(tick) - tick), resumedMs);
}

/** Returns how long the record of a tick's end must last so that no earlier record of that tick outlasts it. */
export function restOfTickMs(tick: number, { completions = [] }: Pick<NameInfo, 'completions'>): number {
  return Math.max(0, ...completions.map(({ key, restMs }) => (tickTimeOf(key) === tick ? restMs : 0)));
}

/**
 * Whether the latest tick's end has a record that expires too soon, as that of a `cronJob` does. The tick would then
 * look unfinished, or missed.
 */
export function hasShortEnd({ nowMs, times }: Situation, info: Pick<NameInfo, 'completions'>): boolean {
  const tick = times.latest(nowMs);
  const end = info.completions?.find(({ key }) => key === tickKey(tick, { type: 'finished' }));
  const neededMs = Math.max(restOfTickMs(tick, info), times.next(nowMs) - nowMs);
  return end !== undefined && end.restMs < Math.min(neededMs, LIMITS.maxKeepMs);
}

/** Returns how long an `exists` note must last, so that a schedule that has stopped stays listed for a week. */
export function listedForMs(next: number, nowMs: number): number {
  return Math.ceil(Math.max(0, next - nowMs)) + 7 * DAY_MS;
}

/** Whether the recorded `exists` note needs neither a change nor a renewal. */
export function isNoteCurrent(situation: Situation): boolean {
  const { exists, isForgotten, nowMs } = situation;
  if (isForgotten || exists === undefined) return false;
  if (noteKey(exists) !== noteKey(existsNoteOf(situation))) return false;
  return exists.restMs >= Math.min(listedForMs(exists.next, nowMs), LIMITS.maxKeepMs);
}

/** Whether the latest tick would have been made up, had the instances not replaced the cluster and its records. */
export function mayHaveLostTick(situation: Situation, welcome: Pick<Welcome, 'succession' | 'isInPod'>): boolean {
  const { ticks, exists, nowMs, times } = situation;
  // Only pods replace a cluster in ordinary operation. With `autoInit`, `LOCKD_NEW_CLUSTER` reports the loss of all disks.
  if (welcome.isInPod !== true || ticks.length > 0 || exists !== undefined) return false;
  // The first index of such a cluster is the time of its creation, in microseconds.
  const createdAt = (welcome.succession?.firstIndex ?? 0) / 1000;
  const tick = times.latest(nowMs);
  return createdAt > tick && isInTime(tick, situation) && dueTick(situation) === undefined;
}

/** Another pattern under which instances may be running this name, as they do during a deploy. */
export interface Rival {
  /** When this instance first saw it in the records. */
  readonly since: number;
  /** Its next tick. */
  readonly next: number;
  /** When to read the records again, to stand by for that tick. */
  readonly reviewAt: number;
  /** A tick that it ran although a deploy would have ended by then. */
  readonly lateTick: number | undefined;
  /** Its pattern and time zone, if a note has shown other ones than this instance's. */
  readonly pattern: string | undefined;
}

/** Updates what is known about another pattern. Returns undefined once a tick of that pattern has passed unrun. */
export function rivalOf(situation: Situation, known: Rival | undefined): Rival | undefined {
  const { ticks, exists, nowMs, times } = situation;
  const newest = pastTicks(situation).find(({ next }) => next !== undefined);
  const tick = newest === undefined || isOfPattern(newest, situation) ? undefined : newest;
  const isRunning = tick !== undefined && tick === tickInProgress(ticks, nowMs);
  const note = exists?.pattern === times.text ? undefined : exists;
  const recorded = [note?.next, tick?.next].find((time) => time !== undefined && time + MAX_SKEW_MS > nowMs);
  const next = isRunning ? nowMs : (recorded ?? known?.next ?? 0);
  const reviewAt = [next + ON_TIME_MS, next + ON_TIME_MS + MAX_SKEW_MS].find((time) => time > nowMs);
  if (reviewAt === undefined) return undefined;
  const isLate = known !== undefined && (tick?.scheduledAt ?? 0) >= Math.max(known.next, known.since + DEPLOY_MS);
  const lateTick = isLate ? tick?.scheduledAt : undefined;
  return { since: known?.since ?? nowMs, next, reviewAt, lateTick, pattern: note?.pattern ?? known?.pattern };
}
