import type { IncomingMessage, Server, ServerResponse } from 'node:http';

type Socket = IncomingMessage['socket'];

const KEEP_ALIVE_MS = 100;

/**
 * Ends each connection after its response. `closeIdleConnections()` or another `server.close()` would cut a response
 * that has ended but is still being sent. Node.js adds about a second to `keepAliveTimeout`, so a connection whose
 * response was already pending can stay open for that long. `PendingResponses`, which NestJS lacks, prevents that.
 */
export function endKeepAlive(server: Server): void {
  server.prependListener('request', (request, response) => {
    if (request.httpVersionMajor === 1) closeAfter(response);
  });
  // An HTTP/2 server may lack this setting, and then also the others that Node.js reads with it.
  if (server.keepAliveTimeout !== undefined) server.keepAliveTimeout = KEEP_ALIVE_MS;
}

/**
 * The responses that `endKeepAlive` comes too late for. A proxy would reuse their connections, and get Fastify's 503.
 * An `onSend` hook would miss hijacked replies, other scopes, and streams that still wait for their first chunk.
 */
export class PendingResponses {
  /** Of pipelined responses, only the last may end the connection. */
  readonly #lastOf = new Map<Socket, ServerResponse | undefined>();

  constructor(server: Server) {
    const lastOf = this.#lastOf;
    server.on('request', ({ socket, httpVersionMajor }, response) => {
      // A serverless adapter can emit a request whose socket is a stub or has closed.
      if (httpVersionMajor !== 1 || !socket?.writable) return;
      if (!lastOf.has(socket)) this.#forgetAtClose(socket);
      lastOf.set(socket, response);
      // An idle connection must not keep its last request in memory.
      response.on('finish', () => {
        if (lastOf.get(socket) === response) lastOf.set(socket, undefined);
      });
    });
  }

  /** Sets `Connection: close` on those whose headers are unsent. */
  endKeepAlive(): void {
    for (const response of this.#lastOf.values()) if (response?.headersSent === false) closeAfter(response);
  }

  #forgetAtClose(socket: Socket): void {
    socket.once('close', () => this.#lastOf.delete(socket));
  }
}

/** A first `setHeader` would make a later `writeHead` with an array lose its repeated headers, or throw. */
function closeAfter(response: ServerResponse): void {
  response.shouldKeepAlive = false;
  if (response.hasHeader('connection')) response.setHeader('connection', 'close');
}
