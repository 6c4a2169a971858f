import {
  type AdminAnswer,
  type ClientMessage,
  type Hello,
  jsonCodec,
  type NodeStatus,
  type ServerMessage,
  type Succession,
} from '@lockd/client/protocol';
import type { NodeId, ProposeResult, RaftStatus, ReadRound } from '@lockd/raft';
import { type NodeCondition, TurnSchedule } from '@lockd/raft/node';
import type { Arrival } from '../../src/gateway/authentication.ts';
import { ClientTokens } from '../../src/gateway/credentials.ts';
import { Gateway } from '../../src/gateway/gateway.ts';
import { LeaseDriver } from '../../src/leases/lease-driver.ts';
import { LeaseManager } from '../../src/leases/lease-manager.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import type { TableLimits } from '../../src/lock-table/state/limits.ts';
import type { TableSink } from '../../src/lock-table/state/sink.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import { NodeSink } from '../../src/node/node-sink.ts';
import { Requests } from '../../src/requests/requests.ts';
import { AccessFile } from '../../src/security/access-file.ts';
import type { FrameSocket } from '../../src/support/frame-socket.ts';
import { createLogger } from '../../src/support/log.ts';
import { tableAt } from '../lock-table/table-fixture.ts';
import { FakeClock } from './fake-clock.ts';

/** A client connection to a node of the fixture. The test controls both ends. */
export class FixtureConnection {
  readonly received: ServerMessage[] = [];
  /** Whether the node has closed the connection. */
  isCut = false;
  readonly #listeners = new Map<string, (...args: never[]) => void>();

  constructor(node: FixtureNode, arrival: Arrival = {}) {
    const end = (): void => {
      this.isCut = true;
    };
    const socket = {
      bufferedAmount: 0,
      on: (event: string, listener: (...args: never[]) => void) => this.#listeners.set(event, listener),
      send: (frame: string, onTaken?: () => void) => {
        this.received.push(...(jsonCodec.decode(frame) as unknown as ServerMessage[]));
        onTaken?.();
      },
      close: end,
      terminate: end,
    };
    node.gateway.accept(socket as unknown as FrameSocket, jsonCodec, arrival);
  }

  /** Sends the messages in one frame. */
  send(...messages: (ClientMessage | readonly unknown[])[]): void {
    const frame = Buffer.from(jsonCodec.encode(messages as ClientMessage[]) as string);
    (this.#listeners.get('message') as ((data: Buffer, isBinary: boolean) => void) | undefined)?.(frame, false);
  }

  break(): void {
    this.#listeners.get('close')?.();
  }

  /** Returns the received messages of this type. */
  all<Name extends ServerMessage[0]>(name: Name): Extract<ServerMessage, readonly [Name, ...unknown[]]>[] {
    return this.received.filter((message) => message[0] === name) as never;
  }
}

/** One node of the fixture: a gateway with its own lock table and lease manager. `turn` applies the shared log. */
export class FixtureNode {
  readonly clock = new FakeClock();
  readonly table: LockTable;
  readonly leases = new LeaseManager();
  readonly gateway: Gateway;
  readonly requests: Requests;
  /** The node's access file. Calling its `reload` reads the fixture's `accessText`. */
  readonly accessFile: AccessFile | undefined;
  readonly #fixture: GatewayFixture;
  readonly #name: NodeId;
  readonly metrics = new MetricsRegistry();
  readonly sink = new NodeSink(this.leases, this.clock, this.metrics);
  readonly #leaseDriver: LeaseDriver;
  /** Actions that are queued while the node is stopped. */
  #held: (() => void)[] | undefined;
  /** The node's log output. */
  readonly lines: string[] = [];
  /** The node applies no entry beyond this index. */
  lastIndex = Number.POSITIVE_INFINITY;

