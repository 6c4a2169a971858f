import { dirname } from 'node:path';
import { type LockClient, type NodeStatus, type Transport, webSocketTransport } from '@lockd/client';
import { secretTls, withSecureContext } from '@lockd/client/node';
import { formatHostPort, type HostPort, PEER_PORT_OFFSET } from '../config/addresses.ts';
import { ConfigurationError } from '../config/config.ts';
import { DEFAULTS } from '../config/settings.ts';
import { NodeStartError } from '../storage/node-error.ts';
import { type Clock, keptAlive, pause, within } from '../support/clock.ts';
import { instanceWarnings } from '../support/conditions.ts';
import { ControlConnection, type Dialer } from './discovery/control-connection.ts';
import { dialControl } from './discovery/dial.ts';
import { readDirectoryId } from './discovery/directory-id.ts';
import { type InitRequest, type InitResult, initCluster } from './discovery/init.ts';
import type { Registration } from './discovery/local-processes.ts';
import { isVoter, type Report } from './discovery/protocol.ts';
import { warnAtExit } from './exit-warning.ts';
import { Handover } from './handover.ts';
import { HostElection, isDirectoryLocked } from './host-election.ts';
import { InPod } from './in-pod.ts';
import type { Instance, InstanceStatus } from './instance.ts';
import {
  type ClusterPeers,
  clientUrlOf,
  configuredHost,
  defaultFailureDomain,
  discoveryOf,
  findOwnHost,
  initCommandOf,
  type OwnAddresses,
  ownAddresses,
  resolvePeers,
} from './locate.ts';
import type { InstanceSettings } from './options.ts';
import { openPort } from './thread/local-transport.ts';
import { isDeniedByPermissionModel } from './thread/permission-model.ts';
import { ServerThread } from './thread/server-thread.ts';

/** Placeholder for the client's only endpoint, this machine's instance, until that instance's address is known. */
const OWN_INSTANCE = 'wss://this-instance.invalid';
/**
 * Interval at which this process polls the instance, to explain errors and to take over if its host process is gone.
 */
const CHECK_MS = 1000;
const LOCATE_MS = 5000;
const RESPONSE_MS = 2000;
/** After `init`, wait at most this long for this machine's instance to find the new cluster. */
const FIND_CLUSTER_MS = 10_000;
const POLL_MS = 20;
/** At process exit, wait at most this long for the instance's thread to report whether it is still a voter. */
const EXIT_CHECK_MS = 500;

/**
 * Implements every `peers` mode except `'this-machine'`. One process per machine hosts the embedded instance in a
 * worker thread, and all processes poll that instance for its state. The client first connects to that instance, which
 * redirects it to the leader. The client therefore uses the cluster that the instance has chosen, even if discovery
 * finds others.
 */
export class Clustered implements Instance {
  readonly #settings: InstanceSettings;
  readonly #peers: ClusterPeers;
  readonly #clock: Clock;
  readonly #dialer: Dialer;
  readonly #sockets: Transport;
  readonly #election: HostElection<ServerThread<'instance'>>;
  readonly #pod: InPod | undefined;
  readonly #handover: Handover;
  #addresses: OwnAddresses | undefined;
  #control: ControlConnection | undefined;
  /** The instance's last status report, or an error message if there is no report. */
  #state: Report | string = 'this instance is starting';
  /** Why the last request for the instance's status report failed. */
  #silence = '';
  #checking: Promise<void> | undefined;
  #announcing: Promise<void> | undefined;
  #cancelCheck: (() => void) | undefined;
  #cancelExitWarning: (() => void) | undefined;
  /**
   * The instance's last answer to this process's registration. Undefined if the instance uses another data directory,
   * or runs lockd 0.3.
   */
  #registration: Registration | undefined;
  /** Whether the instance was a voter in its last status report. */
  #isVoter = false;
  /** The shortest `handover` timeout that any client has passed to `close`. */
  #closeTimeoutMs = Number.POSITIVE_INFINITY;
  #isStopped = false;

