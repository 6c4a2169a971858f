import type { ClientMessage } from '../protocol/index.ts';
import { ChurnMap, ChurnSet } from '../session/churn-map.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { type Call, messageOf, waitOf } from './call.ts';

/**
 * At most this many reads are sent and unanswered. A node refuses to open a session once the connection's sessions and
 * unanswered requests together reach `LIMITS.maxSessionsPerConnection`, so reads must leave room below that limit.
 */
const MAX_UNANSWERED_READS = 200;
/**
 * A keyed acquire with a long wait is split into requests that are sent at this interval, and keeps its place in the
 * queue. The node lengthens the lease by a sixth of a request's wait, so one long request would inflate the lease.
 */
const REPEAT_WAIT_MS = 50_000;
/**
 * The longest wait of a single keyed acquire request. It exceeds the resend interval, so that the next request arrives
 * in time even during a failover.
 */
const LONGEST_WAIT_MS = 60_000;

export type RequestLane = 'read' | 'keyed' | 'watch';

export interface RequestsHost {
  readonly timers: TimerQueue;
  nextId(): number;
  flushSoon(): void;
}

/**
 * Tracks the calls that are identified by a request ID instead of a session: reads, watches and keyed locks. An
 * unanswered request is sent again on the next connection.
 */
export class PendingRequests {
  readonly #host: RequestsHost;
  readonly #unsent: Readonly<Record<RequestLane, ChurnSet<Call>>> = {
    read: new ChurnSet(),
    keyed: new ChurnSet(),
    watch: new ChurnSet(),
  };
  /** The unanswered calls that were sent on the current connection, by request ID. */
  readonly #sent = new ChurnMap<number, Call>();
  /** The calls that have a `previousId`, by that ID. */
  readonly #continued = new Map<number, Call>();
  #sentReadCount = 0;
  /** The request IDs of cancelled watches for which an `unwatch` message has yet to be sent. */
  #unwatched: number[] = [];

  constructor(host: RequestsHost) {
    this.#host = host;
  }

  /** Whether any message is ready to be sent. */
  get hasWork(): boolean {
    const { read, keyed, watch } = this.#unsent;
    return (read.size > 0 && this.#hasRoomForRead) || keyed.size + watch.size + this.#unwatched.length > 0;
  }

  get #hasRoomForRead(): boolean {
    return this.#sentReadCount < MAX_UNANSWERED_READS;
  }

  /**
   * Queues the call's request. It is sent at the end of the event loop iteration, or later if too many reads are
   * unanswered.
   */
  add(call: Call): void {
    this.#unsent[call.policy.lane as RequestLane].add(call);
    this.#host.flushSoon();
  }

  addLater(call: Call, delayMs: number): void {
    const { timers } = this.#host;
    call.repeat = timers.alarmIn(delayMs, timers.now(), () => this.add(call));
  }

  find(id: number): Call | undefined {
    return this.#sent.get(id);
  }

  /** Records that the request with this ID has had no effect. */
  notApplied(id: number): void {
    const call = this.#sent.get(id) ?? this.#continued.get(id);
    if (call !== undefined) call.uncertainCount--;
  }

  /** Forgets the call's latest request. A response to it is then ignored. */
  forget(call: Call): void {
    if (this.#sent.delete(call.id) && call.policy.lane === 'read') this.#sentReadCount--;
    this.#continued.delete(call.previousId);
    call.id = 0;
    if (call.repeat !== undefined) this.#host.timers.waits.remove(call.repeat);
    call.repeat = undefined;
  }

  /** Stops sending the call's request. For an unanswered watch, queues an `unwatch` message. */
  remove(call: Call): void {
    if (call.policy.lane === 'watch' && call.id !== 0) {
      this.#unwatched.push(call.id);
      this.#host.flushSoon();
    }
    this.forget(call);
    this.#unsent[call.policy.lane as RequestLane].delete(call);
  }

  /** Queues all unanswered requests to be sent again. Called when there is a new connection. */
  repeatAll(): void {
    this.#unwatched = [];
    for (const call of [...this.#sent.values()]) {
      this.forget(call);
      this.#unsent[call.policy.lane as RequestLane].add(call);
    }
    // Send the oldest reads first, because only a limited number of reads may be in flight.
    const reads = [...this.#unsent.read].sort((one, other) => one.number - other.number);
    this.#unsent.read.clear();
    for (const call of reads) this.#unsent.read.add(call);
  }

  /** Appends to `out` the queued requests of one kind (`lane`) that may be sent now. */
  take(lane: RequestLane, nowMs: number, out: ClientMessage[]): void {
    // Send `unwatch` messages first, so that new watches do not exceed the node's limit.
    if (lane === 'watch' && this.#unwatched.length > 0)
      for (const id of this.#unwatched.splice(0)) out.push(['unwatch', id]);
    const unsent = this.#unsent[lane];
    if (unsent.size === 0) return;
    let hasWait = false;
    for (const call of unsent) {
      if (lane === 'read' && !this.#hasRoomForRead) break;
      if (call.spec.isHeldBack?.() === true) continue;
      unsent.delete(call);
      out.push(this.#nextRequest(call, nowMs));
      hasWait ||= call.sentWaitMs > 0;
    }
    // A waiting acquire gets no response until its wait ends, and the client disconnects from a node that sends nothing
    // back. So add a `status` request, which is answered immediately.
    if (hasWait) out.push(['status', this.#host.nextId()]);
  }

  #nextRequest(call: Call, nowMs: number): ClientMessage {
    const waitMs = waitOf(call);
    const restMs = waitMs === 0 ? 0 : Math.max(1, Math.ceil(call.startMs + waitMs - nowMs));
    const previousId = call.id;
    this.forget(call);
    call.previousId = previousId;
    if (previousId !== 0) this.#continued.set(previousId, call);
    call.id = this.#host.nextId();
    call.sentMs = nowMs;
    call.sentWaitMs = Math.min(restMs, LONGEST_WAIT_MS);
    call.uncertainCount++;
    call.lastRefusal = undefined;
    if (restMs > LONGEST_WAIT_MS) this.addLater(call, REPEAT_WAIT_MS);
    this.#sent.set(call.id, call);
    if (call.policy.lane === 'read') this.#sentReadCount++;
    return messageOf(call, [call.id]);
  }
}