  constructor(fixture: GatewayFixture, name: NodeId) {
    this.#fixture = fixture;
    this.#name = name;
    this.table = tableAt(fixture.level, fixture.limits);
    const { clock, table, leases } = this;
    const log = createLogger({ level: 'info', format: 'human', clock, write: (line) => this.lines.push(line) });
    const read = (): string | undefined => fixture.accessText;
    if (read() !== undefined)
      this.accessFile = new AccessFile({ path: 'access.json', clock, log, hasClientCa: true, read });
    const turns = new TurnSchedule(clock);
    const driver = {
      // Drop the proposal unless this node is the actual leader. A node with a stale view may consider itself the
      // leader.
      propose: (bytes: Uint8Array, start: number, ends: Uint32Array) =>
        fixture.propose(bytes, start, fixture.leader === name ? ends : new Uint32Array()),
      requestRead: () => ({ type: 'round', round: fixture.round as ReadRound }) as const,
      status: () => this.status(),
      condition: () => fixture.condition,
      clusterId: () => (fixture.isFounded ? fixture.clusterId : undefined),
      gaps: (): number[] => [],
      succession: () => (fixture.isFounded ? fixture.succession : undefined),
    };
    const common = {
      ...{ self: name, clock, log, table, leases, turns, driver, metrics: this.metrics, accessFile: this.accessFile },
      health: {
        status: () =>
          ({ name, clusterId: driver.clusterId() ?? null, succession: driver.succession() }) as unknown as NodeStatus,
      },
    };
    this.requests = new Requests({
      ...common,
      reports: {
        top: () => ({ windowMs: 0, isStale: true, names: [], prefixes: [] }),
        history: async () => undefined,
        foundTaken: () => {},
        pollCount: () => 0,
        leftSpreads: () => new Map(),
      },
      // A shared counter stands in for randomness, so that request IDs of different nodes never collide.
      random: () => fixture.nextRandom++,
      electionTimeoutMs: 500,
      hasGroupCommit: false,
      tableBudgetOf: (member) => fixture.budgets.get(member),
      peers: {
        sendApp: (to, payload) => {
          const peer = fixture.nodes.get(to);
          if (peer === undefined || fixture.isCut) return false;
          peer.do(() => peer.requests.onPayload(name, payload as Parameters<Requests['onPayload']>[1]));
          return true;
        },
      },
      addresses: { clientAddressOf: (node) => (fixture.hidesAddresses ? undefined : node) },
      operations: { request: (_op, _args, _client, answer) => answer(fixture.answer) },
      broadcast: (message) => this.gateway.broadcast(message),
    });
    this.gateway = new Gateway({
      ...common,
      requests: this.requests,
      get nextFamily() {
        return fixture.nextFamily;
      },
      clientTokens: ClientTokens.of({ clientToken: fixture.clientToken }, clock, log),
    });
    this.#leaseDriver = new LeaseDriver({
      clock,
      leases,
      table,
      turns,
      driver,
      route: this.requests.route,
      metrics: this.metrics,
    });
    // Replay the existing log before connecting the sink to the gateway, so that old entries notify no client.
    fixture.applyTo(table, this.sink);
    this.sink.sessions = this.requests.sessions;
    this.sink.keyed = this.requests.keyed;
    turns.start(() => {
      this.requests.propose();
      this.#leaseDriver.proposeExpiries();
      turns.begun();
      this.requests.answer();
      this.gateway.flush();
    });
    this.follow();
  }

  status(): RaftStatus {
    const { term, lastIndex, uncommitted } = this.#fixture;
    const { leader, members } = this.#fixture.viewOf(this.#name);
    return {
      role: leader === this.#name ? 'leader' : 'follower',
      term,
      leader,
      isReady: leader === this.#name,
      lastIndex: lastIndex + uncommitted,
      commitIndex: lastIndex,
      appliedIndex: this.table.index,
      configuration: { voters: members, outgoing: [], learners: [], learnersNext: [], autoLeave: false },
    } as unknown as RaftStatus;
  }

  /** Passes the current Raft status to the node. */
  follow(change: Partial<RaftStatus> = {}): void {
    this.do(() => {
      const status = { ...this.status(), ...change };
      this.#leaseDriver.onStatus(status);
      this.requests.onStatus(status);
    });
  }

  /** Runs an action on the node, or queues it while the node is stopped. */
  do(action: () => void): void {
    if (this.#held === undefined) action();
    else this.#held.push(action);
  }

  /** Pauses the node like SIGSTOP: its actions are queued until `resume`. */
  stop(): void {
    this.#held ??= [];
  }

  /** Resumes the node like SIGCONT, and runs the queued actions. */
  resume(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const action of held) action();
  }

  /** Advances the node's clock. For a stopped node, the clock jumps when it resumes, before the queued actions run. */
  advance(ms: number): void {
    if (this.#held === undefined) this.clock.advance(ms);
    else this.#held.unshift(() => this.clock.advance(ms));
  }

  /** Time until the node's next timer is due. */
  get waitMs(): number {
    return this.#held === undefined ? this.clock.waitMs : Number.POSITIVE_INFINITY;
  }

  /** Runs one turn: proposes pending commands, applies the whole log, and sends responses. */
  turn(): void {
    this.clock.endTurn();
    // This fixture delivers peer messages synchronously, and one that arrives during a turn schedules no further turn.
    // Propose the commands from such messages here.
    this.requests.propose();
    this.sink.onApply(0, 0);
    this.#fixture.applyTo(this.table, this.sink, this.lastIndex);
    if (this.#fixture.leader === this.#name) this.requests.onReadsConfirmed(this.#fixture.round as ReadRound);
    this.requests.answer();
    this.gateway.flush();
    this.#leaseDriver.arm();
  }
}

/** A node's view of the cluster. */
interface View {
  readonly leader: string | undefined;
  readonly members: readonly string[];
}

/** The gateways of several nodes, sharing one log in which every entry commits immediately. */
export class GatewayFixture {
  /** The shared Raft log. Its first entry has the index `beforeFirst + 1`. */
  log: { readonly bytes: Uint8Array; readonly term: number }[] = [];
  beforeFirst = 0;
  clusterId = 'fixture';
  succession: Succession | undefined;
  nextFamily: string | undefined;
  /** While this is false, nodes have no cluster ID. */
  isFounded = true;
  readonly names: readonly string[];
  readonly nodes = new Map<string, FixtureNode>();
  /** Overrides the leader and members that individual nodes see, to simulate stale views. */
  readonly views = new Map<string, Partial<View>>();
  /** Each member's memory budget for the lock table, in bytes. A change takes effect with the node's next `follow`. */
  readonly budgets = new Map<string, number>();
  nextRandom = 1;
  /** The number of the heartbeat round that confirms linearizable reads. */
  round = 1;
  leader: NodeId | undefined;
  term = 1;
  condition: NodeCondition = 'serving';
  /** The response to every admin operation. */
  answer: AdminAnswer = { ok: true };
  /** The number of uncommitted entries that the status reports. */
  uncommitted = 0;
  /** Whether the nodes are partitioned from each other. */
  isCut = false;
  /** If true, nodes do not know the members' client addresses. Otherwise a node's name is its address. */
  hidesAddresses = false;
  #unwritten: Uint8Array[] | undefined;

  /** The content of every node's access file. */
  accessText: string | undefined;
  readonly clientToken: string | undefined;
  readonly level: number;
  readonly limits: TableLimits | undefined;

  constructor(
    names: readonly string[] = ['n1', 'n2'],
    settings: {
      readonly accessText?: string;
      readonly clientToken?: string;
      readonly level?: number;
      readonly limits?: TableLimits;
    } = {},
  ) {
    this.accessText = settings.accessText;
    this.clientToken = settings.clientToken;
    this.level = settings.level ?? LATEST_LEVEL;
    this.limits = settings.limits;
    this.names = names;
    this.leader = names[0] as NodeId;
    for (const name of names) this.start(name);
  }

  /** Starts or restarts a node, which replays the log. */
  start(name: string): void {
    this.nodes.set(name, new FixtureNode(this, name as NodeId));
  }

  /** Stops a node like `kill -9`. The caller must close its connections. */
  kill(name: string): void {
    this.nodes.delete(name);
    for (const node of this.nodes.values()) node.do(() => node.requests.onPeerDown(name as NodeId));
    if (this.leader === name) this.elect(undefined);
  }

  node(name: string): FixtureNode {
    return this.nodes.get(name) as FixtureNode;
  }

  connect(name: string, arrival?: Arrival, hello: Partial<Hello> = {}): FixtureConnection {
    const connection = new FixtureConnection(this.node(name), arrival);
    connection.send([
      'hello',
      { version: 1, client: 'test', credentials: null, clusterId: null, sessions: [], ...hello },
    ]);
    this.turn();
    return connection;
  }

  elect(name: string | undefined): void {
    this.leader = name as NodeId | undefined;
    this.term++;
    for (const node of this.nodes.values()) node.follow();
  }

  viewOf(name: string): View {
    return { leader: this.leader, members: this.names, ...this.views.get(name) };
  }

  get lastIndex(): number {
    return this.beforeFirst + this.log.length;
  }

  propose(bytes: Uint8Array, start: number, ends: Uint32Array): ProposeResult {
    let from = start;
    for (const end of ends) {
      const entry = bytes.slice(from + 1, end);
      if (this.#unwritten === undefined) this.add(entry);
      else this.#unwritten.push(entry);
      from = end;
    }
    return { type: 'accepted', firstIndex: 1, term: this.term } as unknown as ProposeResult;
  }

  /** Commits no proposal until `resumeWrites`. Heartbeat rounds go on. */
  stallWrites(): void {
    this.#unwritten ??= [];
  }

  resumeWrites(): void {
    for (const entry of this.#unwritten ?? []) this.add(entry);
    this.#unwritten = undefined;
    this.turn();
  }

  /** Adds an encoded command to the log. */
  add(bytes: Uint8Array): void {
    this.isFounded = true;
    this.log.push({ bytes, term: this.term });
  }

  /** Applies the entries that the table has not applied yet. */
  applyTo(table: LockTable, sink: TableSink, lastIndex = this.lastIndex): void {
    if (table.index < this.beforeFirst) table.skip(this.beforeFirst, 0);
    while (table.index < Math.min(lastIndex, this.lastIndex)) {
      const { bytes, term } = this.log[table.index - this.beforeFirst] as (typeof this.log)[number];
      table.applyEntry(bytes, table.index + 1, term, sink);
    }
  }

  /** Runs enough turns on every node for all messages to be processed. */
  turn(): void {
    for (let round = 0; round < 4; round++) for (const node of this.nodes.values()) node.do(() => node.turn());
  }

  /** Time until the next timer of any node is due. */
  get waitMs(): number {
    return Math.min(...[...this.nodes.values()].map((node) => node.waitMs));
  }

  advance(ms: number): void {
    for (const node of this.nodes.values()) node.advance(ms);
    this.turn();
  }
}
