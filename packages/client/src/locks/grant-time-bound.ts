import type { NameInfo } from '../protocol/index.ts';
import type { LeaseRenewer } from '../session/lease-renewer.ts';
import type { Instant } from '../time/clock.ts';
import { Alarm } from '../time/deadline-heap.ts';
import { laterOf } from '../time/lease-clock.ts';
import type { LockRequest } from './lock-request.ts';
import { firstWireName } from './request-spec.ts';

/**
 * Tracks a time before which a waiting request with `maxHold` was certainly not granted. The client counts `maxHold`
 * from that time, so that it gives the lock up before the server does.
 *
 * On a connection to the leader, each acknowledged session renewal advances the time. A follower learns of grants late,
 * so there the client polls with a linearizable read.
 */
export class GrantTimeBound {
  readonly #request: LockRequest;
  readonly #renewer: LeaseRenewer;
  readonly #intervalMs: number;
  readonly #alarm: Alarm = new Alarm((now) => this.#check(now));
  #isReading = false;
  /** When the last read that found the request waiting was sent. */
  #since: Instant | undefined;

  constructor(request: LockRequest, renewer: LeaseRenewer, maxHoldMs: number) {
    this.#request = request;
    this.#renewer = renewer;
    this.#intervalMs = Math.max(maxHoldMs / 4, 50);
    renewer.requestInterval(this.#intervalMs);
    const { timers } = request.host;
    const now = timers.now();
    timers.wakeAt(renewer.dueMs(now));
    timers.schedule(this.#alarm, now.monotonicMs + this.#intervalMs);
  }

  /** Stops tracking. Called when the request is no longer waiting for the lock. */
  stop(): void {
    this.#renewer.withdrawInterval(this.#intervalMs);
    this.#request.host.timers.waits.remove(this.#alarm);
  }

  /**
   * Returns the latest time that is known to precede the grant, but not earlier than `since`. `isLeadersPush` means
   * that the leader itself announced the grant, which then happened after the last acknowledged session renewal.
   */
  notBefore(since: Instant, isLeadersPush: boolean): Instant {
    return laterOf(laterOf(since, this.#since), isLeadersPush ? this.#renewer.since : undefined);
  }

  #check(now: Instant): void {
    const { timers, connector, calls } = this.#request.host;
    timers.schedule(this.#alarm, now.monotonicMs + this.#intervalMs);
    if (this.#isReading || connector.isAtLeader) return;
    this.#isReading = true;
    const name = firstWireName(this.#request.spec.wireNames);
    calls
      .read('inspect', [name])
      .then((info) => {
        if (this.#isIn(info as NameInfo | null)) this.#since = now;
      })
      .catch(() => {})
      .finally(() => {
        this.#isReading = false;
      });
  }

  #isIn(info: NameInfo | null): boolean {
    const { handle, session } = this.#request;
    return info?.waiters.some((waiter) => waiter.session === session.id && waiter.handle === handle) === true;
  }
}
