import { isError } from '../support/thrown.ts';

/**
 * Returns a predicate for addresses that nodes advertise. If all configured endpoints use `wss://`, it rejects others,
 * so that credentials are never sent without TLS.
 */
export function allowedBeside(given: readonly string[]): (named: string) => boolean {
  const isTlsOnly = given.every((endpoint) => endpoint.startsWith('wss://'));
  return (named) => !isTlsOnly || named.startsWith('wss://');
}

/**
 * Returns an address for use in messages: without user, password, query and fragment, any of which may contain a
 * secret. `endpoint` need not be a valid URL, because an unescaped `/` in a password makes it invalid.
 */
export function withoutSecrets(endpoint: string): string {
  const [, scheme = '', rest = ''] = /^([a-z][a-z0-9+.-]*:\/\/)?(.*)$/is.exec(endpoint) ?? [];
  const at = rest.lastIndexOf('@');
  // An `@` after a `/` may belong to a path or to a password. Everything before it is removed, and `…@` marks the
  // omission.
  const sign = at > rest.search(/[/?#\\]|$/) ? '…@' : '';
  return `${scheme}${sign}${rest.slice(at + 1)}`.replace(/([?#]).*$/s, '$1…');
}

/** Returns the message of an error that the platform threw for `endpoint`, with any secrets in that address removed. */
export function addressFailure(error: unknown, endpoint: string): string {
  const message = isError(error) ? error.message : String(error);
  // Use a replacer function: in a replacement string, `$&` would insert the original address with its secrets.
  return message.replaceAll(endpoint, () => withoutSecrets(endpoint));
}

/**
 * The host name in all certificates that are derived from a shared secret. It is fixed because addresses change, and
 * anyone who has the secret may act as any node.
 */
export const SECRET_SERVER_NAME = 'lockd.invalid';

type SocketError = { readonly code?: string | undefined; readonly message: string };
/** `hang-up` is a `reset` before the HTTP response, which a plaintext connection also gets from a TLS port. */
type TlsFailure = 'not-tls' | 'reset' | 'hang-up' | 'unknown-ca' | 'certificate' | 'alert';

/** Each pattern matches both codes, such as `DEPTH_ZERO_SELF_SIGNED_CERT`, and the corresponding messages. */
const TLS_FAILURES: readonly (readonly [TlsFailure, RegExp])[] = [
  ['not-tls', /wrong.version.number|packet.length.too.long/i],
  ['reset', /ECONNRESET|EPIPE|socket hang up/],
  ['unknown-ca', /self.signed.cert|unable.to.(?:get|verify)|UnknownIssuer/i],
  ['certificate', /cert|signature|issuer|unknown.ca|invalid.(?:ca|purpose)/i],
  ['alert', /alert/i],
];

/** Classifies a failed handshake by its code, or else by its message: `EPROTO` covers many errors of OpenSSL. */
export function tlsFailureOf({ code = '', message }: SocketError): TlsFailure | undefined {
  const failureIn = (text: string) => TLS_FAILURES.find(([, pattern]) => pattern.test(text))?.[0];
  // The message of any other system error has a host name or a path, such as `concert-1`.
  const failure = failureIn(code) ?? (/^E(?!PROTO$|RR_)/.test(code) ? undefined : failureIn(message));
  return failure === 'reset' && message === 'socket hang up' ? 'hang-up' : failure;
}

/** Explains that only one side uses TLS, or that the CA is unknown. `tls` has the options of the connection. */
export function tlsProblem(given: SocketError | string, endpoint: string, tls?: object): string | undefined {
  const error = typeof given === 'string' ? { message: given } : given;
  const failure = tlsFailureOf(error);
  const hasSecret =
    typeof tls === 'object' && tls !== null && 'servername' in tls && tls.servername === SECRET_SERVER_NAME;
  if (failure === 'not-tls')
    return hasSecret
      ? 'the server does not use TLS, so it cannot be using a cluster secret'
      : 'the server does not use TLS: try ws://';
  if (failure === 'unknown-ca')
    return hasSecret
      ? "the node has another secret, or none: the secrets configured here must include the node's first secret (the first in its list, if it has several)"
      : `${error.message}: give the CA certificate that signed the node certificates (\`tls.ca\`, --tls-ca), or the cluster's secret`;
  if (failure === 'hang-up' && endpoint.startsWith('ws://'))
    return 'the connection was closed without a response: if the server uses TLS or a secret, try wss://';
  return undefined;
}

/** Finds the address of a name, as `lookup` of Node.js does. */
type LookUp<Options, Answer extends readonly unknown[]> = (
  name: string,
  options: Options,
  callback: (...answer: Answer) => void,
) => void;

/**
 * Wraps a DNS lookup so that concurrent callers for one name share a single lookup. They must therefore use the same
 * options.
 *
 * Node has two threads for all lookups of a process. If no name server responds, a lookup outlasts the connection
 * attempt, so the lookups for a missing node would pile up and delay all others.
 */
export function oneAtATime<Options, Answer extends readonly unknown[]>(
  lookUp: LookUp<Options, Answer>,
): LookUp<Options, Answer> {
  const waiting = new Map<string, ((...answer: Answer) => void)[]>();
  return (name, options, callback) => {
    const others = waiting.get(name);
    if (others !== undefined) {
      others.push(callback);
      return;
    }
    const callbacks = [callback];
    waiting.set(name, callbacks);
    lookUp(name, options, (...answer) => {
      waiting.delete(name);
      for (const notify of callbacks) notify(...answer);
    });
  };
}

/**
 * Whether `text` has the form `dns:NAME[:PORT]`. `dns:7101` does not, because it means port 7101 of a host named `dns`.
 * Nor does `dns:x@host`, where `dns` is a user name.
 */
export function isDnsEndpoint(text: string): boolean {
  return /^dns:(?!\d+(?:[/?]|$))[^@]*$/i.test(text);
}

/**
 * Replaces each `dns:NAME:PORT` with one URL for each address of the name, and removes duplicates. Skips names that do
 * not resolve, but rejects if no endpoint is left.
 */
export async function expandEndpoints(
  endpoints: readonly string[],
  scheme: 'ws' | 'wss',
  addressesOf: (name: string) => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const results = await Promise.allSettled(
    endpoints.map(async (endpoint) => {
      const [, name, port] = (isDnsEndpoint(endpoint) ? /^dns:([^:]+):(\d+)$/.exec(endpoint) : null) ?? [];
      if (name === undefined) return [endpoint];
      const addresses = await addressesOf(name);
      return addresses.map((address) => `${scheme}://${address.includes(':') ? `[${address}]` : address}:${port}`);
    }),
  );
  const urls = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  const failure = results.find((result) => result.status === 'rejected');
  if (urls.length === 0 && failure !== undefined) throw failure.reason;
  return [...new Set(urls)];
}
