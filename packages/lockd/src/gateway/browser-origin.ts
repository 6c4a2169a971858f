import { isIP } from 'node:net';
import { printable } from '@lockd/client/portable';
import type { Member } from '@lockd/client/protocol';
import { isLoopback, withoutLastDot } from '../config/addresses.ts';

export interface KnownOrigins {
  /** Host and port by which the page reached this node. */
  readonly host: string | undefined;
  /** The cluster's members. A web page may connect if its host is that of a member's client address. */
  readonly members: readonly Pick<Member, 'client'>[];
  readonly allowed: readonly string[];
}

/**
 * Returns why a web page may not connect to this node, or undefined if it may. Browsers have no same-origin rule for
 * WebSockets (RFC 6455, section 10.2): any page may connect to all that the browser can reach, even 127.0.0.1, and with
 * the browser's certificates.
 */
export function originProblem(origin: string, { host, members, allowed }: KnownOrigins): string | undefined {
  if (allowed.includes(origin)) return undefined;
  const hostname = hostIn(origin);
  if (hostname !== undefined) {
    if (isLoopback(hostname) || members.some(({ client }) => client !== null && hostIn(client) === hostname))
      return undefined;
    // Trust the node's own origin only if it is an IP address. The owner of any DNS name can point that name at this
    // node.
    if (isIP(hostname) !== 0 && new URL(origin).host === host) return undefined;
  }
  const shown = printable(origin.slice(0, 100));
  // Suggest --allow-origin only for a valid origin, because the flag rejects others.
  const isOwnPage = hostname !== undefined && new URL(origin).host === host;
  const byAddress = isOwnPage ? `open the page by the node's IP address, ` : '';
  const remedy = hostname === undefined ? '' : `${byAddress}start the nodes with --allow-origin ${shown}, or `;
  return `this node does not allow the origin ${shown}: ${remedy}require an auth token (--client-token)`;
}

/**
 * Returns why a request without an origin may not read locks, or undefined if it may. The owner of a DNS name can point
 * it at this node (DNS rebinding). A GET from the owner's page is then a same-origin request, which has no origin.
 */
export function hostProblem(known: KnownOrigins): string | undefined {
  // A request without a Host header does not come from a browser.
  if (known.host === undefined) return undefined;
  const hostname = hostIn(`http://${known.host}`);
  if (hostname !== undefined) {
    if (isLoopback(hostname) || isIP(hostname) !== 0) return undefined;
    const urls = [...known.allowed, ...known.members.map(({ client }) => client ?? '')];
    if (urls.some((url) => hostIn(url) === hostname)) return undefined;
  }
  const shown = printable(known.host.slice(0, 100));
  return `this node does not allow reads through the host name ${shown}: use an IP address, start the nodes with --allow-origin http://${shown}, or require an auth token (--client-token)`;
}

/**
 * The host of `url`, an IPv6 address without its brackets. Undefined if `url` is invalid or has no host: some pages
 * send `null` as their origin, and a stored log may have invalid addresses of members.
 */
function hostIn(url: string): string | undefined {
  if (!URL.canParse(url)) return undefined;
  const host = withoutLastDot(new URL(url).hostname.replace(/^\[|\]$/g, ''));
  return host === '' ? undefined : host;
}
