import type { SessionInfo, SessionList, SessionOrder } from '@lockd/client/protocol';
import { metadataOf } from './apply/acquire.ts';
import { SHOWN_METADATA_LENGTH, shownSince } from './inspection.ts';
import { identityFrom, valueIn } from './state/identity.ts';
import { type LockRequest, partsOf } from './state/lock-request.ts';
import type { Session } from './state/session.ts';
import type { TableState } from './state/state.ts';

/** Batch sizes between yields: sessions and names to rank, and sessions to describe. */
const RANKED_PER_STEP = 2500;
const DESCRIBED_PER_STEP = 20;
const LOCKS_SHOWN = 5;
/** Maximum number of a session's requests that are scanned to find its oldest locks. */
const REQUESTS_VISITED = 500;

/** Restricts the session list for a caller whose credential may not see every lock. */
export interface SessionView {
  readonly isVisible: (name: string) => boolean;
  /**
   * If set, a session is listed only if it belongs to this credential or has a request for a visible lock, and only
   * such requests are counted. If undefined, all sessions are listed, and only the lock names are filtered.
   */
  readonly credential: string | undefined;
}

interface Ranked {
  readonly session: Session;
  readonly held: number;
  readonly waiting: number;
}

const COMPARATORS: Readonly<Record<SessionOrder, (a: Ranked, b: Ranked) => number>> = {
  held: (a, b) => b.held - a.held || b.waiting - a.waiting || a.session.id - b.session.id,
  waiting: (a, b) => b.waiting - a.waiting || b.held - a.held || a.session.id - b.session.id,
  age: (a, b) => a.session.id - b.session.id,
};

/**
 * Returns the first `limit` sessions, by default those that hold the most locks. Log entries may be applied whenever
 * the generator yields.
 */
export function* listSessions(
  state: TableState,
  limit: number,
  wallMs: number,
  view?: SessionView,
  order?: SessionOrder,
): Generator<void, SessionList, void> {
  const byRank = COMPARATORS[order ?? 'held'];
  let ranked: Ranked[] = [];
  let worst: Ranked | undefined;
  let visibleCount = 0;
  const step = { visited: 0 };
  for (const session of state.sessions.values()) {
    if (isStepOver(step, 1)) yield;
    if (session.isDead) continue;
    let next = { session, held: heldBy(session), waiting: session.waitingCount };
    if (view?.credential !== undefined) {
      next = yield* rankVisible(session, view, step);
      if (next.held + next.waiting === 0 && valueIn(session.identity, 'credential') !== view.credential) continue;
    }
    visibleCount++;
    if (worst !== undefined && byRank(next, worst) > 0) continue;
    if (ranked.push(next) < 2 * limit) continue;
    ranked = ranked.sort(byRank).slice(0, limit);
    worst = ranked.at(-1);
  }
  const sessions: SessionInfo[] = [];
  // Limit the total length of lock names and metadata, so that the response fits into a frame.
  const room = { length: SHOWN_METADATA_LENGTH };
  for (const { session, ...counts } of new Map(ranked.sort(byRank).map((each) => [each.session, each])).values()) {
    if (sessions.length === limit) break;
    if (session.isDead) continue;
    const info = sessionInfo(state, session, wallMs, view?.isVisible, room);
    if (sessions.push(view?.credential === undefined ? info : { ...info, ...counts }) % DESCRIBED_PER_STEP === 0) yield;
  }
  return {
    sessions,
    total: view?.credential === undefined ? state.liveSessionCount : visibleCount,
    ...(order && { order }),
  };
}

/** Returns the names that a session holds. Log entries may be applied whenever the generator yields. */
export function* namesHeldBy(state: TableState, id: number): Generator<void, ReadonlySet<string>, void> {
  const names = new Set<string>();
  const step = { visited: 0 };
  for (const request of state.sessions.get(id)?.requests.values() ?? []) {
    const parts = partsOf(request);
    if (request.isGranted) for (const { name } of parts) names.add(name);
    if (isStepOver(step, parts.length)) yield;
  }
  return names;
}

function isStepOver(step: { visited: number }, count: number): boolean {
  step.visited += count;
  if (step.visited < RANKED_PER_STEP) return false;
  step.visited = 0;
  return true;
}

function* rankVisible(
  session: Session,
  { isVisible }: SessionView,
  step: { visited: number },
): Generator<void, Ranked, void> {
  let [held, waiting] = [0, 0];
  for (const request of session.requests.values()) {
    if (visibleName(request, isVisible) !== undefined) {
      if (request.isGranted) held++;
      else waiting++;
    }
    if (isStepOver(step, partsOf(request).length)) yield;
  }
  return { session, held, waiting };
}

function visibleName(request: LockRequest, isVisible: SessionView['isVisible'] | undefined): string | undefined {
  return partsOf(request).find(({ name }) => isVisible?.(name) !== false)?.name;
}

export function sessionInfo(
  state: TableState,
  session: Session,
  wallMs: number,
  isVisible?: SessionView['isVisible'],
  room: { length: number } = { length: SHOWN_METADATA_LENGTH },
): SessionInfo {
  const fits = (texts: readonly string[]): boolean => {
    for (const text of texts) room.length -= text.length;
    return room.length >= 0;
  };
  const { metadata, ending } = session;
  const identity = identityFrom(session.identity);
  const locks = [];
  let visited = 0;
  for (const request of room.length < 0 ? [] : session.requests.after(0)) {
    if (locks.length === LOCKS_SHOWN || ++visited > REQUESTS_VISITED) break;
    const name = request.isGranted ? visibleName(request, isVisible) : undefined;
    if (name === undefined) visited += partsOf(request).length - 1;
    else if (fits([name])) locks.push({ name, ...shownSince(state, request.hold.grantIndex, { wallMs }) });
  }
  return {
    ...(identity === undefined ? {} : { identity }),
    ...(metadata.length > 0 && fits(metadata) ? { metadata: metadataOf(metadata) } : {}),
    ...shownSince(state, session.id, { wallMs }),
    held: heldBy(session),
    waiting: session.waitingCount,
    locks,
    ttlMs: session.ttlMs,
    ...(session.isDetached ? { isDisconnected: true } : {}),
    ...(ending === undefined ? {} : { ending: fits(ending) ? metadataOf(ending) : {} }),
    session: session.id,
  };
}

function heldBy({ requests, waitingCount }: Session): number {
  return requests.size - waitingCount;
}
