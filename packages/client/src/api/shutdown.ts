import type { ClientCore } from '../core/client-core.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, LockdError } from '../errors/errors.ts';
import type { Duration } from '../protocol/index.ts';
import { flushWarnings } from '../protocol/warn.ts';
import type { Instant } from '../time/clock.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import type { CriticalSections } from './critical-sections.ts';
import { HeldLock } from './held-lock.ts';

/** Options of `close`. */
export interface CloseOptions {
  /**
   * How long callbacks that are running under a lock, as in `withLock`, may continue before the lock's `signal`
   * aborts. An election's leader is asked to stop as soon as its running `once` and `cronJob` jobs have ended.
   *
   * @defaultValue 0
   */
  readonly drain?: Duration | undefined;
  /**
   * Does not wait for callbacks that are running under a lock, as in `withLock`. Instead, `close` marks all locks as
   * lost and releases them, immediately or at the end of `drain`. Another client may then get a lock while this
   * process is still running the callback. Has no effect once an earlier `close()` has resolved.
   *
   * @defaultValue false
   */
  readonly force?: boolean | undefined;
}

/**
 * The stages of `close()`. While `draining`, callbacks that run under locks continue, and only they can make new calls.
 * While `stopping`, all signals have aborted, and each lock is released when its callback returns. While `closing`, all
 * callbacks have returned or were abandoned.
 */
type Stage = 'open' | 'draining' | 'stopping' | 'closing';

/** The most lock names that the error for unfinished work lists. */
const MAX_NAMES_SHOWN = 10;

/** Graceful shutdown: closes the client without releasing locks whose callbacks are still running. */
export class Shutdown {
  /** Called just before `close()` aborts the signals, while the locks are still held. */
  readonly beforeAbort: Set<() => void> = new Set();
  readonly #core: ClientCore;
  readonly #sections: CriticalSections;
  readonly #done: Deferred<void> = new Deferred<void>();
  #stage: Stage = 'open';
  /** The timer that ends the current shutdown stage at its deadline. */
  #alarm: Alarm | undefined;
  #cancelStandstill: (() => void) | undefined;
  /** Closes the connection, if `close()` timed out and left it open for callbacks that are still running. */
  #disconnect: (() => void) | undefined;
  #stoppedAtMs = 0;
  #isForced = false;
  /**
   * Whether `close()` was called with `drain`. It then also waits for locks from a plain `acquire`, because only the
   * application knows when their work is done.
   */
  #isDrained = false;

  constructor(core: ClientCore, sections: CriticalSections) {
    this.#core = core;
    this.#sections = sections;
  }

  /** Whether the client has begun to close. */
  get hasBegun(): boolean {
    return this.#stage !== 'open';
  }

