import { HeldLock } from '../../api/held-lock.ts';
import { countAsHandled, Deferred } from '../../errors/deferred.ts';
import { throwUncertain } from '../../errors/outcome.ts';
import type { NameInfo } from '../../protocol/index.ts';
import type { NotedBatch } from '../../schedule-format/schedule-batch.ts';
import {
  type ExistsNote,
  MAX_HOLD_ERROR,
  noteKey,
  notesOf,
  RETIRED_KEEP_MS,
  type ScheduleNote,
} from '../../schedule-format/schedule-notes.ts';
import {
  MAX_SKEW_MS,
  type TickInfo,
  type TickRecord,
  tickInProgress,
  tickKey,
} from '../../schedule-format/schedule-records.ts';
import type { ReadCounts } from '../each/batch.ts';
import {
  crashesOf,
  DAY_MS,
  type Decision,
  endOf,
  existsNoteOf,
  gapOf,
  hasShortEnd,
  ownNote,
  pausedTickOf,
  pauseEndOf,
  restOfTickMs,
  retentionMs,
  type Situation,
  successOf,
} from './plan.ts';
import { RecordWriter } from './record-writer.ts';
import { resumedAtOf } from './resume-mark.ts';
import { errorOfRun, iso, type RunResult, runFunction, type Schedule } from './run.ts';
import type { Failure, StartedRun, TickAccount } from './tick-account.ts';
import { hasFailed, markMadeUp, reviewFailedTicks, type TickStanding, writeUnfinished } from './unfinished.ts';

/** How often a run that does not end renews the `exists` note, which lasts a week. */
const RENEW_MS = 6 * DAY_MS;
/** How often the counts of `each` are written, if they have changed. That takes two log entries, and wakes watchers. */
const COUNTS_MS = 2000;
/** How long a failed `runNow()` keeps its lock to retire the note that its last counts replace. */
const LAST_COUNTS_MS = 500;

/** Carries out a decision and writes its records, during one hold of a schedule's lock. */
export class Recorder {
  readonly lock: HeldLock;
  /** The state of the lock at the start of this hold. */
  readonly info: NameInfo;
  readonly situation: Situation;
  /** What `onError` must get once the lock is released. */
  failure: Failure | undefined;
  readonly #schedule: Schedule;
  readonly #account: TickAccount;
  readonly #writer: RecordWriter;
  #note: ExistsNote;
  #isRunNow = false;
  /** Set when the run first calls `each`. */
  #progress: { readonly read: ReadCounts; readonly endWrites: () => void } | undefined;

