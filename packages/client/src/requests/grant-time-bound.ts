import type { NameInfo } from '../protocol/index.ts';
import type { LeaseRenewer } from '../session/lease-renewer.ts';
import type { Instant } from '../time/clock.ts';
import { Alarm } from '../time/deadline-heap.ts';
import { laterOf } from '../time/lease-clock.ts';
import type { RequestHost } from './request-host.ts';
import { firstWireName, type RequestSpec } from './request-spec.ts';

interface WaitingRequest {
  readonly spec: RequestSpec;
  readonly handle: number;
  readonly session: { readonly id: number };
}

/**
 * Keeps a recent lower bound on the grant time of a waiting request with `maxHold`, which counts from that bound. On a
 * connection to the leader, each acknowledged renewal gives one. A follower learns of grants late, so there a
 * linearizable read must find the request still waiting.
 */
export class GrantTimeBound {
  readonly #host: RequestHost;
  readonly #request: WaitingRequest;
  readonly #renewer: LeaseRenewer;
  readonly #intervalMs: number;
  readonly #alarm: Alarm = new Alarm((now) => this.#check(now));
  #isReading = false;
  /** When the last read that found the request waiting was sent. */
  #since: Instant | undefined;

  constructor(host: RequestHost, request: WaitingRequest, renewer: LeaseRenewer, maxHoldMs: number) {
    this.#host = host;
    this.#request = request;
    this.#renewer = renewer;
    this.#intervalMs = Math.max(maxHoldMs / 4, 50);
    renewer.requestInterval(this.#intervalMs);
    const now = host.timers.now();
    host.timers.wakeAt(renewer.dueMs(now));
    this.#scheduleCheck(now);
  }

  /** Called when the request has left the queue. */
  stop(): void {
    this.#renewer.withdrawInterval(this.#intervalMs);
    this.#host.timers.waits.remove(this.#alarm);
  }

  /**
   * Returns the latest known moment before the grant, but none before `since`. `isLeadersPush` means that the leader
   * itself has pushed the grant.
   */
  notBefore(since: Instant, isLeadersPush: boolean): Instant {
    return laterOf(laterOf(since, this.#since), isLeadersPush ? this.#renewer.since : undefined);
  }

  #scheduleCheck(now: Instant): void {
    const { timers } = this.#host;
    timers.waits.add(this.#alarm, now.monotonicMs + this.#intervalMs);
    timers.wakeAt(this.#alarm.dueMs);
  }

  #check(now: Instant): void {
    this.#scheduleCheck(now);
    if (this.#isReading || this.#host.connector.isAtLeader) return;
    this.#isReading = true;
    const name = firstWireName(this.#request.spec.wireNames);
    this.#host.calls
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
