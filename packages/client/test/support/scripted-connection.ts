import type { Connection, ConnectionHandler } from '@lockd/client';
import { type ClientMessage, msgpackCodec, parseClientMessage, type ServerMessage } from '@lockd/client/protocol';
import { FixtureConnection } from '../../../lockd/test/support/gateway-fixture.ts';
import type { ScriptedCluster } from './scripted-cluster.ts';

/** A simulated connection from a client to a node, whose messages the test can intercept. */
export class ScriptedConnection implements Connection {
  readonly endpoint: string;
  readonly handler: ConnectionHandler;
  readonly #cluster: ScriptedCluster;
  /** The server side of the connection. */
  #end: FixtureConnection | undefined;
  isOpen = true;
  saidGoodbye = false;

  constructor(cluster: ScriptedCluster, endpoint: string, handler: ConnectionHandler) {
    this.#cluster = cluster;
    this.endpoint = endpoint;
    this.handler = handler;
  }

  open(): void {
    if (!this.isOpen) return;
    if (!this.#cluster.isReachable(this.endpoint)) {
      this.isOpen = false;
      this.handler.onClose('ECONNREFUSED');
      return;
    }
    this.#end = new FixtureConnection(this.#cluster.node(this.endpoint));
    this.#cluster.connections.add(this);
    this.handler.onOpen(msgpackCodec.subprotocol);
  }

  // Methods that the client calls.

  send(frame: Uint8Array | string): void {
    if (!this.isOpen) return;
    const messages = msgpackCodec.decode(frame).map((raw) => parseClientMessage(raw) as ClientMessage);
    this.#cluster.sees(this, messages);
    this.#cluster.deliver(this.endpoint, () => this.#cluster.receive(this, messages));
  }

  close(): void {
    this.#cluster.deliver(this.endpoint, () => this.break('closed by the client'));
  }

  // Methods that the scripted cluster calls.

  /** Delivers a client message to the node. */
  pass(message: ClientMessage): void {
    this.saidGoodbye ||= message[0] === 'goodbye';
    this.#end?.send(message);
  }

  /** Returns the messages that the node has sent since the last call. */
  take(): ServerMessage[] {
    if (this.#end?.isCut === true) this.#cluster.world.post(() => this.break('closed by the node'));
    return this.#end?.received.splice(0) ?? [];
  }

  push(...messages: ServerMessage[]): void {
    if (!this.isOpen || messages.length === 0) return;
    const frame = msgpackCodec.encode(messages);
    this.#cluster.world.post(() => {
      if (this.isOpen) this.handler.onFrame(frame);
    });
  }

  break(reason = 'reset'): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#cluster.connections.delete(this);
    this.#cluster.nodes.get(this.endpoint)?.do(() => this.#end?.break());
    this.handler.onClose(reason);
  }
}
