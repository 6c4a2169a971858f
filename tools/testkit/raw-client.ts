import { once } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
import {
  type AdminAnswer,
  codecFor,
  type Hello,
  jsonCodec,
  PROTOCOL_VERSION,
  type RawMessage,
  REPLY,
  type ServerMessage,
  TYPE,
} from '@lockd/client/protocol';
import { WebSocket } from 'ws';
import { until, WAIT_MS, within } from './until.ts';

type Tuple = readonly unknown[];
type Named<Name extends ServerMessage[0]> = Extract<ServerMessage, readonly [Name, ...unknown[]]>;

/** The default subprotocol is JSON. `origin` sets the Origin header, as a browser does. */
type DialOptions = ConnectionOptions & { readonly subprotocol?: string; readonly origin?: string | undefined };

/** A protocol client that sends messages verbatim, including those that the SDK would never send. */
export class RawClient {
  /** Unread messages. After a call of `exchange`, messages go to its callback instead. */
  readonly received: ServerMessage[] = [];
  /** Set by `connect`. */
  welcome!: Named<'welcome'>[1];
  closeCode: number | undefined;
  readonly #socket: WebSocket;
  readonly #codec: typeof jsonCodec;
  readonly #closing = new AbortController();
  #take: (message: RawMessage) => void = (message) => this.#keep(message);
  #fail: (error: Error) => void = () => {};

  private constructor(url: string, { subprotocol = jsonCodec.subprotocol, ...options }: DialOptions = {}) {
    this.#codec = codecFor(subprotocol) ?? jsonCodec;
    this.#socket = new WebSocket(url, subprotocol, { perMessageDeflate: false, ...(options as object) });
    this.#socket.on('error', (error) => this.#fail(error));
    this.#socket.on('close', (code) => {
      this.closeCode = code;
      this.#closing.abort(new Error('connection closed'));
      this.#fail(this.signal.reason);
    });
    this.#socket.on('message', (data: Buffer, isBinary) => {
      for (const message of this.#codec.decode(isBinary ? data : data.toString())) this.#take(message);
    });
  }

  /** Connects without sending a hello. */
  static async dial(url: string, options?: DialOptions): Promise<RawClient> {
    const client = new RawClient(url, options);
    await once(client.#socket, 'open');
    return client;
  }

  /** Connects, sends a hello, and waits for the welcome. */
  static async connect(
    url: string,
    hello: Partial<Hello> = {},
    { timeoutMs = WAIT_MS, ...options }: DialOptions & { readonly timeoutMs?: number } = {},
  ): Promise<RawClient> {
    const client = new RawClient(url, options);
    const handshake = once(client.#socket, 'open').then(() =>
      client.exchange<RawClient['welcome']>(
        [['hello', { version: PROTOCOL_VERSION, client: 'test', ...hello }]],
        (message, done) => {
          if (message[TYPE] === 'welcome') done(message[REPLY.welcome.welcome] as RawClient['welcome']);
          else client.#keep(message);
        },
      ),
    );
    try {
      const welcome = await within(handshake, timeoutMs);
      if (welcome === undefined) throw new Error(`waited ${timeoutMs} ms`);
      client.welcome = welcome;
      return client;
    } catch (error) {
      client.drop();
      throw new Error(`no welcome from ${url}: ${(error as Error).message} ${JSON.stringify(client.received)}`, {
        cause: error,
      });
    }
  }

  /** Aborts when the connection has closed. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  send(...messages: Tuple[]): void {
    this.sendFrame(this.#codec.encode(messages));
  }

  sendFrame(frame: string | Uint8Array): void {
    this.#socket.send(frame);
  }

  /** Sends one frame, and passes all messages to `take` until the next exchange. Rejects if the connection closes. */
  exchange<Result>(
    messages: readonly Tuple[],
    take: (message: RawMessage, done: (result: Result) => void, fail: (error: Error) => void) => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.signal.throwIfAborted();
      this.#fail = reject;
      this.#take = (message) => take(message, resolve, reject);
      this.sendFrame(this.#codec.encode(messages));
    });
  }

  /** Waits for the oldest unread message of this type, and consumes it. */
  next<Name extends ServerMessage[0]>(
    name: Name,
    matches: (message: Named<Name>) => boolean = () => true,
  ): Promise<Named<Name>> {
    return until(`${name} (received: ${JSON.stringify(this.received).slice(0, 500)})`, () => {
      const index = this.received.findIndex((message) => message[TYPE] === name && matches(message as Named<Name>));
      return index === -1 ? undefined : (this.received.splice(index, 1)[0] as Named<Name>);
    });
  }

  /** Resolves to the close code. */
  closed(): Promise<number> {
    return until('the connection to close', () => this.closeCode);
  }

  /** Opens a session, and resolves to its ID. */
  async open(nonce: string, ttlMs = 15_000): Promise<number> {
    this.send(['open', 1, nonce, ttlMs, 0, null]);
    return (await this.next('opened', (message) => message[REPLY.opened.id] === 1))[REPLY.opened.session];
  }

  /** Terminates the connection without a close frame. */
  drop(): void {
    this.#socket.terminate();
  }

  close(): void {
    this.#socket.close();
  }

  #keep(message: Tuple): void {
    this.received.push(message as ServerMessage);
  }
}

/**
 * Sends an admin request to one node only. Resolves to undefined if the node does not respond in time, or closes the
 * connection first. The request may then have been executed or not.
 */
export async function askAdmin(
  url: string,
  op: string,
  args: object = {},
  timeoutMs = WAIT_MS,
): Promise<AdminAnswer | undefined> {
  const endMs = performance.now() + timeoutMs;
  const client = await RawClient.connect(url, { client: 'operator' }, { timeoutMs }).catch(() => undefined);
  if (client === undefined) return undefined;
  const answer = client.exchange<AdminAnswer | undefined>([['admin', 1, op, args]], (message, done) => {
    if (message[TYPE] === 'result') done(message[REPLY.result.value] as AdminAnswer);
    if (message[TYPE] === 'error') done(undefined);
  });
  return await within(answer, Math.max(0, endMs - performance.now()))
    .catch(() => undefined)
    .finally(() => client.drop());
}
