import type { HeldLock } from '../../api/held-lock.ts';
import { LOCK } from '../../api/results.ts';
import { settledForCaller } from '../../errors/callers.ts';
import { markExpected, rejection } from '../../errors/deferred.ts';
import { finalError, invalid, LockdError, ofLock } from '../../errors/errors.ts';
import { isTransient } from '../../errors/transient.ts';
import { warnOfError } from '../../errors/warnings.ts';
import { HOLD_METADATA, type NameInfo } from '../../protocol/index.ts';
import { tickInProgress, tickKey } from '../../schedule-format/schedule-records.ts';
import { dateOf } from '../../time/clock.ts';
import { sleep } from '../../time/sleep.ts';
import { warnOnce } from '../../warnings/warn.ts';
import {
  DAY_MS,
  decide,
  gapOf,
  hasShortEnd,
  historyOf,
  isNoteCurrent,
  MINUTE_MS,
  ownNote,
  type Rival,
  rivalOf,
  type Situation,
  withoutOtherJobs,
} from './plan.ts';
import { Recorder } from './recorder.ts';
import type { Boards, Serve } from './reruns/boards.ts';
import { isSettled, serve } from './reruns/serve.ts';
import { iso, type Schedule, type ScheduleParts } from './run.ts';
import type { ScheduledJob } from './schedule-options.ts';
import { type Failure, TickAccount } from './tick-account.ts';

/**
 * The longest time between two reads of the records. It is shorter than the record of a `cronJob` that has run a tick,
 * and than the note of a yearly schedule, which cannot be kept for long enough at once.
 */
const REVIEW_MS = 3 * DAY_MS;
const MIN_RETRY_MS = 500;
const MAX_RETRY_MS = 15_000;

/**
 * The loop of one schedule on one client. At each tick it requests the lock as `once` does, with the tick as the job
 * key. It therefore waits as a standby while another instance runs the tick, and gets the lock only if the tick has not
 * finished. Between ticks it reads the records only when a review is due.
 *
 * `plan.ts` decides from the records. A pause writes a note and then reserves the lock, and the next holder skips the
 * ticks of the pause.
 */
export class ScheduleRunner implements ScheduledJob {
  readonly name: string;
  readonly #schedule: Schedule;
  readonly #account: TickAccount;
  readonly #boards: Boards;
  readonly #onStop: () => void;
  readonly #stopping = new AbortController();
  readonly #tickAtStart: number;
  /** The loop, and the pending calls of `runNow` and reruns. */
  readonly #work = new Set<Promise<unknown>>();
  readonly #locks = new Set<HeldLock>();
  #settled: number | undefined;
  #rival: Rival | undefined;
  #reviewAt = 0;
  /** The ID of the cluster in which the schedule was last seen to be recorded. */
  #recordedIn: string | undefined;
  /** The tick before which this instance last announced the schedule. */
  #announcedFor: number | undefined;
  #existsKey: string | undefined;
  /** When a request that does not wait last found the lock taken, since this instance last held it. */
  #busyAt: number | undefined;
  #nameLength: number | undefined;

  constructor(schedule: Schedule, boards: Boards, onStop: () => void) {
    this.name = schedule.name;
    this.#schedule = schedule;
    this.#account = new TickAccount(schedule);
    this.#boards = boards;
    this.#onStop = onStop;
    this.#tickAtStart = schedule.times.latest(this.#nowMs);
    this.#work.add(this.#loop());
  }

  get next(): Date | undefined {
    return this.#isStopped ? undefined : dateOf(this.#schedule.times.next(this.#nowMs));
  }

