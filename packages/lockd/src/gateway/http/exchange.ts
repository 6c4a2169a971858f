import type { ServerResponse } from 'node:http';
import { printable } from '@lockd/client/portable';
import {
  type ErrorCode,
  type ErrorDetail,
  type Outcome,
  originalName,
  REPLY,
  type ServerMessage,
  TYPE,
} from '@lockd/client/protocol';
import { Responder, type ResponderNode } from '../../requests/responder.ts';

/** The body of an error response. */
interface Failure extends ErrorDetail {
  readonly code: ErrorCode;
  readonly message: string;
  readonly outcome: Outcome;
  readonly retryable: boolean;
  readonly field?: string | undefined;
}

/**
 * The HTTP status of each error code. Other codes get 503, because they mean that the node cannot serve the request
 * now.
 */
const STATUS_OF: Readonly<Partial<Record<ErrorCode, number>>> = {
  LOCKD_INVALID: 400,
  LOCKD_UNAUTHORIZED: 403,
  LOCKD_BUSY: 409,
  LOCKD_NOT_HELD: 410,
};
const UNAVAILABLE = 503;

/** The callbacks through which an `Exchange` reports to `HttpApi`. */
export interface ExchangeEvents extends ResponderNode {
  /** Called when the answer is ready. `HttpApi` must call `flush` at the end of the turn. */
  onAnswer(exchange: Exchange): void;
  /**
   * Called last, when the exchange has ended. `isAnswered` is false if the node may still be processing the request.
   */
  onEnded(exchange: Exchange, isAnswered: boolean): void;
}

/** One HTTP request and its response. */
export class Exchange extends Responder {
  readonly response: ServerResponse;
  /** Whether the request was given to the dispatcher, so that it may take effect. */
  isDispatched = false;
  readonly #events: ExchangeEvents;
  #answer: ServerMessage | undefined;
  #isClosed = false;

  constructor(response: ServerResponse, events: ExchangeEvents) {
    super(events);
    this.response = response;
    this.#events = events;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  send(message: ServerMessage): void {
    if (this.#isClosed || this.#answer !== undefined) return;
    this.#answer = message;
    this.#events.onAnswer(this);
  }

  /** Writes the answer, if there is one. */
  flush(): void {
    const answer = this.#answer;
    if (answer?.[TYPE] === 'result') {
      this.#respond(200, answer[REPLY.result.value]);
    } else if (answer?.[TYPE] === 'error') {
      const at = REPLY.error;
      const code = answer[at.code];
      const status = STATUS_OF[code] ?? UNAVAILABLE;
      const [message, outcome, retryable] = [answer[at.message], answer[at.outcome], status === UNAVAILABLE];
      this.#fail(status, { code, message, outcome, retryable, ...answer[at.detail] });
    }
  }

  /** Responds with an error to a request that was not dispatched. */
  refuse(status: number, code: ErrorCode, message: string, field?: string): void {
    this.#fail(status, { code, message, outcome: 'not-applied', retryable: status === UNAVAILABLE, field });
  }

  /** Writes the answer if there is one, and otherwise directs the client to another node. */
  close(_code: number, reason: string): void {
    if (this.#isClosed) return;
    this.response.setHeader('connection', 'close');
    this.flush();
    this.#fail(UNAVAILABLE, {
      code: 'LOCKD_NO_QUORUM',
      message: `this node has stopped serving (${reason}): send the same request to another node`,
      outcome: this.isDispatched ? 'unknown' : 'not-applied',
      retryable: true,
    });
  }

  /** Writes the answer if there is one, and otherwise reports that the client's credential is no longer valid. */
  revoke(message: string): void {
    this.flush();
    if (this.#isClosed) return;
    this.response.setHeader('www-authenticate', 'Bearer');
    const outcome = this.isDispatched ? 'unknown' : 'not-applied';
    this.#fail(401, { code: 'LOCKD_UNAUTHORIZED', message, outcome, retryable: false });
  }

  /** Ends the exchange. Call this also when the client has disconnected. */
  end(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#events.onEnded(this, this.#answer !== undefined);
  }

  #fail(status: number, failure: Failure): void {
    this.#respond(status, failure);
  }

  #respond(status: number, value: unknown): void {
    if (this.#isClosed) return;
    const body = `${printable(JSON.stringify(value, publicForm))}\n`;
    this.response.writeHead(status, {
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(body),
      'cache-control': 'no-store',
      // No other web site can load the response as a script or an image.
      'x-content-type-options': 'nosniff',
      'cross-origin-resource-policy': 'same-origin',
    });
    this.response.end(body);
    this.end();
  }
}

/**
 * A `JSON.stringify` replacer for responses. It writes fencing tokens, session IDs and log indexes as strings, because
 * some JSON tools round 16 digits. It also decodes escaped names and metadata.
 */
function publicForm(key: string, value: unknown): unknown {
  if (typeof value === 'string') return originalName(value);
  if (typeof value === 'number') return key === 'token' || key === 'session' || key === 'index' ? `${value}` : value;
  if (key !== 'metadata' || typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, text]) => [originalName(name), text]));
}
