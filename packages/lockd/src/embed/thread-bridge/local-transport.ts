import {
  type Connection,
  type ConnectionHandler,
  type Transport,
  type WebSocketTransportOptions,
  webSocketTransport,
} from '@lockd/client';
import { SUBPROTOCOL_MSGPACK } from '@lockd/client/protocol';
import type { TokenSettings } from '../../config/config.ts';
import type { NodeConfiguration } from '../../config/settings.ts';
import { ownCredentials } from '../../gateway/credentials.ts';
import { GATEWAY_LIMITS } from '../../requests/limits.ts';
import { PortSocket, type PortSocketEnd } from './port-socket.ts';

export interface LocalNode {
  readonly clientUrl: string;
  readonly configuration: TokenSettings & Pick<NodeConfiguration, 'secret'>;
  /** Makes a connection to the node. Returns undefined if the node has stopped. */
  connect(): PortSocketEnd | undefined;
}

/**
 * Creates the transport that reaches an embedded node without a socket. It identifies the node by its advertised client
 * URL, so that a redirect to this node as the leader uses the local path too. After the node has stopped, the transport
 * dials that URL by WebSocket, because another node may listen there.
 */
export function localTransport(node: LocalNode, toOthers?: WebSocketTransportOptions): Transport {
  const { clientUrl, configuration } = node;
  const credentials = ownCredentials(configuration);
  const others = webSocketTransport({ secret: configuration.secret, ...toOthers });
  return {
    takesUrls: true,
    defaults: {
      endpoints: [clientUrl],
      // Read for each connection, because the auth token in the file may have been rotated.
      get credentials() {
        return credentials();
      },
    },
    open(endpoint, handler) {
      const end = endpoint === clientUrl ? node.connect() : undefined;
      return end === undefined ? others.open(endpoint, handler) : openPort(end, handler);
    },
  };
}

/** Opens a client's connection over a message port. */
export function openPort(end: PortSocketEnd, handler: ConnectionHandler): Connection {
  const socket = new PortSocket(end);
  let reason = 'the connection was closed';
  socket.on('message', (frame) => handler.onFrame(frame));
  socket.on('close', (given) => handler.onClose(given === '' ? reason : given));
  // Fake timers replace `queueMicrotask`.
  void Promise.resolve().then(() => handler.onOpen(SUBPROTOCOL_MSGPACK));
  return {
    send(frame) {
      socket.send(frame);
      if (socket.bufferedAmount <= GATEWAY_LIMITS.maxBufferedBytes) return;
      reason = 'the node is not reading its connection';
      socket.terminate();
    },
    close: () => socket.close(),
    unref: () => end.port.unref(),
  };
}
