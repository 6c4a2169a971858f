/** Parses and validates client addresses. */

import { printable, printableJson } from '../support/printable.ts';
import { isDnsEndpoint, withoutSecrets } from './endpoints.ts';
import { listed } from './settings-file.ts';

/** Every runtime has `URL`, but this folder compiles without runtime types. */
interface Runtime {
  readonly URL: new (text: string) => { readonly username: string; readonly password: string };
}

/** The default client port of a node. */
const DEFAULT_CLIENT_PORT = 7101;

const CLIENT_URL = 'use the address that clients connect to, such as ws://10.0.0.1:7101';
const PORT_ALONE = 'a number alone is not an address: give HOST:PORT, such as 127.0.0.1:7101';
const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
const SCHEMES: Readonly<Record<string, string>> = { http: 'ws', https: 'wss' };

export interface Endpoints {
  /** All given addresses in order, including invalid ones. */
  readonly urls: readonly string[];
  /** Why the first invalid address is invalid. Secrets are removed. */
  readonly problem: string | undefined;
  /** Whether at least one address is valid. That is enough, because each node knows the others. */
  readonly isUsable: boolean;
}

/**
 * Parses addresses from an array, or from a string separated by commas or spaces. Addresses without a scheme get
 * `scheme`, and port 7101 unless they have one. `dns:NAME[:PORT]` becomes `dns:NAME:PORT`.
 */
export function readEndpoints(given: string | readonly string[], scheme: 'ws' | 'wss' = 'ws'): Endpoints {
  const parts = listed(typeof given === 'string' ? split(given) : given.flatMap(partsOf));
  const urls = parts.map((part) => urlOf(part, scheme));
  const problems = urls.map((url, index) =>
    /^\d+$/.test(parts[index] as string) ? PORT_ALONE : isDnsEndpoint(url) ? dnsProblem(url) : clientUrlProblem(url),
  );
  const wrong = problems.findIndex((problem) => problem !== undefined);
  if (wrong === -1) return { urls, problem: undefined, isUsable: urls.length > 0 };
  // A comma in a password may have split a URL in two. Do not quote the invalid address, because it may be part of the
  // password.
  if (urls.length > 1 && urls.some((url) => url.includes('@')))
    return { urls, problem: 'one address is invalid. Encode any comma in a password as %2C', isUsable: false };
  return {
    urls,
    problem: `${printableJson(withoutSecrets(parts[wrong] as string))}: ${problems[wrong]}`,
    isUsable: problems.includes(undefined),
  };
}

/** Returns the password of the first URL that has credentials, or its user name if it has no password. */
export function passwordIn(urls: readonly string[]): string | undefined {
  for (const url of urls) {
    const { username = '', password = '' } = (url.includes('@') ? parsed(url) : undefined) ?? {};
    const secret = password === '' ? username : password;
    if (secret !== '') return decoded(secret);
  }
  return undefined;
}

/**
 * Returns undefined if clients can use `text` as a WebSocket URL, and otherwise what is wrong and how to correct it.
 */
