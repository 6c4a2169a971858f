import {
  type Codec,
  type Hello,
  LIMITS,
  type Member,
  PROTOCOL_VERSION,
  ProtocolError,
  parseClientMessage,
  type RawMessage,
  REQUEST,
  type ServerMessage,
  TYPE,
  type Welcome,
} from '@lockd/client/protocol';
import type { NodeId, ProposeResult, RaftStatus, Random, ReadRound, Refusal } from '@lockd/raft';
import type { NodeCondition, Succession, TurnSchedule } from '@lockd/raft/node';
import type { LeaseManager } from '../leases/lease-manager.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import type { AppSender, GatewayPayload } from '../peers/app-payload.ts';
import { Audit, isOperator } from '../requests/audit.ts';
import { CommandRoute } from '../requests/command-route.ts';
import { Dispatcher } from '../requests/dispatcher.ts';
import { KeyedRequests } from '../requests/keyed-requests.ts';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import { CEILING, MemoryGuard } from '../requests/memory-guard.ts';
import { type OperatorRequests, Queries, type Reports, type StatusSource } from '../requests/queries.ts';
import { Quotas } from '../requests/quotas.ts';
import { Reads } from '../requests/reads.ts';
import { RecordAdmission } from '../requests/record-admission.ts';
import { Refusals } from '../requests/refusals.ts';
import { Renewals } from '../requests/renewals.ts';
import { entryOf } from '../requests/request-table.ts';
import { ScheduleListing } from '../requests/schedule-listing.ts';
import { SessionEndings } from '../requests/session-endings.ts';
import { Sessions } from '../requests/sessions.ts';
import { Watches } from '../requests/watches.ts';
import type { AccessFile } from '../security/access-file.ts';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { Logger } from '../support/log.ts';
import { type Arrival, Authenticator } from './authentication.ts';
import { ClusterView } from './cluster-view.ts';
import { Connection, type ConnectionEvents } from './connection.ts';
import type { ClientTokens } from './credentials.ts';
import { HttpApi } from './http/api.ts';
import type { RefusalLog } from './refusal-log.ts';

/** Number of messages between two readings of the clock. */
const MESSAGES_PER_CLOCK_CHECK = 16;

/** The client name that the dashboard sends in its `hello` message. */
const PAGE_CLIENT = 'lockd-page';
const TOO_MANY = 'this node has reached its connection limit: connect to another node';
const NO_CREDENTIALS =
  'this cluster requires an auth token, and none was given (`credentials`; for commands LOCKD_CREDENTIALS or LOCKD_CREDENTIALS_FILE)';
const WRONG_CREDENTIALS = 'this node does not accept the given auth token (`credentials`, LOCKD_CREDENTIALS)';

const OUT_OF_SERVICE: ReadonlySet<NodeCondition> = new Set(['damaged', 'removed', 'quarantined', 'stopped']);

/** What the gateway needs from its node. */
export interface GatewayDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: MetricsRegistry;
  readonly electionTimeoutMs: number;
  /** Whether commands may be delayed briefly, to be proposed in one batch with others. Default true. */
  readonly hasGroupCommit?: boolean | undefined;
  /**
   * Whether client commands must be held back, for example until a new cluster has raised its feature level. Default:
   * never.
   */
  readonly mustWait?: (() => boolean) | undefined;
  /** The auth tokens with all rights. If there are none and no access file, clients need no auth token. */
  readonly clientTokens: ClientTokens | undefined;
  readonly accessFile?: AccessFile | undefined;
  /** Sent to clients in the `welcome` message. See `Welcome.nextFamily`. */
  readonly nextFamily?: string | undefined;
  readonly table: LockTable;
  /**
   * Returns a member's memory limit for the lock table in bytes, or undefined if it is unknown. The member may be this
   * node.
   */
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
  readonly reports: Reports;
  readonly operations: OperatorRequests & {
    /** Handles an admin request that another node has forwarded, or the answer to one. */
    onPayload(from: NodeId, payload: Extract<GatewayPayload, { readonly json: string }>): void;
  };
}

/**
 * Manages the client connections of a node. Passes their requests to the dispatcher, and sends each client its
 * responses in one frame per turn.
 */
