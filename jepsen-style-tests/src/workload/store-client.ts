import { connect, type Socket } from 'node:net';
import { readJsonLines } from '../cluster/json-lines.ts';

export interface StoreRequest {
  readonly op: 'read' | 'write';
  readonly set: string;
  readonly client: string;
  /** The token of the lock. The store refuses the request if it has seen a newer token. */
  readonly token?: number;
  readonly values?: readonly string[];
}

export interface StoreAnswer {
  readonly ok: boolean;
  readonly values?: readonly string[];
}

/**
 * A connection to the data store that the locks protect. No faults are injected into it, because only the locks are
 * under test.
 */
export class StoreClient {
  readonly #socket: Socket;
  readonly #waiting = new Map<
    number,
    { readonly resolve: (answer: StoreAnswer) => void; readonly reject: (error: Error) => void }
  >();
  #id = 0;

  constructor(port: number) {
    this.#socket = connect(port, '127.0.0.1');
    this.#socket.on('error', () => {});
    this.#socket.on('close', () => {
      for (const { reject } of this.#waiting.values()) reject(new Error('the store is gone'));
      this.#waiting.clear();
    });
    readJsonLines(this.#socket, (value) => {
      const answer = value as StoreAnswer & { readonly id: number };
      this.#waiting.get(answer.id)?.resolve(answer);
      this.#waiting.delete(answer.id);
    });
  }

  ask(request: StoreRequest): Promise<StoreAnswer> {
    const id = ++this.#id;
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
      this.#socket.write(`${JSON.stringify({ id, ...request })}\n`);
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}
