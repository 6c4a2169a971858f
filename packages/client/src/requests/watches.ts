import { LockdError, type Refusal, refusalError } from '../errors/errors.ts';
import { type ClientMessage, LIMITS, type WatchResult, type WatchScope } from '../protocol/index.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { BackgroundReleases } from './background-releases.ts';

/** Nodes of earlier levels close a connection that sends `watch`. */
export const WATCH_LEVEL = 3;
/** Delay before a request is repeated after a retryable error. */
const RETRY_MS = 250;

/** A request for the next state of a name. Exactly one of its methods is called, unless it is cancelled. */
export interface WatchRequest {
  readonly name: string;
  readonly scope: WatchScope;
  /** Version of the last state, or null for the first request. */
  readonly version: string | null;
  /** Whether the request continues while the client drains. */
  readonly isInside: boolean;
  answered(result: WatchResult): void;
  failed(error: LockdError): void;
  /** The client is closing. */
  ended(): void;
}

export interface WatchHost {
  readonly timers: TimerQueue;
  readonly connector: { saw(index: number): void };
  readonly backgroundReleases: BackgroundReleases;
  nextId(): number;
  flushSoon(): void;
}

interface Pending {
  readonly request: WatchRequest;
  /** Whether the current connection's node has the request. */
  isSent: boolean;
  retry: Alarm | undefined;
  /** While this returns true, the request is not sent. */
  readonly isHeldBack: (() => boolean) | undefined;
}

/** The `watch` requests of a client. They have no timeout, and are repeated on each new connection. */
export class Watches {
  readonly #host: WatchHost;
  readonly #pending = new Map<number, Pending>();
  readonly #unsent = new Set<number>();
  /** Requests that the node must drop. */
  #cancelled: number[] = [];
  #state: 'open' | 'draining' | 'ended' = 'open';
  #refusal: LockdError | undefined;

  constructor(host: WatchHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#pending.size;
  }

  get hasWork(): boolean {
    return this.#unsent.size > 0 || this.#cancelled.length > 0;
  }

  /** Whether `end` applies to a request with this `isInside`. */
  hasEnded(isInside: boolean): boolean {
    return this.#state === 'ended' || (this.#state === 'draining' && !isInside);
  }

  /** Returns a function that cancels the request. May settle the request before it returns. */
  add(request: WatchRequest): () => void {
    const id = this.#host.nextId();
    if (this.hasEnded(request.isInside)) request.ended();
    else if (this.#refusal !== undefined) request.failed(this.#refusal);
    else if (this.#pending.size >= LIMITS.maxWatches) {
      const message = `this client already has ${LIMITS.maxWatches} watches: end some of them, or use another client`;
      request.failed(new LockdError('LOCKD_LIMIT', message, { retryable: false, outcome: 'not-applied' }));
    } else {
      const isHeldBack = this.#host.backgroundReleases.barrier(request.name);
      this.#pending.set(id, { request, isSent: false, retry: undefined, isHeldBack });
      this.#send(id);
    }
    return () => this.#cancel(id);
  }

  /** Called when there is a new connection. */
  repeat(): void {
    this.#cancelled = [];
    for (const [id, pending] of this.#pending) {
      this.#clearRetry(pending);
      pending.isSent = false;
      this.#unsent.add(id);
    }
  }

  /** Appends the messages that are due. The node may not respond to any of them for a long time. */
  take(out: ClientMessage[]): void {
    // Cancellations come first, because they make room.
    for (const id of this.#cancelled.splice(0)) out.push(['unwatch', id]);
    for (const id of this.#unsent) {
      const pending = this.#pending.get(id) as Pending;
      if (pending.isHeldBack?.() === true) continue;
      this.#unsent.delete(id);
      const { name, version, scope } = pending.request;
      pending.isSent = true;
      out.push(['watch', id, name, version, scope]);
    }
  }

  /** Returns whether `id` belongs to a watch. Throws if the value is malformed. */
  answered(id: number, value: unknown): boolean {
    if (!this.#pending.has(id)) return false;
    const { version, state } = (value ?? {}) as Partial<WatchResult>;
    if (typeof version !== 'string' || !Number.isSafeInteger(state?.index))
      throw new Error('the response to `watch` has no version or no index');
    const result = value as WatchResult;
    // The client then rejects a cluster that lacks this entry, so that no later state is older.
    this.#host.connector.saw(result.state.index);
    this.#remove(id)?.request.answered(result);
    return true;
  }

  /** Returns whether `id` belongs to a watch. */
  refused(id: number, refusal: Refusal): boolean {
    const pending = this.#pending.get(id);
    if (pending === undefined) return false;
    pending.isSent = false;
    const { timers } = this.#host;
    if (refusal.retryable) pending.retry = timers.alarmIn(RETRY_MS, timers.now(), () => this.#send(id));
    else this.#remove(id)?.request.failed(refusalError(refusal));
    return true;
  }

  failAll(error: LockdError): void {
    for (const id of [...this.#pending.keys()]) this.#cancel(id)?.failed(error);
  }

  /** Fails all requests, and all later ones. */
  refuseAll(error: LockdError): void {
    this.#refusal = error;
    this.failAll(error);
  }

  /** Ends all requests and all later ones, except those of running bodies if `keepsInside`. */
  end(keepsInside: boolean): void {
    if (this.#state !== 'ended') this.#state = keepsInside ? 'draining' : 'ended';
    for (const [id, { request }] of [...this.#pending]) if (this.hasEnded(request.isInside)) this.#cancel(id)?.ended();
  }

  #send(id: number): void {
    this.#unsent.add(id);
    this.#host.flushSoon();
  }

  #cancel(id: number): WatchRequest | undefined {
    const pending = this.#remove(id);
    if (pending?.isSent === true) {
      this.#cancelled.push(id);
      this.#host.flushSoon();
    }
    return pending?.request;
  }

  #remove(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    if (pending !== undefined) this.#clearRetry(pending);
    this.#pending.delete(id);
    this.#unsent.delete(id);
    return pending;
  }

  #clearRetry(pending: Pending): void {
    if (pending.retry !== undefined) this.#host.timers.waits.remove(pending.retry);
    pending.retry = undefined;
  }
}
