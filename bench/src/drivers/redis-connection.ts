import { connect, type Socket } from 'node:net';

export type RedisReply = string | number | null;

interface Pending {
  readonly resolve: (reply: RedisReply) => void;
  readonly reject: (error: Error) => void;
}

/**
 * One connection that speaks RESP 2 with the replies that a lock needs: simple and bulk strings, integers and errors.
 * All requests of a turn leave in one write. It does less than a client library, so it needs less CPU. That favours
 * Redis.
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
      if (reply.value instanceof Error) request?.reject(reply.value);
      else request?.resolve(reply.value);
    }
    this.#received = this.#received.slice(offset);
    // Advance a head index, because `shift` on an array of hundreds of requests would cost more than the requests.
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
 * Reads the reply that begins at `offset`. Returns `undefined` if it is not complete. Throws on a type of reply that no
 * lock command gets.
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
