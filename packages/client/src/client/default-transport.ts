import { checkNames, type Kinds } from '../api/options/option-names.ts';
import type { Transport } from '../connection/transport.ts';
import { transportFor, type WebSocketTransportOptions } from '../connection/websocket-transport.ts';

const OPTIONS: Kinds<WebSocketTransportOptions> = {
  codec: 'any',
  tls: 'any',
  secret: 'any',
  headers: 'any',
  agent: 'any',
};

/** Creates the default transport. It uses `ws` in Node.js, and the platform's WebSocket in browsers and workers. */
export function webSocketTransport(options: WebSocketTransportOptions = {}): Transport {
  checkNames('webSocketTransport', OPTIONS, options);
  return transportFor('application', options);
}
