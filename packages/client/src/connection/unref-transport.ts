import type { Connection, ConnectionHandler, Transport } from './transport.ts';

/** Wraps a transport, so that `unref` can reach its current and future connections. */
export class UnrefTransport implements Transport {
  readonly #transport: Transport;
  readonly #connections = new Set<Connection>();
  #isUnreferenced = false;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  get isUnreferenced(): boolean {
    return this.#isUnreferenced;
  }

  diagnose(): string | undefined {
    return this.#transport.diagnose?.();
  }

  open(endpoint: string, handler: ConnectionHandler): Connection {
    const connection = this.#transport.open(endpoint, {
      onOpen: (subprotocol) => handler.onOpen(subprotocol),
      onFrame: (frame) => handler.onFrame(frame),
      onClose: (reason) => {
        this.#connections.delete(connection);
        handler.onClose(reason);
      },
    });
    this.#connections.add(connection);
    if (this.#isUnreferenced) connection.unref?.();
    return connection;
  }

  unref(): void {
    this.#isUnreferenced = true;
    for (const connection of this.#connections) connection.unref?.();
  }
}
