import type { NameInfo } from '../protocol/index.ts';
import type { LeaseRenewer } from '../session/lease-renewer.ts';
import type { Instant } from '../time/clock.ts';
import { Alarm } from '../time/deadline-heap.ts';
import { laterOf } from '../time/lease-clock.ts';
import type { LockRequest } from './lock-request.ts';
import { firstWireName } from './request-spec.ts';

/**
 * Keeps a recent lower bound on the grant time of a waiting request with `maxHold`, which counts from that bound. On a
 * connection to the leader, each acknowledged renewal gives one. A follower learns of grants late, so there a
 * linearizable read must find the request still waiting.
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

  /** Called when the request has left the queue. */
  stop(): void {
    this.#renewer.withdrawInterval(this.#intervalMs);
    this.#request.host.timers.waits.remove(this.#alarm);
  }

  /**
   * Returns the latest known moment before the grant, but none before `since`. `isLeadersPush` means that the leader
   * itself has pushed the grant.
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
