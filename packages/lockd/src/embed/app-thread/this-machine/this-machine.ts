import { existsSync } from 'node:fs';
import type { Connection, ConnectionHandler, LockClient, NodeStatus, Transport } from '@lockd/client';
import { transportFor } from '@lockd/client/for-embed';
import { EMBEDDING } from '@lockd/client/node';
import { warn, warnOnce } from '@lockd/client/portable';
import { NO_QUORUM_AFTER_MS } from '../../../cluster/timing.ts';
import { ConfigurationError } from '../../../config/config.ts';
import { instanceWarnings } from '../../../explain/conditions.ts';
import { logDirectory } from '../../../storage/data-directory.ts';
import { NodeStartError } from '../../../storage/node-error.ts';
import { type Clock, within } from '../../../support/clock.ts';
import { isListening } from '../../../support/listening.ts';
import { askNode, type NodeAnswer } from '../../../support/node-connection.ts';
import { dialDirectoryOrPort, directoryAgent, isListeningInDirectory } from '../../../this-machine/directory-socket.ts';
import type { HostedDirectory } from '../../../this-machine/host-proof.ts';
import { InitError } from '../../discovery/init-error.ts';
import type { NodeThread } from '../../thread-bridge/node-thread.ts';
import { containerMountOf } from '../container.ts';
import { ensureIdentity, isDirectoryOf, type LocalIdentity, replaceClusterId } from '../directory.ts';
import { HostElection, isDirectoryLocked } from '../host-election.ts';
import type { InstanceSettings } from '../options.ts';
import { scrape } from '../scrape.ts';
import type { Instance, InstanceStatus } from '../shared-instance.ts';
import { NO_SESSION } from '../shared-instance.ts';
import { startMarker } from '../start-marker.ts';
import { acquireDirectory, explained, HOST, hostNote } from './acquire-directory.ts';
import { refuseBesideProduction, registerCheckout } from './checkouts.ts';
import { type ReplicaWarning, replicaWarnings } from './local-checks.ts';
import { refuseOtherProject } from './project.ts';

/** Timeout for a response from the node. */
const RESPONSE_MS = 2000;
/**
 * A client that has a session normally gets the node's status within this time. After that, the node is asked directly.
 */
const PROMPT_MS = 250;
/** The longest that a start waits for a long log to be trimmed. The next start does the rest. */
const TRIM_MS = 10_000;

/**
 * Implements `peers: 'this-machine'`. Every process is a client of one node, through the socket in the data directory
 * or on loopback. A process that finds both closed tries to start that node, and succeeds if it gets the directory lock
 * and the port. A frozen host process keeps them, so no other process can take over.
 */
export class ThisMachine implements Instance {
  readonly #settings: InstanceSettings;
  #identity: LocalIdentity;
  readonly #directory: HostedDirectory;
  readonly #clock: Clock;
  readonly #url: string;
  readonly #election: HostElection<NodeThread>;
  readonly #sockets: Transport;
  readonly #warnings: readonly ReplicaWarning[];
  /** The attempt in progress to find or start the node. Concurrent connection attempts share it. */
  #search: Promise<void> | undefined;
  /** Whether this process has reached the cluster. If so, it must never bootstrap a second one. */
  #hasSeenCluster = false;
  #leaderlessSinceMs: number | undefined;
  /** Since when another process has been listening without completing a handshake. */
  #unansweredSinceMs: number | undefined;
  /** Why the last handshake failed, unless the client gave up on it. */
  #dialFailure: string | undefined;
  #stopRefreshingCheckout: (() => void) | undefined;

