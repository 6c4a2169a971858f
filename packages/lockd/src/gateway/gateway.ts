import {
  type ClientMessage,
  type Codec,
  type Hello,
  LIMITS,
  type Member,
  PROTOCOL_VERSION,
  ProtocolError,
  parseClientMessage,
  type RawMessage,
  type ServerMessage,
  type Welcome,
} from '@lockd/client/protocol';
import type { NodeId, ProposeResult, RaftStatus, ReadRound, Refusal } from '@lockd/raft';
import type { NodeCondition, Succession, TurnSchedule } from '@lockd/raft/node';
import type { LeaseManager } from '../leases/lease-manager.ts';
import { type Command, MODE, OP, type OpenCommand, type Options } from '../lock-table/commands/command.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import { commandBytes } from '../lock-table/state/footprint.ts';
import type { AppPayload, GatewayPayload } from '../peers/app-payload.ts';
import type { AppSender } from '../peers/app-sender.ts';
import { Audit, COMMAND_CLIENT, type Statement } from '../requests/audit.ts';
import { CommandRoute } from '../requests/command-route.ts';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import type { LocalSession } from '../requests/local-session.ts';
import { MemoryGuard } from '../requests/memory-guard.ts';
import { type OperatorRequests, Queries, type StatusSource } from '../requests/queries.ts';
import { Reads } from '../requests/reads.ts';
import { Renewals } from '../requests/renewals.ts';
import { Sessions } from '../requests/sessions.ts';
import { isProblem, toCommand } from '../requests/validation.ts';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { Logger } from '../support/log.ts';
import type { Arrival } from './arrival.ts';
import { ClusterView } from './cluster-view.ts';
import { Connection, type ConnectionEvents } from './connection.ts';
import type { ClientTokens } from './credentials.ts';
import { RefusalLog } from './refusal-log.ts';

/** Number of messages between two looks at the clock. */
const MESSAGES_A_LOOK = 16;

/** Name that the page gives in its hello. */
const PAGE_CLIENT = 'lockd-page';
/** Messages that a visitor may send: none of them needs a session. */
const QUESTIONS: ReadonlySet<ClientMessage[0]> = new Set(['status', 'inspect', 'list', 'admin', 'goodbye'] as const);
const TOO_MANY = 'this node has as many connections as it can: go to another one';
const NO_CREDENTIALS =
  'this cluster asks for a token, and none was given (`credentials`; for commands LOCKD_CREDENTIALS or LOCKD_CREDENTIALS_FILE)';
const WRONG_CREDENTIALS =
  'the token that was given (`credentials`, LOCKD_CREDENTIALS) is not one that this node accepts';

/** What the gateway needs from its node. */
export interface GatewayDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly electionTimeoutMs: number;
  /** If false, commands never wait to be proposed together with others. Default true. */
  readonly mayGather?: boolean | undefined;
  /** Tokens that clients must show. Undefined if they need none. */
  readonly clientTokens: ClientTokens | undefined;
  readonly table: LockTable;
  /** Returns the bytes that a member, this node included, has for the lock table. Undefined if that is not known now. */
  readonly tableBudgetOf: (member: NodeId) => number | undefined;
  readonly leases: LeaseManager;
  readonly turns: Pick<TurnSchedule, 'wake' | 'wakeToSend'>;
  readonly driver: {
    propose(bytes: Uint8Array, start: number, ends: Uint32Array, awaitedBy?: NodeId): ProposeResult;
    requestRead(): { readonly type: 'round'; readonly round: ReadRound } | Refusal;
    status(): RaftStatus;
    condition(): NodeCondition;
    clusterId(): string | undefined;
    succession(): Succession | undefined;
  };
  readonly peers: AppSender & { givesLeaseGrace(node: NodeId): boolean };
  readonly addresses: { clientAddressOf(node: NodeId): string | undefined };
  readonly health: StatusSource;
  readonly operations: OperatorRequests & {
    /** Handles a message about an operation between nodes. */
    onPayload(from: NodeId, payload: Extract<AppPayload, { readonly json: string }>): void;
  };
}

/** Counters of the gateway, for /metrics. */
export interface GatewayCounters {
  connections: number;
  framesReceived: number;
  framesSent: number;
  requests: number;
  refusedOverloaded: number;
  refusedUnauthorized: number;
}

