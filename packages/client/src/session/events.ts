import { invalid, type LossReason } from '../errors/errors.ts';
import type { InContext, KeepContext } from '../time/context.ts';

/**
 * The client's connection and session events, by name. An `endpoint` is the address as configured, including any
 * password.
 */
export interface ClientEvents {
  /** The client has connected to a node, and can send requests. */
  connected: { readonly endpoint: string; readonly node: string; readonly isLeader: boolean };
  /** The connection has ended. The client reconnects automatically. */
  disconnected: { readonly endpoint: string; readonly reason: string };
  /** No renewal was acknowledged for half of the session TTL. All locks are still held. */
  suspect: { readonly session: number; readonly remainingMs: number };
  /** A renewal was acknowledged after `suspect`. */
  recovered: { readonly session: number };
  /**
   * The session has ended and all its locks are lost. Their signals have already aborted. The client opens a new
   * session.
   */
  lost: { readonly session: number; readonly reason: LossReason };
  /** A session was opened: the first one, or a new one after a loss. */
  opened: { readonly session: number };
}

const EVENTS: Readonly<Record<keyof ClientEvents, true>> = {
  connected: true,
  disconnected: true,
  suspect: true,
  recovered: true,
  lost: true,
  opened: true,
};

type Listener<Name extends keyof ClientEvents> = (event: ClientEvents[Name]) => void;

/**
 * How many times a listener is currently registered, and the async context of its latest registration. The listener is
 * still called only once for each event.
 */
interface Registration {
  count: number;
  inContext: InContext;
}

/** Listeners by event name. Errors thrown by a listener go to `onError`. */
export class Emitter {
  readonly #listeners = new Map<keyof ClientEvents, Map<(event: never) => void, Registration>>();
  readonly #onError: (error: unknown) => void;
  readonly #keepContext: KeepContext;

  constructor(onError: (error: unknown) => void, keepContext: KeepContext) {
    this.#onError = onError;
    this.#keepContext = keepContext;
  }

  /**
   * Adds a listener, and returns a function that removes it. A listener that was added several times stays until each
   * of them is removed.
   */
  on<Name extends keyof ClientEvents>(name: Name, listener: Listener<Name>): () => void {
    if (!Object.hasOwn(EVENTS, name))
      throw invalid(`there is no event ${JSON.stringify(name)}: the events are ${Object.keys(EVENTS).join(', ')}`);
    if (typeof listener !== 'function') throw invalid(`on(${JSON.stringify(name)}, listener) needs a function to call`);
    const listeners = this.#listeners.get(name) ?? new Map<(event: never) => void, Registration>();
    this.#listeners.set(name, listeners);
    const inContext = this.#keepContext();
    const registration = listeners.get(listener) ?? { count: 0, inContext };
    registration.count++;
    registration.inContext = inContext;
    listeners.set(listener, registration);
    let isAdded = true;
    return () => {
      if (isAdded && --registration.count === 0) listeners.delete(listener);
      isAdded = false;
    };
  }

  emit<Name extends keyof ClientEvents>(name: Name, event: ClientEvents[Name]): void {
    const listeners = this.#listeners.get(name);
    if (listeners === undefined) return;
    // Take a copy. A listener that adds itself again at each event would otherwise be called forever.
    for (const [listener, { inContext }] of [...listeners]) {
      if (!listeners.has(listener)) continue;
      try {
        inContext(() => (listener as Listener<Name>)(event));
      } catch (error) {
        this.#onError(error);
      }
    }
  }
}
