import { adaptLogger } from '@lockd/client/node';
import type { LockHistory } from '@lockd/client/protocol';
import { codecFor, type NodeStatus } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import type { OpenDriver } from '@lockd/raft/node';
import type { EmbeddedMembers } from '../cluster/embedded-members.ts';
import type { CrashWatch } from '../crashes/crash-watch.ts';
import type { HistoryQuery } from '../diagnostics/history-lines.ts';
import type { Arrival } from '../gateway/authentication.ts';
import type { HttpApi } from '../gateway/http/api.ts';
import type { Scraper } from '../gateway/http/pages.ts';
import type { MetricsRegistry } from '../metrics/registry.ts';
import { sleep, within } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { ServiceConfiguration, ServiceEnvironment } from './environment.ts';
import { type NodeParts, openParts } from './node-parts.ts';
import { followLeader, turn } from './turn.ts';

/** Addresses at which others reach the node. */
export interface ServiceAddresses {
  /** WebSocket URL for clients. */
  readonly client: string;
  /** Address for the other nodes, `host:port`. */
  readonly peer: string;
}

/** Time that a stopping node waits for in-flight requests. */
const DRAIN_MS = 500;
/** The link to a member that has merely frozen closes before this time. */
const IGNORED_MS = 7000;

/** Another member, as this node knows it. */
export interface Peer {
  readonly name: string;
  readonly client: string | null;
  readonly isConnected: boolean;
  /** Whether it has ever run a node. An instance may exit between its admission and that start. */
  readonly hasStarted: boolean;
  readonly isLeaving: boolean;
  /** Whether another member runs at its address, as after a restart with an empty disk. */
  readonly isReplaced?: boolean;
}

/**
 * A node for which the caller provides the network listeners and the storage. Call `open` first, and call `start` once
 * peers and clients can reach the node. Then pass connections to `acceptClient` and `acceptPeer`.
 */
export class NodeService {
  readonly name: string;
  readonly #parts: NodeParts;
  #stopping: Promise<void> | undefined;

  private constructor(configuration: ServiceConfiguration, parts: NodeParts) {
    this.name = configuration.name;
    this.#parts = parts;
  }

  /**
   * Recovers the stored state. Rejects with a `StorageError` if that state cannot be used at all. It then leaves
   * nothing open.
   */
  static async open(configuration: ServiceConfiguration, environment: ServiceEnvironment): Promise<NodeService> {
    return new NodeService(
      configuration,
      await openParts(configuration, { ...environment, log: adaptLogger(environment.log) }),
    );
  }

  /** Starts to serve. Call this once, when the node is reachable. */
  start(own: ServiceAddresses): void {
    const parts = this.#parts;
    const { driver, transport, addresses, guard, requests, operations, comparison, levels } = parts;
    addresses.start({ ...own, isGiven: false });
    followLeader(parts, driver.status());
    parts.turns.start(() => turn(parts));
    transport.start({
      handler: driver.handler,
      identity: () => driver.identity(),
      software: parts.software,
      isDiskFull: () => driver.isDiskFull,
      health: () => parts.health.report(),
      requiredLevel: () => levels.requiredLevel,
      isApart: () => driver.isApart(),
      clientAddress: own.client,
      peerAddress: own.peer,
      members: () => addresses.members(),
      hasRemoved: (instanceId) => driver.hasRemoved(instanceId) && driver.isConfigurationConfirmed(),
      maySucceed: (peer, { instanceId, clusterId }) => {
        const { leader } = driver.status();
        // Without a leader, this node may have missed the successor's registration.
        if (leader === undefined) return clusterId !== undefined && !driver.hasRemoved(instanceId);
        return leader !== peer && driver.instanceOf(peer) === instanceId;
      },
      standing: () => driver.standing(),
      onOtherCluster: (clusterId, hello) => guard.onContact(clusterId, hello),
      app: {
        onPayload: (from, payload) => {
          if (payload.type === 'state-sum') comparison.onSum(from, payload.index, payload.hash);
          else if (payload.type === 'state-differs') comparison.onDiffers(payload.index);
          else if (payload.type === 'history' || payload.type === 'history-answer')
            parts.histories.onPayload(from, payload);
          else if (payload.type === 'admin' || payload.type === 'admin-answer') operations.onPayload(from, payload);
          else requests.onPayload(from, payload);
        },
        onMembersReported: (members) => addresses.onReported(members),
        onPeerUp: () => {
          addresses.refresh();
          requests.onPeerUp();
          parts.environment.onChange?.();
        },
        onPeerDown: (peer) => {
          if (parts.embeddedMembers !== undefined) addresses.refresh();
          operations.onPeerDown(peer);
          requests.onPeerDown(peer);
          parts.environment.onChange?.();
        },
      },
    });
  }

