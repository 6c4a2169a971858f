import dns from 'node:dns';
import type { LookupFunction, Socket } from 'node:net';
import WebSocket, { type ClientOptions } from 'ws';
import type { Connection, ConnectionHandler } from '../connection/transport.ts';
import type { TlsOptions } from '../connection/websocket-transport.ts';
import { addressFailure, LIMITS, oneAtATime, tidyPem, tlsProblem } from '../protocol/index.ts';

interface Options extends ClientOptions {
  readonly closeTimeout?: number;
  readonly lookup?: LookupFunction;
  readonly autoSelectFamilyAttemptTimeout?: number;
}

/** Looks up `dns.lookup` at each call, because applications replace it by one with a cache. */
const systemLookUp: LookupFunction = (name, options, callback) => dns.lookup(name, options, callback);

const OPTIONS: Options = {
  // Compression costs more than it saves on frames of this size, and memory on both sides.
  perMessageDeflate: false,
  maxPayload: LIMITS.maxFrameBytes,
  // Text is checked by the JSON codec; MessagePack checks its own strings.
  skipUTF8Validation: true,
  // A node that is stopped or cut off does not answer a close, and the process would stay for half a minute.
  closeTimeout: 2000,
  lookup: oneAtATime(systemLookUp),
};

/**
 * If a name has several addresses, Node gives each but the last one 250 ms, and never returns to one. If connecting
 * takes longer, only the last address is left, which may be an IPv6 address on a host without IPv6. So after a failed
 * dial, the next one stays with the first address.
 */
const STEADY: Options = { ...OPTIONS, autoSelectFamilyAttemptTimeout: 60_000 };
/** Endpoints whose next dial uses `STEADY`. */
const steadyNext = new Set<string>();
const MAX_REMEMBERED = 256;

/** Starts connecting with the `ws` package. Never throws: failures are reported through `handler.onClose`. */
export function openSocket(
  endpoint: string,
  subprotocols: readonly string[],
  handler: ConnectionHandler,
  tls?: TlsOptions,
): Connection {
  const isSteady = steadyNext.delete(endpoint);
  let socket: WebSocket;
  try {
    const options: Options = { ...(isSteady ? STEADY : OPTIONS), ...(tls && tidyTls(tls)) };
    socket = new WebSocket(endpoint, [...subprotocols], options);
  } catch (error) {
    // The endpoint is not a WebSocket address.
    queueMicrotask(() => handler.onClose(addressFailure(error, endpoint)));
    return { send() {}, close() {} };
  }
  let reason = 'the connection was closed';
  let isOpened = false;
  let stream: Socket | undefined;
  socket.on('upgrade', (response) => {
    stream = response.socket;
  });
  socket.on('open', () => {
    isOpened = true;
    handler.onOpen(socket.protocol);
  });
  socket.on('message', (data: Buffer, isBinary: boolean) => handler.onFrame(isBinary ? data : data.toString('utf8')));
  socket.on('error', (error) => {
    reason = reasonOf(error, endpoint);
  });
  socket.on('close', (code, text) => {
    if (!isOpened && !isSteady && steadyNext.size < MAX_REMEMBERED) steadyNext.add(endpoint);
    handler.onClose(text.length > 0 ? text.toString('utf8') : code === 1006 ? reason : `${reason} (${code})`);
  });
  return {
    send(frame) {
      if (socket.readyState === WebSocket.OPEN) socket.send(frame);
    },
    close() {
      if (socket.readyState === WebSocket.CONNECTING) socket.terminate();
      else socket.close();
    },
    unref: () => void stream?.unref(),
  };
}

function reasonOf(error: NodeJS.ErrnoException, endpoint: string): string {
  return tlsProblem(error.message, endpoint) ?? (error.message === '' ? (error.code ?? error.name) : error.message);
}

function tidyTls(tls: TlsOptions): ClientOptions {
  const files = Object.fromEntries((['ca', 'cert', 'key'] as const).map((part) => [part, tidied(tls[part])]));
  return { ...(tls as ClientOptions), ...files };
}

/** Node also takes arrays, and objects for keys with a password. */
function tidied(pem: unknown): unknown {
  if (Array.isArray(pem)) return pem.map(tidied);
  if (pem instanceof Uint8Array) return tidyPem(Buffer.from(pem).toString());
  return typeof pem === 'string' ? tidyPem(pem) : pem;
}
