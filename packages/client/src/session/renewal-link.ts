import type { Connector } from '../connection/connector.ts';
import type { Link } from '../connection/link.ts';
import { SLOW_WRITE_MS } from './stalls.ts';

/**
 * The connection on which the current session was last attached. It carries the renewals until the next attach is
 * acknowledged, also if the client has moved to another node, because an attach waits for a log write and a renewal
 * does not. A connection without an attachment cannot do that: only the attach shows that its log was not rolled back.
 */
export class RenewalLink {
  readonly #connector: Connector;
  #link: Link | undefined;
  /** When to give the connection up, so that a client that cannot release its locks does not keep them forever. */
  endsAtMs: number = Number.POSITIVE_INFINITY;

  constructor(connector: Connector) {
    this.#connector = connector;
  }

  get link(): Link | undefined {
    return this.#link?.isClosed === false ? this.#link : undefined;
  }

  /** Whether renewals and operations use the same connection. */
  get isActive(): boolean {
    return this.#link !== undefined && this.#link === this.#connector.link;
  }

  /** Called when the session is opened or attached on the active connection. */
  attached(): void {
    this.end();
    this.#link = this.#connector.link;
  }

  /** Called when the session needs another attach. */
  detached(nowMs: number): void {
    if (this.link !== undefined) this.endsAtMs = Math.min(this.endsAtMs, nowMs + SLOW_WRITE_MS);
  }

  /** Stops the renewals, and closes the connection unless it is the active one. */
  end(): void {
    if (!this.isActive) this.#link?.leave();
    this.#link = undefined;
    this.endsAtMs = Number.POSITIVE_INFINITY;
  }
}