  private constructor(settings: InstanceSettings, identity: LocalIdentity, clock: Clock) {
    this.#settings = settings;
    this.#identity = identity;
    this.#clock = clock;
    this.#url = `ws://${HOST}:${settings.port}`;
    this.#directory = { dataDir: settings.dataDir, token: identity.token };
    this.#sockets = transportFor('embed', { agent: directoryAgent(this.#directory) });
    const mount = containerMountOf(settings.dataDir);
    this.#warnings = replicaWarnings(settings, mount);
    const needsHeartbeat = mount?.type === 'unsafe-file-system';
    const onFatal = (reason: string): void => void this.#stopNode(reason);
    this.#election = new HostElection({
      marker: startMarker(settings.dataDir, clock),
      clock,
      checkDirectory: () => this.#refuseOtherDirectory(),
      start: () => acquireDirectory(settings, this.#identity, { clock, needsHeartbeat, onFatal }),
    });
  }

  get target(): Instance['target'] {
    return {
      clusterId: this.#identity.clusterId,
      transport: {
        [EMBEDDING]: {},
        takesUrls: true,
        defaults: { endpoints: [this.#url], credentials: this.#identity.token },
        diagnose: () => this.#diagnose(),
        open: (_endpoint, handler) => this.#open(handler),
      },
    };
  }

  /** Hosts the node unless another process does. Rejects for a local fault, or a directory of others. */
  static async start(settings: InstanceSettings, clock: Clock, prefix = ''): Promise<ThisMachine> {
    await refuseBesideProduction(settings, prefix, clock);
    let identity: LocalIdentity;
    try {
      refuseOtherProject(settings, prefix);
      identity = ensureIdentity(settings.dataDir);
    } catch (error) {
      if (error instanceof ConfigurationError) throw error;
      const message = `${settings.dataDir}: ${(error as Error).message}`;
      throw explained(new NodeStartError('data-directory', message, error), settings);
    }
    const instance = new ThisMachine(settings, identity, clock);
    for (const { message, code } of instance.#warnings) warnOnce(code, message);
    try {
      // An open port is not enough, because another program may listen on it. Starting the node then reports the
      // conflict.
      await instance.#findOrHost(async () => {
        const answer = (await isHostListening(settings)) ? await instance.#askNode() : undefined;
        if (answer?.isReachable === true) instance.#adoptClusterId(answer.status);
        // Only the directory's host listens on the socket. If it is slow, a second thread would make it slower.
        return answer !== undefined && (answer.isReachable || isListeningInDirectory(settings.dataDir));
      });
      const hosted = await instance.#election.server?.status().catch(() => undefined);
      if (hosted !== undefined) instance.#adoptClusterId(hosted);
      // A script may exit without `close()`. A takeover does not wait for this, because its sessions are running out.
      await instance.#election.server?.trimLog(TRIM_MS).catch(() => undefined);
    } catch (error) {
      // A locked directory is not an error: another process hosts the node, although it may be frozen or stopping.
      if (!isDirectoryLocked(error)) throw error;
    }
    instance.#stopRefreshingCheckout = await registerCheckout(settings, prefix, clock);
    return instance;
  }

  /** The log has the true cluster ID. The file has another one if it was lost and generated again. */
  #adoptClusterId({ clusterId }: NodeStatus): void {
    if (!clusterId || clusterId === this.#identity.clusterId) return;
    this.#identity = { ...this.#identity, clusterId };
    try {
      warn(
        'LOCKD_CLUSTER_ID',
        `${replaceClusterId(this.#settings.dataDir, clusterId)} was missing or wrong, and was restored from the log`,
        { clock: this.#clock },
      );
    } catch (error) {
      warn(
        'LOCKD_CLUSTER_ID',
        `cannot restore the cluster ID in ${this.#settings.dataDir}: ${(error as Error).message}`,
        { clock: this.#clock },
      );
    }
  }

  async status(client: LockClient): Promise<InstanceStatus> {
    let node: NodeStatus | null = null;
    let problem: string | undefined;
    try {
      node = await this.#nodeStatus(client);
      problem = refusalOf(node);
      if (node.isReady !== true) problem ??= node.reason ?? 'the node is starting';
      if (client.session === 0) problem ??= NO_SESSION;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const remedy = frozenRemedy(this.#settings);
      const isExplained = code === 'LOCKD_CLOSED' || error instanceof NodeStartError;
      problem = isExplained
        ? message
        : (this.#election.failure?.message ?? this.#diagnose() ?? `${message}. ${remedy}`);
    }
    const nowMs = this.#clock.nowMs();
    this.#leaderlessSinceMs = node?.leader === null ? (this.#leaderlessSinceMs ?? nowMs) : undefined;
    const isDown = nowMs - (this.#leaderlessSinceMs ?? nowMs) >= NO_QUORUM_AFTER_MS;
    return {
      state: problem === undefined ? 'ready' : isDown ? 'no-quorum' : 'pending',
      reason: problem ?? null,
      warnings: [
        ...instanceWarnings(node, problem),
        ...this.#warnings.filter(({ isUnsafe }) => isUnsafe).map(({ message }) => message),
      ],
      clusterId: this.#identity.clusterId,
      isHost: this.#election.server !== undefined,
      dataDir: this.#settings.dataDir,
      node,
    };
  }

  /**
   * Gets the node's status through the client. If that is slow, also asks the node directly: the client sends no
   * request without a session, and the node may be refusing sessions.
   */
  async #nodeStatus(client: LockClient): Promise<NodeStatus> {
    const throughClient = client.status({ timeout: RESPONSE_MS });
    const prompt = await within(this.#clock, PROMPT_MS, throughClient);
    if (prompt !== undefined) return prompt;
    const direct = await this.#askNode();
    this.#refuseOtherIdentity(direct);
    return direct.isReachable && refusalOf(direct.status) !== undefined ? direct.status : throughClient;
  }

  /** Throws if the node responds, but can never accept this process's client. */
  #refuseOtherIdentity(answer: NodeAnswer): void {
    const { dataDir, port } = this.#settings;
    const { clusterId } = this.#identity;
    const isOther = answer.isReachable
      ? (answer.status.clusterId || clusterId) !== clusterId
      : answer.code === 'LOCKD_UNAUTHORIZED';
    if (!isOther) return;
    throw new NodeStartError(
      'data-directory',
      `the node on port ${port} has another ${answer.isReachable ? 'cluster ID' : 'auth token'} than this process, because a file in ${dataDir} was deleted or replaced, or the node has another \`dataDir\`: restart all processes that use this port, with the same \`dataDir\``,
      undefined,
    );
  }

  async metrics(): Promise<string> {
    const address = { host: HOST, port: this.#settings.port };
    return scrape(address, await dialDirectoryOrPort(this.#directory, address), this.#clock);
  }

  async init(): Promise<never> {
    throw new InitError('initialized', "peers: 'this-machine' creates its cluster by itself");
  }

  async stop(): Promise<void> {
    this.#stopRefreshingCheckout?.();
    await this.#election.stop();
    await this.#stopNode('the hosting process has closed its last client');
  }

  /**
   * Opens a connection as soon as a node runs. Failing at once would add the client's reconnect backoff to every
   * failover.
   */
  #open(handler: ConnectionHandler): Connection {
    let connection: Connection | undefined;
    let isClosed = false;
    let isUnreferenced = false;
    this.#search ??= this.#findOrHost(() => this.#probe()).finally(() => {
      this.#search = undefined;
    });
    this.#search.then(
      () => {
        if (isClosed) handler.onClose('the connection was closed');
        else connection = this.#election.server?.localTransport().open(this.#url, handler) ?? this.#dialHost(handler);
        if (isUnreferenced) connection?.unref?.();
      },
      (error: unknown) => handler.onClose((error as Error).message),
    );
    return {
      send: (frame) => connection?.send(frame),
      close() {
        isClosed = true;
        connection?.close();
      },
      unref() {
        isUnreferenced = true;
        connection?.unref?.();
      },
    };
  }

  async #probe(): Promise<boolean> {
    const isFound = await isHostListening(this.#settings);
    if (!isFound) this.#unansweredSinceMs = undefined;
    if (!this.#isUnanswered || (await isListeningInDirectory(this.#settings.dataDir))) return isFound;
    // Another program may have taken the port. Starting the node tells that from a frozen host.
    return (await this.#askNode()).isReachable;
  }

  get #isUnanswered(): boolean {
    return this.#unansweredSinceMs !== undefined && this.#clock.nowMs() - this.#unansweredSinceMs >= RESPONSE_MS;
  }

  #dialHost(handler: ConnectionHandler): Connection {
    this.#unansweredSinceMs ??= this.#clock.nowMs();
    let isDialing = true;
    const endDial = (failure?: string): void => {
      if (isDialing) this.#dialFailure = failure;
      isDialing = false;
    };
    const connection = this.#sockets.open(this.#url, {
      onOpen: (subprotocol) => {
        endDial();
        this.#unansweredSinceMs = undefined;
        handler.onOpen(subprotocol);
      },
      onFrame: (frame) => handler.onFrame(frame),
      onClose(reason) {
        endDial(reason);
        handler.onClose(reason);
      },
    });
    return {
      ...connection,
      close() {
        endDial();
        connection.close();
      },
    };
  }

  /** Names an unreachable host for the client's errors, because its URL is the same in every container. */
  #diagnose(): string | undefined {
    if (!this.#isUnanswered) return undefined;
    if (this.#election.failure !== undefined) return this.#election.failure.message;
    if (this.#dialFailure !== undefined)
      return `cannot connect to the process that listens on port ${this.#settings.port}${hostNote(this.#settings)}: ${this.#dialFailure}`;
    return `the node does not respond. ${frozenRemedy(this.#settings)}`;
  }

  /**
   * Resolves when this process hosts the node, or `isRunning` finds it in another. Rejects if the node cannot start.
   */
  async #findOrHost(isRunning: () => Promise<boolean>): Promise<void> {
    await this.#election.findOrHost(isRunning);
    if (this.#election.server !== undefined) this.#unansweredSinceMs = undefined;
    this.#hasSeenCluster ||= existsSync(logDirectory(this.#settings.dataDir));
  }

  /**
   * Throws if the data directory was deleted or replaced. A node on it would start a new cluster, and grant locks that
   * clients of the old one still hold.
   */
  #refuseOtherDirectory(): void {
    const { dataDir } = this.#settings;
    const isSame = isDirectoryOf(dataDir, this.#identity);
    if (isSame && (!this.#hasSeenCluster || existsSync(logDirectory(dataDir)))) return;
    throw new NodeStartError(
      'data-directory',
      `the data directory ${dataDir} was deleted or replaced while this process was running: restart all processes that use it`,
      undefined,
    );
  }

  /**
   * Stops the node if this process hosts it. The remaining clients reconnect, and one of their processes restarts it.
   */
  async #stopNode(reason: string): Promise<void> {
    const node = this.#election.resign();
    await node?.stop(reason).catch((error: unknown) => {
      this.#settings.log?.error('the node did not stop cleanly', { reason: (error as Error).message });
    });
  }

  #askNode(): Promise<NodeAnswer> {
    const agent = directoryAgent(this.#directory);
    const access = { credentials: this.#identity.token, tls: undefined, agent, isDirect: true };
    return askNode(this.#url, access, RESPONSE_MS, this.#clock);
  }
}

/** Returns why the node refuses locks, or undefined. */
function refusalOf({ conditions }: NodeStatus): string | undefined {
  return conditions?.find(({ code, effect }) => effect === 'refuses-locks' && code !== 'no-leader')?.message;
}

async function isHostListening({ dataDir, port }: InstanceSettings): Promise<boolean> {
  return (await isListeningInDirectory(dataDir)) || isListening({ host: HOST, port });
}

function frozenRemedy(settings: InstanceSettings): string {
  return `Check whether the process that listens on port ${settings.port}${hostNote(settings)} is frozen`;
}
