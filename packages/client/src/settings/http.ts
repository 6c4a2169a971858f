/**
 * Validates extra headers for the WebSocket handshake, and explains HTTP responses that are not the expected upgrade.
 */

import { printable, printableJson, shortened } from '../support/printable.ts';
import { withoutSecrets } from './endpoints.ts';

export type HttpHeaders = Readonly<Record<string, string>>;

const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const HANDSHAKE_HEADER = /^(?:connection|upgrade|sec-websocket-.*)$/i;
const MAX_LOCATION_SHOWN = 200;

/** Returns why `headers` cannot be sent, or undefined. The text never contains a value, which may be a secret. */
export function headersProblem(headers: unknown): string | undefined {
  if (typeof headers !== 'object' || headers === null || Symbol.iterator in headers)
    return "expected an object of strings, such as { 'X-Key': 'value' }";
  for (const [name, value] of Object.entries(headers)) {
    if (!HEADER_NAME.test(name)) return 'a header name may contain only letters, digits and signs such as "-"';
    if (HANDSHAKE_HEADER.test(name)) return `${name} is a header reserved for the WebSocket handshake: remove it`;
    if (typeof value !== 'string') return `the value of ${printableJson(name)} must be a string, not ${typeof value}`;
    if (!HEADER_VALUE.test(value))
      return `the value of ${printableJson(name)} contains a line break, or another character that HTTP does not allow`;
  }
  return undefined;
}

/** Parses lines of the form `Name: value`. The values of a repeated name are joined by commas. */
export function readHeaders(text: string): { readonly headers: HttpHeaders } | { readonly problem: string } {
  const values = new Map<string, string>();
  for (const line of text.split('\n').filter((each) => each.trim() !== '')) {
    const colon = line.indexOf(':');
    if (colon === -1) return { problem: "expected 'NAME: VALUE'" };
    const name = line.slice(0, colon).trim().toLowerCase();
    const value = line.slice(colon + 1).trim();
    values.set(name, values.has(name) ? `${values.get(name)}, ${value}` : value);
  }
  const headers = Object.fromEntries(values);
  const problem = headersProblem(headers);
  return problem === undefined ? { headers } : { problem };
}

/**
 * Returns an error text for an HTTP response that is not a WebSocket upgrade. `location` is the response's Location
 * header.
 */
export function upgradeProblem(status: number, location: string | undefined): string {
  if (status >= 300 && status < 400 && location !== undefined) {
    const target = printable(shortened(withoutSecrets(location), MAX_LOCATION_SHOWN));
    return `HTTP ${status}, a redirect to ${target}: redirects are not followed, so correct the endpoint if the redirect points to lockd`;
  }
  return `HTTP ${status} instead of a WebSocket upgrade: ${causeOf(status)}`;
}

function causeOf(status: number): string {
  if (status === 401 || status === 403 || status === 407)
    return 'a proxy denies access. If it needs a header, set `headers` or --header';
  if (status === 404)
    return 'the path is wrong, the server is not a lockd node, or a proxy does not pass the Upgrade header';
  if (status >= 502 && status <= 504) return 'a proxy cannot reach a node';
  return 'a proxy does not pass the Upgrade and Connection headers, or the server is not a lockd node';
}
