import { openSocket } from '#socket';
import { SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK } from '../protocol/index.ts';
import type { Connection, ConnectionHandler, Transport } from './transport.ts';

/** TLS settings for `wss://` in Node.js. Values are PEM, as strings or bytes. Browsers use their own settings. */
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
}

/** Creates the default transport. It uses `ws` in Node.js, and the platform's WebSocket in browsers and workers. */
export function webSocketTransport(options: WebSocketTransportOptions = {}): Transport {
  const subprotocols = options.codec === 'json' ? [SUBPROTOCOL_JSON] : [SUBPROTOCOL_MSGPACK, SUBPROTOCOL_JSON];
  return {
    takesUrls: true,
    open(endpoint: string, handler: ConnectionHandler): Connection {
      return openSocket(endpoint, subprotocols, handler, options.tls);
    },
  };
}
