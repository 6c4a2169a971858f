import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type ClientMessage, REQUEST, TYPE } from '@lockd/client/protocol';
import type { TurnSchedule } from '@lockd/raft/node';
import type { Counter, CredentialFilter, MetricsRegistry } from '../../metrics/registry.ts';
import { GATEWAY_LIMITS } from '../../requests/limits.ts';
import type { Requests } from '../../requests/requests.ts';
import type { ResponderNode } from '../../requests/responder.ts';
import { mayKnow } from '../../security/visible-status.ts';
import type { Authenticator, HttpArrival } from '../authentication.ts';
import { BadInput, CALLS, type Call, fieldsOfBody, fieldsOfQuery } from './calls.ts';
import { Exchange, type ExchangeEvents } from './exchange.ts';
import type { Scraper } from './pages.ts';

/** `Caller.client` of all HTTP requests. */
const HTTP_CLIENT = 'http';
const JSON_TYPE = /^application\/json\s*(?:;|$)/i;
const BEARER = /^bearer +/i;

const NOT_FOUND = `no such path: use ${[...CALLS].map(([path, { method }]) => `${method} ${path}`).join(', ')}`;
const NO_TOKEN = 'this cluster requires an auth token: send the header "Authorization: Bearer TOKEN"';
const WRONG_TOKEN = 'this node does not accept the auth token in the Authorization header';
const TOO_LARGE = `the body must have at most ${GATEWAY_LIMITS.maxHttpBodyBytes} bytes`;

export interface HttpApiDependencies {
  readonly turns: Pick<TurnSchedule, 'wakeToSend'>;
  readonly metrics: MetricsRegistry;
  /** Counts the requests of all transports. */
  readonly received: Counter;
  readonly authenticator: Authenticator;
  readonly requests: Pick<Requests, 'dispatcher' | 'refusals' | 'keyed'>;
  readonly whyNotServing: ResponderNode['whyNotServing'];
  /** Returns why this node serves no requests any more, or undefined. */
  readonly whyOut: () => string | undefined;
}

/**
 * The HTTP API. It authenticates and parses each request, and passes it to the dispatcher that also serves WebSocket
 * clients.
 */
export class HttpApi {
  readonly #dependencies: HttpApiDependencies;
  readonly #events: ExchangeEvents;
  /**
   * Requests without a response. A pipelined request is not notified when its connection closes, so the sockets are
   * watched.
   */
  readonly #bySocket = new Map<Socket, Set<Exchange>>();
  /** The open acquire requests with `waitMs` above 0. */
  readonly #waits = new Set<Exchange>();
  #answered: Exchange[] = [];

