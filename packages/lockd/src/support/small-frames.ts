import type { Writable } from 'node:stream';
import { WebSocket } from 'ws';

/** Larger payloads go through `ws`, which does not copy them. A frame of this size still comes from Node's buffer pool. */
const MAX_PAYLOAD_BYTES = 4000;
/** The fields of a frame's header, as in RFC 6455, section 5.2. */
const FINAL_BINARY_FRAME = 0x82;
const MASKED = 0x80;
const MASK_BYTES = 4;
const LENGTH_IN_16_BITS = 126;

/**
 * Makes `socket.send` write each small binary frame to `stream`, the socket's connection, as one buffer. `ws` writes
 * header and payload separately, and corks the stream to join them, which costs more than copying a small payload.
 *
 * The socket must not use compression or send a `Blob`. Without those, `ws` writes its own frames synchronously too, so
 * all frames keep their order. A `client` uses a mask of zeros, which is acceptable only between nodes.
 */
export function sendSmallFramesInOneWrite(socket: WebSocket, stream: Writable, side: 'client' | 'server'): void {
  // Bun replaces `ws` with its own implementation, which does not write to `stream`. Deno emulates `stream`.
  if ('bun' in process.versions || 'deno' in process.versions) return;
  const sendThroughWs = socket.send.bind(socket) as (...given: unknown[]) => void;
  const maskBytes = side === 'client' ? MASK_BYTES : 0;
  socket.send = (data: unknown, optionsOrCallback?: unknown, callback?: unknown): void => {
    const isSmall = data instanceof Uint8Array && data.length <= MAX_PAYLOAD_BYTES;
    const hasOptions = typeof optionsOrCallback === 'object' || callback !== undefined;
    if (isSmall && !hasOptions && socket.readyState === WebSocket.OPEN)
      stream.write(frameOf(data, maskBytes), optionsOrCallback as (() => void) | undefined);
    else sendThroughWs(data, optionsOrCallback, callback);
  };
}

function frameOf(payload: Uint8Array, maskBytes: number): Buffer {
  const { length } = payload;
  const maskAt = length < LENGTH_IN_16_BITS ? 2 : 4;
  const payloadAt = maskAt + maskBytes;
  const frame = Buffer.allocUnsafe(payloadAt + length);
  frame[0] = FINAL_BINARY_FRAME;
  frame[1] = (maskBytes > 0 ? MASKED : 0) | Math.min(length, LENGTH_IN_16_BITS);
  if (length >= LENGTH_IN_16_BITS) {
    frame[2] = length >>> 8;
    frame[3] = length;
  }
  for (let at = maskAt; at < payloadAt; at++) frame[at] = 0;
  frame.set(payload, payloadAt);
  return frame;
}
