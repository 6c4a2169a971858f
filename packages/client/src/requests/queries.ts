import { Deferred } from '../errors/deferred.ts';
import type { LockdError } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

interface Query {
  readonly build: (id: number) => ClientMessage;
  readonly deferred: Deferred<unknown>;
  readonly bound: Alarm;
  /** While this returns true, the read is not sent. */
  readonly isHeldBack: (() => boolean) | undefined;
}

/**
 * At most this many reads are sent and unanswered. A node refuses to open a session once the connection's sessions and
 * unanswered requests together reach `LIMITS.maxSessionsPerConnection`, so reads must leave room below that limit.
 */
const MAX_UNANSWERED = 200;

export interface QueriesOptions {
  /** How many reads may be without a response, sent or not. */
  readonly maxPending: number;
  /** How long each read waits for its response, over as many connections as that takes. */
  readonly requestTimeoutMs: number;
}

/** Requests of the connection that only read: without a response they are asked again on the next one. */
export class Queries {
  readonly #options: QueriesOptions;
  readonly #timers: TimerQueue;
  /** Reads without a response, in the order asked. */
  readonly #pending = new Map<number, Query>();
  /** Pending reads that have not been sent on the current connection. */
  #unsent = new Map<number, Query>();

  constructor(options: QueriesOptions, timers: TimerQueue) {
    this.#options = options;
    this.#timers = timers;
  }

  get isFull(): boolean {
    return this.#pending.size >= this.#options.maxPending;
  }

  /** Whether a read could be sent. */
  get hasWork(): boolean {
    return this.#unsent.size > 0 && this.#pending.size - this.#unsent.size < MAX_UNANSWERED;
  }

  /** Adds a query, which `take` sends. If it has no response in time, it fails with the error that `noAnswer` makes. */
  add(
    id: number,
    build: (id: number) => ClientMessage,
    now: Instant,
    noAnswer: (timeoutMs: number) => LockdError,
    isHeldBack?: () => boolean,
  ): Promise<unknown> {
    const deferred = new Deferred<unknown>();
    const timeoutMs = this.#options.requestTimeoutMs;
    const bound = this.#timers.alarmIn(timeoutMs, now, () => {
      this.#take(id);
      deferred.fail(noAnswer(timeoutMs));
    });
    const query = { build, deferred, bound, isHeldBack };
    this.#pending.set(id, query);
    this.#unsent.set(id, query);
    return deferred.promise;
  }

  /** Called when there is a new connection. All reads without a response are sent again. */
  repeat(): void {
    this.#unsent = new Map(this.#pending);
  }

  /** Appends the reads that may be sent now. */
  take(out: ClientMessage[]): void {
    for (const [id, query] of this.#unsent) {
      if (!this.hasWork) return;
      if (query.isHeldBack?.() === true) continue;
      this.#unsent.delete(id);
      out.push(query.build(id));
    }
  }

  answered(id: number, value: unknown): void {
    this.#take(id)?.deferred.resolve(value);
  }

  /** Rejects the read with this id. Returns whether there was one. */
  failed(id: number, error: LockdError): boolean {
    const query = this.#take(id);
    query?.deferred.fail(error);
    return query !== undefined;
  }

  failAll(error: LockdError): void {
    for (const id of [...this.#pending.keys()]) this.failed(id, error);
  }

  #take(id: number): Query | undefined {
    const query = this.#pending.get(id);
    if (query === undefined) return undefined;
    this.#pending.delete(id);
    this.#unsent.delete(id);
    this.#timers.waits.remove(query.bound);
    return query;
  }
}
