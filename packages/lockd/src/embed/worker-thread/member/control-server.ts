import {
  type AdminAnswer,
  type ClientMessage,
  type Codec,
  type Hello,
  LIMITS,
  type NodeStatus,
  PROTOCOL_VERSION,
  ProtocolError,
  parseClientMessage,
  type RawMessage,
  REQUEST,
  TYPE,
} from '@lockd/client/protocol';
import { refused } from '../../../cluster/admin-operation.ts';
import { Connection } from '../../../gateway/connection.ts';
import { GATEWAY_LIMITS } from '../../../requests/limits.ts';
import type { Clock } from '../../../support/clock.ts';
import type { FrameSocket } from '../../../support/frame-socket.ts';

/**
 * Limit on concurrent requests per connection. `lockd init` needs only two: one request, and the renewal that keeps the
 * instance reserved for it.
 */
const MAX_PENDING_OPERATIONS = 16;

export interface ControlServerDependencies {
  readonly clock: Clock;
  readonly status: () => NodeStatus;
  /**
   * Called when a client tries to open a session that this instance cannot serve. Returns the reason to send to the
   * client.
   */
  readonly turnAway: () => string;
  /** Handles an operation of a control connection. Never rejects. */
  readonly control: (op: string, args: Readonly<Record<string, unknown>>, from: Connection) => Promise<AdminAnswer>;
  readonly onClosed: (connection: Connection) => void;
}

/**
 * Serves the connections to an instance's client port that its node does not: control connections, and clients while no
 * node is ready. A client gets the instance's status, and is directed to the leader.
 */
export class ControlServer {
  readonly #dependencies: ControlServerDependencies;
  readonly #connections = new Set<Connection>();

  constructor(dependencies: ControlServerDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Accepts a connection. If `refusal` is set, authentication has failed, and the connection is closed with that
   * reason.
   */
  accept(socket: FrameSocket, codec: Codec, isControl: boolean, refusal: string | undefined): void {
    const { clock, onClosed } = this.#dependencies;
    const cancel = clock.after(GATEWAY_LIMITS.helloTimeoutMs, () => connection.cut());
    const connection: Connection = new Connection(socket, codec, cancel, {
      onFrame: (_, messages) => {
        for (const raw of messages) if (!connection.isClosed) this.#onMessage(connection, raw, isControl);
      },
      onOutgoing: () => clock.endOfTurn(() => connection.flush()),
      onClosed: () => {
        this.#connections.delete(connection);
        onClosed(connection);
      },
    });
    this.#connections.add(connection);
    if (refusal !== undefined) connection.fail('LOCKD_UNAUTHORIZED', refusal);
  }

  stop(): void {
    for (const connection of [...this.#connections]) connection.close(1001, 'going away');
  }

  #onMessage(connection: Connection, raw: RawMessage, isControl: boolean): void {
    const message = parseClientMessage(raw);
    if (message === undefined) throw new ProtocolError(`unknown message ${JSON.stringify(raw[TYPE].slice(0, 40))}`);
    if (connection.state === 'open') this.#onRequest(connection, message, isControl);
    else if (message[TYPE] !== 'hello') throw new ProtocolError('the first message of a connection must be hello');
    else if (isControl) connection.open();
    else this.#welcome(connection, message[REQUEST.hello.hello]);
  }

  #onRequest(connection: Connection, message: ClientMessage, isControl: boolean): void {
    const { status, control } = this.#dependencies;
    if (message[TYPE] === 'goodbye') return;
    if (message[TYPE] === 'status') connection.send(['result', message[REQUEST.status.id], status()]);
    else if (message[TYPE] !== 'admin' || connection.requestCount >= MAX_PENDING_OPERATIONS) this.#turnAway(connection);
    else if (isControl) {
      connection.requestCount++;
      void control(message[REQUEST.admin.op], message[REQUEST.admin.args], connection).then((answer) => {
        connection.requestCount--;
        connection.send(['result', message[REQUEST.admin.id], answer]);
      });
    } else {
      // On `no-leader`, the `lockd` command tries the members that the `welcome` message listed.
      const answer = refused('no-leader', status().reason ?? 'this instance runs no node');
      connection.send(['result', message[REQUEST.admin.id], answer]);
    }
  }

  #welcome(connection: Connection, hello: Hello): void {
    const { name, clusterId, leader, members, succession } = this.#dependencies.status();
    const wanted = hello.clusterId ?? '';
    if (wanted !== '' && clusterId !== null && wanted !== clusterId)
      throw new ProtocolError(`this is cluster ${clusterId}, not ${wanted}: check the endpoints`);
    const client = members.find((member) => member.name === leader)?.client ?? null;
    if (hello.onlyLeader === true && client === null) {
      this.#turnAway(connection);
      return;
    }
    connection.open();
    connection.send([
      'welcome',
      {
        version: PROTOCOL_VERSION,
        clusterId: clusterId ?? '',
        node: name,
        leader: leader === null ? null : { name: leader, client },
        isLeader: false,
        members,
        index: 0,
        attaching: false,
        ...(succession === undefined ? undefined : { succession }),
        limits: { maxFrameBytes: LIMITS.maxFrameBytes, maxNameBytes: LIMITS.maxNameBytes, window: LIMITS.window },
      },
    ]);
  }

  /** Rejects a client with LOCKD_OVERLOADED, on which it tries another endpoint and keeps the reason. */
  #turnAway(connection: Connection): void {
    connection.fail('LOCKD_OVERLOADED', this.#dependencies.turnAway(), true);
  }
}