  constructor(dependencies: HttpApiDependencies) {
    this.#dependencies = dependencies;
    dependencies.metrics.gauge('lockd_http_waits', 'Open HTTP acquires with a wait.', () => this.#waits.size);
    this.#events = {
      refusals: dependencies.requests.refusals,
      whyNotServing: dependencies.whyNotServing,
      onAnswer: (exchange) => {
        if (this.#answered.push(exchange) === 1) dependencies.turns.wakeToSend();
      },
      onEnded: (exchange, isAnswered) => {
        this.#bySocket.get(exchange.response.req.socket)?.delete(exchange);
        this.#waits.delete(exchange);
        if (!isAnswered) dependencies.requests.keyed.connectionClosed(exchange);
      },
    };
  }

  /** Number of requests without a response. */
  get underWay(): number {
    return this.#bySocket.values().reduce((sum, open) => sum + open.size, 0);
  }

  /** Handles a request whose path begins with `/v1/`. The listener bounds the time in which its body must arrive. */
  accept(request: IncomingMessage, response: ServerResponse, arrival: HttpArrival): void {
    this.#dependencies.received.add();
    const exchange = new Exchange(response, this.#events);
    const { url = '', headers } = request;
    // Treat HEAD as GET. Node.js omits the body of the response.
    const method = request.method === 'HEAD' ? 'GET' : request.method;
    const queryAt = url.indexOf('?');
    const path = queryAt < 0 ? url : url.slice(0, queryAt);
    const query = url.slice(path.length + 1);
    const call = CALLS.get(path);
    if (arrival.allowedOrigin !== undefined) response.setHeader('access-control-allow-origin', arrival.allowedOrigin);

    if (call === undefined) {
      exchange.refuse(404, 'LOCKD_INVALID', NOT_FOUND);
    } else if (method === 'OPTIONS' && headers.origin !== undefined) {
      this.#preflight(exchange, arrival);
    } else if (method !== call.method) {
      response.setHeader('allow', call.method === 'GET' ? 'GET, HEAD' : call.method);
      exchange.refuse(405, 'LOCKD_INVALID', `${path} requires the method ${call.method}`);
    } else if (
      !this.#authenticate(exchange, arrival, headers.authorization) ||
      !this.#watch(exchange, request.socket)
    ) {
      return;
    } else if (method === 'GET') {
      this.#dispatch(exchange, call, query, arrival);
    } else if (!JSON_TYPE.test(headers['content-type'] ?? '')) {
      // Requiring JSON prevents cross-site requests: a web page cannot send this content type without a CORS preflight.
      exchange.refuse(415, 'LOCKD_INVALID', 'send the header "Content-Type: application/json"');
    } else if (query !== '') {
      exchange.refuse(400, 'LOCKD_INVALID', `${path} takes its fields in the JSON body, not in the query string`);
    } else {
      readBody(request, (body) => {
        if (body === undefined) exchange.refuse(413, 'LOCKD_LIMIT', TOO_LARGE);
        else this.#dispatch(exchange, call, body, arrival);
      });
    }
  }

  /** Writes the responses that are ready. Called at the end of each turn. */
  flush(): void {
    const answered = this.#answered;
    if (answered.length === 0) return;
    this.#answered = [];
    for (const exchange of answered) exchange.flush();
  }

  /** Ends all open requests with status 503. Waiting acquires keep their places in the lock queues. */
  disconnectAll(reason: string): void {
    for (const open of this.#bySocket.values()) for (const exchange of open) exchange.close(1001, reason);
  }

  /** Call this when the access file has changed. Ends the open requests of removed credentials with status 401. */
  reauthenticate(): void {
    for (const open of this.#bySocket.values()) {
      for (const exchange of open) {
        const removal = this.#dependencies.authenticator.refresh(exchange);
        if (removal !== undefined) exchange.revoke(removal);
      }
    }
  }

  /** Answers a CORS preflight. It is not authenticated, because browsers send no credentials with it. */
  #preflight(exchange: Exchange, arrival: HttpArrival): void {
    if (arrival.allowedOrigin === undefined) {
      this.#dependencies.authenticator.noteRefused({ ...arrival, failure: { cause: 'origin' } });
      exchange.refuse(403, 'LOCKD_UNAUTHORIZED', 'a page of another origin must be listed in --allow-origin');
      return;
    }
    const headers = { 'access-control-allow-headers': 'authorization, content-type', 'access-control-max-age': '600' };
    exchange.response.writeHead(204, headers).end();
  }

  /**
   * Returns a filter for the credential names that a scraper may see in `/metrics`. The endpoint is public, but the
   * scraper gets only the names that a `status` request would show it.
   */
  credentialsFor({ arrival, authorization = '' }: Scraper): CredentialFilter {
    const { authenticator } = this.#dependencies;
    const credentials = bearerToken(authorization);
    const caller =
      arrival.refusal === undefined ? authenticator.authenticate(arrival, credentials, HTTP_CLIENT) : undefined;
    if (caller === undefined && credentials !== '') authenticator.noteRefused(arrival, credentials);
    return (credential) => caller !== undefined && mayKnow(caller.credential, credential);
  }

  /** Authenticates the request and sets `exchange.caller`. Otherwise sends an error response and returns false. */
  #authenticate(exchange: Exchange, arrival: HttpArrival, authorization = ''): boolean {
    const { authenticator } = this.#dependencies;
    const credentials = bearerToken(authorization);
    const caller =
      arrival.refusal === undefined ? authenticator.authenticate(arrival, credentials, HTTP_CLIENT) : undefined;
    if (caller !== undefined) {
      exchange.caller = caller;
      return true;
    }
    authenticator.noteRefused(arrival, credentials);
    if (arrival.refusal === undefined) {
      exchange.response.setHeader('www-authenticate', 'Bearer');
      exchange.refuse(
        401,
        'LOCKD_UNAUTHORIZED',
        credentials === '' ? (authenticator.certificateProblem(arrival) ?? NO_TOKEN) : WRONG_TOKEN,
      );
    } else {
      exchange.refuse(403, 'LOCKD_UNAUTHORIZED', arrival.refusal);
    }
    return false;
  }

  /**
   * Tracks the request, so that it ends when its connection closes. Responds with 503 and returns false if the
   * connection has too many pipelined requests.
   */
  #watch(exchange: Exchange, socket: Socket): boolean {
    let open = this.#bySocket.get(socket);
    if (open === undefined) {
      open = new Set();
      this.#bySocket.set(socket, open);
      socket.once('end', () => {
        for (const each of this.#bySocket.get(socket) ?? []) this.#dependencies.requests.keyed.inputEnded(each);
      });
      socket.once('close', () => {
        for (const each of this.#bySocket.get(socket) ?? []) each.end();
        this.#bySocket.delete(socket);
      });
    }
    if (open.size >= GATEWAY_LIMITS.maxPipelinedRequests) {
      this.#dependencies.requests.refusals.noteLimit('pending-requests');
      exchange.refuse(503, 'LOCKD_OVERLOADED', 'too many pipelined requests on this connection');
      return false;
    }
    open.add(exchange);
    return true;
  }

  /** Parses `input`, which is the query string or the body, and dispatches the request. */
  #dispatch(exchange: Exchange, call: Call, input: string | Uint8Array, { isVisitor }: HttpArrival): void {
    if (exchange.isClosed) return;
    let message: ClientMessage;
    try {
      message = call.message(typeof input === 'string' ? fieldsOfQuery(input) : fieldsOfBody(input));
    } catch (error) {
      if (!(error instanceof BadInput)) throw error;
      exchange.refuse(400, 'LOCKD_INVALID', error.message, error.field);
      return;
    }
    const whyOut = this.#dependencies.whyOut();
    if (whyOut !== undefined) {
      exchange.close(1001, whyOut);
      return;
    }
    // Only acquires are limited, because each waiting one occupies a connection. Extends and releases must always get
    // through, so that holders can finish.
    if (message[TYPE] === 'keyed-acquire') {
      const isWait = message[REQUEST['keyed-acquire'].waitMs] > 0;
      if (isVisitor === true || (isWait && this.#waits.size >= GATEWAY_LIMITS.maxHttpWaits)) {
        this.#dependencies.requests.refusals.note(isVisitor === true ? 'connection-limit' : 'pending-requests');
        const limit = isVisitor === true ? 'connection limit' : `limit of ${GATEWAY_LIMITS.maxHttpWaits} open waits`;
        exchange.refuse(
          503,
          'LOCKD_OVERLOADED',
          `this node has reached its ${limit}: send the request to another node`,
        );
        return;
      }
      if (isWait) this.#waits.add(exchange);
    }
    exchange.isDispatched = true;
    this.#dependencies.requests.dispatcher.dispatch(exchange, message);
  }
}

/** Returns the auth token in an Authorization header, or an empty string. Node.js decodes headers as Latin-1. */
function bearerToken(header: string): string {
  return BEARER.test(header) ? Buffer.from(header.replace(BEARER, ''), 'latin1').toString() : '';
}

/** Calls `onBody` once the body is complete, or with undefined once it is too large. The rest is then discarded. */
function readBody(request: IncomingMessage, onBody: (body: Uint8Array | undefined) => void): void {
  const chunks: Buffer[] = [];
  let length = 0;
  const onEnd = (): void => onBody(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks, length));
  const onData = (chunk: Buffer): void => {
    length += chunk.length;
    chunks.push(chunk);
    if (length <= GATEWAY_LIMITS.maxHttpBodyBytes) return;
    request.off('data', onData).off('end', onEnd);
    onBody(undefined);
  };
  request.on('data', onData).on('end', onEnd);
}
