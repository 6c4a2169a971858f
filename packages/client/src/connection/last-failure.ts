import type { Link } from './link.ts';

/** What went wrong last between the client and the cluster, in words for people. */
export class LastFailure {
  #text = 'no endpoint has answered yet';
  /**
   * Set if a node did not let this client in. Cleared if a new connection to its endpoint fails otherwise, or a node
   * sends a welcome.
   */
  #authFailure: { readonly link: Link; readonly text: string } | undefined;
  /** Whether the last failure is a refusal of the session by the link's node, which has not accepted it since. */
  #isRefused = false;

  /** A connection has ended. */
  closed(link: Link, reason: string): void {
    this.#text = `${link.address}: ${reason}`;
    this.#isRefused = false;
    if (link.endpoint === this.#authFailure?.link.endpoint) this.#authFailure = undefined;
  }

  /** The link's node has refused something, which will be tried again. */
  refused(link: Link | undefined, text: string): void {
    this.#text = `${link?.address ?? ''}: ${text}`;
    this.#isRefused = true;
  }

  /** A node did not let this client in. */
  recordAuthFailure(link: Link, text: string): void {
    this.#authFailure = { link, text };
  }

  /** A node has let this client in. */
  welcomed(): void {
    this.#authFailure = undefined;
  }

  /** The sessions have another link, or its node has accepted one. */
  accepted(): void {
    this.#isRefused = false;
  }

  /** What a node said when it did not let this client in. Undefined if there is a link. */
  authFailure(link: Link | undefined): string | undefined {
    if (link !== undefined || this.#authFailure === undefined) return undefined;
    return `${this.#authFailure.link.address}: ${this.#authFailure.text}`;
  }

  text(link: Link | undefined): string {
    return this.authFailure(link) ?? this.#text;
  }

  /** Why nothing is answered. */
  silence(link: Link | undefined): string {
    return link === undefined || this.#isRefused
      ? this.text(link)
      : `${link.address} has not answered, perhaps because the cluster has no majority`;
  }
}
