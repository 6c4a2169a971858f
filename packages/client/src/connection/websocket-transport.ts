import { readSecrets, secretTls, withSecureContext } from '#node-only';
import { openSocket } from '#socket';
import { invalid } from '../errors/errors.ts';
import { SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK } from '../protocol/index.ts';
import { headersProblem } from '../settings/http.ts';
import type { Connection, ConnectionHandler, Transport } from './transport.ts';

/**
 * TLS settings for `wss://` in Node.js. Values are PEM, as strings or bytes. Browsers use their own settings. Each
 * connection reads the properties again, so getters can supply renewed certificates. If a getter throws, that
 * connection fails, and the client tries again. Do not copy an object with getters by `...`, which calls them only
 * once.
 */
export interface TlsOptions {
  /**
   * The CA that signs the nodes' certificates.
   *
   * @defaultValue the CAs that Node.js trusts
   */
  readonly ca?: string | Uint8Array | undefined;
  /**
   * The client certificate, for mTLS.
   *
   * @defaultValue none
   */
  readonly cert?: string | Uint8Array | undefined;
  /**
   * The private key of `cert`.
   *
   * @defaultValue none
   */
  readonly key?: string | Uint8Array | undefined;
}

export interface WebSocketTransportOptions {
  /**
   * The frame encoding. JSON is readable in a network log, but several times larger.
   *
   * @defaultValue `'msgpack'`, or JSON if the node does not accept it
   */
  readonly codec?: 'msgpack' | 'json' | undefined;
  /**
   * TLS settings for `wss://` endpoints.
   *
   * @defaultValue the CAs that Node.js trusts, and no client certificate
   */
  readonly tls?: TlsOptions | undefined;
  /**
   * The cluster's shared secret, instead of `tls`. The transport then refuses `ws://` endpoints. Node.js only.
   *
   * @defaultValue none
   */
  readonly secret?: string | readonly string[] | undefined;
  /**
   * HTTP headers for each connection, for example for an authenticating proxy. Like the auth token, the headers are
   * sent not only to the configured endpoints, but also to the addresses that nodes advertise. If all configured
   * endpoints use `wss://`, the headers are never sent without TLS. Node.js only.
   *
   * @defaultValue none
   */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /**
   * The `http.Agent` that opens connections, for example through a forward proxy. Node.js only.
   *
   * @defaultValue direct connections; HTTP_PROXY is ignored
   */
  readonly agent?: object | undefined;
}

/** The options that apply to each socket. */
export type SocketOptions = Pick<WebSocketTransportOptions, 'tls' | 'headers' | 'agent'> & {
  readonly isDirect?: boolean;
};

/** The connections of `embed()` bypass the application's mocks and proxy agents: see `node/direct.ts`. */
export function transportFor(owner: 'application' | 'embed', options: WebSocketTransportOptions): Transport {
  const subprotocols = options.codec === 'json' ? [SUBPROTOCOL_JSON] : [SUBPROTOCOL_MSGPACK, SUBPROTOCOL_JSON];
  const { headers, agent } = options;
  const problem = headers === undefined ? undefined : headersProblem(headers);
  if (problem !== undefined) throw invalid(`\`headers\`: ${problem}`);
  // Node.js calls this undocumented method of every HTTP agent.
  if (agent !== undefined && typeof (agent as { readonly addRequest?: unknown } | null)?.addRequest !== 'function')
    throw invalid('`agent` must be an http.Agent, such as that of the package https-proxy-agent');
  const socketOptions: SocketOptions = { tls: tlsOf(options), headers, agent, isDirect: owner === 'embed' };
  return {
    takesUrls: true,
    open(endpoint: string, handler: ConnectionHandler): Connection {
      if (options.secret === undefined || endpoint.startsWith('wss://'))
        return openSocket(endpoint, subprotocols, handler, socketOptions);
      queueMicrotask(() => handler.onClose('`secret` needs TLS: use wss://'));
      return { send() {}, close() {} };
    },
  };
}

function tlsOf({ tls, secret, agent }: WebSocketTransportOptions): TlsOptions | undefined {
  if (secret === undefined) return tls;
  if (tls !== undefined) throw invalid('give `secret` or `tls`, not both');
  const read = readSecrets(secret);
  if ('problem' in read) throw invalid(`\`secret\` ${read.problem}`);
  const derived = secretTls(read.secrets);
  // An agent may have TLS options of its own, which a prepared context would override.
  return agent === undefined ? withSecureContext(derived) : derived;
}
