import { LIFE_KEY, valueIn } from './identity.ts';
import type { Session } from './session.ts';
import { ShardedMap } from './sharded-map.ts';

/** The sessions of clients with `onCrash: 'release'`, by their life. It is derived state, and never affects `apply`. */
export class LifeIndex {
  /** A client has several sessions if it has replaced one that has not expired yet. */
  readonly #sessions = new ShardedMap<string, Set<Session>>();

  /** Includes ended sessions that are not removed yet. */
  get(life: string): Iterable<Session> {
    return this.#sessions.get(life) ?? [];
  }

  add(session: Session): void {
    const life = valueIn(session.identity, LIFE_KEY);
    if (life !== undefined) this.#sessions.set(life, (this.#sessions.get(life) ?? new Set()).add(session));
  }

  /** Call this before the session's identity changes. */
  delete(session: Session): void {
    const life = valueIn(session.identity, LIFE_KEY);
    if (life === undefined) return;
    const sessions = this.#sessions.get(life);
    sessions?.delete(session);
    if (sessions?.size === 0) this.#sessions.delete(life);
  }
}
