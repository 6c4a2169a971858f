import { once } from 'node:events';
import { codecFor, jsonCodec, PROTOCOL_VERSION, REPLY, TYPE } from '@lockd/client/protocol';
import { WebSocket } from 'ws';
import { until, WAIT_MS, within } from './until.js';

export class RawClient {
  received = [];
  #socket;
  #codec;
  #closing = new AbortController();
  #take = (message) => this.received.push(message);
  #fail = () => {};

  constructor(url, { subprotocol = jsonCodec.subprotocol, ...options } = {}) {
    this.#codec = codecFor(subprotocol) ?? jsonCodec;
    this.#socket = new WebSocket(url, subprotocol, { perMessageDeflate: false, ...options });
    this.#socket.on('error', (error) => this.#fail(error));
    this.#socket.on('close', (code) => {
      this.closeCode = code;
      this.#closing.abort(new Error('connection closed'));
      this.#fail(this.signal.reason);
    });
    this.#socket.on('message', (/** @type {Buffer} */ data, isBinary) => {
      for (const message of this.#codec.decode(isBinary ? data : data.toString())) this.#take(message);
    });
  }

  static async dial(url, options) {
    const client = new RawClient(url, options);
    await once(client.#socket, 'open');
    return client;
  }

  static async connect(url, hello = {}, { timeoutMs = WAIT_MS, ...options } = {}) {
    const client = new RawClient(url, options);
    const handshake = once(client.#socket, 'open').then(() =>
      client.exchange([['hello', { version: PROTOCOL_VERSION, client: 'test', ...hello }]], (message, done) => {
        if (message[TYPE] === 'welcome') done(message[REPLY.welcome.welcome]);
        else client.received.push(message);
      }),
    );
    try {
      client.welcome = await within(handshake, timeoutMs);
      if (client.welcome === undefined) throw new Error(`waited ${timeoutMs} ms`);
      return client;
    } catch (error) {
      client.drop();
      throw new Error(`no welcome from ${url}: ${error.message} ${JSON.stringify(client.received)}`, { cause: error });
    }
  }

  get signal() {
    return this.#closing.signal;
  }

  send(...messages) {
    this.sendFrame(this.#codec.encode(messages));
  }

  sendFrame(frame) {
    this.#socket.send(frame);
  }

  exchange(messages, take) {
    return new Promise((resolve, reject) => {
      this.signal.throwIfAborted();
      this.#fail = reject;
      this.#take = (message) => take(message, resolve, reject);
      this.sendFrame(this.#codec.encode(messages));
    });
  }

  next(name, matches = () => true) {
    return until(`${name} (received: ${JSON.stringify(this.received).slice(0, 500)})`, () => {
      const index = this.received.findIndex((message) => message[TYPE] === name && matches(message));
      return index === -1 ? undefined : this.received.splice(index, 1)[0];
    });
  }

  closed() {
    return until('the connection to close', () => this.closeCode);
  }

  async open(nonce, ttlMs = 15_000) {
    this.send(['open', 1, nonce, ttlMs, 0, null]);
    return (await this.next('opened', (message) => message[REPLY.opened.id] === 1))[REPLY.opened.session];
  }

  drop() {
    this.#socket.terminate();
  }

  close() {
    this.#socket.close();
  }
}

export async function askAdmin(url, op, args = {}, timeoutMs = WAIT_MS) {
  const endMs = performance.now() + timeoutMs;
  const client = await RawClient.connect(url, { client: 'operator' }, { timeoutMs }).catch(() => undefined);
  if (client === undefined) return undefined;
  const answer = client.exchange([['admin', 1, op, args]], (message, done) => {
    if (message[TYPE] === 'result') done(message[REPLY.result.value]);
    if (message[TYPE] === 'error') done(undefined);
  });
  return await within(answer, Math.max(0, endMs - performance.now()))
    .catch(() => undefined)
    .finally(() => client.drop());
}