/**
 * The client connections of a node. Turns requests into commands for the log, and sends each client one frame of
 * answers a turn.
 */
export class Gateway {
  readonly counters: GatewayCounters = {
    connections: 0,
    framesReceived: 0,
    framesSent: 0,
    requests: 0,
    refusedOverloaded: 0,
    refusedUnauthorized: 0,
  };
  /** The lock table reports here what happens to sessions. Only those connected to this node matter. */
  readonly sessions: Sessions;
  readonly route: CommandRoute;
  readonly memory: MemoryGuard;
  readonly #dependencies: GatewayDependencies;
  readonly #reads: Reads;
  readonly #renewals: Renewals;
  readonly #queries: Queries;
  readonly #cluster: ClusterView;
  readonly #refusalLog: RefusalLog;
  readonly #audit: Audit;
  readonly #events: ConnectionEvents;
  readonly #connections = new Set<Connection>();
  #dirty: Connection[] = [];
  /** Closed connections whose sessions are not detached yet, and how many sessions were detached in this turn. */
  readonly #closed = new Set<Connection>();
  #detachedInTurn = 0;
  /** Why requests for more locks are refused now, or undefined. */
  #overload: string | undefined;
  #isStopping = false;
  /** The cluster level that clients know of. */
  #toldLevel: number;