export class Gateway {
  /** Tracks the sessions that are attached to this node. The lock table reports session events to it. */
  readonly sessions: Sessions;
  readonly audit: Audit;
  readonly keyed: KeyedRequests;
  readonly schedules: ScheduleListing;
  readonly route: CommandRoute;
  readonly memory: MemoryGuard;
  readonly records: RecordAdmission;
  readonly refusals: Refusals;
  readonly refusedClients: RefusalLog;
  readonly http: HttpApi;
  readonly #dependencies: GatewayDependencies;
  readonly #reads: Reads;
  readonly #renewals: Renewals;
  readonly #queries: Queries;
  readonly #watches: Watches;
  readonly #cluster: ClusterView;
  readonly #authenticator: Authenticator;
  readonly #dispatcher: Dispatcher;
  readonly #events: ConnectionEvents;
  readonly #framesReceived: Counter;
  readonly #framesSent: Counter;
  readonly #requests: Counter;
  readonly #connections = new Set<Connection>();
  #dirty: Connection[] = [];
  /** Closed connections whose sessions are not detached yet, and the number of sessions detached in this turn. */
  readonly #closed = new Set<Connection>();
  #detachedInTurn = 0;
  #isStopping = false;
  /** The cluster feature level that was last announced to clients. */
  #announcedLevel: number;

