import { printable } from '@lockd/client/portable';
import {
  type ClientMessage,
  type ErrorCode,
  PROTOCOL_VERSION,
  REPLY,
  type ServerMessage,
  SUBPROTOCOL_JSON,
  TYPE,
} from '@lockd/client/protocol';
import { originalTexts } from '../../explain/original-texts.ts';

const TIMEOUT_MS = 5000;
const STORAGE_KEY = 'credentials';
/**
 * The WebSocket URL of this page's server. It includes the path, because behind a proxy the root path may belong to
 * another service, which must not get the auth token.
 */
const OWN_URL = `${location.protocol === 'https:' ? 'wss' : 'ws'}://${location.host}${location.pathname}`;
/** Whether `lockd dashboard` has served the page, instead of a node. */
export const IS_FROM_COMMAND: boolean = document.documentElement.hasAttribute('data-command');
const SERVER = IS_FROM_COMMAND ? 'the lockd dashboard command' : 'the node';

/** A failed request. The message is safe to display. `code` is set if the node replied with an error. */
export class RequestError extends Error {
  readonly code: ErrorCode | undefined;
  /** Set if the handshake was refused because of its auth token. */
  readonly token: 'missing' | 'wrong' | undefined;

  constructor(message: string, code?: ErrorCode, token?: RequestError['token']) {
    super(message);
    this.code = code;
    this.token = token;
  }
}

interface Pending {
  resolve(value: unknown): void;
  reject(error: RequestError): void;
  readonly timer: number;
}

/**
 * The page's only connection, to the node or command that served it. It is opened again by the next request after a
 * failure.
 */
export class Connection {
  #refusalListener: ((error: RequestError) => void) | undefined;
  #credentials = stored(() => sessionStorage.getItem(STORAGE_KEY)) ?? null;
  #socket: WebSocket | undefined;
  #isWelcomed = false;
  /** Messages that wait for the socket to open. */
  #unsent: ClientMessage[] = [];
  readonly #pending = new Map<number, Pending>();
  #nextId = 1;
  /**
   * The error with which the node rejected the auth token. While it is set, requests fail locally, because the node
   * counts every failed attempt.
   */
  #refusal: RequestError | undefined;

  /** Sets the one listener for the node's refusal of the connection's auth token, or of its lack of one. */
  whenRefused(listener: (error: RequestError) => void): void {
    this.#refusalListener = listener;
  }

  get hasCredentials(): boolean {
    return this.#credentials !== null;
  }

  /**
   * Sends a request, and resolves with its result. Escaped lock names and metadata in the result are decoded. Rejects
   * with a {@link RequestError}.
   */
  request<Result>(build: (id: number) => ClientMessage): Promise<Result> {
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal);
    const id = this.#nextId++;
    return new Promise<Result>((resolve, reject) => {
      const timer = setTimeout(() => this.#timeOut(id), TIMEOUT_MS);
      this.#pending.set(id, { resolve, reject, timer });
      this.#socket ??= this.#open();
      this.#unsent.push(build(id));
      if (this.#socket.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(this.#unsent.splice(0)));
    });
  }

  /** Connects with this auth token, and keeps it for this browser tab. Rejects with a {@link RequestError}. */
  async signIn(typed: string): Promise<void> {
    this.signOut();
    this.#credentials = typed;
    this.#refusal = undefined;
    await this.request((id) => ['status', id]);
    stored(() => sessionStorage.setItem(STORAGE_KEY, typed));
  }

  signOut(): void {
    this.#credentials = null;
    stored(() => sessionStorage.removeItem(STORAGE_KEY));
    this.#refusal = new RequestError('signed out', 'LOCKD_UNAUTHORIZED');
    this.#close(this.#refusal);
  }

  #open(): WebSocket {
    this.#isWelcomed = false;
    const socket = new WebSocket(OWN_URL, SUBPROTOCOL_JSON);
    const hello = { version: PROTOCOL_VERSION, client: 'lockd-page', credentials: this.#credentials };
    socket.onopen = () => {
      socket.send(JSON.stringify([['hello', hello]]));
      if (this.#unsent.length > 0) socket.send(JSON.stringify(this.#unsent.splice(0)));
    };
    socket.onclose = () => this.#close(new RequestError(`${SERVER} cannot be reached`));
    socket.onmessage = (event: MessageEvent<string>) => {
      for (const reply of JSON.parse(event.data, originalTexts) as ServerMessage[]) this.#receive(reply);
    };
    return socket;
  }

  #receive(reply: ServerMessage): void {
    if (reply[TYPE] === 'welcome') this.#isWelcomed = true;
    if (reply[TYPE] === 'result') this.#take(reply[REPLY.result.id])?.resolve(reply[REPLY.result.value]);
    if (reply[TYPE] !== 'error') return;
    const code = reply[REPLY.error.code];
    const token =
      code !== 'LOCKD_UNAUTHORIZED' || this.#isWelcomed ? undefined : this.#credentials ? 'wrong' : 'missing';
    const error = new RequestError(printable(reply[REPLY.error.message]), code, token);
    const id = reply[REPLY.error.number];
    if (id !== 0) {
      this.#take(id)?.reject(error);
      return;
    }
    if (error.code === 'LOCKD_UNAUTHORIZED') {
      this.#refusal = error;
      this.#refusalListener?.(error);
    }
    this.#close(error);
  }

  /**
   * Closes the socket if the request is still pending. A dead port-forward may leave the socket open, so only a new
   * socket can recover.
   */
  #timeOut(id: number): void {
    if (this.#pending.has(id)) this.#close(new RequestError(`${SERVER} does not respond`));
  }

  #close(error: RequestError): void {
    const socket = this.#socket;
    this.#socket = undefined;
    this.#unsent = [];
    if (socket !== undefined) Object.assign(socket, { onopen: null, onclose: null, onmessage: null }).close();
    for (const id of [...this.#pending.keys()]) this.#take(id)?.reject(error);
  }

  #take(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    clearTimeout(pending?.timer);
    return pending;
  }
}

/**
 * Returns the result of `use`, or undefined if it throws, as `sessionStorage` does in a browser that blocks site data.
 */
function stored<Value>(use: () => Value): Value | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}

export const connection: Connection = new Connection();
