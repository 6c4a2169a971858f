import { pack, unpack } from 'msgpackr';
import { WebSocket } from 'ws';
import type { PipelineRequest } from '../pipeline/wire.ts';
import type { ConnectOptions, DriverSpec, LockDriver } from './driver.ts';

/** A connection to the baseline server. It sends all requests of one event loop iteration in a single frame. */
class PipelineConnection {
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, () => void>();
  #asked: PipelineRequest[] = [];
  #last = 0;

  constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on('message', (frame: Buffer) => {
      for (const id of unpack(frame) as readonly number[]) {
        this.#waiting.get(id)?.();
        this.#waiting.delete(id);
      }
    });
  }

  ask(wants: 0 | 1, name: string): Promise<void> {
    return new Promise((resolve) => {
      const id = ++this.#last;
      this.#waiting.set(id, resolve);
      this.#asked.push([id, wants, name]);
      // Defer the send, so that requests from other pending promise callbacks go into the same frame.
      if (this.#asked.length === 1) process.nextTick(() => this.#send());
    });
  }

  close(): void {
    this.#socket.close();
  }

  #send(): void {
    this.#socket.send(pack(this.#asked));
    this.#asked = [];
  }
}

export async function connectPipeline(spec: DriverSpec, options: ConnectOptions): Promise<LockDriver> {
  const [endpoint] = spec.endpoints;
  const connections = await Promise.all(
    Array.from({ length: options.connections }, async () => {
      const socket = new WebSocket(endpoint as string, { perMessageDeflate: false });
      await new Promise((resolve, reject) => {
        socket.once('open', resolve);
        socket.once('error', reject);
      });
      return new PipelineConnection(socket);
    }),
  );
  const of = (worker: number): PipelineConnection => connections[worker % connections.length] as PipelineConnection;
  const driver: LockDriver<string> = {
    async acquire(worker, name) {
      await of(worker).ask(1, name);
      return name;
    },
    release: (worker, name) => of(worker).ask(0, name),
    async close() {
      for (const connection of connections) connection.close();
    },
  };
  return driver;
}