  constructor(dependencies: GatewayDependencies) {
    this.#dependencies = dependencies;
    const { self, clock, turns, driver, table, leases, peers, addresses, electionTimeoutMs } = dependencies;
    this.#toldLevel = table.level;
    this.#refusalLog = new RefusalLog(dependencies.log, clock);
    const common = { self, clock, turns, driver, peers };
    this.route = new CommandRoute({
      ...common,
      patienceMs: electionTimeoutMs,
      mayGather: dependencies.mayGather,
      onMayBeLost: () => this.sessions.tellWhatMayBeLost(),
    });
    this.memory = new MemoryGuard({ self, clock, table, log: dependencies.log, budgetOf: dependencies.tableBudgetOf });
    this.memory.update(driver.status());
    this.sessions = new Sessions({
      table,
      route: this.route,
      refusalOf: (connection, command) => this.#openRefusal(connection, command),
      lowestTtlMs: Math.max(LIMITS.minTtlMs, 4 * electionTimeoutMs),
    });
    this.#reads = new Reads({ ...common, table, patienceMs: electionTimeoutMs * 2 });
    this.#renewals = new Renewals({ ...common, leases, sessions: this.sessions });
    this.#cluster = new ClusterView(driver.status(), {
      clientAddressOf: (node) => addresses.clientAddressOf(node),
      givesLeaseGrace: (node) => node === self || peers.givesLeaseGrace(node),
      tell: (message) => this.#tellAll(message),
    });
    this.#audit = new Audit(dependencies.log, clock);
    this.#queries = new Queries({
      turns,
      clock,
      table,
      reads: this.#reads,
      cluster: this.#cluster,
      health: dependencies.health,
      operations: dependencies.operations,
      audit: this.#audit,
    });
    this.#events = {
      onFrame: (connection, messages, from) => this.#onFrame(connection, messages, from),
      onOutgoing: (connection) => this.#onOutgoing(connection),
      onClosed: (connection) => this.#onClosed(connection),
    };
  }

  members(): Member[] {
    return this.#cluster.members();
  }

  /** Returns the numbers of requests that are not finished, by kind. */
  underWay(): Readonly<Record<string, number>> {
    let requests = 0;
    let attaches = 0;
    for (const connection of this.#connections) {
      requests += connection.requestCount;
      attaches += connection.attachCount;
    }
    return {
      requests,
      attaches,
      'bytes for the log': this.route.waitingBytes,
      reads: this.#reads.underWay,
      renewals: this.#renewals.underWay,
      ...this.sessions.underWay(),
    };
  }

  // From the listener and the node -----------------------------------------------------------------------------------

  accept(socket: FrameSocket, codec: Codec, { refusal, isVisitor = false, ...origin }: Arrival = {}): void {
    // Visitors have a bound of their own, in the listener.
    const isFull = !isVisitor && this.#connections.size >= GATEWAY_LIMITS.maxConnections;
    if (this.#isStopping || isFull) {
      // The client may send anything until it hears of the closing. An 'error' event without a listener would end the
      // process.
      socket.on('error', () => {});
      socket.close(1013, this.#isStopping ? 'stopping' : 'too many connections');
      return;
    }
    const cancel = this.#dependencies.clock.after(GATEWAY_LIMITS.helloTimeoutMs, () => {
      connection.fail('LOCKD_PROTOCOL', `no hello within ${GATEWAY_LIMITS.helloTimeoutMs} ms`);
    });
    const connection: Connection = new Connection(socket, codec, cancel, this.#events);
    connection.isVisitor = isVisitor;
    connection.caller = origin;
    this.#connections.add(connection);
    this.counters.connections = this.#connections.size;
    if (refusal !== undefined) this.#refuse(connection, refusal);
  }

  #refuse(connection: Connection, reason: string): void {
    this.counters.refusedUnauthorized++;
    this.#refusalLog.refused(connection.caller.address);
    connection.fail('LOCKD_UNAUTHORIZED', reason);
  }

  onStatus(status: RaftStatus): void {
    this.route.onStatus(status);
    this.memory.update(status);
    this.#reads.onStatus(status);
    this.#renewals.onStatus(status);
    this.#cluster.update(status, this.route.leader);
    if (this.route.leader !== undefined) this.sessions.leaderKnown();
  }

  onReadsConfirmed(round: ReadRound): void {
    this.#renewals.onReadsConfirmed(round);
    this.#reads.onReadsConfirmed(round);
  }

  /** First in a turn: hands on what clients have sent since the last one, to this node's Raft or to the leader. */
  propose(): void {
    this.route.flush();
    this.#renewals.send();
    this.#reads.send();
  }

  /** Called in a turn after its entries are applied. Sends each client its answers, in one frame. */
  answer(): void {
    this.route.onTurnEnd();
    this.memory.onApplied();
    this.#detachedInTurn = 0;
    if (this.#closed.size > 0) this.#detachSome();
    this.#renewals.onTurnEnd();
    this.#reads.onApplied(this.#dependencies.table.index);
    if (this.#queries.answerSome()) this.#dependencies.turns.wake();
    this.#overload = this.#findOverload();
    this.#tellLevel();
    this.flush();
  }

  #tellLevel(): void {
    const { level } = this.#dependencies.table;
    if (level === this.#toldLevel) return;
    this.#toldLevel = level;
    this.#tellAll(['level', level]);
  }

  #tellAll(message: ServerMessage): void {
    for (const connection of this.#connections) if (connection.state === 'open') connection.send(message);
  }

  onPeerUp(): void {
    this.route.onPeerUp();
    this.memory.update(this.#dependencies.driver.status());
    // Messages that were on their way to the leader when the link closed are lost.
    if (this.route.leader !== undefined) this.sessions.leaderKnown();
    this.#reads.onPeerUp();
    this.#renewals.onPeerUp();
    this.#cluster.peersChanged();
  }

  onPeerDown(peer: NodeId): void {
    this.route.onPeerDown(peer);
    this.#reads.onPeerDown(peer);
  }

  onPayload(from: NodeId, payload: GatewayPayload): void {
    switch (payload.type) {
      case 'forward':
        this.route.onForward(from, payload);
        break;
      case 'forward-refused':
        if (this.route.onForwardRefused(from)) this.sessions.leaderKnown();
        break;
      case 'renew':
        this.#renewals.onForwarded(from, payload.renewals);
        break;
      case 'renewed':
        for (let i = 0; i < payload.renewals.length; i += 2) {
          this.sessions.renewed(payload.renewals[i] as number, payload.renewals[i + 1] as number);
        }
        break;
      case 'read-index':
        this.#reads.onAsked(from, payload.id);
        break;
      case 'read-answer':
        this.#reads.onAnswered(payload.id, payload.index);
        break;
      case 'admin':
      case 'admin-answer':
        this.#dependencies.operations.onPayload(from, payload);
        break;
    }
  }

  flush(): void {
    const dirty = this.#dirty;
    if (dirty.length === 0) return;
    this.#dirty = [];
    this.counters.framesSent += dirty.length;
    for (const connection of dirty) connection.flush();
  }

  /**
   * Closes all connections and accepts no new ones. `successor` is the node that is about to lead. Clients go there
   * directly, and need not ask another node first.
   */
  stop(reason: string, successor?: NodeId): void {
    this.#isStopping = true;
    if (successor !== undefined) this.#cluster.update(this.#dependencies.driver.status(), successor);
    this.disconnectAll(reason);
  }

  /** Tells all clients to go to another node, and disconnects them. Their sessions go on, and attach there. */
  disconnectAll(reason: string): void {
    for (const connection of [...this.#connections]) {
      if (connection.state === 'open') connection.send(['goodbye', reason]);
      connection.close(1001, 'going away');
    }
  }

  // Frames -----------------------------------------------------------------------------------------------------------

  /**
   * Handles a frame, for at most `maxFrameMs` in this turn. A frame of 4 MiB can hold 300,000 requests, which must not
   * delay heartbeats.
   */
  #onFrame(connection: Connection, messages: RawMessage[], from = 0): void {
    const { clock } = this.#dependencies;
    if (from === 0) {
      this.counters.framesReceived++;
      this.counters.requests += messages.length;
    }
    const startMs = clock.nowMs();
    let wasSlow = false;
    for (let position = from; position < messages.length; position++) {
      if ((wasSlow || position % MESSAGES_A_LOOK === 0) && clock.nowMs() - startMs > GATEWAY_LIMITS.maxFrameMs) {
        connection.putOff(messages, position);
        clock.endOfTurn(() => connection.goOn());
        return;
      }
      const raw = messages[position] as RawMessage;
      const message = parseClientMessage(raw);
      if (message === undefined) throw new ProtocolError(`unknown message ${JSON.stringify(raw[0].slice(0, 40))}`);
      if (connection.state !== 'open') {
        if (message[0] !== 'hello') throw new ProtocolError('the first message of a connection is hello');
        this.#onHello(connection, message[1]);
      } else {
        this.#onMessage(connection, message);
      }
      // These can take milliseconds each.
      wasSlow = message[0] === 'ask' || message[0] === 'acquire-all';
      // The message may have closed the connection.
      if (isClosed(connection)) return;
    }
  }

  #onMessage(connection: Connection, message: ClientMessage): void {
    if (connection.isVisitor && !QUESTIONS.has(message[0])) {
      connection.turnAway(TOO_MANY);
      return;
    }
    switch (message[0]) {
      case 'renew':
        this.#onRenew(connection, message[1], message[2]);
        break;
      case 'open':
        this.sessions.open(connection, message);
        break;
      case 'attach':
        this.sessions.attach(connection, message[1], message[2], message[3], message[4]);
        break;
      case 'ask':
        this.#onAsk(connection, message[1], message[2]);
        break;
      case 'inspect':
      case 'list':
        this.#queries.read(connection, message);
        break;
      case 'status':
        this.#queries.status(connection, message[1]);
        break;
      case 'admin':
        this.#queries.admin(connection, message[1], message[2], message[3]);
        break;
      case 'goodbye':
        connection.saidGoodbye = true;
        connection.close(1000, 'goodbye');
        break;
      case 'hello':
        throw new ProtocolError('a second hello');
      default:
        this.#onOperation(connection, message);
    }
  }

  #onHello(connection: Connection, hello: Hello): void {
    const { clientTokens, self, driver, table } = this.#dependencies;
    if (hello.version !== PROTOCOL_VERSION) {
      throw new ProtocolError(`this node speaks protocol version ${PROTOCOL_VERSION}, the client ${hello.version}`);
    }
    const credentials = hello.credentials ?? '';
    const token = clientTokens?.nameOf(credentials);
    if (clientTokens !== undefined && token === undefined) {
      // The page connects without a token to learn whether it must show its login form. That is no reason for an alert.
      if (credentials === '' && hello.client === PAGE_CLIENT)
        connection.fail('LOCKD_UNAUTHORIZED', 'Enter a client token.');
      else this.#refuse(connection, credentials === '' ? NO_CREDENTIALS : WRONG_CREDENTIALS);
      return;
    }
    connection.caller = { ...connection.caller, client: hello.client, token };
    if (connection.isVisitor) {
      // A client sets `onlyLeader` when it looks for a node for its sessions. Operators get in even at the bound.
      if (hello.onlyLeader === true && hello.client !== COMMAND_CLIENT) {
        connection.turnAway(TOO_MANY);
        return;
      }
      connection.isVisitor = hello.client !== COMMAND_CLIENT;
    }
    if (hello.onlyLeader === true && driver.condition() === 'quarantined') {
      connection.turnAway(`${self} is quarantined: see lockd status`);
      return;
    }
    const clusterId = driver.clusterId();
    const wanted = hello.clusterId ?? '';
    if (wanted !== '' && clusterId !== undefined && wanted !== clusterId) {
      throw new ProtocolError(`this is cluster ${clusterId}, not ${wanted}: check the endpoints`);
    }
    connection.open();
    const leader = this.#cluster.leader();
    const isLeader = leader?.name === self;
    const isAttaching = hello.onlyLeader !== true || isLeader || leader === null;
    const succession = driver.succession();
    const welcome: Welcome = {
      version: PROTOCOL_VERSION,
      clusterId: clusterId ?? '',
      node: self,
      leader,
      isLeader: isLeader && this.#cluster.isReady,
      members: this.#cluster.members(),
      // A client follows a successor only if that begins above every index that it has seen, in any welcome.
      index: clusterId === undefined ? 0 : table.index,
      level: table.level,
      attaching: isAttaching,
      leaseGrace: this.#cluster.hasLeaseGrace(),
      ...(succession === undefined ? undefined : { succession }),
      limits: { maxFrameBytes: LIMITS.maxFrameBytes, maxNameBytes: LIMITS.maxNameBytes, window: LIMITS.window },
    };
    connection.send(['welcome', welcome]);
    if (!isAttaching) return;
    for (const [session, nonce, epoch] of hello.sessions ?? [])
      this.sessions.attach(connection, 0, session, nonce, epoch);
  }

  /** Returns why a session cannot be opened now, or undefined. */
  #openRefusal(connection: Connection, command: OpenCommand): string | undefined {
    const { driver, table } = this.#dependencies;
    // A leader whose disk is nearly full proposes nothing. Tell the client why, instead of letting it wait.
    if (driver.condition() === 'disk-full' && this.route.isHeldUp) return 'the leader has too little space on its disk';
    if (table.hasSessionWith(command[1])) return undefined;
    const problem = this.#memoryRefusal(connection, command, commandBytes(command) + this.sessions.openingBytes);
    if (problem !== undefined) this.counters.refusedOverloaded++;
    return problem;
  }

  #onOperation(connection: Connection, message: OperationMessage): void {
    const session = connection.sessions.get(message[1]);
    const seq = message[2];
    // The table checks only the epoch, which anybody can guess. So the client must first attach here, which proves that
    // it knows the nonce.
    if (session?.isAttached !== true) {
      const text = `session ${message[1]} is not attached to this connection`;
      connection.sendError(message[1], seq, 'LOCKD_SESSION_EXPIRED', text, 'not-applied', false);
      return;
    }
    // The client will send the operation again after it has attached, behind those that may be lost.
    if (session.isStale) return;
    // A session that was attached to another node does not begin at 1 here. Without this line, operations that it sends
    // again would be refused as not applied, although they may have been: a release would end as LOCKD_NOT_HELD.
    if (session.sentSeq === 0) session.answeredSeq = seq - 1;
    const command = toCommand(message, session.epoch, this.#dependencies.table.level);
    if (isProblem(command)) {
      connection.sendError(message[1], seq, command.code, command.message, 'not-applied', false);
      return;
    }
    const bytes = commandBytes(command);
    const problem = this.#refusal(session, seq, command) ?? this.#memoryRefusal(connection, command, bytes);
    // An operation that was sent before may have taken effect. Let it in, so that it gets its answer.
    if (problem !== undefined && seq > session.sentSeq && session.mayRefuse(seq)) {
      this.counters.refusedOverloaded++;
      connection.sendError(message[1], seq, 'LOCKD_OVERLOADED', problem, 'not-applied', true);
      return;
    }
    if (message[0] === 'acquire' && message[7]?.steal === true && command[0] === OP.acquire && seq > session.sentSeq)
      this.#onForce(connection, message[1], command[5], message[7].metadata);
    if (message[0] === 'unreserve' && seq > session.sentSeq) this.#audit.unreserved(message[4], connection.caller);
    session.noteSent(seq);
    if (bytes > 0) this.memory.notePending(session, seq, bytes);
    this.route.add(command, session, seq);
  }

  #onForce({ caller }: Connection, session: number, name: string, statement: Statement = {}): void {
    const holder = this.#dependencies.table.firstHolder(name);
    if (holder !== undefined && holder.session !== session) this.#audit.tookByForce(name, holder, caller, statement);
  }

  #findOverload(): string | undefined {
    const { driver, self } = this.#dependencies;
    // Keep the rest of the disk for commands that give locks back.
    if (driver.condition() === 'disk-full') return `${self} has too little space on its disk: see lockd status`;
    const { lastIndex, commitIndex } = driver.status();
    const isBehind =
      lastIndex - commitIndex > GATEWAY_LIMITS.maxUncommittedEntries ||
      this.route.waitingBytes > GATEWAY_LIMITS.overloadedBytes;
    return isBehind ? `${self} has too many requests on their way` : undefined;
  }

  /**
   * Returns why this operation should be sent again later, or undefined. Load of others delays only requests for more
   * locks.
   */
  #refusal(session: LocalSession, seq: number, command: Command): string | undefined {
    if (this.#overload !== undefined && (command[0] === OP.acquire || command[0] === OP.acquireAll))
      return this.#overload;
    // The bound is here and not in the table, because old logs must replay as they did.
    if (command[0] === OP.acquire && leavesReservation(command[8])) {
      const count = this.#dependencies.table.holderCount(command[5]);
      if (count >= GATEWAY_LIMITS.maxReservedShares) return `${count} shared grants hold this name or have reserved it`;
    }
    // Refuse this before the work is done. Afterwards the table would refuse to record it, and it would be done again.
    if (command[0] === OP.acquire && !this.#dependencies.table.mayRecord(command[5], command[8]?.[9] ?? ''))
      return 'there is no room to record that this work of `once` is done';
    const isBeyond = seq - session.answeredSeq > GATEWAY_LIMITS.maxUnansweredPerSession;
    return isBeyond && session.sentSeq - session.answeredSeq > LIMITS.window
      ? 'too many operations without an answer'
      : undefined;
  }

  /** Returns why the table has no room for a command that adds `bytes`, or undefined. */
  #memoryRefusal(connection: Connection, command: Command, bytes: number): string | undefined {
    if (bytes === 0 || this.memory.hasRoomFor(bytes, false)) return undefined;
    const isForcedRelease =
      command[0] === OP.acquire &&
      command[8]?.[8] === 1 &&
      this.#dependencies.table.firstHolder(command[5]) !== undefined;
    const mayUseReserve = isForcedRelease || connection.caller.client === COMMAND_CLIENT;
    return mayUseReserve && this.memory.hasRoomFor(bytes, true) ? undefined : this.memory.refusal();
  }

  #onRenew(connection: Connection, id: number, stamp: number): void {
    const session = connection.sessions.get(id);
    if (session?.isAttached !== true || session.isStale) return;
    session.renewStamp = stamp;
    this.#renewals.add(session);
  }

  #onAsk(connection: Connection, session: number, handles: readonly number[]): void {
    if (connection.sessions.get(session)?.isAttached !== true) return;
    const { table } = this.#dependencies;
    connection.send(['requests', session, handles.map((handle) => table.askRequest(session, handle))]);
  }

  #onClosed(connection: Connection): void {
    this.#connections.delete(connection);
    this.counters.connections = this.#connections.size;
    this.#closed.add(connection);
    this.#detachSome();
  }

  /** When a network fails, all connections close at once. Handling some of them later is like noticing the close later. */
  #detachSome(): void {
    for (const connection of this.#closed) {
      if (this.#detachedInTurn >= GATEWAY_LIMITS.maxDetachesPerTurn) {
        this.#dependencies.turns.wake();
        return;
      }
      this.#closed.delete(connection);
      this.#detachedInTurn += connection.sessions.size;
      this.sessions.connectionClosed(connection);
    }
  }

  #onOutgoing(connection: Connection): void {
    this.#dirty.push(connection);
    this.#dependencies.turns.wakeToSend();
  }
}

type OperationMessage = Exclude<
  ClientMessage,
  readonly [
    'hello' | 'open' | 'attach' | 'renew' | 'goodbye' | 'ask' | 'inspect' | 'list' | 'status' | 'admin',
    ...unknown[],
  ]
>;

/** Whether a shared grant may leave a reservation behind. Nothing else bounds the number of reservations for a name. */
function leavesReservation(options: Options | undefined): boolean {
  return options !== undefined && options[0] === MODE.shared && (options[3] > 0 || options[4] > 0);
}

/** Reads the state in a function, because the compiler assumes that a value it has just checked cannot have changed. */
function isClosed(connection: Connection): boolean {
  return connection.state === 'closed';
}