  /** Accepts an open connection of a client. `subprotocol` is what both sides agreed on. */
  acceptClient(socket: FrameSocket, subprotocol: string, arrival: Arrival = {}): void {
    const codec = codecFor(subprotocol);
    if (codec !== undefined) {
      this.#parts.gateway.accept(socket, codec, arrival);
      return;
    }
    socket.on('error', () => {});
    socket.close(1002, 'offer the subprotocol lockd.v1.json or lockd.v1.msgpack');
  }

  /** The handler for requests to the HTTP API. */
  get httpApi(): HttpApi {
    return this.#parts.gateway.http;
  }

  /** Accepts an open connection of another node. */
  acceptPeer(socket: FrameSocket): void {
    this.#parts.transport.accept(socket);
  }

  status(): NodeStatus {
    return this.#parts.health.status(this.members());
  }

  /** Whether this node is the leader and has applied the first entry of its term. */
  get isServing(): boolean {
    const { role, isReady } = this.driver.status();
    return role === 'leader' && isReady;
  }

  /** Client URL of the leader. Undefined if this node knows none. */
  get leaderUrl(): string | undefined {
    const { leader } = this.driver.status();
    return leader === undefined ? undefined : this.#parts.addresses.clientAddressOf(leader);
  }

  /** Returns the members of the cluster. It costs much less than `status`. */
  members(): NodeStatus['members'] {
    return this.#parts.requests.cluster.members();
  }

  /**
   * Returns the other members, and whether this node has a link to each. For a leader, a link counts only if the member
   * responds to its heartbeats. After a disk was cloned, that member may lead the same term, and ignore them.
   */
  peers(): Peer[] {
    const { transport, driver, clock } = this.#parts;
    const nowMs = clock.nowMs();
    const isConnected = (node: NodeId): boolean =>
      transport.isConnected(node) && nowMs - (driver.progressOf(node)?.lastHeardMs ?? nowMs) < IGNORED_MS;
    const members = this.members();
    const isPresent = (node: NodeId): boolean =>
      node === this.name || transport.isConnected(node) || transport.isLeaving(node);
    const taken = members.flatMap(({ name, client }) => (isPresent(name as NodeId) ? (client ?? []) : []));
    const others = members.filter(({ name }) => name !== this.name);
    return others.map(({ name, client }) => {
      const node = name as NodeId;
      const hasStarted = (driver.instanceOf(node) ?? transport.lastVersionOf(node)) !== undefined;
      const isLeaving = transport.isLeaving(node);
      const isReplaced = !isPresent(node) && client !== null && taken.includes(client);
      return { name, client, isConnected: isConnected(node), hasStarted, isLeaving, isReplaced };
    });
  }

  /** Returns the lock history, merged from all members. Resolves to undefined if too many reads are in progress. */
  history(query: HistoryQuery): Promise<LockHistory | undefined> {
    const names = this.members().map(({ name }) => name);
    return this.#parts.histories.collect(names, query);
  }

  /** The Raft driver, for code that monitors the node. */
  get driver(): OpenDriver {
    return this.#parts.driver;
  }

  /** Handles the join and leave requests of embedded instances. Undefined unless `hasSeats` is set. */
  get seats(): Pick<EmbeddedMembers, 'join' | 'leave' | 'isKept' | 'staying' | 'awaitsCopies'> | undefined {
    return this.#parts.embeddedMembers;
  }

  /** Takes the crash reports of embedded instances. */
  get crashWatch(): Pick<CrashWatch, 'onReport'> | undefined {
    return this.#parts.crashWatch;
  }

  /** Announces to the other members whether this node's embedded instance is leaving. */
  setLeaving(isLeaving: boolean): void {
    this.#parts.transport.setLeaving(isLeaving);
  }

  /** Call this with the peer addresses that discovery has found, by member name. */
  onDiscovered(members: ReadonlyMap<string, string>): void {
    this.#parts.addresses.onDiscovered(members);
  }

  /** Number of renewals that arrived after their session's expiry had been proposed. */
  get heldBackRenewals(): number {
    return this.#parts.leases.heldBackRenewals.value;
  }

  /**
   * Counts of in-flight work by kind, for leak checks. All reach 0 some time after the last client has disconnected.
   */
  underWay(): Readonly<Record<string, number>> {
    const { driver, gateway, leases } = this.#parts;
    const { configuration, lastIndex, appliedIndex } = driver.status();
    const inflight = configuration.voters.map((node): [string, number] => [
      `bytes for ${node}`,
      driver.progressOf(node)?.inflightBytes ?? 0,
    ]);
    return {
      ...gateway.underWay(),
      ...Object.fromEntries(inflight),
      entries: lastIndex - appliedIndex,
      leases: leases.underWay,
    };
  }

