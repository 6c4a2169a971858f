import type { X509Certificate } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerOptions, type ServerResponse } from 'node:http';
import type { Server as TlsServer } from 'node:https';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { SecretTls } from '@lockd/client/node';
import { shortened } from '@lockd/client/portable';
import { type WebSocket, WebSocketServer } from 'ws';
import { formatHostPort, type HostPort, hostPortProblem, isLoopback } from '../config/addresses.ts';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import type { Pem } from '../security/certificates.ts';
import type { InvalidCertificate, SocketRequest } from './authentication.ts';

/** Idle time after which TCP keep-alive probes a connection, and closes it if there is no response. */
const KEEP_ALIVE_AFTER_MS = 60_000;
/** Anyone can present an invalid certificate, and its subject is logged. */
const MAX_INVALID_SUBJECT_LENGTH = 200;

/** Thrown if a port cannot be listened on. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
  readonly address: string;

  constructor(address: string, what: string, cause: NodeJS.ErrnoException) {
    const reason =
      cause.code === 'EADDRINUSE'
        ? 'the port is in use by another process'
        : cause.code === 'EACCES'
          ? 'this user may not listen on that port'
          : cause.code === 'EADDRNOTAVAIL'
            ? 'this machine does not have that address'
            : cause.message;
    super(`cannot listen for ${what} on ${address}: ${reason}`, { cause });
    this.address = address;
  }
}

export interface ListenerOptions {
  readonly address: HostPort;
  /** Name of the port in error messages: `clients` or `peers`. */
  readonly what: string;
  readonly maxPayloadBytes: number;
  /** The connection limit. Further connections are closed, unless `maxOverflow` allows them. Default: no limit. */
  readonly maxConnections?: number;
  /**
   * Maximum number of overflow connections: connections beyond `maxConnections` that may only send queries. A new one
   * replaces the oldest. Default: none.
   */
  readonly maxOverflow?: number;
  /**
   * A connection whose file descriptor is this number or higher counts as beyond the connection limit, because the
   * process is about to run out of descriptors. Default: no limit.
   */
  readonly scarceFromHandle?: number;
  /** Called for each connection beyond the connection limit. */
  readonly onTurnedAway?: () => void;
  /** A connection that has not sent its request within this time is closed. Default: `helloTimeoutMs`. */
  readonly requestTimeoutMs?: number;
  /** Returns the subprotocol to use, out of the offered ones, or undefined for none. */
  readonly chooseProtocol?: (offered: ReadonlySet<string>) => string | undefined;
  readonly tls?: ListenerTls | undefined;
  readonly onSocket: (socket: WebSocket, request: SocketRequest) => void;
  /**
   * Handles an HTTP request. `request.url` is normalized: a path without repeated or trailing slashes, and the query
   * string.
   */
  readonly onRequest: (request: IncomingMessage, response: ServerResponse, sender: SocketRequest) => void;
}

export interface ListenerTls {
  readonly pem: Pem | SecretTls;
  /** Whether clients without a certificate signed by the CA in `pem.ca` are refused in the handshake. */
  readonly isCertificateNeeded: boolean;
  /** Called when a TLS handshake has failed. */
  readonly onFailure?: (address: string, reason: string) => void;
}

/** A port that serves HTTP and WebSocket, with or without TLS. */
export class Listener {
  readonly #server: Server | TlsServer;
  readonly #sockets: WebSocketServer;
  readonly #host: string;
  readonly #streams: Streams;

  private constructor(server: Server | TlsServer, sockets: WebSocketServer, host: string, streams: Streams) {
    this.#server = server;
    this.#sockets = sockets;
    this.#host = host;
    this.#streams = streams;
  }

