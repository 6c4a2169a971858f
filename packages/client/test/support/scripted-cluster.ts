import type { Transport } from '@lockd/client';
import {
  type ClientMessage,
  type ErrorCode,
  type ErrorDetail,
  LIMITS,
  type ServerMessage,
  type Succession,
} from '@lockd/client/protocol';
import { encodeCommand } from '../../../lockd/src/lock-table/commands/command.ts';
import { type Command, OP } from '../../../lockd/src/lock-table/commands/definitions.ts';
import { LATEST_LEVEL } from '../../../lockd/src/lock-table/commands/levels.ts';
import { SILENT_SINK } from '../../../lockd/src/lock-table/state/state.ts';
import { tableAt } from '../../../lockd/test/lock-table/table-fixture.ts';
import { GatewayFixture } from '../../../lockd/test/support/gateway-fixture.ts';
import { ScriptedConnection } from './scripted-connection.ts';
import type { World } from './world.ts';

/** The server-side state of a client's session. */
interface SeenSession {
  readonly id: number;
  readonly epoch: number;
  /** The session's connection. Undefined once that connection is closed. */
  readonly connection: ScriptedConnection | undefined;
}

const DAY_MS = 24 * 3600 * 1000;

/**
 * The message types that are dropped while `isMute` is set. Handshake responses and leader announcements still pass.
 */
const MUTED = new Set('opened attached renewed requests result granted waiting ok ended'.split(' '));

/**
 * A test cluster of real lockd client gateways and lock tables, whose messages a test can intercept, delay and drop.
 * The test chooses the leader. A node's endpoint is also its name.
 */
export class ScriptedCluster extends GatewayFixture {
  readonly world: World;
  readonly endpoints: readonly string[];
  readonly frames: { readonly endpoint: string; readonly messages: readonly ClientMessage[] }[] = [];
  readonly connections = new Set<ScriptedConnection>();
  readonly dials: string[] = [];
  /** Every request to attach a session, from handshakes and from `attach` messages, in the order sent. */
  readonly attachesAsked: [session: number, epoch: number][] = [];
  /** Nodes that clients cannot dial. */
  readonly unreachable = new Set<string>();
  /** If true, nodes execute requests, but their responses are dropped. */
  isMute = false;
  /** If true, requests are dropped before they reach a node. */
  isDeaf = false;
  acknowledgesRenewals = true;
  /** Returns true for server messages to drop. */
  loses: ((message: ServerMessage) => boolean) | undefined;
  /** Called for each client message. If it returns true, the message is not delivered to the node. */
  intercept: ((connection: ScriptedConnection, message: ClientMessage) => boolean) | undefined;
  /** The tokens that were granted to clients, in order. */
  grants: number[] = [];
  /** The lock table at the end of the log, independent of which nodes run. */
  table = tableAt(LATEST_LEVEL);
  /** For each session, the connection that last received `opened` or `attached`. */
  readonly #attached = new Map<number, ScriptedConnection>();
  /** The operations that each session has sent, indexed by sequence number. */
  readonly #operations = new Map<number, string[]>();

  constructor(
    world: World,
    endpoints: readonly string[] = ['fake://n1', 'fake://n2', 'fake://n3'],
    clusterId = 'fake',
  ) {
    super(endpoints);
    this.world = world;
    this.endpoints = endpoints;
    this.clusterId = clusterId;
    world.clusters.push(this);
  }

  get transport(): Transport {
    return {
      open: (endpoint, handler) => {
        this.dials.push(endpoint);
        const connection = new ScriptedConnection(this, endpoint, handler);
        this.deliver(endpoint, () => connection.open());
        return connection;
      },
    };
  }

  // Recorded requests and state.

  /** Returns all messages of this type that clients have sent. */
  sent<Name extends ClientMessage[0]>(name: Name): Extract<ClientMessage, readonly [Name, ...unknown[]]>[] {
    return this.frames.flatMap((frame) => frame.messages.filter((message) => message[0] === name)) as never;
  }

  /** The sessions of clients that have not ended. */
  get sessions(): ReadonlyMap<number, SeenSession> {
    const alive = new Map<number, SeenSession>();
    for (const [id, connection] of this.#attached) {
      const epoch = this.table.epochOf(id);
      if (epoch !== undefined) alive.set(id, { id, epoch, connection: connection.isOpen ? connection : undefined });
    }
    return alive;
  }

