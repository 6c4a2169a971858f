import type { LeaseManager } from '../leases/lease-manager.ts';
import type { Clock } from '../support/clock.ts';

/** The most sessions that the leader names to a follower. The others appear connected there. */
const MAX_NAMED = 1000;
/** A follower gets the sessions with each read index. A later `watch` result or metric must not use an outdated list. */
const NAMED_FOR_MS = 2000;

export interface UnreachedDependencies {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly leases: Pick<LeaseManager, 'isReady' | 'isUnheard' | 'unheard'>;
  /** Whether the session has a connection to this node. */
  readonly isAttached: (session: number) => boolean;
}

/**
 * The sessions that have not reached the present leader. The lock table has them as connected, because a node that
 * crashes cannot report that its connections have closed.
 */
export class UnreachedSessions {
  readonly #dependencies: UnreachedDependencies;
  #named: ReadonlySet<number> = new Set();
  #namedAtMs = 0;

  constructor(dependencies: UnreachedDependencies) {
    this.#dependencies = dependencies;
  }

  has(session: number): boolean {
    const { clock, leases, isAttached } = this.#dependencies;
    const isUnheard = leases.isReady
      ? leases.isUnheard(session)
      : this.#named.has(session) && clock.nowMs() - this.#namedAtMs < NAMED_FOR_MS;
    return isUnheard && !isAttached(session);
  }

  /** Returns the state of a holder or a session, with `isDisconnected` if it has not reached the leader. */
  readonly marked = <Info extends { readonly session: number }>(info: Info): Info =>
    this.has(info.session) ? { ...info, isDisconnected: true } : info;

  /** On the leader: returns the sessions to name to a follower. */
  list(): number[] {
    const { leases, isAttached } = this.#dependencies;
    return leases.unheard(MAX_NAMED).filter((session) => !isAttached(session));
  }

  /** On a follower: takes the leader's `list`. */
  onNamed(sessions: readonly number[] | undefined): void {
    if (sessions === undefined && this.#named.size === 0) return;
    this.#named = new Set(sessions);
    this.#namedAtMs = this.#dependencies.clock.nowMs();
  }
}