export function clientUrlProblem(text: string): string | undefined {
  const [, authority = '', path = ''] = /^wss?:\/\/([^/?#\\]*)(.*)$/s.exec(text) ?? [];
  const [, host, port] = /^(\[[^\]]*\]|[^:]+)(:\d*)?$/s.exec(withoutUser(authority)) ?? [];
  if (host === undefined) return CLIENT_URL;
  const problem = hostProblem(host) ?? urlProblem(host);
  if (problem !== undefined) return problem;
  // Catch a typo such as `ws://db?1:7101`, which is a valid URL but would connect to port 80 of `db`.
  if (port === undefined && /:\d+\/?$/.test(path)) return `a host name cannot contain "${path[0]}": remove it`;
  return /[#\s]/.test(path) || printable(path) !== path || parsed(text) === undefined ? CLIENT_URL : undefined;
}

/**
 * Returns undefined if `host` can be the name or the address of a machine, and otherwise what is wrong and how to
 * correct it.
 */
export function hostProblem(host: string): string | undefined {
  if (host.startsWith('['))
    return /^\[[\da-f:.]+(?:%[^%\]]+)?\]$/i.test(host) && isUrlHost(host.replace(/%.*/, ']'))
      ? undefined
      : `${printable(host)} is not an IPv6 address: give one such as [::1]`;
  const odd = Array.from(host).find(
    (character) => /[\s/?#@\\<>[\]^|%",;']/.test(character) || printable(character) !== character,
  );
  if (odd !== undefined) return `a host name cannot contain ${printableJson(odd)}: remove it`;
  const name = host.replace(/\.$/, '');
  if (name.length > 253 || name.split('.').some((part) => part === '' || part.length > 63))
    return 'a host name must consist of labels of 1 to 63 characters, separated by dots: correct it';
  // 0 and 127.1 are short for 0.0.0.0 and 127.0.0.1. Three numbers are refused, because one was probably forgotten, and
  // so is 010.0.0.1, which URLs read as 8.0.0.1.
  const isAddress = IPV4.test(name) || (/^(?:0|\d+\.\d+)$/.test(name) && isUrlHost(name));
  return /^[\d.]+$/.test(name) && !isAddress
    ? `${name} is not an IPv4 address: give four numbers from 0 to 255`
    : undefined;
}

/**
 * Returns an error text if `host` is not valid in a URL, such as a name that ends in a number. Otherwise returns
 * undefined.
 */
export function urlProblem(host: string): string | undefined {
  return isUrlHost(host) ? undefined : `${host} is not a valid host for a URL: use its IP address`;
}

function withoutUser(authority: string): string {
  return authority.slice(authority.lastIndexOf('@') + 1);
}

function isUrlHost(host: string): boolean {
  return parsed(`ws://${host}`) !== undefined;
}

function split(text: string): string[] {
  return text.split(/[\s,]+/);
}

/**
 * Splits an array element that lists several addresses. A single valid URL is kept whole, because its password or path
 * may contain commas.
 */
function partsOf(given: string): string[] {
  const isOne = clientUrlProblem(given) === undefined && !/\/,|,["']?[a-z]+:\/\//i.test(given);
  return isOne ? [given] : split(given);
}

/** Converts an `http(s)://` URL to `ws(s)://`, and keeps other schemes. Returns undefined if `text` has no scheme. */
export function webSocketUrl(text: string): string | undefined {
  const [, typed, rest] = /^([a-z][a-z\d+.-]*):\/\/(.*)$/is.exec(text) ?? [];
  return typed === undefined ? undefined : `${SCHEMES[typed.toLowerCase()] ?? typed.toLowerCase()}://${rest}`;
}

function dnsProblem(endpoint: string): string | undefined {
  const [, name, port] = /^dns:([^:/[]+):(\d{1,5})$/.exec(endpoint) ?? [];
  if (name === undefined || Number(port) > 65_535) return 'expected dns:NAME or dns:NAME:PORT';
  return hostProblem(name);
}

function urlOf(text: string, scheme: 'ws' | 'wss'): string {
  if (isDnsEndpoint(text)) return `dns:${text.slice(4)}${text.includes(':', 4) ? '' : `:${DEFAULT_CLIENT_PORT}`}`;
  const url = webSocketUrl(text);
  if (url !== undefined) return url;
  const [authority = '', path = ''] = /^([^/?#\\]*)(.*)$/s.exec(text)?.slice(1) ?? [];
  const address = withoutUser(authority);
  const hasPort = address.lastIndexOf(':') > address.lastIndexOf(']');
  return `${scheme}://${authority}${hasPort ? '' : `:${DEFAULT_CLIENT_PORT}`}${path}`;
}

function parsed(url: string): { readonly username: string; readonly password: string } | undefined {
  try {
    return new (globalThis as unknown as Runtime).URL(url);
  } catch {
    return undefined;
  }
}

function decoded(secret: string): string {
  try {
    return decodeURIComponent(secret);
  } catch {
    // The password is not percent-encoded, but contains a literal percent sign.
    return secret;
  }
}
