import { isIPv6 } from 'node:net';
import { hostProblem, urlProblem, webSocketUrl } from '@lockd/client/portable';

export { clientUrlProblem } from '@lockd/client/portable';

/** An address to listen on. */
export interface HostPort {
  readonly host: string;
  /** 0 means any free port. */
  readonly port: number;
}

/** The peer port of an embedded instance is its client port plus this. */
export const PEER_PORT_OFFSET = 100;

const HOST_PORT = /^(\[[^\]]*\]|[^:]+):(\d{1,5})$/;

/**
 * Returns an error message unless `text` is a valid `HOST:PORT`. With `listen`, the host may be a name that is invalid
 * in a URL, such as `node.1`, because it may still resolve locally.
 */
export function hostPortProblem(text: string, use: 'connect' | 'listen' = 'connect'): string | undefined {
  const [, host, port] = HOST_PORT.exec(text) ?? [];
  if (host !== undefined && Number(port) <= 65_535)
    return hostProblem(host) ?? (use === 'connect' ? urlProblem(host) : undefined);
  return isIPv6(text) || isIPv6(text.replace(/:\d+$/, ''))
    ? 'expected [HOST]:PORT for an IPv6 address, such as [::1]:7101'
    : 'expected HOST:PORT, such as 127.0.0.1:7101';
}

function isNumeric(host: string): boolean {
  return /^[\d.]+$/.test(host);
}

/** Splits a string for which {@link hostPortProblem} returns undefined. */
export function splitHostPort(text: string): HostPort {
  const [, given = '', port] = HOST_PORT.exec(text) ?? [];
  const host = given.replace(/^\[|\]$/g, '');
  return { host: isNumeric(host) ? new URL(`ws://${host}`).hostname : host, port: Number(port) };
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

export function isLoopback(host: string): boolean {
  // Not `isIPv6`, whose regular expression takes milliseconds to compile in each thread.
  if (/^[\da-f.]*:[\da-f.:]*$/i.test(host))
    return URL.canParse(`ws://[${host}]`) && new URL(`ws://[${host}]`).hostname === '[::1]';
  return host.toLowerCase() === 'localhost' || /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(host);
}

export function isWildcard(host: string): boolean {
  return /^[0.:]+$/.test(host);
}

/** Removes the trailing dot of a fully qualified host name: `db.` becomes `db`. */
export function withoutLastDot(host: string): string {
  return host.replace(/\.$/, '');
}

/** Converts `HOST:PORT` or an HTTP URL to a WebSocket URL. `scheme` applies if `given` has none. */
export function clientUrl(given: string, scheme: 'ws' | 'wss' = 'ws'): string {
  const address = given.trim();
  return webSocketUrl(address) ?? `${scheme}://${address}`;
}
