import type { CallPipeline } from '../calls/pipeline.ts';
import type { Connector } from '../connection/connector.ts';
import type { LeaderRouting } from '../connection/leader-routing.ts';
import type { Link } from '../connection/link.ts';
import { LockdError, type Refusal } from '../errors/errors.ts';
import { shownForcedBy } from '../errors/shown.ts';
import {
  isErrorCode,
  type NodeStatus,
  printable,
  REPLY,
  SESSION_ENDING,
  type ServerMessage,
  TYPE,
} from '../protocol/index.ts';
import type { Emitter } from '../session/events.ts';
import type { SessionManager } from '../session/session-manager.ts';
import type { Instant } from '../time/clock.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

/** The interface of `IncomingMessages` to its client. */
export interface MessageOwner {
  /** Whether `connect` still waits for the first session. */
  readonly timers: TimerQueue;
  readonly events: Emitter;
  readonly connector: Connector;
  readonly calls: CallPipeline;
  readonly isOpening: boolean;
  failOpening(error: unknown): void;
  /** Called when a session is open. */
  onOpened(now: Instant): void;
  flushSoon(): void;
  arm(now: Instant): void;
}

/** Dispatches messages from nodes, and emits connection and session events. */
export class IncomingMessages {
  readonly #owner: MessageOwner;
  readonly #routing: LeaderRouting;
  readonly #sessionManager: SessionManager;
  /** The link for which `connected` was emitted. */
  #announced: Link | undefined;
  #level = 1;
  /** The cluster in which the latest session was opened. */
  #clusterId: string | undefined;

  constructor(owner: MessageOwner, routing: LeaderRouting, sessionManager: SessionManager) {
    this.#owner = owner;
    this.#routing = routing;
    this.#sessionManager = sessionManager;
  }

  /** The cluster level that a node has reported last. */
  get level(): number {
    return this.#level;
  }

  /** Called when this link begins to carry the sessions. */
  linked(link: Link): void {
    this.#level = Math.max(this.#level, link.welcome?.level ?? 1);
  }