  /** Opens the port. Rejects with a {@link ListenError} if it cannot be listened on. */
  static open(options: ListenerOptions): Promise<Listener> {
    const { requestTimeoutMs = GATEWAY_LIMITS.helloTimeoutMs } = options;
    const {
      maxConnections = Number.POSITIVE_INFINITY,
      maxOverflow = 0,
      scarceFromHandle = Number.POSITIVE_INFINITY,
      onTurnedAway = () => {},
    } = options;
    const timeouts = {
      headersTimeout: requestTimeoutMs,
      requestTimeout: requestTimeoutMs,
      connectionsCheckingInterval: Math.ceil(requestTimeoutMs / 4),
    };
    // Without TCP keep-alive, the connection of a client that vanished would stay open forever.
    const keepAlive = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_AFTER_MS };
    const streams = new Streams({ maxConnections, maxOverflow, scarceFromHandle, onTurnedAway });
    const server = serverFor({ ...timeouts, ...keepAlive, shouldUpgradeCallback }, options, streams);
    // Otherwise Node.js drops the response to a client that has closed only its sending side, as `nc -N` does.
    Object.assign(server, { httpAllowHalfOpen: true });
    // If connections beyond the limit are allowed, `streams` enforces the limit instead of the server, whose count
    // includes connections that have just closed.
    if (maxOverflow === 0) server.maxConnections = maxConnections;
    server.on('drop', onTurnedAway);
    server.on('connection', (stream: Socket) => streams.add(stream));
    const { chooseProtocol } = options;
    const sockets = new WebSocketServer({
      server,
      perMessageDeflate: false,
      maxPayload: options.maxPayloadBytes,
      ...(chooseProtocol === undefined ? {} : { handleProtocols: (offered) => chooseProtocol(offered) ?? false }),
    });
    // The WebSocket server re-emits the errors of the HTTP server. Listen errors are handled below.
    sockets.on('error', () => {});
    sockets.on('connection', (socket, request) => options.onSocket(socket, senderOf(request, streams)));
    const { host, port } = options.address;
    return new Promise((resolve, reject) => {
      server.once('error', (error) => reject(new ListenError(formatHostPort(options.address), options.what, error)));
      // Without `exclusive`, workers of node:cluster would share the port, and each would run a node behind it.
      server.listen({ port, host, exclusive: true }, () => resolve(new Listener(server, sockets, host, streams)));
    });
  }

  /**
   * The address on which the server listens. The host is the bound IP address if the configured host is not valid for
   * others to connect to.
   */
  get address(): HostPort {
    const bound = this.#server.address();
    const { address, port } = typeof bound === 'object' && bound !== null ? bound : { address: '', port: 0 };
    const named = { host: this.#host, port };
    return hostPortProblem(formatHostPort(named)) === undefined ? named : { host: address, port };
  }

  /**
   * The bound address, if a host name that does not look like loopback has resolved to a loopback address. Otherwise
   * undefined.
   */
  get loopbackOfName(): string | undefined {
    const bound = this.#server.address();
    const address = typeof bound === 'object' ? bound?.address : undefined;
    return address !== undefined && isLoopback(address) && !isLoopback(this.#host) ? address : undefined;
  }

  /** Serves a connection that arrived on another socket, within the limits of this port. */
  accept(stream: Socket): void {
    this.#server.emit('connection', stream);
  }

  /** Uses a new certificate for connections from now on. Only for a listener with TLS. */
  renew(pem: Pem): void {
    (this.#server as TlsServer).setSecureContext(pem);
  }

  /** Accepts no more connections, and ends the open ones. */
  close(): Promise<void> {
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#sockets.close();
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      // `closeAllConnections` does not know connections whose TLS handshake has not begun, nor WebSockets.
      this.#streams.close();
    });
  }
}

/** Caches each connection's client certificate, because reading it for every request would be slow. */
const identities = new WeakMap<Socket, Pick<SocketRequest, 'isCertified' | 'certificate' | 'invalidCertificate'>>();

function senderOf({ headers, socket }: IncomingMessage, streams: Streams): SocketRequest {
  let identity = identities.get(socket);
  if (identity === undefined) {
    const certificate = certificateOf(socket as Partial<TLSSocket>);
    identity = {
      isCertified: certificate !== undefined,
      certificate: subjectOf(certificate),
      invalidCertificate: invalidCertificateOf(socket as Partial<TLSSocket>),
    };
    identities.set(socket, identity);
  }
  return {
    isCertified: identity.isCertified,
    certificate: identity.certificate,
    invalidCertificate: identity.invalidCertificate,
    address: socket.remoteAddress,
    isOverflow: streams.isOverflow(socket),
    origin: headers.origin,
    host: headers.host,
  };
}

/**
 * Ignores offers to upgrade to anything but WebSocket. Java's HTTP client offers HTTP/2 by default, and Apache's offers
 * TLS. Node.js would give such a request to the WebSocket server, which refuses it.
 */
