import dns from 'node:dns';
import type { Agent, ClientRequest } from 'node:http';
import type { LookupFunction, Socket } from 'node:net';
import WebSocket, { type ClientOptions } from 'ws';
import type { Connection, ConnectionHandler } from '../connection/transport.ts';
import type { SocketOptions } from '../connection/websocket-transport.ts';
import { LIMITS } from '../protocol/index.ts';
import { addressFailure, oneAtATime, tlsFailureOf, tlsProblem } from '../settings/endpoints.ts';
import { upgradeProblem } from '../settings/http.ts';
import { realClock } from '../time/clock.ts';
import { directWebSocket } from './direct.ts';
import { pemProblem } from './pem-files.ts';
import { withVerification } from './verification.ts';

interface Options extends ClientOptions {
  readonly closeTimeout?: number;
  readonly lookup?: LookupFunction;
  readonly autoSelectFamilyAttemptTimeout?: number;
}

/** Reads `dns.lookup` anew for each call, because applications may replace that function with a caching one. */
const systemLookUp: LookupFunction = (name, options, callback) => dns.lookup(name, options, callback);
const queuedLookUp: LookupFunction = oneAtATime(systemLookUp);

const OPTIONS: Options = {
  // For frames this small, compression costs more time than it saves, and it takes memory on both sides.
  perMessageDeflate: false,
  maxPayload: LIMITS.maxFrameBytes,
  // Skip the UTF-8 validation of `ws`: the JSON codec checks text frames, and the MessagePack reader checks its own
  // strings.
  skipUTF8Validation: true,
  // A paused or partitioned node does not answer the closing handshake. The default timeout would keep the process
  // alive for 30 seconds.
  closeTimeout: 2000,
};

/**
 * Options for the dial after a failed one: they make Node stay with a host name's first address. By default, Node gives
 * each address but the last only 250 ms, and never returns to one. On a slow network that leaves only the last address,
 * which may be IPv6 on a host without IPv6.
 */
const STEADY: Options = { ...OPTIONS, autoSelectFamilyAttemptTimeout: 60_000 };
/** Endpoints whose last connection attempt failed. Their next attempt waits longer for the host's first IP address. */
const steadyNext = new Set<string>();
/**
 * The number of dials so far, for each endpoint whose host name has several addresses. Each dial starts at the next
 * address, because a node that hangs or cannot serve still accepts TCP connections, and Node would try no other.
 */
const dialCounts = new Map<string, number>();
const MAX_REMEMBERED = 256;
/** If the WebSocket is not open after this time, the next address of the name is dialed in parallel. */
const HEDGE_MS = 500;
const MAX_HEDGES = 3;