  /** The newest open session. */
  get session(): SeenSession {
    return [...this.sessions.values()].at(-1) as SeenSession;
  }

  holder(name: string): { readonly session: number; readonly handle: number; readonly token: number } | undefined {
    return this.table.inspect(name)?.holders[0];
  }

  waiters(name: string): number {
    return this.table.inspect(name)?.waiterCount ?? 0;
  }

  // Faults of nodes and connections.

  isReachable(endpoint: string): boolean {
    return this.nodes.has(endpoint) && !this.unreachable.has(endpoint);
  }

  override elect(endpoint: string | undefined): void {
    super.elect(endpoint);
    this.turn();
  }

  /** Overrides one node's view of the leader and the members. */
  believe(endpoint: string, leader: string | undefined, members = this.names): void {
    this.views.set(endpoint, { leader, members });
    this.node(endpoint).follow();
    this.turn();
  }

  breakConnections(): void {
    for (const connection of this.connections) connection.break();
  }

  override kill(endpoint: string): void {
    super.kill(endpoint);
    for (const connection of this.connections) if (connection.endpoint === endpoint) connection.break();
  }

  stop(endpoint: string): void {
    this.nodes.get(endpoint)?.stop();
  }

  resume(endpoint: string): void {
    this.nodes.get(endpoint)?.resume();
    this.turn();
  }

