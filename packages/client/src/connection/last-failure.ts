import type { Link } from './link.ts';

/** The most addresses whose failures are kept. Service discovery can supply new ones for ever. */
const MAX_ADDRESSES = 7;

/** The last failure between the client and the cluster, for error messages. */
export class LastFailure {
  #text = 'no endpoint has responded yet';
  /**
   * Set if a node rejected the credentials. Cleared by a successful handshake, or by another kind of failure at that
   * endpoint.
   */
  #authFailure: { readonly link: Link; readonly text: string } | undefined;
  /** Whether the last failure is that the connected node rejected the session, and has not accepted it since. */
  #isRefused = false;
  /** The last failure of each address since a session was last opened or resumed, oldest first. */
  readonly #byAddress = new Map<string, string>();
  #resolveFailure: string | undefined;

  /** Records that a connection has closed. */
  closed(link: Link, reason: string): void {
    this.#text = reason.startsWith(link.address) ? reason : `${link.address}: ${reason}`;
    this.#isRefused = false;
    if (link.endpoint === this.#authFailure?.link.endpoint) this.#authFailure = undefined;
    this.#byAddress.delete(link.address);
    this.#byAddress.set(link.address, this.#text);
    const [oldest] = this.#byAddress.keys();
    if (oldest !== undefined && this.#byAddress.size > MAX_ADDRESSES) this.#byAddress.delete(oldest);
  }

  /** Records that DNS or the application's `endpoints` function returned no addresses. */
  unresolved(reason: string): void {
    this.#text = `cannot resolve the endpoints: ${reason}`;
    this.#resolveFailure = this.#text;
  }

  resolved(): void {
    this.#resolveFailure = undefined;
  }

  /** Records that the connected node rejected a request, which will be retried. */
  refused(link: Link | undefined, text: string): void {
    this.#text = `${link?.address ?? ''}: ${text}`;
    this.#isRefused = true;
  }

  /** Records that a node rejected the credentials. */
  recordAuthFailure(link: Link, text: string): void {
    this.#authFailure = { link, text };
  }

  /** Records that a node accepted the credentials. */
  welcomed(link: Link): void {
    this.#byAddress.delete(link.address);
    this.#authFailure = undefined;
  }

  /**
   * Clears a recorded session rejection. Called when the client switches connections, or the node accepts the session.
   */
  accepted(): void {
    this.#isRefused = false;
  }

  /** Records that a session was opened or resumed. */
  recovered(): void {
    this.accepted();
    this.#byAddress.clear();
  }

  /** The message of a node that rejected the credentials. Undefined while the client is connected. */
  authFailure(link: Link | undefined): string | undefined {
    if (link !== undefined || this.#authFailure === undefined) return undefined;
    return `${this.#authFailure.link.address}: ${this.#authFailure.text}`;
  }

  text(link: Link | undefined): string {
    return this.authFailure(link) ?? this.#text;
  }

  /** Returns why requests get no response, for error messages. */
  silence(link: Link | undefined): string {
    if (link === undefined || this.#isRefused) return this.text(link);
    return link.writeDelayMs > 0
      ? slowWriteText(link)
      : `${link.address} has not responded, perhaps because the cluster has no quorum`;
  }

  /** Lists all current failures. The last one alone may be that of a dead node, and hide why the others refuse. */
  outage(link: Link | undefined): string {
    const first = link === undefined ? this.authFailure(link) : this.silence(link);
    const texts = new Set([first, this.#resolveFailure, ...[...this.#byAddress.values()].sort()]);
    texts.delete(undefined);
    return texts.size === 0 ? this.#text : [...texts].join('; ');
  }
}

/** Explains why a node that completes handshakes or renewals does not respond to requests. */
export function slowWriteText({ address }: Link): string {
  return `the node at ${address} is waiting for a log write. Either a disk is slow, or an application that embeds a node has filled its thread pool: limit how many crypto, zlib and file calls it runs at once`;
}