/** Starts connecting with the `ws` package. Never throws: failures are reported through `handler.onClose`. */
export function openSocket(
  endpoint: string,
  subprotocols: readonly string[],
  handler: ConnectionHandler,
  { tls, headers, agent, isDirect = false }: SocketOptions,
): Connection {
  const isSteady = steadyNext.delete(endpoint);
  /** The sockets that are connecting in parallel. When the first one opens, the others are closed. */
  const sockets = new Set<WebSocket>();
  let opened: WebSocket | undefined;
  const streams: Socket[] = [];
  let isUnreferenced = false;
  let isClosing = false;
  let firstDial: number | undefined;
  let cancelHedge: (() => void) | undefined;
  let tlsOptions: ClientOptions | undefined;

  /** Returns the index of the host's IP address to dial first, and schedules a parallel dial to the next address. */
  function chooseAddress(hedges: number, count: number): number {
    firstDial ??= dialCounts.get(endpoint) ?? 0;
    if (dialCounts.size >= MAX_REMEMBERED) dialCounts.clear();
    dialCounts.set(endpoint, firstDial + hedges + 1);
    if (hedges < Math.min(count - 1, MAX_HEDGES))
      cancelHedge = realClock.after(
        HEDGE_MS,
        () => {
          if (opened === undefined && !isClosing && sockets.size > 0) dial(hedges + 1);
        },
        false,
      );
    return firstDial + hedges;
  }

  function finishRequest(request: ClientRequest): void {
    request.once('socket', (stream) => {
      streams.push(stream);
      if (isUnreferenced) stream.unref();
    });
    request.end();
  }

  function dial(hedges: number): void {
    const lookup = rotatedLookUp((count) => chooseAddress(hedges, count));
    const options: Options = {
      ...(isSteady ? STEADY : OPTIONS),
      lookup,
      finishRequest,
      ...tlsOptions,
      ...(headers && { headers }),
      ...(agent && { agent: agent as Agent }),
    };
    const create = (): WebSocket => new WebSocket(endpoint, [...subprotocols], options);
    const socket = isDirect ? directWebSocket(endpoint, create) : create();
    sockets.add(socket);
    let failure: string | undefined;
    socket.on('unexpected-response', (_request, response) => {
      failure = upgradeProblem(response.statusCode ?? 0, response.headers.location);
      socket.terminate();
    });
    socket.on('open', () => {
      opened = socket;
      cancelHedge?.();
      for (const other of sockets) if (other !== socket && sockets.delete(other)) other.terminate();
      handler.onOpen(socket.protocol);
    });
    socket.on('message', (data: Buffer, isBinary: boolean) => handler.onFrame(isBinary ? data : data.toString('utf8')));
    socket.on('error', (error) => {
      failure ??= reasonOf(error, endpoint, tlsOptions);
    });
    socket.on('close', (code, text) => {
      if (!sockets.delete(socket) || sockets.size > 0) return;
      cancelHedge?.();
      if (opened === undefined && !isSteady && steadyNext.size < MAX_REMEMBERED) steadyNext.add(endpoint);
      const reason = failure ?? 'the connection was closed';
      handler.onClose(text.length > 0 ? text.toString('utf8') : code === 1006 ? reason : `${reason} (${code})`);
    });
  }

  try {
    tlsOptions = withVerification(tls) as ClientOptions | undefined;
    dial(0);
  } catch (error) {
    // The endpoint is not a WebSocket address, a getter of `tls` has thrown, or its key is unusable.
    queueMicrotask(() => handler.onClose(addressFailure(error, endpoint)));
  }
  return {
    send(frame) {
      if (opened?.readyState === WebSocket.OPEN) opened.send(frame);
    },
    close() {
      isClosing = true;
      for (const socket of sockets) {
        if (socket.readyState === WebSocket.CONNECTING) socket.terminate();
        else socket.close();
      }
    },
    unref() {
      isUnreferenced = true;
      for (const stream of streams) stream.unref();
    },
  };
}

/**
 * Rotates the addresses of the preferred family, if there are several, so that the one at `positionAmong(count)` is
 * first. The other family stays last, because it may be unreachable from this host.
 */
function rotatedLookUp(positionAmong: (count: number) => number): LookupFunction {
  return (name, options, callback) =>
    queuedLookUp(name, options, (error, found, family) => {
      const all = !error && Array.isArray(found) ? found : [];
      const preferred = all.filter((address) => address.family === all[0]?.family);
      if (preferred.length < 2) return callback(error, found, family);
      const first = positionAmong(preferred.length) % preferred.length;
      const others = all.filter((address) => !preferred.includes(address));
      return callback(null, [...preferred.slice(first), ...preferred.slice(0, first), ...others]);
    });
}

function reasonOf(error: NodeJS.ErrnoException, endpoint: string, tls: ClientOptions | undefined): string {
  const mayBePem = error.code?.startsWith('ERR_OSSL') === true || tlsFailureOf(error) === 'unknown-ca';
  const cause = mayBePem && tls !== undefined ? unusablePem(tls) : undefined;
  return cause ?? tlsProblem(error, endpoint, tls) ?? (error.message || (error.code ?? error.name));
}

/** Explains a failure by the PEM text that caused it. Keys in objects, or with a passphrase, are left to Node.js. */
function unusablePem(tls: ClientOptions): string | undefined {
  const [ca, cert, key] = [tls.ca, tls.cert, tls.passphrase === undefined ? tls.key : undefined].map((pem) => {
    const parts = [pem].flat();
    return parts.every((part) => typeof part === 'string' || Buffer.isBuffer(part)) ? parts.join('\n') : undefined;
  });
  return pemProblem({ ca: '`tls.ca`', cert: '`tls.cert`', key: '`tls.key`' }, { ca, cert, key })?.text;
}
