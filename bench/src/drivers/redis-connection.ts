import { connect, type Socket } from 'node:net';

export type RedisReply = string | number | null;

interface Pending {
  readonly resolve: (reply: RedisReply) => void;
  readonly reject: (error: Error) => void;
}

/**
 * A minimal Redis connection (RESP 2) that parses simple strings, bulk strings, integers and errors. It sends all
 * requests of one event loop iteration in a single write. It needs less CPU than a client library, which favors Redis
 * in comparisons.
 */
export class RedisConnection {
  readonly #socket: Socket;
  readonly #pending: Pending[] = [];
  #head = 0;
  #outgoing = '';
  #received = '';
  #broken: Error | undefined;

  /** `url` is `redis://host:port`. */
  constructor(url: string) {
    const { hostname, port } = new URL(url);
    this.#socket = connect({ host: hostname, port: Number(port), noDelay: true });
    this.#socket.setEncoding('latin1');
    this.#socket.on('data', (text: string) => this.#take(text));
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      this.#broken = new Error('redis: connection lost');
      for (const request of this.#pending.splice(0).slice(this.#head)) request.reject(this.#broken);
      this.#head = 0;
    });
  }

  send(parts: readonly string[]): Promise<RedisReply> {
    return new Promise((resolve, reject) => {
      if (this.#broken !== undefined) {
        reject(this.#broken);
        return;
      }
      this.#pending.push({ resolve, reject });
      if (this.#outgoing === '') process.nextTick(() => this.#flush());
      this.#outgoing += encodeCommand(parts);
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #flush(): void {
    this.#socket.write(this.#outgoing);
    this.#outgoing = '';
  }

  #take(text: string): void {
    this.#received = this.#received === '' ? text : this.#received + text;
    let offset = 0;
    for (;;) {
      const reply = parseReply(this.#received, offset);
      if (reply === undefined) break;
      offset = reply.end;
      const request = this.#pending[this.#head++];
      if (Error.isError(reply.value)) request?.reject(reply.value);
      else request?.resolve(reply.value);
    }
    this.#received = this.#received.slice(offset);
    // Answered requests are removed in bulk, because one `shift` per reply would cost more than the request itself.
    if (this.#head === this.#pending.length) {
      this.#pending.length = 0;
      this.#head = 0;
    } else if (this.#head > 4096) {
      this.#pending.splice(0, this.#head);
      this.#head = 0;
    }
  }
}

export function encodeCommand(parts: readonly string[]): string {
  let text = `*${parts.length}\r\n`;
  for (const part of parts) text += `$${Buffer.byteLength(part)}\r\n${part}\r\n`;
  return text;
}

/**
 * Parses the Redis reply that begins at `offset`. Returns `undefined` if the reply is incomplete. Throws on reply types
 * that lock commands never return, such as arrays.
 */
export function parseReply(
  text: string,
  offset: number,
): { readonly value: RedisReply | Error; readonly end: number } | undefined {
  const lineEnd = text.indexOf('\r\n', offset);
  if (lineEnd < 0) return undefined;
  const rest = text.slice(offset + 1, lineEnd);
  const end = lineEnd + 2;
  switch (text[offset]) {
    case '+':
      return { value: rest, end };
    case '-':
      return { value: new Error(`redis: ${rest}`), end };
    case ':':
      return { value: Number(rest), end };
    case '$': {
      const length = Number(rest);
      if (length < 0) return { value: null, end };
      return text.length < end + length + 2
        ? undefined
        : { value: text.slice(end, end + length), end: end + length + 2 };
    }
    default:
      throw new Error(`redis: cannot read ${JSON.stringify(text.slice(offset, offset + 20))}`);
  }
}