  /**
   * Throws LOCKD_CLOSED if the client is closing and the current call does not come from a callback that is running
   * under a lock.
   */
  refuseFromOutside(): void {
    if (this.hasBegun && !this.#sections.isInside) throw closedError('not-applied');
  }

  /**
   * Lets callbacks under locks run for `drainMs`, then aborts their signals and closes the client. A later call can
   * only shorten the time.
   */
  close(drainMs: number, isForced: boolean): Promise<void> {
    const enclosing = this.#sections.enclosing();
    const now = this.#core.timers.now();
    this.#isForced ||= isForced;
    if (this.#stage === 'open') this.#begin(drainMs > 0);
    if (this.#stage === 'stopping' && isForced) this.#finish(now);
    if (this.#stage === 'draining') {
      this.#isDrained = drainMs > 0;
      if (drainMs > 0) this.#endStageIn(drainMs, now, (later) => this.#stop(later));
      else this.#stop(now);
      this.check();
    }
    // If a callback under a lock calls `close()`, it must not wait for itself, or for another callback that is also
    // waiting in `close()`.
    return enclosing.length === 0 || this.#stage === 'closing'
      ? this.#done.promise
      : Promise.race([this.#done.promise, this.#sections.othersReturned(enclosing)]);
  }

  #begin(isDrained: boolean): void {
    this.#stage = 'draining';
    this.#sections.jobs.results.beginClose();
    for (const request of this.#core.requests())
      if (!request.spec.isInside && !(isDrained && request.isReentry))
        request.cancel(closedError(request.seq === 0 ? 'not-applied' : 'unknown'));
    this.#core.calls.drain();
    // Ask election leaders to stop now. They run until asked, so waiting for them would use up the whole drain time.
    this.#sections.jobs.stopTerms(this.#sections.leading, isDrained);
  }

  /** Sets the deadline of the current shutdown stage. A later call can only bring it forward. */
  #endStageIn(ms: number, now: Instant, action: (now: Instant) => void): void {
    const { timers } = this.#core;
    if (this.#alarm !== undefined) {
      if (this.#alarm.dueMs <= now.monotonicMs + ms) return;
      this.#endStage();
    }
    this.#alarm = timers.alarmIn(ms, now, action);
    this.#cancelStandstill = this.#core.afterStandstill(() => action(timers.now()));
  }

  #endStage(): void {
    if (this.#alarm !== undefined) this.#core.timers.waits.remove(this.#alarm);
    this.#alarm = undefined;
    this.#cancelStandstill?.();
    this.#cancelStandstill = undefined;
  }

  #stop(now: Instant): void {
    this.#endStage();
    this.#stage = 'stopping';
    this.#stoppedAtMs = now.monotonicMs;
    for (const listener of this.beforeAbort) listener();
    this.#core.calls.endWatches();
    this.#sections.jobs.endDrain();
    if (this.#isForced || !this.#isBusy(now)) {
      this.#finish(now);
      return;
    }
    // Set the deadline before aborting the signals, because an abort listener may end this stage by calling `close()`
    // or releasing the last lock.
    this.#endStageIn(this.#core.releaseTimeoutMs, now, () => this.#abandon());
    const roots = new Set(this.#sections.running.map((lock) => HeldLock.holdOf(lock).root));
    for (const hold of [...this.#core.holds(now)]) {
      if (this.#isDrained || hold.spec.isInside || roots.has(hold.root)) hold.askToStop();
      else {
        hold.lose('client-closed');
        hold.discard();
      }
      this.#sections.jobs.aborted(hold);
    }
  }

  #isBusy(now: Instant): boolean {
    return this.#sections.size > 0 || (this.#isDrained && this.#core.holds(now).next().done !== true);
  }

  /**
   * Called when a callback has returned or a lock has ended. Starts the next shutdown stage if the current one has
   * nothing left to wait for.
   */
  check(): void {
    if (this.#sections.size === 0) this.#disconnect?.();
    if (this.#stage !== 'draining' && this.#stage !== 'stopping') return;
    const now = this.#core.timers.now();
    if (this.#isBusy(now)) return;
    if (this.#stage === 'stopping') this.#finish(now);
    else this.#stop(now);
  }

  #finish(now: Instant): void {
    this.#endStage();
    this.#stage = 'closing';
    if (this.#isForced) this.#sections.jobs.results.force();
    const spentMs = now.monotonicMs - this.#stoppedAtMs;
    void this.#core.close(Math.max(1, this.#core.releaseTimeoutMs - spentMs)).then(() => this.#resolve());
  }

  #resolve(): void {
    // Node prints a warning asynchronously, so `process.exit()` right after `close()` would lose it. Virtual time
    // would run on meanwhile.
    const hasUnrecorded = this.#sections.jobs.results.report();
    const hasWarned = flushWarnings(this.#core.timers.warningClock) || hasUnrecorded;
    if (hasWarned && this.#core.isOnRealTime) void this.#core.timers.endOfTurn().then(this.#done.resolve);
    else this.#done.resolve();
  }

  /**
   * Closes the client while callbacks are still running under locks. Their locks are kept until the session expires,
   * because releasing them could run the work twice.
   */
  #abandon(): void {
    this.#endStage();
    this.#stage = 'closing';
    const held = [...this.#core.holds(this.#core.timers.now())];
    const names = held.slice(0, MAX_NAMES_SHOWN).map((hold) => JSON.stringify(hold.spec.name));
    const others = held.length > names.length ? ` and ${held.length - names.length} others` : '';
    const { running, jobs } = this.#sections;
    const hasFinished = running.length === held.length && running.every((lock) => jobs.results.has(lock));
    const what = hasFinished ? 'has finished, but its result was not recorded' : 'did not finish';
    const message = `work under ${names.join(', ')}${others} ${what} within ${this.#core.releaseTimeoutMs} ms after close() aborted its signals: the locks stay held until the session TTL expires`;
    const disconnect = this.#core.leave(
      new LockdError('LOCKD_CLOSED', message, { retryable: false, outcome: 'unknown' }),
    );
    // Arrange to close the connection when the last callback returns. Skip this if the drain also waited for a lock
    // from a plain `acquire`: that lock has no callback, so the client cannot tell when its work ends.
    if (!this.#isDrained || held.every((hold) => hold.hasBody)) this.#disconnect = disconnect;
    this.#resolve();
  }
}
