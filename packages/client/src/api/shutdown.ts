import type { ClientCore } from '../core/client-core.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, LockdError } from '../errors/errors.ts';
import type { Duration } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import type { CriticalSections } from './critical-sections.ts';
import { HeldLock } from './held-lock.ts';

export interface CloseOptions {
  /** How long running work may go on before its signals abort. @default 0 */
  readonly drain?: Duration | undefined;
  /**
   * Do not wait for running bodies: mark all locks as lost and release them, at once or at the end of `drain`. Another client
   * may then get a lock while its body still runs here. Has no effect once an earlier `close()` has resolved.
   */
  readonly force?: boolean | undefined;
}

/**
 * - `draining`: work goes on, and nothing new is begun from outside of it.
 * - `stopping`: all signals have aborted, and locks are released as the bodies under them return.
 * - `closing`: no body runs any more, or they are left to themselves.
 */
type Stage = 'open' | 'draining' | 'stopping' | 'closing';

/** An error shows at most this many names of locks. */
const MAX_NAMES_SHOWN = 10;

/** How a client ends without giving locks away under running work. */
export class Shutdown {
  readonly #core: ClientCore;
  readonly #sections: CriticalSections;
  readonly #releaseTimeoutMs: number;
  readonly #done: Deferred<void> = new Deferred<void>();
  #stage: Stage = 'open';
  /** Ends the present stage at its time, whatever still runs. */
  #alarm: Alarm | undefined;
  #cancelStandstill: (() => void) | undefined;
  /** Closes the connection that was kept open for abandoned bodies. */
  #disconnect: (() => void) | undefined;
  #stoppedAtMs = 0;
  #isForced = false;
  /**
   * Whether `close` was called with `drain`. Locks without a body then count as work too, because only their holder
   * knows when that is done.
   */
  #isDrained = false;

  constructor(core: ClientCore, sections: CriticalSections, releaseTimeoutMs: number) {
    this.#core = core;
    this.#sections = sections;
    this.#releaseTimeoutMs = releaseTimeoutMs;
    sections.onEnd = () => this.#check();
    core.onProgress = () => this.#check();
  }

  /** Whether the client has begun to close. */
  get hasBegun(): boolean {
    return this.#stage !== 'open';
  }

  /** Throws LOCKD_CLOSED if the client has begun to close, and no running body makes the present call. */
  refuseFromOutside(): void {
    if (this.hasBegun && !this.#sections.isInside) throw closedError('not-applied');
  }

  /** Lets work go on for `drainMs`, then stops it and closes the client. A later call can only shorten the time. */
  close(drainMs: number, isForced: boolean): Promise<void> {
    const enclosing = this.#sections.enclosing();
    const now = this.#core.timers.now();
    this.#isForced ||= isForced;
    if (this.#stage === 'open') this.#begin();
    if (this.#stage === 'stopping' && isForced) this.#finish(now);
    if (this.#stage === 'draining') {
      this.#isDrained = drainMs > 0;
      if (drainMs > 0) this.#endStageIn(drainMs, now, (later) => this.#stop(later));
      else this.#stop(now);
      this.#check();
    }
    // A body that waited for itself, or for another one that waits here too, would wait for ever.
    return enclosing.length === 0 || this.#stage === 'closing'
      ? this.#done.promise
      : Promise.race([this.#done.promise, this.#sections.othersReturned(enclosing)]);
  }

  #begin(): void {
    this.#stage = 'draining';
    for (const request of this.#core.requests())
      if (!request.spec.isInside) request.cancel(closedError(request.seq === 0 ? 'not-applied' : 'unknown'));
    // Leaders work until they are told to stop. Waiting for them would take all the time there is.
    for (const lock of this.#sections.leading) HeldLock.holdOf(lock).askToStop();
  }

  /** Sets the end of the present stage. A later call can only bring it forward. */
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
    if (this.#isForced || !this.#isBusy(now)) {
      this.#finish(now);
      return;
    }
    // Before the signals abort: a listener may call `close()` or release the last lock, which ends this stage.
    this.#endStageIn(this.#releaseTimeoutMs, now, () => this.#abandon());
    const roots = new Set(this.#sections.running.map((lock) => HeldLock.holdOf(lock).root));
    for (const hold of [...this.#core.holds(now)]) {
      if (this.#isDrained || hold.spec.isInside || roots.has(hold.root)) hold.askToStop();
      else {
        hold.lose('client-closed');
        hold.discard();
      }
    }
  }

  #isBusy(now: Instant): boolean {
    return this.#sections.size > 0 || (this.#isDrained && this.#core.holds(now).next().done !== true);
  }

  /**
   * Called when work or a lock has ended. If it was the last that the present stage waits for, the next stage begins.
   */
  #check(): void {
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
    const spentMs = now.monotonicMs - this.#stoppedAtMs;
    void this.#core.close(Math.max(1, this.#releaseTimeoutMs - spentMs)).then(this.#done.resolve);
  }

  /**
   * Ends the client while bodies still run. Their locks stay until the service ends the session. If they were released,
   * the work could be done twice.
   */
  #abandon(): void {
    this.#endStage();
    this.#stage = 'closing';
    const held = [...this.#core.holds(this.#core.timers.now())];
    const names = held.slice(0, MAX_NAMES_SHOWN).map((hold) => JSON.stringify(hold.spec.name));
    const others = held.length > names.length ? ` and ${held.length - names.length} others` : '';
    const message = `work under ${names.join(', ')}${others} has not ended within ${this.#releaseTimeoutMs} ms after close() had aborted its signals: the locks stay until the TTL of the session is over`;
    const bodies = new Set(this.#sections.running.map((lock) => HeldLock.holdOf(lock)));
    const disconnect = this.#core.leave(
      new LockdError('LOCKD_CLOSED', message, { retryable: false, outcome: 'unknown' }),
    );
    // Nothing shows when the work under a drained lock without a body ends.
    if (!this.#isDrained || held.every((hold) => bodies.has(hold))) this.#disconnect = disconnect;
    this.#done.resolve();
  }
}
