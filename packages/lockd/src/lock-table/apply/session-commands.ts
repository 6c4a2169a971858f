import { COMMAND, type CommandOf, SESSION_COMMAND, type SessionCommand } from '../commands/definitions.ts';
import { endingBytes, identityBytes } from '../state/footprint.ts';
import { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';
import { reportRequest } from './acquire.ts';

export const ENDING = 'an operator is ending this session: open a new one';

/**
 * Opens a session, whose id is the index of the current log entry. If a live session has the same nonce, responds with
 * that session instead.
 */
export function open(state: TableState, command: CommandOf<'open'>): void {
  const nonce = command[COMMAND.open.nonce];
  const ttlMs = command[COMMAND.open.ttlMs];
  const openedAfter = command[COMMAND.open.openedAfter];
  const { sink, index } = state;
  const before = state.byNonce.get(nonce);
  if (before !== undefined) {
    if (before.ending !== undefined) {
      sink.openRefused(nonce, 'LOCKD_SESSION_EXPIRED', ENDING);
      return;
    }
    if (before.isDetached && before.isConnectionBound) {
      const message = 'this session belongs to a connection that is closed';
      sink.openRefused(nonce, 'LOCKD_SESSION_EXPIRED', message);
      return;
    }
    // The client lost the first response when its connection closed, and retries the open on a new connection, still
    // with epoch 1.
    if (before.epoch === 1 && before.isDetached) resumeSession(state, before);
    sink.sessionOpened(before.id, nonce, before.ttlMs);
    return;
  }
  if (openedAfter > index) {
    sink.openRefused(
      nonce,
      'LOCKD_INVALID',
      `openedAfter ${openedAfter} is not an index that anybody can have seen yet`,
    );
    return;
  }
  // This may be a late duplicate of an `open` whose session has ended. It must not revive that session.
  if (state.endedNonces.has(nonce) || openedAfter < state.endedNonces.watermark) {
    sink.openRefused(nonce, 'LOCKD_SESSION_EXPIRED', 'this open is too old: open with a new nonce');
    return;
  }
  if (state.liveSessionCount >= state.limits.maxSessions) {
    sink.openRefused(nonce, 'LOCKD_LIMIT', `at most ${state.limits.maxSessions} sessions are open at a time`);
    return;
  }
  const session = new Session(
    index,
    nonce,
    ttlMs,
    command[COMMAND.open.flags],
    command[COMMAND.open.metadata],
    index,
    state.footprint,
  );
  session.identity = command[COMMAND.open.identity] ?? session.identity;
  session.stamp = state.freshStamp;
  state.addSession(session);
  state.byNonce.set(nonce, session);
  state.liveSessionCount++;
  if (state.rules.tracksLongestTtl) state.longestTtlMs = Math.max(state.longestTtlMs, ttlMs);
  sink.sessionOpened(index, nonce, ttlMs);
}

/**
 * Attaches a session to a new connection. The epoch, which counts the session's attachments, must be higher than the
 * current epoch.
 */
export function attach(state: TableState, command: CommandOf<'attach'>): void {
  const id = command[COMMAND.attach.session];
  const epoch = command[COMMAND.attach.epoch];
  const { sink } = state;
  const session = liveSession(state, id);
  if (session === undefined) {
    sink.attachRefused(id, epoch, 'LOCKD_SESSION_EXPIRED', missing(state, id));
    return;
  }
  if (session.nonce !== command[COMMAND.attach.nonce]) {
    sink.attachRefused(id, epoch, 'LOCKD_UNAUTHORIZED', `wrong nonce for session ${id}`);
    return;
  }
  if (session.isConnectionBound) {
    sink.attachRefused(id, epoch, 'LOCKD_INVALID', `session ${id} belongs to the connection that opened it`);
    return;
  }
  if (epoch <= session.epoch) {
    sink.attachRefused(
      id,
      epoch,
      'LOCKD_CONFLICT',
      `session ${id} has been attached as epoch ${session.epoch} already`,
    );
    return;
  }
  state.touchSession(session);
  session.epoch = epoch;
  resumeSession(state, session);
  sink.sessionAttached(id, epoch, session.ttlMs);
}

/** Updates the client identity of a session. Ignored if another connection has attached the session since. */
export function identify(state: TableState, command: CommandOf<'identify'>): void {
  const session = liveSession(state, command[COMMAND.identify.session]);
  if (session?.epoch !== command[COMMAND.identify.epoch]) return;
  const identity = command[COMMAND.identify.identity];
  state.touchSession(session);
  state.footprint.bytes += identityBytes(identity) - identityBytes(session.identity);
  state.byLife.delete(session);
  session.identity = identity;
  state.byLife.add(session);
  state.charge(session);
}

/**
 * Marks a session as ending: its waits are cancelled, and it gets no more grants or renewals. It keeps its locks until
 * it is closed or expires, because its client may rely on them until then.
 */
export function beginEnding(state: TableState, command: CommandOf<'beginEnding'>): void {
  const session = liveSession(state, command[COMMAND.beginEnding.session]);
  if (session === undefined || session.ending !== undefined) return;
  state.touchSession(session);
  session.ending = command[COMMAND.beginEnding.metadata];
  state.footprint.bytes += endingBytes(session.ending);
  state.notify(session).sessionEnding?.(session.id);
  revisit(state, session);
}

/** Marks a session as disconnected, after the node that had its connection has reported the close. */
export function detach(state: TableState, id: number, epoch: number): void {
  const session = liveSession(state, id);
  if (session === undefined || session.epoch !== epoch || session.isDetached) return;
  if (session.isReleasedOnDisconnect) {
    endSession(state, session, 'disconnected', false);
    return;
  }
  state.touchSession(session);
  session.isDetached = true;
  state.sink.sessionDetached(id);
  // This session's waiters are now skipped, so waiters queued behind them may be grantable.
  revisit(state, session);
}

/**
 * Marks a session as connected again. This invalidates any expiry proposed earlier, and its waiters can be granted
 * again.
 */
function resumeSession(state: TableState, session: Session): void {
  state.touchSession(session);
  // Reconnecting must not keep alive a session that an operator is ending.
  if (session.ending === undefined) {
    session.attachment = state.index;
    state.sink.sessionHeard(session.id);
  }
  if (!session.isDetached) return;
  session.isDetached = false;
  if (session.waitingCount > 0) state.noteReturning(session);
  revisit(state, session);
}

/**
 * Ends a live session. `isClean` means that its client closed it, so no `lockDelay` begins. Cleanup that exceeds this
 * log entry's work budget is deferred.
 */
export function endSession(state: TableState, session: Session, reason: string, isClean: boolean): void {
  state.touchSession(session);
  session.isDead = true;
  state.liveSessionCount--;
  state.byNonce.delete(session.nonce);
  state.rememberEnded(session.nonce);
  state.sink.sessionEnded(session.id, reason);
  // If the session has requests, or deferred work refers to it, delete it only after that work.
  if (session.requests.size === 0 && state.work.revisitOf(session) === undefined) state.deleteSession(session);
  else state.work.push({ type: 'clear', session, isClean });
}

/**
 * Ends a session that the leader of `term` found expired. Ignored in another term, or if the session was attached after
 * `seenAttachment`.
 */
export function expireSession(state: TableState, id: number, term: number, seenAttachment: number): void {
  const session = liveSession(state, id);
  if (session === undefined || term !== state.term || session.attachment !== seenAttachment) {
    state.refusedEnds++;
    return;
  }
  state.sink.sessionExpiring?.(session);
  endSession(state, session, 'expired', false);
}

function revisit(state: TableState, session: Session): void {
  if (session.waitingCount === 0) return;
  const upTo = session.highestSeq;
  const planned = state.work.revisitOf(session);
  if (planned === undefined) {
    state.work.push({ type: 'revisit', session, after: 0, upTo });
  } else {
    planned.after = 0;
    planned.upTo = upTo;
  }
}

export function liveSession(state: TableState, id: number): Session | undefined {
  const session = state.sessions.get(id);
  return session === undefined || session.isDead ? undefined : session;
}

function missing(state: TableState, id: number): string {
  return id < state.index ? `session ${id} has ended` : `there is no session ${id}`;
}

/**
 * Enforces at-most-once execution. Returns the session if the operation must take effect now, and undefined if it is a
 * duplicate, stale or refused.
 */
export function admit(state: TableState, command: SessionCommand): Session | undefined {
  const id = command[SESSION_COMMAND.session];
  const seq = command[SESSION_COMMAND.seq];
  const acked = command[SESSION_COMMAND.acked];
  const session = state.sessions.get(id);
  if (session === undefined || session.isDead) {
    state.sink.refused(id, seq, 'LOCKD_SESSION_EXPIRED', missing(state, id), null);
    return undefined;
  }
  // Drop an operation from a replaced connection silently. A response would go to the new connection, which has resent
  // the operation and would mistake the refusal for its result.
  if (command[SESSION_COMMAND.epoch] !== session.epoch || acked >= seq) {
    state.staleOperations++;
    return undefined;
  }
  state.touchSession(session);
  // An operation proves that the client is connected, so undo an earlier disconnect. This happens if the client retried
  // its `open` on a second connection, and the first connection then closed.
  if (session.isDetached && !session.isConnectionBound) resumeSession(state, session);
  const answers = session.answers;
  if (acked > answers.acked) answers.acknowledge(acked);
  if (seq > answers.acked + state.limits.window) {
    const message = `at most ${state.limits.window} operations may be unacknowledged: ${seq} is too far after ${answers.acked}`;
    state.sink.refused(id, seq, 'LOCKD_LIMIT', message, null);
    return undefined;
  }
  if (seq > session.highestSeq) {
    session.highestSeq = seq;
    return session;
  }
  if (seq > answers.acked && answers.get(seq) === undefined) return session;
  state.staleOperations++;
  repeatAnswer(state, session, seq);
  return undefined;
}

/** Resends the stored response to a duplicate operation. Sends nothing if the client has acknowledged the response. */
function repeatAnswer(state: TableState, session: Session, seq: number): void {
  const request = session.requests.get(seq);
  if (request !== undefined) {
    reportRequest(state, request);
    return;
  }
  const answer = session.answers.get(seq);
  switch (answer?.type) {
    case 'done':
      state.sink.answered(session.id, seq, answer.value);
      return;
    case 'refused':
      state.sink.refused(session.id, seq, answer.code, answer.message, answer.detail);
      return;
    case 'ended':
      state.notify(session).ended(session.id, seq, answer.reason);
      return;
    default:
  }
}