  constructor(dependencies: GatewayDependencies) {
    this.#dependencies = dependencies;
    const { self, clock, turns, driver, table, leases, peers, addresses, electionTimeoutMs, metrics } = dependencies;
    metrics.gauge('lockd_connections', 'Client connections to this node.', () => this.#connections.size);
    metrics.gauge(
      'lockd_table_budget_bytes',
      'Memory limit of the lock table: the lowest limit among the members.',
      () => this.memory.budgetBytes,
    );
    this.#framesReceived = metrics.counter('lockd_frames_received_total', 'WebSocket frames received from clients.');
    this.#framesSent = metrics.counter('lockd_frames_sent_total', 'WebSocket frames sent to clients.');
    this.#requests = metrics.counter('lockd_requests_total', 'Messages and HTTP API requests received from clients.');
    this.#authenticator = new Authenticator(dependencies);
    this.refusedClients = this.#authenticator.refusedClients;
    this.#announcedLevel = table.level;
    const common = { self, clock, turns, driver, peers };
    this.route = new CommandRoute({
      ...common,
      metrics,
      timeoutMs: electionTimeoutMs,
      hasGroupCommit: dependencies.hasGroupCommit,
      mustWait: dependencies.mustWait,
      onMayBeLost: () => {
        this.sessions.notifyPossibleLoss();
        this.keyed.notifyPossibleLoss();
      },
    });
    this.memory = new MemoryGuard({ self, clock, table, log: dependencies.log, budgetOf: dependencies.tableBudgetOf });
    this.memory.update(driver.status());
    this.records = new RecordAdmission({
      self,
      clock,
      table,
      log: dependencies.log,
      memory: this.memory,
      route: this.route,
      accessFile: dependencies.accessFile,
      turns,
    });
    this.refusals = new Refusals(clock, metrics);
    const onLimit = (): void => this.refusals.noteLimit('table-limit');
    const audit = new Audit(dependencies.log, clock);
    this.audit = audit;
    this.sessions = new Sessions({
      audit,
      onLimit,
      metrics,
      table,
      route: this.route,
      refusalOf: (connection, command) => this.#dispatcher.openRefusal(connection, command),
      hasRoomFor: (bytes) => this.memory.hasRoomFor(bytes, CEILING.normal),
      lowestTtlMs: Math.max(LIMITS.minTtlMs, 4 * electionTimeoutMs),
    });
    const onOverloaded = (): void => this.refusals.note('pending-requests');
    this.#reads = new Reads({ ...common, table, onOverloaded, timeoutMs: electionTimeoutMs * 2 });
    const quotas = new Quotas(table);
    this.keyed = new KeyedRequests({
      quotas,
      clock,
      turns,
      table,
      random: dependencies.random,
      route: this.route,
      reads: this.#reads,
      memory: this.memory,
      // Six election timeouts are long enough for a failover with a split vote.
      timeoutMs: electionTimeoutMs * 6,
      refusalOf: (responder, command, bytes) => this.#dispatcher.keyedRefusal(responder, command, bytes),
      onOverloaded,
      onLimit,
    });
    this.#renewals = new Renewals({ ...common, leases, sessions: this.sessions });
    this.#cluster = new ClusterView(driver.status(), {
      clientAddressOf: (node) => addresses.clientAddressOf(node),
      givesLeaseGrace: (node) => node === self || peers.givesLeaseGrace(node),
      broadcast: (message) => this.#broadcast(message),
    });
    this.schedules = new ScheduleListing(table, clock);
    this.#queries = new Queries({
      turns,
      clock,
      table,
      reads: this.#reads,
      cluster: this.#cluster,
      health: dependencies.health,
      operations: dependencies.operations,
      reports: dependencies.reports,
      schedules: this.schedules,
      audit,
    });
    this.#watches = new Watches({ turns, clock, table, reads: this.#reads, onOverloaded });
    this.#dispatcher = new Dispatcher({
      quotas,
      records: this.records,
      self,
      driver,
      table,
      audit,
      route: this.route,
      memory: this.memory,
      sessions: this.sessions,
      renewals: this.#renewals,
      keyed: this.keyed,
      queries: this.#queries,
      watches: this.#watches,
      endings: new SessionEndings({
        clock,
        table,
        audit,
        reads: this.#reads,
        route: this.route,
        timeoutMs: electionTimeoutMs * 6,
      }),
      refusals: this.refusals,
    });
    this.http = new HttpApi({
      turns,
      metrics,
      requests: this.#requests,
      authenticator: this.#authenticator,
      dispatcher: this.#dispatcher,
      refusals: this.refusals,
      keyed: this.keyed,
      whyNotServing: this.#whyNotServing,
      whyOut: () => {
        const condition = driver.condition();
        return this.#isStopping ? 'stopping' : OUT_OF_SERVICE.has(condition) ? condition : undefined;
      },
    });
    this.#events = {
      onFrame: (connection, messages, from) => this.#onFrame(connection, messages, from),
      onOutgoing: (connection) => this.#onOutgoing(connection),
      onClosed: (connection) => this.#onClosed(connection),
    };
    if (dependencies.accessFile !== undefined) dependencies.accessFile.onChange = () => this.#reauthenticate();
  }

  get reads(): Pick<Reads, 'add'> {
    return this.#reads;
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
      watches: this.#watches.count,
      renewals: this.#renewals.underWay,
      'keyed requests': this.keyed.underWay,
      'HTTP requests': this.http.underWay,
      ...this.sessions.underWay(),
    };
  }

  // From the listener and the node -----------------------------------------------------------------------------------

  accept(socket: FrameSocket, codec: Codec, { refusal, isVisitor: isOverflow = false, ...origin }: Arrival = {}): void {
    // Connections beyond the listener's limit do not count here, because the listener caps them separately.
    const isFull = !isOverflow && this.#connections.size >= GATEWAY_LIMITS.maxConnections;
    if (this.#isStopping || isFull) {
      if (isFull) this.refusals.noteLimit('connection-limit');
      // The client may keep sending until it receives the close frame. An 'error' event without a listener would end
      // the process.
      socket.on('error', () => {});
      socket.close(1013, this.#isStopping ? 'stopping' : 'too many connections');
      return;
    }
    const cancel = this.#dependencies.clock.after(GATEWAY_LIMITS.helloTimeoutMs, () => {
      connection.fail('LOCKD_PROTOCOL', `no hello within ${GATEWAY_LIMITS.helloTimeoutMs} ms`);
    });
    const connection: Connection = new Connection(socket, codec, cancel, this.#events);
    connection.isOverflow = isOverflow;
    connection.whyNotServing = this.#whyNotServing;
    connection.refusals = this.refusals;
    connection.caller = origin;
    this.#connections.add(connection);
    if (refusal !== undefined) this.#refuse(connection, refusal);
  }

  /**
   * Returns this node's own reason for having no leader, such as not being admitted, so that clients do not report a
   * cluster-wide outage.
   */
  readonly #whyNotServing = (): string | undefined => {
    const { self, driver, health } = this.#dependencies;
    if (driver.condition() === 'serving') return undefined;
    const { role, reason } = health.status([]);
    return reason === null ? undefined : `no leader, because ${self} is not serving (${role}): ${reason}`;
  };

  #rejectOverflow(connection: Connection): void {
    this.refusals.noteLimit('connection-limit');
    connection.reject(TOO_MANY);
  }

  #refuse(connection: Connection, reason: string, credentials?: string): void {
    this.#authenticator.noteRefused(connection.caller, credentials);
    connection.fail('LOCKD_UNAUTHORIZED', reason);
  }

  /** Applies a new version of the access file to the open connections. */
  #reauthenticate(): void {
    this.http.reauthenticate();
    for (const connection of [...this.#connections]) {
      const removal = this.#authenticator.refresh(connection);
      const { credential } = connection.caller;
      if (removal !== undefined) connection.fail('LOCKD_UNAUTHORIZED', removal);
      else if (credential !== undefined) this.#dispatcher.reauthorize(connection, credential);
    }
    this.sessions.updateIdentities();
    // Wake the main loop, which recounts the job completion records of each credential.
    this.#dependencies.turns.wake();
  }

  onStatus(status: RaftStatus): void {
    this.route.onStatus(status);
    this.memory.update(status);
    this.#reads.onStatus(status);
    this.#renewals.onStatus(status);
    this.#cluster.update(status, this.route.leader);
    if (this.route.leader === undefined) return;
    this.sessions.leaderKnown();
    this.keyed.leaderKnown();
  }

  onReadsConfirmed(round: ReadRound): void {
    this.#renewals.onReadsConfirmed(round);
    this.#reads.onReadsConfirmed(round);
  }

  /** The first step of a turn: passes the clients' new requests to this node's Raft, or forwards them to the leader. */
  propose(): void {
    if (this.keyed.hasWork) this.keyed.send();
    if (this.route.hasWork) this.route.flush();
    if (this.#renewals.hasWork) this.#renewals.send();
    if (this.#reads.hasWork) this.#reads.send();
  }

  /** Whether `propose` has left requests for a later turn, for example because Raft refused them. */
  get hasBacklog(): boolean {
    return this.keyed.hasWork || this.route.hasWork || this.#renewals.hasWork || this.#reads.hasWork;
  }

  /** Called in each turn after committed entries are applied. Sends each client its responses in one frame. */
  answer(): void {
    this.route.onTurnEnd();
    this.memory.onApplied();
    this.#detachedInTurn = 0;
    if (this.#closed.size > 0) this.#detachSome();
    this.#renewals.onTurnEnd();
    this.#reads.onApplied(this.#dependencies.table.index);
    if (this.#queries.answerSome()) this.#dependencies.turns.wake();
    if (this.#watches.answerSome()) this.#dependencies.turns.wake();
    this.#dispatcher.updateOverload();
    this.#broadcastLevel();
    this.flush();
  }

  #broadcastLevel(): void {
    const { level } = this.#dependencies.table;
    if (level === this.#announcedLevel) return;
    this.#announcedLevel = level;
    this.sessions.updateIdentities();
    this.#broadcast(['level', level]);
  }

  #broadcast(message: ServerMessage): void {
    for (const connection of this.#connections) if (connection.state === 'open') connection.send(message);
  }

  onPeerUp(): void {
    this.route.onPeerUp();
    this.memory.update(this.#dependencies.driver.status());
    // Let the sessions resend their requests: messages in flight to the leader were lost when the peer connection
    // closed.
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
    this.http.flush();
    const dirty = this.#dirty;
    if (dirty.length === 0) return;
    this.#dirty = [];
    this.#framesSent.add(dirty.length);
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

  /**
   * Redirects all clients to another node, and disconnects them. Their sessions stay alive, and can be attached to the
   * other node.
   */
  disconnectAll(reason: string): void {
    this.http.disconnectAll(reason);
    for (const connection of [...this.#connections]) {
      if (connection.state === 'open') connection.send(['goodbye', reason]);
      connection.close(1001, 'going away');
    }
  }

  // Frames -----------------------------------------------------------------------------------------------------------

  /**
   * Handles the messages of a frame for at most `maxFrameMs`, and defers the rest. A frame of 4 MiB can hold 300,000
   * requests, which must not delay heartbeats.
   */
  #onFrame(connection: Connection, messages: RawMessage[], from = 0): void {
    const { clock } = this.#dependencies;
    if (from === 0) {
      this.#framesReceived.add();
      this.#requests.add(messages.length);
    }
    const startMs = clock.nowMs();
    let wasSlow = false;
    for (let position = from; position < messages.length; position++) {
      if (
        position > from &&
        (wasSlow || position % MESSAGES_PER_CLOCK_CHECK === 0) &&
        clock.nowMs() - startMs > GATEWAY_LIMITS.maxFrameMs
      ) {
        connection.defer(messages, position);
        clock.endOfTurn(() => connection.resume());
        return;
      }
      const raw = messages[position] as RawMessage;
      const message = parseClientMessage(raw);
      if (message === undefined) throw new ProtocolError(`unknown message ${JSON.stringify(raw[TYPE].slice(0, 40))}`);
      const type = message[TYPE];
      if (connection.state !== 'open') {
        if (message[TYPE] !== 'hello') throw new ProtocolError('the first message of a connection must be hello');
        this.#onHello(connection, message[REQUEST.hello.hello]);
      } else if (connection.isOverflow && entryOf(message).kind !== 'query') {
        this.#rejectOverflow(connection);
      } else {
        this.#dispatcher.dispatch(connection, message);
      }
      // These requests can take milliseconds each, so check the clock after every one.
      wasSlow = type === 'ask' || type === 'acquire-all';
      // The message may have closed the connection.
      if (connection.isClosed) return;
    }
  }

  #onHello(connection: Connection, hello: Hello): void {
    const { self, driver, table } = this.#dependencies;
    if (hello.version !== PROTOCOL_VERSION) {
      throw new ProtocolError(
        `this node uses protocol version ${PROTOCOL_VERSION}, but the client uses version ${hello.version}`,
      );
    }
    const credentials = hello.credentials ?? '';
    const caller = this.#authenticator.authenticate(connection.caller, credentials, hello.client);
    if (caller === undefined) {
      // The dashboard first connects without an auth token, to learn whether it needs a login. Do not count or log that
      // as a refusal.
      if (credentials === '' && hello.client === PAGE_CLIENT)
        connection.fail('LOCKD_UNAUTHORIZED', 'Enter an auth token.');
      else if (credentials !== '') this.#refuse(connection, WRONG_CREDENTIALS, credentials);
      else this.#refuse(connection, this.#authenticator.certificateProblem(connection.caller) ?? NO_CREDENTIALS);
      return;
    }
    connection.caller = { ...caller, identity: hello.identity };
    if (connection.isOverflow) {
      // `onlyLeader` means that the client intends to open sessions, so reject it. Operators may connect beyond the
      // limit.
      if (hello.onlyLeader === true && !isOperator(caller)) {
        this.#rejectOverflow(connection);
        return;
      }
      connection.isOverflow = !isOperator(caller);
    }
    if (hello.onlyLeader === true && driver.condition() === 'quarantined') {
      connection.reject(`${self} is quarantined: see lockd status`);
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
    const { nextFamily } = this.#dependencies;
    const welcome: Welcome = {
      version: PROTOCOL_VERSION,
      clusterId: clusterId ?? '',
      node: self,
      leader,
      isLeader: isLeader && this.#cluster.isReady,
      members: this.#cluster.members(),
      // Report log index 0 until this node belongs to a cluster. A client accepts a cluster that was recovered from a
      // backup only if its log begins above every index that the client has seen, so a meaningless index could lock the
      // client out.
      index: clusterId === undefined ? 0 : table.index,
      level: table.level,
      attaching: isAttaching,
      leaseGrace: this.#cluster.hasLeaseGrace(),
      ...(succession === undefined ? undefined : { succession }),
      ...(nextFamily === undefined ? undefined : { nextFamily }),
      limits: { maxFrameBytes: LIMITS.maxFrameBytes, maxNameBytes: LIMITS.maxNameBytes, window: LIMITS.window },
      ...(connection.caller.credential && { credential: connection.caller.credential.info }),
    };
    connection.send(['welcome', welcome]);
    if (!isAttaching) return;
    for (const [session, nonce, epoch] of hello.sessions ?? [])
      this.sessions.attach(connection, ['attach', 0, session, nonce, epoch]);
  }

  #onClosed(connection: Connection): void {
    this.#connections.delete(connection);
    this.#closed.add(connection);
    this.#detachSome();
  }

  /**
   * Detaches the sessions of closed connections, a bounded number per turn, because a network failure closes all
   * connections at once. The delay is safe: it equals detecting the close later.
   */
  #detachSome(): void {
    for (const connection of this.#closed) {
      if (this.#detachedInTurn >= GATEWAY_LIMITS.maxDetachesPerTurn) {
        this.#dependencies.turns.wake();
        return;
      }
      this.#closed.delete(connection);
      this.#detachedInTurn += connection.sessions.size;
      this.sessions.connectionClosed(connection);
      this.keyed.connectionClosed(connection);
      this.#watches.connectionClosed(connection);
    }
  }

  #onOutgoing(connection: Connection): void {
    this.#dirty.push(connection);
    this.#dependencies.turns.wakeToSend();
  }
}