  /** `existsKey` is that of the previous hold. It is needed if ticks without a note have pushed it out of `info`. */
  constructor(
    schedule: Schedule,
    account: TickAccount,
    lock: HeldLock,
    info: NameInfo,
    situation: Situation,
    existsKey: string | undefined,
  ) {
    this.#schedule = schedule;
    this.#account = account;
    this.lock = lock;
    this.info = info;
    this.situation = situation;
    this.#writer = new RecordWriter(schedule, lock, {
      note: situation.isForgotten ? undefined : situation.exists,
      key: situation.exists?.key ?? existsKey,
      replaceable: this.#keysOf(({ type }) => type === 'exists' || type === 'forgotten'),
    });
    this.#note = existsNoteOf(situation);
  }

  get existsKey(): string | undefined {
    return this.#writer.existsKey;
  }

  /** Call after the release. */
  end(): void {
    this.#progress?.endWrites();
    this.#writer.end();
  }

  /** Records that the schedule exists, and reports the ticks that nobody ran. */
  announce(): void {
    this.#account.beforeHold(this.situation);
    this.#account.checkCluster(this.situation);
    const gap = gapOf(this.situation);
    if (gap !== undefined) this.#writer.writeNote(noteKey(gap), Math.max(DAY_MS, this.#keepMs(gap.last)));
    // A gap is the only trace of a run that crashed after its records had expired.
    this.#noteExists(gap === undefined ? {} : { failing: gap.last });
  }

  /** Makes the record of the latest tick's end last like the schedule's own, if another job has written it. */
  adoptEnd(): void {
    if (!hasShortEnd(this.situation, this.info)) return;
    const tick = this.#schedule.times.latest(this.situation.nowMs);
    this.#writer.writeNote(tickKey(tick, { type: 'finished' }), this.#keepMs(tick));
  }

  /** Records the end of a pause, and skips its ticks. Resolves with true if the records must be read again. */
  async endPause(blockedAt: number | undefined): Promise<boolean> {
    const { paused, ticks, nowMs, times } = this.situation;
    if (paused === undefined) return false;
    const isEarly = paused.ended === undefined && paused.until > nowMs;
    const resumedAt = isEarly ? await resumedAtOf(this.#schedule, this.#schedule.name, paused) : undefined;
    const ended = pauseEndOf(this.situation, blockedAt, resumedAt);
    if (ended === undefined) {
      this.#writer.writeNote(paused.key, RETIRED_KEEP_MS);
      return false;
    }
    const key = noteKey({ ...paused, ended });
    if (key !== paused.key) this.#writer.replaceNotes([paused.key], key, paused.restMs);
    const tick = pausedTickOf(this.situation, ended);
    if (tick === undefined) return false;
    this.#account.afterPause(this.situation, paused, tick);
    const next = times.next(tick);
    this.#noteExists({ next: Math.max(next, ownNote(this.situation)?.next ?? 0) });
    // The record of a later tick would hide an unfinished one, so it is left to the hold after that run. Waiting for
    // either write makes the next read include the `exists` note.
    if (tickInProgress(ticks, nowMs) === undefined) await this.#record(tick, { type: 'skipped', next, cause: 'pause' });
    else await this.#writer.write(key, paused.restMs);
    return true;
  }

  /** Resolves with false if the run was interrupted. Rejects if the lock is lost. */
  async carryOut(decision: Decision): Promise<boolean> {
    this.#account.beforeHold(this.situation);
    if (decision.type === 'run') return this.#run(decision);
    const tick = decision.scheduledAt;
    // The record may be stored although its response is lost, and no later holder would then report the tick.
    this.failure = this.#account.giveUp(decision);
    if (decision.type === 'missed') {
      const next = this.#schedule.times.next(tick);
      await this.#record(tick, { type: 'missed', next });
      this.#noteExists({ next, failing: tick });
    } else {
      const next = this.#recorded(tick)?.next ?? this.#schedule.times.next(tick);
      const listed = this.#listAsUnfinished(tick, next, undefined);
      await this.#record(tick, { type: 'crashed' }, { type: 'finished' });
      this.#noteExists({ ...endOf(tick, decision.attempt), failing: tick });
      await listed;
    }
    return true;
  }

  async #run({ scheduledAt: tick, attempt, next }: Extract<Decision, { type: 'run' }>): Promise<boolean> {
    const { shutdown, sections, times } = this.#schedule;
    this.#account.beforeRun(this.situation);
    // `close()` and `maxHold` record their outcome at once, because the function may never return. The first one
    // counts.
    let early: Promise<void> | undefined;
    const interrupt = (): void => {
      if (early !== undefined) return;
      early = this.#record(tick, { type: 'interrupted', attempt });
      const displaced = run && this.#reportDisplaced(run);
      // The ticks that were due during this run are no gap. An unchanged note is written too, because many restarts
      // would otherwise push it out of the records that `inspect` returns.
      this.#noteExists(displaced === undefined ? {} : { next: times.next(displaced) });
    };
    const fail = (): void => {
      early ??= this.#record(tick, { type: 'failed' }, { type: 'finished' });
    };
    const onLimit = (): void => {
      if (early !== undefined) return;
      fail();
      this.#noteExists({ ...endOf(tick, attempt), failing: tick, error: MAX_HOLD_ERROR });
    };
    const hold = HeldLock.holdOf(this.lock);
    let run: StartedRun | undefined;
    let result: RunResult;
    shutdown.beforeAbort.add(interrupt);
    try {
      await this.#record(tick, { type: 'started', attempt, next, ...this.#place });
      run = { tick, attempt, startedAt: Math.max(tick, this.#nowMs) };
      // The function may never return, so the warning cannot wait for it.
      hold.whenLost(() => this.#account.lostLock(tick, hold.loss()));
      const unwatch = this.#watch(run);
      // `attempt` is 1 again if the earlier run has outlasted the record of its start.
      const unfinished = tickInProgress(this.situation.ticks, this.situation.nowMs);
      const isRepeat = unfinished !== undefined;
      let isUnproven = isRepeat && crashesOf(unfinished, this.situation).length > 0;
      const onAdvance = (): void => {
        if (isUnproven && early === undefined) void this.#record(tick, { type: 'advanced', attempt });
        isUnproven = false;
      };
      const facts = { scheduledAt: tick, next, isRepeat, isRunNow: false, onLimit, onStep: this.#onStep };
      result = await runFunction(this.#schedule, this.lock, { ...facts, onAdvance });
      unwatch();
    } finally {
      shutdown.beforeAbort.delete(interrupt);
    }

    const { outcome, error, durationMs } = result;
    if (outcome === 'interrupted') {
      interrupt();
      // Items may have ended since an early record of the interruption.
      void this.#writeCounts();
      await early;
      return false;
    }
    hold.whenLost(() => {
      const loss = hold.loss();
      // `close()` reports the results that it leaves unconfirmed.
      if (loss === undefined || loss.reason === 'client-closed') return;
      sections.jobs.results.recorded(this.lock);
      this.#account.lostResult(tick, loss);
    });
    const hasSucceeded = outcome === 'succeeded';
    const listed = hasSucceeded ? undefined : this.#listAsUnfinished(tick, next, result);
    if (!hasSucceeded) {
      this.failure = { error, tick, what: 'has failed' };
      fail();
      if (outcome === 'failed') sections.jobs.results.add(this.lock, { call: 'schedule', key: iso(tick) });
    } else if (early !== undefined) {
      // Records of one log entry lose their order in a snapshot, and `interrupted` after the end would repeat the tick.
      await early;
    }
    const ended = hasSucceeded ? this.#record(tick, { type: 'finished' }) : early;
    const latest = this.#reportDisplaced(run);
    const skipped = latest !== undefined && this.#record(latest, { type: 'skipped', next: times.next(latest) });
    this.#noteExists({
      next: this.#nextAfter(latest ?? tick),
      ...endOf(tick, attempt),
      ms: durationMs,
      each: this.#counts,
      ...(hasSucceeded ? successOf(tick) : { failing: tick, ...errorOf(result) }),
    });
    await ended;
    hold.whenLost(() => {});
    sections.jobs.results.recorded(this.lock);
    await skipped;
    await listed;
    await reviewFailedTicks(this.#schedule, this.situation, tick, result.steps);
    return true;
  }

  /**
   * Runs the function for `tick`, and records only a success. `stopping` aborts at `stop()` and `close()`. A rerun passes
   * the `standing` of its tick, which need not be the latest.
   */
  async runNow(tick: number, stopping: AbortSignal, standing?: TickStanding): Promise<RunResult> {
    this.#account.beforeRun(this.situation);
    this.#isRunNow = true;
    const earlier = this.#recorded(tick);
    const next = standing?.next ?? earlier?.next ?? this.#schedule.times.next(tick);
    // Nodes take a schedule's newest record for its latest run, so an older tick must write none.
    const isOlder = standing !== undefined && this.#hasLaterTick(tick);
    const hasFailedBefore = isOlder || hasFailed(earlier?.state);
    // A `runNow()` that has failed leaves no record, so any call may be a repeat.
    const facts = {
      scheduledAt: tick,
      next,
      isRepeat: true,
      isRunNow: true,
      isOlder,
      stepIds: standing?.stepIds,
      recordsEnd: standing?.recordsEnd,
      onStep: isOlder ? () => {} : this.#onStep,
    };
    const result = await runFunction(this.#schedule, this.lock, facts);
    if (result.outcome !== 'succeeded') {
      const isListed = hasFailedBefore && result.outcome !== 'interrupted';
      if (isListed) await this.#listAsUnfinished(tick, next, result);
      if (this.#progress !== undefined) await this.#writeLastCounts(stopping);
      return result;
    }
    if (hasFailedBefore) {
      // The latch of the failure is renewed when a later tick seals it.
      const keepMs =
        2 * Math.max(this.#keepMs(tick), standing?.restMs ?? 0, ...result.steps.map((step) => step.keepMs));
      const marked = markMadeUp(this.#schedule, tick, keepMs);
      countAsHandled(marked);
      if (isOlder) {
        await marked.catch(throwUncertain);
        this.#schedule.sections.jobs.results.recorded(this.lock);
        return result;
      }
    }
    const isFinished = this.info.completions?.some(({ key }) => key === tickKey(tick, { type: 'finished' }));
    if (isFinished !== true) await this.#record(tick, { type: 'finished' }).catch(throwUncertain);
    this.#schedule.sections.jobs.results.recorded(this.lock);
    const key = noteKey({ type: 'ran-now', tick, ms: result.durationMs, ...this.#place });
    this.#writer.replaceNotes(
      this.#keysOf((note) => note.type === 'ran-now' && note.tick === tick),
      key,
      this.#keepMs(tick),
    );
    const run = earlier?.runs[0];
    this.#noteExists({
      next: this.#nextAfter(tick),
      each: this.#counts,
      ...successOf(tick),
      ...(isFinished !== true && run !== undefined && endOf(tick, run.attempt)),
    });
    return result;
  }

  #recorded(tick: number): TickInfo | undefined {
    return this.situation.ticks.find(({ scheduledAt }) => scheduledAt === tick);
  }

  #hasLaterTick(tick: number): boolean {
    const { ticks, nowMs } = this.situation;
    const isLater = ({ scheduledAt, state }: TickInfo): boolean =>
      scheduledAt > tick && scheduledAt <= nowMs + MAX_SKEW_MS && state !== 'skipped';
    return this.#recorded(tick) === undefined || ticks.some(isLater);
  }

  /** `result` is undefined for a tick that has crashed. Never rejects. */
  async #listAsUnfinished(tick: number, next: number, result: RunResult | undefined): Promise<void> {
    if (!this.lock.held) return;
    const error = result === undefined ? { name: null, code: null } : errorOfRun(result);
    const { steps = [], stepIds = [] } = result ?? {};
    const isBatch = steps.length > 0 || this.#note.each !== undefined;
    const facts = { tick, next, run: this.lock.token, error, steps, stepIds, isBatch, hasFailedBefore: this.#isRunNow };
    await writeUnfinished(this.#schedule, facts);
  }

  /** Reports each tick that falls due during a run, and keeps the schedule listed. Returns a function that ends both. */
  #watch(run: StartedRun): () => void {
    const { times } = this.#schedule;
    const endReports = this.#repeat(
      () => Math.max(1, Math.ceil(times.next(this.#nowMs) - this.#nowMs)),
      () => this.#reportDisplaced(run),
    );
    const endRenewals = this.#repeat(
      () => RENEW_MS,
      () => this.#noteExists({}),
    );
    return () => {
      endReports();
      endRenewals();
    };
  }

  /** Calls `action` after each delay, while the lock is held. Returns a function that ends that. */
  #repeat(delayMs: () => number, action: () => void): () => void {
    const { timers } = this.#schedule.core;
    let cancel: (() => void) | undefined;
    const fire = (): void => {
      if (cancel === undefined || !this.lock.held) return;
      action();
      cancel = timers.lastingAlarmIn(delayMs(), fire, false);
    };
    cancel = timers.lastingAlarmIn(delayMs(), fire, false);
    return () => {
      cancel?.();
      cancel = undefined;
    };
  }

  readonly #onStep = (read: ReadCounts): void => {
    const write = (): void => {
      // One write at a time, so that notes cannot pile up and push the tick's records out of `inspect`.
      if (!this.#writer.hasUnconfirmedCounts && !this.#schedule.shutdown.hasBegun) void this.#writeCounts();
    };
    this.#progress ??= { read, endWrites: this.#repeat(() => COUNTS_MS, write) };
  };

  get #counts(): NotedBatch | undefined {
    const counts = this.#progress?.read();
    return counts && { ...counts, token: this.lock.token };
  }

  async #writeCounts(): Promise<void> {
    const counts = this.#counts;
    if (counts !== undefined) await this.#writer.writeCounts({ ...counts, isUnrecorded: this.#isRunNow });
  }

  async #writeLastCounts(stopping: AbortSignal): Promise<void> {
    const written = this.#writeCounts();
    if (stopping.aborted) return;
    const givenUp = new Deferred<void>();
    const giveUp = (): void => givenUp.resolve();
    const cancel = this.#schedule.core.timers.lastingAlarmIn(LAST_COUNTS_MS, giveUp, true);
    stopping.addEventListener('abort', giveUp);
    await Promise.race([written, givenUp.promise]);
    stopping.removeEventListener('abort', giveUp);
    cancel();
  }

  /** Reports the ticks that have fallen due during a run, and returns the latest of them. */
  #reportDisplaced(run: StartedRun): number | undefined {
    const nowMs = this.#nowMs;
    const latest = this.#schedule.times.latest(nowMs);
    // After a loss, the next holder may run that tick.
    if (latest <= run.startedAt || !this.lock.held) return undefined;
    this.#account.duringRun(this.situation, run, nowMs);
    return latest;
  }

  get #nowMs(): number {
    return this.#schedule.core.timers.now().wallMs;
  }

  get #place(): { readonly pid: number | undefined; readonly host: string | undefined } {
    const { pid, host } = this.info.holders[0]?.identity ?? {};
    return { pid, host };
  }

  #nextAfter(tick: number): number {
    return Math.max(this.#note.next, this.#schedule.times.next(tick));
  }

  /** Writes records of a tick, in order. Rejects if the lock is lost. The result may be awaited later. */
  #record(tick: number, ...records: readonly TickRecord[]): Promise<void> {
    const write = async (): Promise<void> => {
      this.lock.assertHeld();
      await Promise.all(records.map((record) => this.#writer.write(tickKey(tick, record), this.#keepMs(tick))));
    };
    const written = write();
    countAsHandled(written);
    return written;
  }

  /** A tick's end must outlast its start, which a rarer pattern may have recorded. */
  #keepMs(tick: number): number {
    return Math.max(retentionMs(tick, this.situation), restOfTickMs(tick, this.info));
  }

  #noteExists(changes: Partial<ExistsNote>): void {
    this.#note = { ...this.#note, each: this.#counts ?? this.#note.each, ...changes };
    this.#writer.writeExists(this.#note);
  }

  #keysOf(matches: (note: ScheduleNote) => boolean): string[] {
    return notesOf(this.info).flatMap((note) => (matches(note) ? note.key : []));
  }
}

function errorOf(result: RunResult): Pick<ExistsNote, 'error' | 'code'> {
  const { name, code } = errorOfRun(result);
  return { error: name ?? undefined, code: code ?? undefined };
}