function shouldUpgradeCallback({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === 'websocket';
}

/** Splits an HTTP request target into the authority (if it is an absolute URL), the path and the query string. */
const TARGET = /^(?:https?:\/\/([^/?]*))?([^?]*)(.*)$/is;
const NORMAL_TARGET = /^(?:\/[^/?]+)+(?:\?|$)/;

/**
 * Normalizes `request.url`. Accepts an absolute URL (RFC 9112, section 3.2.2), and extra slashes from joining a base
 * URL and a path.
 */
function normalizeTarget(request: IncomingMessage): void {
  if (NORMAL_TARGET.test(request.url ?? '')) return;
  const [, authority, path = '', query = ''] = TARGET.exec(request.url ?? '') ?? [];
  if (authority !== undefined) request.headers.host = authority;
  request.url = `/${path.split('/').filter(Boolean).join('/')}${query}`;
}

/**
 * Returns the client's certificate if the trusted CA has signed it. `authorized` alone does not prove that a resumed
 * connection has a certificate.
 */
function certificateOf(stream: Partial<TLSSocket>): X509Certificate | undefined {
  return stream.authorized === true ? stream.getPeerX509Certificate?.() : undefined;
}

function invalidCertificateOf(stream: Partial<TLSSocket>): InvalidCertificate | undefined {
  const certificate = stream.authorized === false ? stream.getPeerX509Certificate?.() : undefined;
  return (
    certificate && {
      subject: shortened(subjectOf(certificate) ?? '', MAX_INVALID_SUBJECT_LENGTH),
      code: String(stream.authorizationError),
      validFrom: certificate.validFrom,
      validTo: certificate.validTo,
    }
  );
}

/** Returns the subject in one line. It may be missing, because a certificate can have other names instead. */
function subjectOf(certificate: X509Certificate | undefined): string | undefined {
  const subject: string | undefined = certificate?.subject;
  return subject?.replaceAll('\n', ', ');
}

function serverFor(
  settings: ServerOptions & { readonly requestTimeout: number },
  { tls, onRequest }: ListenerOptions,
  streams: Streams,
): Server | TlsServer {
  const answer = (request: IncomingMessage, response: ServerResponse): void => {
    normalizeTarget(request);
    // TLS sockets do not allow half-open connections by default. Set it per request, because the server option would
    // also keep connections that end before the handshake.
    request.socket.allowHalfOpen = true;
    const sender = senderOf(request, streams);
    if (sender.isOverflow) response.setHeader('connection', 'close');
    onRequest(request, response, sender);
  };
  if (tls === undefined) return createServer(settings, answer);
  // Not imported, so that a node without TLS does not load it.
  const server = process.getBuiltinModule('node:https').createServer(
    {
      ...settings,
      ...tls.pem,
      handshakeTimeout: settings.requestTimeout,
      requestCert: tls.pem.ca !== undefined,
      rejectUnauthorized: tls.isCertificateNeeded,
    },
    answer,
  );
  server.on('tlsClientError', (error, socket) => {
    // Node.js reports a certificate that it has refused as a hang-up, and leaves the cause on the socket.
    tls.onFailure?.(socket.remoteAddress ?? '', String(socket.authorizationError ?? error.message));
  });
  return server;
}

interface StreamBounds {
  readonly maxConnections: number;
  /** Maximum number of overflow connections. 0 allows none. */
  readonly maxOverflow: number;
  readonly scarceFromHandle: number;
  readonly onTurnedAway: () => void;
}

/**
 * Tracks the connections of a listener. Connections beyond the limit are called overflow connections, and may only
 * send queries.
 */
class Streams {
  readonly #bounds: StreamBounds;
  readonly #ordinary = new Set<Socket>();
  /** Overflow connections by {@link keyOf}, the oldest first. */
  readonly #overflow = new Map<string | Socket, Socket>();

  constructor(bounds: StreamBounds) {
    this.#bounds = bounds;
  }

  add(stream: Socket): void {
    const { maxConnections, maxOverflow, scarceFromHandle, onTurnedAway } = this.#bounds;
    const isBeyond = this.#ordinary.size >= maxConnections || handleOf(stream) >= scarceFromHandle;
    if (maxOverflow === 0 || !isBeyond) {
      this.#ordinary.add(stream);
      stream.once('close', () => this.#ordinary.delete(stream));
      return;
    }
    onTurnedAway();
    const from = keyOf(stream);
    const [oldest] = this.#overflow;
    if (oldest !== undefined && this.#overflow.size >= maxOverflow) {
      this.#overflow.delete(oldest[0]);
      oldest[1].destroy();
    }
    this.#overflow.set(from, stream);
    stream.once('close', () => {
      if (this.#overflow.get(from) === stream) this.#overflow.delete(from);
    });
  }

  isOverflow(stream: Socket): boolean {
    return this.#overflow.size > 0 && this.#overflow.has(keyOf(stream));
  }

  /** Ends all connections at once. */
  close(): void {
    for (const stream of [...this.#ordinary, ...this.#overflow.values()]) stream.destroy();
  }
}

/** Returns the remote address, which a TLS socket shares with the TCP socket under it. A Unix socket has none. */
function keyOf(stream: Socket): string | Socket {
  return stream.remoteAddress === undefined ? stream : `${stream.remoteAddress} ${stream.remotePort}`;
}

/** Returns the file descriptor of the connection, or -1 on systems without one. */
function handleOf(stream: Socket): number {
  // A high number shows that few descriptors are left. Node.js has no public API for it.
  return (stream as { readonly _handle?: { readonly fd?: number } })._handle?.fd ?? -1;
}
