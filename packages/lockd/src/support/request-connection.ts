import {
  type AdminAnswer,
  type ClientMessage,
  type ErrorCode,
  PROTOCOL_VERSION,
  REPLY,
  TYPE,
  type Welcome,
} from '@lockd/client/protocol';
import type { Clock } from './clock.ts';
import type { FrameSocket } from './frame-socket.ts';

export interface FailureDetails {
  /** Set if the server replied with an error. */
  readonly code?: ErrorCode | undefined;
  /** Whether the server refused only this request. Otherwise the connection has ended. */
  readonly isForRequest?: boolean;
  /** Whether nothing listens at the address. */
  readonly isRefused?: boolean;
  /** Whether the connection closed without a reason. */
  readonly isReset?: boolean;
  /** Whether the server dropped a connection without TLS before any response, as a TLS port does. */
  readonly mayNeedTls?: boolean;
  /** Whether the server may be a node, although it returned no result: it refused the request, or uses TLS. */
  readonly mayBeNode?: boolean;
}

/** Why a request of a {@link RequestConnection} has no result. */
export class RequestFailure extends Error {
  readonly details: FailureDetails;

  constructor(message: string, details: FailureDetails = {}) {
    super(message);
    this.details = details;
  }

  get isRefused(): boolean {
    return this.details.isRefused === true;
  }
}

export interface ConnectionOptions {
  readonly clock: Pick<Clock, 'after'>;
  /** Starts to connect. If it throws, all requests reject with its message. */
  readonly dial: () => FrameSocket;
  /** The fields of `hello`, besides the version. */
  readonly hello: object;
  /** Limits the time to connect. Without it, only the timeouts of the requests do. */
  readonly connectTimeoutMs?: number | undefined;
  /** The error message for a response that lockd would not send. */
  readonly invalidResponse: string;
  /** Returns the error message for a connection that was closed. `reason` comes from the server, and may be empty. */
  readonly describeClose: (reason: string) => string;
  readonly describeError?: (error: NodeJS.ErrnoException) => RequestFailure;
  /** Called if the other side ends the connection after it was open. */
  readonly onLost?: (() => void) | undefined;
}

interface Pending {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: RequestFailure) => void;
  readonly cancelTimeout: () => void;
}

/**
 * Requests and responses, in JSON, on one connection to one server. The SDK cannot be used for this, because it fails
 * over to other nodes. Requests may overlap, and reject with a {@link RequestFailure}. A timeout ends the connection.
 */
export class RequestConnection {
  readonly #options: ConnectionOptions;
  readonly #socket: FrameSocket | undefined;
  readonly #pending = new Map<number, Pending>();
  readonly #cancelConnectTimeout: (() => void) | undefined;
  /** Frames that wait for the connection to open. Undefined once it has. */
  #unsent: string[] | undefined;
  #nextId = 1;
  #welcome: Welcome | undefined;
  #failure: RequestFailure | undefined;

