import type { Connection, ConnectionHandler, Transport } from '@lockd/client';

/** Tracks the connections of one client, from their dial until either side closes them. */
export class OpenConnections {
  /** The transport to give to the client whose connections are tracked. */
  readonly transport: Transport;
  /** The endpoint of each open connection. */
  readonly #open = new Map<Connection, string>();
  readonly #waiters: (() => void)[] = [];

  constructor(transport: Transport) {
    this.transport = { ...transport, open: (endpoint, handler) => this.#dial(transport, endpoint, handler) };
  }

  get endpoints(): readonly string[] {
    return [...this.#open.values()];
  }

  /** Resolves when no connection is open. */
  async closed(): Promise<void> {
    if (this.#open.size > 0) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }

  #dial(transport: Transport, endpoint: string, handler: ConnectionHandler): Connection {
    const connection = transport.open(endpoint, {
      onOpen: (subprotocol) => handler.onOpen(subprotocol),
      onFrame: (frame) => handler.onFrame(frame),
      onClose: (reason) => {
        this.#forget(connection);
        handler.onClose(reason);
      },
    });
    this.#open.set(connection, endpoint);
    return {
      send: (frame) => connection.send(frame),
      close: () => {
        connection.close();
        this.#forget(connection);
      },
      unref: () => connection.unref?.(),
    };
  }

  #forget(connection: Connection): void {
    this.#open.delete(connection);
    if (this.#open.size === 0) for (const wake of this.#waiters.splice(0)) wake();
  }
}
