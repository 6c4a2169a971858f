import type { Link } from './link.ts';

/** The last failure between the client and the cluster, for error messages. */
export class LastFailure {
  #text = 'no endpoint has responded yet';
  /** Set if a node rejected the credentials. Cleared by a welcome, or by another kind of failure at that endpoint. */
  #authFailure: { readonly link: Link; readonly text: string } | undefined;
  /** Whether the last failure is a refusal of the session by the link's node, which has not accepted it since. */
  #isRefused = false;

  /** A connection has ended. */
  closed(link: Link, reason: string): void {
    this.#text = `${link.address}: ${reason}`;
    this.#isRefused = false;
    if (link.endpoint === this.#authFailure?.link.endpoint) this.#authFailure = undefined;
  }

  /** DNS or the application's function has returned no endpoints. */
  unresolved(reason: string): void {
    this.#text = `cannot resolve the endpoints: ${reason}`;
  }

  /** The link's node has refused something, which will be tried again. */
  refused(link: Link | undefined, text: string): void {
    this.#text = `${link?.address ?? ''}: ${text}`;
    this.#isRefused = true;
  }

  /** Records that a node rejected the credentials. */
  recordAuthFailure(link: Link, text: string): void {
    this.#authFailure = { link, text };
  }

  /** Records that a node accepted the credentials. */
  welcomed(): void {
    this.#authFailure = undefined;
  }

  /** The sessions have another link, or its node has accepted one. */
  accepted(): void {
    this.#isRefused = false;
  }

  /** The message of a node that rejected the credentials. Undefined while there is a link. */
  authFailure(link: Link | undefined): string | undefined {
    if (link !== undefined || this.#authFailure === undefined) return undefined;
    return `${this.#authFailure.link.address}: ${this.#authFailure.text}`;
  }

  text(link: Link | undefined): string {
    return this.authFailure(link) ?? this.#text;
  }

  /** Why requests get no response. */
  silence(link: Link | undefined): string {
    return link === undefined || this.#isRefused
      ? this.text(link)
      : `${link.address} has not responded, perhaps because the cluster has no quorum`;
  }
}