  /** Why the process should be restarted, or undefined. */
  whyNotLive(): string | undefined {
    return this.#parts.health.whyNotLive();
  }

  /** Why this node cannot serve until an operator acts, or undefined. A restart does not help. */
  whyOut(): string | undefined {
    return this.#parts.health.whyOut();
  }

  /** Why clients should not use this node now, or undefined. */
  whyNotReady(): string | undefined {
    return this.#parts.health.whyNotReady();
  }

  /** The registry behind {@link metrics}, for parts outside the service, such as listeners. */
  get registry(): MetricsRegistry {
    return this.#parts.metrics;
  }

  /** Returns the body of `/metrics`. */
  metrics(scraper?: Scraper): string {
    const hasCredentials = this.#parts.environment.accessFile !== undefined;
    return this.registry.render(hasCredentials && scraper ? this.httpApi.credentialsFor(scraper) : undefined);
  }

  /**
   * Shortens the log of an only voter for its next start, and waits at most `timeoutMs` for that. The node serves
   * meanwhile. A node that only short scripts run would otherwise never finish a snapshot.
   */
  async trimLog(timeoutMs: number): Promise<void> {
    const { driver, environment } = this.#parts;
    const deadlineMs = environment.clock.nowMs() + timeoutMs;
    const canTrim = (): boolean =>
      driver.condition() === 'serving' && !driver.isDiskStalled && driver.status().configuration.voters.length === 1;
    const isSettled = (): boolean => !canTrim() || (this.isServing && !driver.isCompacting());
    await this.#until(isSettled, timeoutMs);
    if (canTrim()) driver.makeEarlySnapshot();
    await this.#until(isSettled, deadlineMs - environment.clock.nowMs());
  }

  /**
   * Shuts down gracefully: transfers leadership, finishes in-flight requests, closes the connections and the storage.
   * Takes a bounded time. Repeated calls return the same promise.
   */
  stop(reason: string): Promise<void> {
    this.#stopping ??= this.#stop(reason);
    return this.#stopping;
  }

  async #stop(reason: string): Promise<void> {
    const { environment, health, turns, driver, transport, requests, gateway, leaseDriver, operations } = this.#parts;
    health.isStopping = true;
    environment.log.info('stopping', { reason });
    const isAlone = driver.status().configuration.voters.length <= 1;
    if (driver.status().role === 'leader' && !isAlone) {
      driver.transferLeadership(undefined);
      // A candidate turns clients away. Those of an instance would then try the addresses of instances that are gone.
      const hasSuccessor = (): boolean => this.#parts.kind !== 'instance' || driver.status().leader !== undefined;
      await this.#until(() => driver.status().role !== 'leader' && hasSuccessor(), this.#parts.electionTimeoutMs);
    }
    const isDone = (): boolean => {
      const { role, lastIndex, appliedIndex } = driver.status();
      return role !== 'leader' || lastIndex === appliedIndex;
    };
    await this.#until(isDone, DRAIN_MS);
    operations.stop();
    this.#parts.backups.stop();
    gateway.stop(reason, this.#successor());
    // Wait until the commands that record the closed client connections have been sent. If this node is no longer the
    // leader, it must forward them to the next leader, which may not be elected yet.
    await this.#until(() => requests.route.waitingBytes === 0 && isDone(), DRAIN_MS);
    leaseDriver.stop();
    this.#parts.crashProber?.stop();
    this.#parts.crashWatch?.stop();
    try {
      await driver.stop();
    } finally {
      // Clean up even if the final write has failed, so that the process can exit.
      transport.stop(reason);
      turns.stop();
      this.#parts.turnTimer.stop();
      requests.reads.stop();
      requests.audit.stop();
      await within(environment.clock, DRAIN_MS, this.#parts.activity.history.stop());
    }
  }

  /**
   * The current or next leader, unless that is this node. Before the new leader's first message, it is the candidate
   * that this node voted for.
   */
  #successor(): NodeId | undefined {
    const { leader, votedFor } = this.driver.status();
    const next = leader ?? votedFor;
    return next === this.name ? undefined : next;
  }

  /** Resolves when `condition` is true, or after `timeoutMs`. */
  async #until(condition: () => boolean, timeoutMs: number): Promise<void> {
    const { clock } = this.#parts.environment;
    const deadlineMs = clock.nowMs() + timeoutMs;
    while (!condition() && clock.nowMs() < deadlineMs) {
      await sleep(clock, 1);
    }
  }
}
