import type { Connection, ConnectionHandler } from '../connection/transport.ts';
import type { SocketOptions } from '../connection/websocket-transport.ts';
import { addressFailure } from '../settings/endpoints.ts';

/** Starts connecting with the platform's WebSocket. Never throws: failures are reported through `handler.onClose`. */
export function openSocket(
  endpoint: string,
  subprotocols: readonly string[],
  handler: ConnectionHandler,
  { tls, headers, agent }: SocketOptions,
): Connection {
  let socket: WebSocket;
  try {
    if (tls !== undefined)
      throw new TypeError('`tls` is only supported in Node.js: this platform uses its own certificate store');
    if ((headers ?? agent) !== undefined) throw new TypeError('`headers` and `agent` are only supported in Node.js');
    socket = new WebSocket(endpoint, [...subprotocols]);
  } catch (error) {
    // The endpoint is not a WebSocket address.
    queueMicrotask(() => handler.onClose(addressFailure(error, endpoint)));
    return { send() {}, close() {} };
  }
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => handler.onOpen(socket.protocol);
  socket.onmessage = (event: MessageEvent<string | ArrayBuffer>) => {
    handler.onFrame(typeof event.data === 'string' ? event.data : new Uint8Array(event.data));
  };
  // The reason may be empty, because browsers do not expose why a connection failed.
  socket.onclose = (event) =>
    handler.onClose(event.reason === '' ? `the connection was closed (${event.code})` : event.reason);
  return {
    send(frame) {
      // The cast is safe: `send` does not accept shared memory, and frames never use it.
      if (socket.readyState === WebSocket.OPEN) socket.send(frame as string | Uint8Array<ArrayBuffer>);
    },
    close() {
      socket.close();
    },
  };
}