  /** Called when this link carries the sessions no more. */
  unlinked(link: Link, reason: string): void {
    // `connected` was emitted only if a session was attached to this link.
    if (link === this.#announced)
      this.#owner.events.emit('disconnected', { endpoint: link.endpoint, reason: printable(reason) });
  }

  onMessage(link: Link, message: ServerMessage): void {
    // Session messages are valid only on the active link.
    if (link !== this.#owner.connector.link) {
      this.#onNodeMessage(link, message);
      return;
    }
    const sessionManager = this.#sessionManager;
    switch (message[TYPE]) {
      case 'granted':
        this.#owner.connector.saw(message[REPLY.granted.token]);
        sessionManager
          .find(message[REPLY.granted.session])
          ?.granted(
            message[REPLY.granted.handle],
            message[REPLY.granted.token],
            message[REPLY.granted.detail],
            link.welcome?.isLeader === true,
          );
        return;
      case 'ok':
        sessionManager.find(message[REPLY.ok.session])?.ok(message[REPLY.ok.seq], message[REPLY.ok.value]);
        return;
      case 'waiting':
        sessionManager.find(message[REPLY.waiting.session])?.waiting(message[REPLY.waiting.handle]);
        return;
      case 'ended':
        sessionManager
          .find(message[REPLY.ended.session])
          ?.ended(
            message[REPLY.ended.handle],
            message[REPLY.ended.reason],
            shownForcedBy(message[REPLY.ended.forcedBy]),
          );
        return;
      case 'wanted':
        sessionManager.find(message[REPLY.wanted.session])?.requests.get(message[REPLY.wanted.handle])?.isWanted();
        return;
      case 'renewed':
        sessionManager.renewed(message[REPLY.renewed.session], message[REPLY.renewed.stamp]);
        return;
      case 'requests': {
        const session = sessionManager.find(message[REPLY.requests.session]);
        if (session === undefined) return;
        for (const state of message[REPLY.requests.states]) session.updateRequest(state);
        session.askAnswered();
        if (session.hasWork) this.#owner.flushSoon();
        return;
      }
      case 'opened': {
        const requestId = message[REPLY.opened.id];
        const id = message[REPLY.opened.session];
        const ttlMs = message[REPLY.opened.ttlMs];
        if (link.welcome?.clusterId === '') this.#askCluster(link, () => this.#opened(link, requestId, id, ttlMs));
        else this.#opened(link, requestId, id, ttlMs);
        return;
      }
      case 'attached':
        this.#attached(
          link,
          message[REPLY.attached.session],
          message[REPLY.attached.epoch],
          message[REPLY.attached.index],
        );
        return;
      case 'session-ended':
        if (message[REPLY['session-ended'].reason] === SESSION_ENDING)
          sessionManager.ending(
            message[REPLY['session-ended'].session],
            this.#owner.timers.now(),
            shownForcedBy(message[REPLY['session-ended'].forcedBy]),
          );
        else sessionManager.ended(message[REPLY['session-ended'].session], this.#owner.timers.now());
        return;
      case 'reattach': {
        const session = sessionManager.find(message[REPLY.reattach.session]);
        if (session !== undefined) sessionManager.attach(session, this.#owner.timers.now());
        return;
      }
      case 'result':
        this.#owner.calls.requestAnswered(message[REPLY.result.id], message[REPLY.result.value]);
        return;
      case 'error':
        if (message[REPLY.error.session] !== 0 || message[REPLY.error.number] !== 0) this.#refused(message);
        else this.#onNodeMessage(link, message);
        return;
      default:
        this.#onNodeMessage(link, message);
    }
  }

  /** Handles messages about the node and the cluster. */
  #onNodeMessage(link: Link, message: ServerMessage): void {
    switch (message[TYPE]) {
      case 'error':
        if (message[REPLY.error.session] === 0 && message[REPLY.error.number] === 0)
          this.#refusedByNode(link, message[REPLY.error.code], message[REPLY.error.message]);
        return;
      case 'leader':
        this.#owner.connector.leaderChanged(link, message[REPLY.leader.leader]);
        return;
      case 'members':
        this.#owner.connector.membersChanged(link, message[REPLY.members.members]);
        return;
      case 'level':
        if (link.welcome !== undefined) link.welcome = { ...link.welcome, level: message[REPLY.level.level] };
        this.#level = Math.max(this.#level, message[REPLY.level.level]);
        return;
      case 'lease-grace':
        link.hasLeaseGrace = message[REPLY['lease-grace'].hasGrace];
        return;
      case 'goodbye':
        link.fail(stopping(message[REPLY.goodbye.reason]));
        return;
      default:
    }
  }

  /**
   * The cluster was not bootstrapped at the welcome, but is now. Reads its ID, and uses the session only if it is the
   * expected cluster, because another one would reissue fencing tokens.
   */
  #askCluster(link: Link, next: () => void): void {
    this.#owner.calls.read('status', []).then(
      (status) => {
        const { clusterId, succession } = (status ?? {}) as Partial<NodeStatus>;
        if (link !== this.#owner.connector.link) return;
        if (typeof clusterId !== 'string' || this.#owner.connector.learnClusterId(link, clusterId, succession)) next();
      },
      // Then the open counts as not answered.
      () => {},
    );
  }

  #opened(link: Link, requestId: number, id: number, ttlMs: number): void {
    const now = this.#owner.timers.now();
    if (!this.#sessionManager.opened(requestId, id, ttlMs, now)) return;
    // The level of a cluster only rises, but a successor that was recovered from an older backup may have a lower one.
    if (this.#clusterId !== undefined && this.#clusterId !== link.welcome?.clusterId)
      this.#level = link.welcome?.level ?? 1;
    this.#clusterId = link.welcome?.clusterId;
    this.#owner.connector.saw(id);
    this.#owner.connector.ttlMs = ttlMs;
    this.#owner.connector.succeeded(link);
    this.#emitConnected(link);
    this.#owner.events.emit('opened', { session: id });
    this.#owner.onOpened(now);
    this.#owner.flushSoon();
    this.#owner.arm(now);
  }

  #attached(link: Link, id: number, epoch: number, index: number | undefined): void {
    const now = this.#owner.timers.now();
    if (!this.#sessionManager.attached(id, epoch, index, now)) return;
    this.#owner.connector.succeeded(link);
    if (id === this.#sessionManager.current.id) this.#emitConnected(link);
    this.#owner.flushSoon();
    this.#owner.arm(now);
  }

  #emitConnected(link: Link): void {
    // A session may be attached again, or another one opened, on the same connection.
    if (link === this.#announced) return;
    this.#announced = link;
    this.#owner.events.emit('connected', {
      endpoint: link.endpoint,
      node: link.welcome?.node ?? '',
      isLeader: link.welcome?.isLeader === true,
    });
  }

  #refused(message: Extract<ServerMessage, readonly ['error', ...unknown[]]>): void {
    const session = message[REPLY.error.session];
    const number = message[REPLY.error.number];
    const code = message[REPLY.error.code];
    const refusal: Refusal = {
      code: isErrorCode(code) ? code : 'LOCKD_PROTOCOL',
      message: message[REPLY.error.message],
      outcome: message[REPLY.error.outcome],
      retryable: message[REPLY.error.retryable],
      detail: message[REPLY.error.detail],
    };
    const now = this.#owner.timers.now();
    if (session !== 0) this.#sessionManager.refused(session, number, refusal, now);
    else if (!this.#owner.calls.requestRefused(number, refusal))
      this.#sessionManager.requestRefused(number, refusal, now);
  }

  #refusedByNode(link: Link, code: string, text: string): void {
    const isFinal = code === 'LOCKD_UNAUTHORIZED' || code === 'LOCKD_PROTOCOL';
    // Credentials and versions change node by node, so another node may accept the client.
    const isLast = !this.#routing.hasAnother(link.endpoint, this.#owner.timers.now().monotonicMs);
    if (isFinal && isLast && this.#owner.isOpening) {
      const message = `${link.address}: ${text}`;
      this.#owner.failOpening(new LockdError(code, message, { retryable: false, outcome: 'not-applied' }));
    } else if (code === 'LOCKD_UNAUTHORIZED') {
      this.#owner.connector.rejectUnauthorized(link, text);
    } else {
      link.fail(text);
    }
  }
}

/** Returns the disconnect reason for a node that is stopping. `reason` comes from the node. */
function stopping(reason: string): string {
  const what = 'the node is stopping';
  return reason === '' || reason === what ? what : `${what} (${reason})`;
}