  /** Restarts all nodes with only this log on their disks. */
  restore(log: GatewayFixture['log']): void {
    this.log = log;
    this.table = tableAt(LATEST_LEVEL);
    this.grants = [];
    this.#attached.clear();
    // A session that the log lacks may get its ID again.
    for (const session of this.#operations.keys()) if (session > this.lastIndex) this.#operations.delete(session);
    for (const name of this.names) this.start(name);
    this.breakConnections();
    this.turn();
  }

  /** Restarts all nodes with empty disks, as a new cluster with this ID. */
  wipe(clusterId: string): void {
    this.recover(clusterId, 0, null, false);
  }

  /** Replaces the cluster with another one at the same addresses, whose log starts after `beforeFirst`. */
  recover(clusterId: string, beforeFirst: number, succession: Succession | null, isFounded = true): void {
    Object.assign(this, { clusterId, beforeFirst, succession: succession ?? undefined, isFounded });
    this.restore([]);
  }

  // Actions of other clients.

  /** Appends a command directly to the log, even if there is no leader. Returns its index. */
  command(command: Command): number {
    this.add(encodeCommand(command));
    const index = this.lastIndex;
    this.turn();
    return index;
  }

  /** Acquires the lock as another client. Returns a function that releases it. */
  occupy(name: string): () => void {
    const id = this.command([OP.open, `rival ${this.lastIndex}`, DAY_MS, 0, 0, []]);
    this.command([OP.acquire, id, 1, 1, 0, name, DAY_MS]);
    return () => void this.command([OP.cancel, id, 1, 3, 0, 1]);
  }

  /** Records the job with this key as done, on behalf of the other client that holds the lock. */
  complete(name: string, key: string): void {
    const { session, handle } = this.holder(name) as { readonly session: number; readonly handle: number };
    this.command([OP.complete, session, 1, 2, 0, handle, key, DAY_MS]);
  }

  /** Takes a lock from its holder. */
  take(name: string, reason: 'stolen' | 'forced'): void {
    const { session, handle } = this.holder(name) as { readonly session: number; readonly handle: number };
    const connection = this.sessions.get(session)?.connection;
    this.drop(session, handle);
    if (connection !== undefined) this.passOn(connection, [['ended', session, handle, reason]]);
  }

  /** Ends a waiting or granted request without notifying its client. */
  drop(session: number, handle: number): void {
    // Commit a cancel in the client's name. Use a high sequence number, so that it cannot collide with the client's
    // own.
    this.command([OP.cancel, session, this.table.epochOf(session) as number, 1000 + handle, 0, handle]);
  }

  /** Attaches the newest session under this epoch, without notifying its client. */
  attachElsewhere(epoch: number): void {
    this.command([OP.attach, this.session.id, this.sent('open').at(-1)?.[2] ?? '', epoch]);
  }

  /** Ends the wait of a request, as the leader does when it times out. */
  endWait(session: number, handle: number): void {
    this.command([OP.endWait, session, handle, this.term]);
  }

  endSession(id: number, tells: boolean): void {
    const { loses } = this;
    if (!tells) this.loses = ([type]) => type === 'session-ended';
    this.command([OP.endSession, id, this.term, this.table.attachmentOf(id) as number]);
    this.loses = loses;
  }

  /** Responds to an operation with a `not-applied` error, like a node that cannot forward it. */
  refuse(
    connection: ScriptedConnection,
    message: ClientMessage,
    code: ErrorCode,
    isRetryable: boolean,
    detail: ErrorDetail | null = null,
  ): void {
    const [, session, seq] = message as readonly [string, number, number];
    connection.push(['error', session, seq, code, 'refused by the test', 'not-applied', isRetryable, detail]);
  }

  // Methods that `ScriptedConnection` calls.

  /** Runs `action` on the node after the network delay. The node may be paused by then. */
  deliver(endpoint: string, action: () => void): void {
    this.world.post(() => {
      const node = this.nodes.get(endpoint);
      if (node === undefined) action();
      else node.do(action);
    });
  }

  /** Records a frame that a client has sent. */
  sees({ endpoint }: ScriptedConnection, messages: readonly ClientMessage[]): void {
    this.frames.push({ endpoint, messages });
    for (const message of messages) {
      if (message[0] === 'attach') this.attachesAsked.push([message[2], message[4]]);
      if (message[0] === 'hello')
        for (const [session, , epoch] of message[1].sessions ?? []) this.attachesAsked.push([session, epoch]);
      this.#checkNumber(message);
    }
  }

  /** Delivers a client's frame to its node. */
  receive(connection: ScriptedConnection, messages: readonly ClientMessage[]): void {
    for (const message of messages) {
      if (!connection.isOpen || this.isDeaf) return;
      if (this.intercept?.(connection, message) !== true) connection.pass(message);
      // Apply each message separately, because `intercept` may depend on the result of the previous one.
      if (this.intercept !== undefined) this.turn();
    }
    this.turn();
  }

  override advance(ms: number): void {
    // Most steps are for a client's timer, and give the nodes nothing to do.
    if (this.waitMs <= ms) super.advance(ms);
    else for (const node of this.nodes.values()) node.advance(ms);
  }

  override turn(): void {
    super.turn();
    const granted = (session: number, _handle: number, token: number): void => {
      if (this.#attached.has(session) && !this.grants.includes(token)) this.grants.push(token);
    };
    this.applyTo(this.table, { ...SILENT_SINK, granted });
    for (const connection of this.connections) this.passOn(connection, connection.take());
  }

  /** Sends a node's messages to a client, except those that the test drops. */
  passOn(connection: ScriptedConnection, messages: readonly ServerMessage[]): void {
    for (const message of messages)
      if (message[0] === 'opened' || message[0] === 'attached') this.#attached.set(message[2], connection);
    connection.push(...messages.filter((message) => !this.#isLost(message)));
  }

  #isLost(message: ServerMessage): boolean {
    const [type, session, seq] = message;
    if (type === 'renewed' && !this.acknowledgesRenewals) return true;
    if (this.isMute && (MUTED.has(type) || (type === 'error' && session !== 0 && seq !== 0))) return true;
    return this.loses?.(message) === true;
  }

  /**
   * Fails the test if a client has too many operations in flight, skips a sequence number, or reuses one for a
   * different operation.
   */
  #checkNumber([type, session, seq, acked, ...content]: readonly unknown[]): void {
    if (typeof session !== 'number' || typeof seq !== 'number' || typeof acked !== 'number') return;
    const sent = this.#operations.get(session) ?? [];
    this.#operations.set(session, sent);
    const operation = JSON.stringify([type, ...content]);
    const isNext = seq <= Math.min(sent.length + 1, acked + LIMITS.window);
    const problem = isNext && (sent[seq - 1] ?? operation) === operation ? undefined : `${seq}, acked ${acked}`;
    sent[seq - 1] = operation;
    if (problem === undefined) return;
    this.world.post(() => {
      throw new Error(`the client has no right to this number: ${problem}, after ${sent.length}: ${operation}`);
    });
  }
}