  readonly stop = async (): Promise<void> => {
    if (!this.#isStopped) {
      this.#onStop();
      this.#boards.leave(this.#serve);
      const message = `the schedule ${JSON.stringify(this.name)} was stopped, or its client was closed`;
      this.#stopping.abort(markExpected(finalError('LOCKD_CLOSED', message)));
    }
    const isInside = this.#schedule.sections.enclosing().some((lock) => this.#locks.has(lock));
    if (!isInside) await Promise.allSettled(this.#work);
  };

  readonly runNow = (given?: unknown): Promise<unknown> => {
    const { name } = this.#schedule;
    // As a callback, this gets arbitrary arguments, such as a request or an event.
    if (typeof given === 'object' && given !== null && 'scheduledAt' in given)
      return settledForCaller(
        rejection(
          invalid('runNow() takes no `scheduledAt`: it runs the latest tick. For another one, call rerunSchedule()'),
        ),
        name,
      );
    const deadlock = deadlockOf(this.#schedule, name, 'runNow()');
    if (deadlock !== undefined) return rejection(deadlock);
    return settledForCaller(
      this.#track(() => this.#runNow()),
      name,
    );
  };

  readonly #serve: Serve = (request) =>
    this.#track(async () => {
      if (await isSettled(this.#schedule, request)) return;
      await this.#afterUnfinished((recorder) => serve(this.#schedule, request, recorder, this.#stopping.signal));
    });

  #track<Value>(work: () => Promise<Value>): Promise<Value> {
    const run: Promise<Value> = this.#schedule.holding.outsideOf(work).finally(() => this.#work.delete(run));
    this.#work.add(run);
    return run;
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #nowMs(): number {
    return this.#schedule.core.timers.now().wallMs;
  }

  get #clusterId(): string | undefined {
    return this.#schedule.core.connector.link?.welcome?.clusterId ?? this.#recordedIn;
  }