  constructor(options: ConnectionOptions) {
    const { dial, hello, connectTimeoutMs, describeClose, describeError } = options;
    this.#options = options;
    this.#unsent = [JSON.stringify([['hello', { version: PROTOCOL_VERSION, ...hello }]])];
    try {
      this.#socket = dial();
    } catch (error) {
      this.#failure = new RequestFailure((error as Error).message);
      return;
    }
    if (connectTimeoutMs !== undefined) this.#cancelConnectTimeout = this.#failAfter(connectTimeoutMs);
    this.#socket.on('open', () => {
      this.#cancelConnectTimeout?.();
      for (const frame of this.#unsent ?? []) this.#socket?.send(frame);
      this.#unsent = undefined;
    });
    this.#socket.on('message', (data, isBinary) => {
      for (const message of isBinary ? [] : messagesIn(data as Buffer)) this.#onMessage(message);
    });
    this.#socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED') this.#lose(new RequestFailure('connection refused', { isRefused: true }));
      else this.#lose(describeError?.(error) ?? new RequestFailure(error.message));
    });
    this.#socket.on('close', (_code?: number, reason?: Buffer) => {
      const text = reason?.toString() ?? '';
      const details = { isReset: text === '', mayBeNode: this.#welcome !== undefined || text !== '' };
      this.#lose(new RequestFailure(describeClose(text), details));
    });
  }

  /** Whether the connection has opened, so that the server may have received requests. */
  get hasOpened(): boolean {
    return this.#unsent === undefined;
  }

  get isClosed(): boolean {
    return this.#failure !== undefined;
  }

  /** The server's reply to `hello`, which is not validated. Undefined until it has arrived. */
  get welcome(): Welcome | undefined {
    return this.#welcome;
  }

  /** Closes the connection. Pending requests reject. */
  close(): void {
    this.#fail(new RequestFailure(this.#options.describeClose('')));
  }

  /**
   * Resolves to the result. Any server may listen at the address, so `isValid` must check what the caller depends on.
   */
  protected async send<Value>(
    build: (id: number) => ClientMessage,
    timeoutMs: number,
    isValid: (value: unknown) => value is Value,
  ): Promise<Value> {
    if (this.#failure !== undefined) throw this.#failure;
    const id = this.#nextId++;
    const frame = JSON.stringify([build(id)]);
    if (this.#unsent === undefined) this.#socket?.send(frame);
    else this.#unsent.push(frame);
    const value = await new Promise((resolve, reject) => {
      this.#pending.set(id, { resolve, reject, cancelTimeout: this.#failAfter(timeoutMs) });
    });
    if (isValid(value)) return value;
    const failure = new RequestFailure(this.#options.invalidResponse);
    this.#fail(failure);
    throw failure;
  }

  /** Sends an admin request. Resolves to the answer, even a refusal. */
  protected sendAdmin(op: string, args: object, timeoutMs: number): Promise<AdminAnswer> {
    return this.send((id) => ['admin', id, op, args as Record<string, unknown>], timeoutMs, isAdminAnswer);
  }

  #onMessage(message: readonly unknown[]): void {
    const type = message[TYPE];
    if (type === 'welcome') this.#welcome = message[REPLY.welcome.welcome] as Welcome;
    else if (type === 'result') this.#take(message[REPLY.result.id])?.resolve(message[REPLY.result.value]);
    else if (type === 'error') {
      const request = this.#take(message[REPLY.error.number]);
      const code = String(message[REPLY.error.code]) as ErrorCode;
      const details = { code, isForRequest: request !== undefined, mayBeNode: true };
      const failure = new RequestFailure(String(message[REPLY.error.message]), details);
      if (request === undefined) this.#fail(failure);
      else request.reject(failure);
    }
  }

  #take(id: unknown): Pending | undefined {
    const pending = this.#pending.get(id as number);
    this.#pending.delete(id as number);
    pending?.cancelTimeout();
    return pending;
  }

  #failAfter(timeoutMs: number): () => void {
    return this.#options.clock.after(timeoutMs, () =>
      this.#fail(new RequestFailure(`no response within ${timeoutMs} ms`)),
    );
  }

  #lose(failure: RequestFailure): void {
    const wasOpen = this.hasOpened && !this.isClosed;
    this.#fail(failure);
    if (wasOpen) this.#options.onLost?.();
  }

  #fail(failure: RequestFailure): void {
    if (this.#failure !== undefined) return;
    this.#failure = failure;
    this.#cancelConnectTimeout?.();
    this.#socket?.terminate();
    for (const id of [...this.#pending.keys()]) this.#take(id)?.reject(failure);
  }
}

/** Returns the messages in a frame, or none if the frame is malformed. */
function messagesIn(data: Buffer): readonly (readonly unknown[])[] {
  try {
    const frame: unknown = JSON.parse(data.toString());
    return Array.isArray(frame) ? frame.filter((message: unknown) => Array.isArray(message)) : [];
  } catch {
    return [];
  }
}

function isAdminAnswer(value: unknown): value is AdminAnswer {
  return typeof (value as Partial<AdminAnswer> | null | undefined)?.ok === 'boolean';
}