  private constructor(settings: InstanceSettings, peers: ClusterPeers, clock: Clock) {
    this.#settings = settings;
    this.#peers = peers;
    this.#clock = clock;
    this.#pod = peers.type === 'kubernetes' ? new InPod(settings, peers.selector, clock) : undefined;
    const tls = withSecureContext(secretTls(settings.secrets));
    // Control sockets are unreferenced, so that only pending calls keep the process alive.
    this.#dialer = {
      clock,
      dial: (client) => dialControl(this.#routeTo(client), tls).on('upgrade', ({ socket }) => socket.unref()),
    };
    this.#election = new HostElection({ dataDir: settings.dataDir, clock, start: () => this.#host() });
    this.#handover = new Handover(clock, () => this.#announce());
    this.#sockets = webSocketTransport({ secret: settings.secrets });
  }

  /**
   * Starts the instance in this process, unless another process hosts it. Rejects for a local fault, such as an
   * unusable directory, but not if discovery fails.
   */
  static async start(settings: InstanceSettings, peers: ClusterPeers, clock: Clock): Promise<Clustered> {
    const instance = new Clustered(settings, peers, clock);
    try {
      await keptAlive(instance.#findOrHost());
    } catch (error) {
      const isLocalFault = error instanceof NodeStartError && !isDirectoryLocked(error);
      if (isLocalFault || error instanceof ConfigurationError || isDeniedByPermissionModel(error)) throw error;
      instance.#state = (error as Error).message;
    }
    await instance.#refuseOtherDirectory();
    instance.#checkLater();
    instance.#cancelExitWarning = warnAtExit(() => instance.#isVoteAbandoned());
    return instance;
  }

  /**
   * Throws if the running instance uses another data directory than this process. If this process took the instance
   * over, it would lack the log and lose the vote. A different directory at the same path is accepted: it belongs to a
   * replacement container that is waiting for the port.
   */
  async #refuseOtherDirectory(): Promise<void> {
    const { dataDir, port } = this.#settings;
    const theirs = typeof this.#state === 'string' ? dataDir : dirname(this.#state.directory);
    if (this.#registration !== undefined || theirs === dataDir) return;
    await this.stop();
    const message = `port ${port} belongs to an instance with the data directory ${theirs}. Use that \`dataDir\`, or another \`port\``;
    throw new NodeStartError('listen', message, undefined);
  }

  async status(client: LockClient, isStateOnly = false): Promise<InstanceStatus> {
    await keptAlive(within(this.#clock, RESPONSE_MS, this.#check()));
    const report = typeof this.#state === 'string' ? undefined : this.#state;
    let problem = this.#problem;
    let node: NodeStatus | null = null;
    const asksLeader = typeof report?.leader === 'string' && (report.state === 'ready' || !isStateOnly);
    try {
      if (client.session === 0) problem ??= 'the client has no session yet';
      else if (asksLeader) node = await client.status({ timeout: RESPONSE_MS });
    } catch (error) {
      problem ??= (error as Error).message;
    }
    return {
      state: report === undefined || (report.state === 'ready' && problem !== undefined) ? 'pending' : report.state,
      reason: problem ?? null,
      // Merge in the leader's warnings, because only the leader knows of some risks, such as a dead voter.
      warnings: [...new Set([...(report?.warnings ?? []), ...instanceWarnings(node)])],
      clusterId: report?.cluster?.id ?? null,
      isHost: this.#election.server !== undefined,
      dataDir: this.#settings.dataDir,
      node,
    };
  }

  async init(request: InitRequest, notify: (line: string) => void): Promise<InitResult> {
    const discover = discoveryOf(this.#peers, this.#peersPort);
    const result = await keptAlive(initCluster(request, { ...this.#dialer, discover, notify }));
    await keptAlive(within(this.#clock, FIND_CLUSTER_MS, this.#untilClusterIsFound(result.clusterId)));
    return result;
  }

  /**
   * Until its next probe, the instance still reports `uninitialized` or `no-quorum`, even if it has created the cluster
   * itself. A call of `settled()` right after `init()` must not return that.
   */
  async #untilClusterIsFound(clusterId: string): Promise<void> {
    const endMs = this.#clock.nowMs() + FIND_CLUSTER_MS;
    while (!this.#isStopped && this.#clock.nowMs() < endMs) {
      await this.#check();
      const report = this.#state;
      if (typeof report === 'string') return;
      if (report.cluster?.id === clusterId && (report.state === 'ready' || report.state === 'pending')) return;
      await pause(POLL_MS);
    }
  }

  requestLeave(handoverMs: number, mayLeave: () => boolean): Promise<void> {
    this.#handover.request(mayLeave);
    return this.#handover.wait(() => (this.#isStopped ? 0 : handoverMs));
  }

  cancelLeave(): void {
    this.#handover.cancel();
  }

  isOwnEndpoint(endpoint: string): boolean {
    const reported = typeof this.#state === 'string' ? undefined : this.#state.client;
    return [OWN_INSTANCE, this.#ownUrl, reported].includes(endpoint);
  }

  leave(handoverMs: number): void {
    this.#closeTimeoutMs = Math.min(this.#closeTimeoutMs, handoverMs);
    this.#handover.request(() => true);
  }

  async stop(): Promise<void> {
    if (Number.isFinite(this.#closeTimeoutMs)) await this.#handover.wait(() => this.#closeTimeoutMs);
    this.#isStopped = true;
    this.#cancelExitWarning?.();
    this.#cancelCheck?.();
    this.#control?.close();
    await this.#election.stop();
    await this.#election
      .resign()
      ?.stop('the hosting process has closed its last client')
      .catch((error: unknown) => {
        this.#settings.log?.error('the instance did not stop cleanly', { reason: (error as Error).message });
      });
  }

  #isVoteAbandoned(): boolean {
    if (this.#handover.isFinished) return false;
    const thread = this.#election.server;
    // At exit, this process is the instance's last one in two cases: it runs the instance and is the only registered
    // process, or the only other registered process ran the instance and has exited.
    const mayBeLast = thread !== undefined || this.#control?.isClosed === true || typeof this.#state === 'string';
    const isLast = mayBeLast && this.#registration?.processes === (thread === undefined ? 2 : 1);
    return thread?.checkSync('isLastOfVoter', EXIT_CHECK_MS) ?? (this.#isVoter && isLast);
  }

  get #problem(): string | undefined {
    return typeof this.#state === 'string' ? this.#state : (this.#state.reason ?? undefined);
  }

  get #ownUrl(): string | undefined {
    return this.#addresses === undefined ? undefined : clientUrlOf(this.#addresses.advertised);
  }

  /** The default port for addresses in `peers` that have no port. */
  get #peersPort(): number {
    return this.#settings.advertise?.port ?? this.#settings.port;
  }

  /** Returns the URL to dial for an instance. Many NATs do not route a container to its own published port. */
  #routeTo(url: string): string {
    return this.isOwnEndpoint(url) && this.#addresses !== undefined ? clientUrlOf(this.#addresses.local) : url;
  }

  get target(): Instance['target'] {
    const transport: Transport = {
      takesUrls: true,
      defaults: { endpoints: [this.#ownUrl ?? OWN_INSTANCE], credentials: undefined },
      diagnose: () => (typeof this.#state === 'string' || this.#state.leader === null ? this.#problem : undefined),
      open: (endpoint, handler) => {
        const own = this.#ownUrl;
        const url = endpoint === OWN_INSTANCE ? own : endpoint;
        const end = url === own ? this.#election.server?.connect() : undefined;
        if (end !== undefined) return openPort(end, handler);
        if (url !== undefined) return this.#sockets.open(this.#routeTo(url), handler);
        queueMicrotask(() => handler.onClose(this.#problem ?? ''));
        return { send() {}, close() {} };
      },
    };
    return { transport };
  }

  #checkLater(): void {
    if (this.#isStopped) return;
    this.#cancelCheck = this.#clock.after(CHECK_MS, () => void this.#check().then(() => this.#checkLater()));
  }

  /** Refreshes this process's copy of the instance's status. Concurrent callers share one check. Never rejects. */
  #check(): Promise<void> {
    this.#checking ??= this.#findOrHost()
      .catch((error: unknown) => {
        this.#state = (error as Error).message;
      })
      .finally(() => {
        // A process that is not registered with an instance has no vote to hand over, so `leave` must not wait.
        if (this.#registration === undefined) this.#handover.onAnswer(this.#handover.isLeaving(), 'staying');
        this.#checking = undefined;
      });
    return this.#checking;
  }

  /** Reads the instance's report, and first starts the instance if no process hosts it. */
  async #findOrHost(): Promise<void> {
    if (this.#isStopped) return;
    this.#addresses ??= await this.#locate();
    const address = this.#addresses.local;
    let isResponding = false;
    const probe = async (): Promise<boolean> => {
      isResponding = await this.#readReport(address);
      return isResponding;
    };
    await this.#election.findOrHost(probe);
    if (!isResponding) await probe();
  }

  /** Fetches and stores the instance's status report. Resolves to whether the instance responded. */
  async #readReport(address: HostPort): Promise<boolean> {
    if (this.#isStopped) return false;
    if (this.#control?.isClosed !== false)
      this.#control = new ControlConnection(clientUrlOf(address), this.#dialer, () => void this.#check());
    try {
      const control = this.#control;
      const report = await control.report();
      await this.#register(control);
      this.#state = report;
      this.#isVoter = isVoter(report);
      return true;
    } catch (error) {
      const silence = `the instance at ${formatHostPort(address)} does not respond: ${(error as Error).message}`;
      this.#silence = silence;
      this.#state = this.#election.failure?.message ?? silence;
      return false;
    }
  }

  /**
   * Tells the instance whether this process is leaving, without first fetching a status report, which may time out on
   * an overloaded machine. Never rejects.
   */
  #announce(): Promise<void> {
    const control = this.#control;
    const isReachable = this.#election.server !== undefined || control?.isClosed === false;
    if (control === undefined || !isReachable || this.#registration === undefined) return this.#check();
    this.#announcing ??= this.#register(control)
      .catch(() => {})
      .finally(() => {
        this.#announcing = undefined;
      });
    return this.#announcing;
  }

  /** Tells the instance whether this process is leaving. Rejects if the instance does not respond. */
  async #register(control: ControlConnection): Promise<void> {
    const isLeaving = this.#handover.isLeaving();
    const thread = this.#election.server;
    if (thread === undefined) {
      // Read the directory ID only after the instance has responded, because each new host process rewrites it before
      // it listens.
      const answer = await control.request('process', {
        directoryId: readDirectoryId(this.#settings.dataDir),
        isLeaving,
      });
      this.#registration = answer.ok ? (answer as unknown as Registration) : undefined;
    } else this.#registration = await thread.call('registerHost', isLeaving);
    if (this.#registration !== undefined) this.#handover.onAnswer(isLeaving, this.#registration.phase);
  }

  async #host(): Promise<ServerThread<'instance'>> {
    const { dataDir, secrets, log } = this.#settings;
    const { bound: address, advertised: advertise } = this.#addresses ?? (await this.#locate());
    const failureDomain = this.#settings.failureDomain ?? this.#pod?.failureDomain ?? defaultFailureDomain(advertise);
    const initCommand = initCommandOf(this.#peers, this.#peersPort, DEFAULTS.clientPort);
    const hasFixedPeers = this.#peers.type === 'list';
    const configuration = { dataDir, address, advertise, failureDomain, secrets, initCommand, hasFixedPeers };
    const discover = discoveryOf(this.#peers, this.#peersPort);
    const options = { log, discover, onFatal: () => void this.#election.resign() };
    try {
      return await ServerThread.start({ type: 'instance', configuration, pod: this.#pod?.configuration }, options);
    } catch (error) {
      throw explained(error, dataDir, this.#silence);
    }
  }

  async #locate(): Promise<OwnAddresses> {
    const { port } = this.#settings;
    if (this.#pod !== undefined) return ownAddresses(await this.#pod.locate(LOCATE_MS), this.#settings);
    const given = configuredHost(this.#settings);
    if (given !== undefined) return ownAddresses(given, this.#settings);
    try {
      const finding = resolvePeers(this.#peers, port).then((discovered) => findOwnHost(discovered, port));
      const host = await within(this.#clock, LOCATE_MS, finding);
      if (host === undefined) throw new Error('discovery timed out');
      return ownAddresses(host, this.#settings);
    } catch (error) {
      if (error instanceof ConfigurationError) throw error;
      const reason = error instanceof Error ? error.message : String(error);
      throw new Error(`this instance cannot find its own address (${reason}). Check \`peers\``, { cause: error });
    }
  }
}

function explained(error: unknown, dataDir: string, silence: string): unknown {
  if (!(error instanceof NodeStartError)) return error;
  if (isDirectoryLocked(error))
    return new NodeStartError(error.code, `another process uses ${dataDir}, but ${silence}`, error.cause);
  if (error.code !== 'listen') return error;
  const remedy = `An instance listens on \`port\` and on \`port\` plus ${PEER_PORT_OFFSET}: free both ports, or change \`port\` or \`host\`. In a container with published ports, set \`advertise\` instead of \`host\``;
  return new NodeStartError(error.code, `${error.message}. ${remedy}`, error.cause);
}