  async #loop(): Promise<void> {
    const { core, times } = this.#schedule;
    let reported: number | undefined;
    let retryMs = MIN_RETRY_MS;
    while (!this.#isStopped) {
      const tick = times.latest(this.#nowMs);
      try {
        if (tick !== this.#settled) {
          if (await this.#contend(tick)) this.#settled = tick;
        } else if (this.#nowMs >= this.#reviewAt || this.#clusterId !== this.#recordedIn) await this.#review();
        else await this.#sleep(tick, Math.min(MINUTE_MS, this.#reviewAt - this.#nowMs));
        retryMs = MIN_RETRY_MS;
      } catch (error) {
        // Also check `isClosing`: when the user leaves a browser page, the client closes without a call of `close()`.
        if (this.#isStopped || core.isClosing) return void this.stop();
        if (error instanceof LockdError && error.code === 'LOCKD_BUSY') this.#busyAt = this.#nowMs;
        if (tick === this.#settled) this.#reviewAt = 0;
        else if (!isTransient(error, 'loss', 'notHeld', 'unknownOutcome') && reported !== tick) {
          reported = tick;
          this.#report({ error, tick, what: 'cannot start, and will be tried again' });
        }
        await this.#sleep(tick, retryMs);
        retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
      }
    }
  }

  /** Resolves at the tick after `tick`, or earlier: after `maxMs`, on `stop()`, or when the wall clock jumps. */
  #sleep(tick: number, maxMs: number): Promise<unknown> {
    const { core, times } = this.#schedule;
    const ms = Math.max(1, Math.min(maxMs, times.next(tick) - this.#nowMs));
    return sleep(core.timers, ms, { timer: 'wall-clock', signals: [this.#stopping.signal] });
  }

  /** Does whatever is due, unless `tick` has finished. Resolves with false if `tick` needs another hold of the lock. */
  async #contend(tick: number, mustWait?: true): Promise<boolean> {
    const isSettled = await this.#underLock(tick, mustWait, async (recorder) => {
      const { situation } = recorder;
      const decision = decide(situation);
      this.#recordedIn = this.#clusterId;
      if (decision === undefined) {
        if (!isNoteCurrent(situation)) recorder.announce();
        return true;
      }
      // Announcing takes a hold of its own, because a node reserves room for only a few records of a hold. It is
      // tried once, so that a refused note does not hold up the tick.
      const needsNotes = situation.isForgotten || ownNote(situation) === undefined || gapOf(situation) !== undefined;
      if (needsNotes && this.#announcedFor !== tick) {
        this.#announcedFor = tick;
        recorder.announce();
        return false;
      }
      this.#announcedFor = undefined;
      return (await recorder.carryOut(decision)) && decision.scheduledAt === tick;
    });
    return isSettled ?? true;
  }

  /** Stands by for an unfinished tick, which may be of another pattern, and brings the records up to date. */
  async #review(): Promise<void> {
    const info = await this.#schedule.inspect(this.name);
    const situation = this.#observe(info);
    const clusterId = this.#clusterId;
    const unfinished = tickInProgress(situation.ticks, situation.nowMs);
    if (unfinished !== undefined) await this.#resume(unfinished.scheduledAt);
    const staysForgotten = situation.isForgotten && clusterId === this.#recordedIn;
    if (!staysForgotten && (!isNoteCurrent(situation) || hasShortEnd(situation, info)))
      await this.#underLock('notes', undefined, async (recorder) => {
        recorder.adoptEnd();
        if (!isNoteCurrent(recorder.situation)) recorder.announce();
      });
    this.#recordedIn = clusterId;
  }

  async #resume(tick: number, mustWait?: true): Promise<void> {
    while (!(await this.#contend(tick, mustWait)));
  }

  async #runNow(): Promise<unknown> {
    const result = await this.#afterUnfinished((recorder, latest) => recorder.runNow(latest, this.#stopping.signal));
    if (result.outcome === 'succeeded') return result.value;
    throw result.error;
  }

  /** Calls `action` under the lock, after resuming an earlier tick that is unfinished. */
  async #afterUnfinished<Value>(action: (recorder: Recorder, latest: number) => Promise<Value>): Promise<Value> {
    for (let resumed: number | undefined; ;) {
      const result = await this.#underLock('runNow', true, async (recorder) => {
        const { ticks, times, nowMs } = recorder.situation;
        const latest = times.latest(nowMs);
        const first = tickInProgress(ticks, nowMs)?.scheduledAt ?? latest;
        if (first !== latest && first !== resumed) return first;
        if (gapOf(recorder.situation) !== undefined) recorder.announce();
        return { value: await action(recorder, latest) };
      });
      if (typeof result === 'object') return result.value;
      resumed = result as number;
      await this.#resume(resumed, true);
    }
  }

  /**
   * Acquires the lock, reads the records, and calls `action`. If `purpose` is a tick, resolves with undefined instead
   * as soon as that tick has finished. Rejects after `stop()`.
   */
  async #underLock<Value>(
    purpose: number | 'runNow' | 'notes',
    mustWait: true | undefined,
    action: (recorder: Recorder) => Promise<Value>,
  ): Promise<Value | undefined> {
    const { core, acquiring, sections, inspect, name, maxHoldMs } = this.#schedule;
    const { signal } = this.#stopping;
    signal.throwIfAborted();
    const isTick = typeof purpose === 'number';
    const metadata = {
      [HOLD_METADATA.purpose]: isTick ? 'tick' : purpose,
      ...(maxHoldMs !== undefined && { [HOLD_METADATA.maxHold]: String(maxHoldMs) }),
    };
    // A waiting request would keep the process alive, so after `client.unref()` the loop polls instead of waiting.
    const wait = (mustWait ?? !core.isUnreferenced) ? Number.POSITIVE_INFINITY : 0;
    let queued: { readonly session: number; readonly at: number } | undefined;
    const onWaiting = (): void => {
      if (queued?.session !== core.session.id) queued = { session: core.session.id, at: this.#nowMs };
    };
    const job = isTick ? { onceKey: tickKey(purpose, { type: 'finished' }) } : undefined;
    const lock = await acquiring.acquire('schedule', LOCK, name, { wait, signal, metadata }, job, { onWaiting });
    const queuedAt = queued?.session === lock?.session ? queued?.at : undefined;
    const blockedAt = queuedAt === undefined ? this.#busyAt : this.#nowMs;
    this.#busyAt = undefined;
    if (lock === undefined) return undefined;
    this.#locks.add(lock);
    const read = async (): Promise<Recorder> => {
      const info = await inspect(name);
      signal.throwIfAborted();
      return new Recorder(this.#schedule, this.#account, lock, info, this.#observe(info, queuedAt), this.#existsKey);
    };
    let recorder: Recorder | undefined;
    try {
      return await sections.within(lock, async () => {
        recorder = await read();
        if (await recorder.endPause(blockedAt)) {
          recorder.end();
          recorder = await read();
        }
        return action(recorder);
      });
    } finally {
      this.#locks.delete(lock);
      this.#existsKey = recorder?.existsKey ?? this.#existsKey;
      recorder?.end();
      // Report a failure only after it is recorded and the lock is released, because `onError` may exit the process.
      if (recorder?.failure !== undefined) this.#report(recorder.failure);
    }
  }

  /** Parses the records, and sets the time of the next review. */
  #observe(info: NameInfo, queuedAt?: number): Situation {
    const { core, holding, times, catchUpMs } = this.#schedule;
    const [nowMs, tickAtStart, settled] = [this.#nowMs, this.#tickAtStart, this.#settled];
    // The board depends on the credential, which only a connection tells.
    if (core.connector.link !== undefined && !this.#isStopped)
      this.#nameLength = holding.outsideOf(() => this.#boards.join(this.name, this.#serve));
    const own = { nowMs, times, catchUpMs, tickAtStart, settled, queuedAt, nameLength: this.#nameLength };
    const situation = withoutOtherJobs({ ...own, ...historyOf(info) });
    this.#rival = rivalOf(situation, this.#rival);
    if (this.#rival?.lateTick !== undefined)
      warnOnce(
        'LOCKD_SCHEDULE_MISMATCH',
        `the schedule ${JSON.stringify(this.name)} has the pattern "${times.text}" here, but another instance ran ${iso(this.#rival.lateTick)}${causeOfMismatch(times.text, this.#rival)}`,
        `${this.name} ${times.text}`,
      );
    this.#reviewAt = Math.min(nowMs + REVIEW_MS, this.#rival?.reviewAt ?? Number.POSITIVE_INFINITY);
    return situation;
  }

  #report({ error, tick, what }: Failure): void {
    const { core, name, onError } = this.#schedule;
    const event = { clock: core.timers.warningClock, subject: `${JSON.stringify(name)} ${what}`, label: iso(tick) };
    const subject = `the tick ${iso(tick)} of the schedule ${JSON.stringify(name)}`;
    if (onError === undefined) return warnOfError(`${subject} ${what} (set \`onError\` to handle this)`, error, event);
    new Promise((resolve) => resolve(onError(error, { name, scheduledAt: dateOf(tick) }))).catch((thrown: unknown) =>
      warnOfError(`\`onError\` threw for ${subject}`, thrown, event),
    );
  }
}

/** Returns LOCKD_DEADLOCK if the caller of `call` runs under the schedule's lock. */
export function deadlockOf({ sections }: ScheduleParts, name: string, call: string): LockdError | undefined {
  if (!sections.enclosing().some((lock) => lock.names.includes(name))) return undefined;
  const message = `${call} of the schedule ${JSON.stringify(name)} would wait for its caller, which holds the schedule's lock: call it outside the scheduled function`;
  return ofLock(name, finalError('LOCKD_DEADLOCK', message));
}

function causeOfMismatch(own: string, { pattern }: Rival): string {
  const effect = 'The job runs at the times of both';
  // UTC has no rules that could differ.
  if (pattern !== undefined || own.endsWith(' UTC'))
    return ` with ${pattern === undefined ? 'a different pattern or time zone' : `"${pattern}"`}. ${effect}: give all instances the same pattern and \`timeZone\``;
  const { process } = globalThis as { readonly process?: { readonly versions?: { readonly tz?: string } } };
  return `, and the records show no other pattern. ${effect}. Its time zone database probably differs: compare \`process.versions.tz\`, which is ${process?.versions?.tz ?? 'unknown'} here, and run the same Node.js build on all instances. If it is equal, compare the pattern and \`timeZone\``;
}
