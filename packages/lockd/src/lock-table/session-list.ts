import type { SessionInfo, SessionList } from '@lockd/client/protocol';
import { metadataOf } from './apply/acquire.ts';
import { SHOWN_METADATA_LENGTH, shownSince } from './inspection.ts';
import { identityFrom } from './state/identity.ts';
import type { Session } from './state/session.ts';
import type { TableState } from './state/state.ts';

/** Sessions that are ranked, and sessions that are described, in one step. */
const RANKED_PER_STEP = 10_000;
const DESCRIBED_PER_STEP = 20;
const LOCKS_SHOWN = 5;
/** Most requests of a session that are visited to find its oldest locks. */
const REQUESTS_VISITED = 500;

interface Ranked {
  readonly session: Session;
  readonly held: number;
  readonly waiting: number;
}

function byRank(a: Ranked, b: Ranked): number {
  return b.held - a.held || b.waiting - a.waiting || a.session.id - b.session.id;
}

/** Returns the `limit` sessions that hold the most locks. Entries may be applied between the steps. */
export function* listSessions(state: TableState, limit: number, wallMs: number): Generator<void, SessionList, void> {
  let ranked: Ranked[] = [];
  let worst: Ranked | undefined;
  let visited = 0;
  for (const session of state.sessions.values()) {
    if (++visited % RANKED_PER_STEP === 0) yield;
    const next = { session, held: heldBy(session), waiting: session.waitingCount };
    if (session.isDead || (worst !== undefined && byRank(next, worst) > 0)) continue;
    if (ranked.push(next) < 2 * limit) continue;
    ranked = ranked.sort(byRank).slice(0, limit);
    worst = ranked.at(-1);
  }
  const sessions: SessionInfo[] = [];
  // Names and metadata of all sessions together could outgrow a frame.
  const room = { length: SHOWN_METADATA_LENGTH };
  for (const session of new Set(ranked.sort(byRank).map((each) => each.session))) {
    if (sessions.length === limit) break;
    if (session.isDead) continue;
    if (sessions.push(sessionInfo(state, session, wallMs, room)) % DESCRIBED_PER_STEP === 0) yield;
  }
  return { sessions, total: state.liveSessionCount };
}

export function sessionInfo(
  state: TableState,
  session: Session,
  wallMs: number,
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
  for (const { isGranted, name, hold } of room.length < 0 ? [] : session.requests.after(0)) {
    if (locks.length === LOCKS_SHOWN || ++visited > REQUESTS_VISITED) break;
    if (isGranted && fits([name])) locks.push({ name, ...shownSince(state, hold.grantIndex, { wallMs }) });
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
