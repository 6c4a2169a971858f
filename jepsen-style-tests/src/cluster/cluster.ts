import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { type Socket } from 'node:net';
import { join } from 'node:path';
import type { NodeStatus } from '@lockd/client/protocol';
import { claimPorts, waitFor } from '@lockd/testkit';
import { monotonicNs } from '../clock.ts';
import type { Random } from '../random.ts';
import { canIdentifyDialers, dialerAmong } from './dialer.ts';
import { initInstances, instanceSpecs, PEER_PORT_OFFSET, withProcessNames } from './embedded-instances.ts';
import type { FakeClock } from './fake-clock.ts';
import type { Namespaces } from './namespaces.ts';
import type { Network } from './network.ts';
import { NodeProcess, type NodeSpec } from './node-process.ts';
import { StatusPoller, type StatusSample } from './status-poller.ts';

const POLL_MS = 200;

interface Poller {
  readonly last?: StatusSample | undefined;
  close(): void;
}

export interface ClusterOptions {
  readonly nodes: number;
  /** Path of the `lockd` program. */
  readonly bin: string;
  readonly directory: string;
  /** Chooses the ports. It must not depend on the run's seed: two runs with the same seed would collide. */
  readonly random: Random;
  readonly electionTimeoutMs?: number;
  readonly heartbeatMs?: number;
  /** Data directories by node name, for nodes whose directory is not inside `directory`. */
  readonly dataDirs?: ReadonlyMap<string, string>;
  /** The fake wall clock of a node. `undefined`: the node uses the machine's. */
  readonly clockFor?: (name: string) => FakeClock | undefined;
  /** A module that is preloaded into every node's process, and its environment variables. Used to inject bugs. */
  readonly preload?: NodeSpec['preload'];
  /** Network namespaces for all nodes, including the spare one. Without them, all nodes use loopback. */
  readonly namespaces?: Namespaces | undefined;
}

export interface ClusterEvent {
  readonly atNs: number;
  readonly node: string;
  /** The node's new status. `undefined` if the node does not answer. */
  readonly status: Pick<NodeStatus, 'role' | 'term' | 'commitIndex' | 'leader'> | undefined;
  /** Whether the node is not a member and was stopped on purpose, so that no response is expected. */
  readonly isAway?: boolean;
}

/**
 * A cluster of real processes, with a network that faults can change. It has initial members, and a spare node that
 * faults may make a member for a while.
 */
export class Cluster {
  readonly network: Network;
  /** Changes of role, term or reachability of each node, as the pollers saw them. */
  readonly events: ClusterEvent[] = [];
  /** The spare node. At first it is not a member and does not run. */
  readonly spare: NodeProcess;
  /** Set if the nodes are embedded instances. `bin` runs `lockd init`, and is undefined with `autoInit`. */
  readonly embedded: { readonly secret: string; readonly bin: string | undefined } | undefined;
  readonly #founders: ReadonlyMap<string, NodeProcess>;
  readonly #pollers = new Map<string, Poller>();
  readonly #peerProxies = new Map<string, string>();

  readonly #namespaces: Namespaces | undefined;

  protected constructor(
    network: Network,
    founders: ReadonlyMap<string, NodeProcess>,
    spare: NodeProcess,
    namespaces: Namespaces | undefined,
    embedded?: Cluster['embedded'],
  ) {
    this.embedded = embedded;
    this.network = network;
    this.#founders = founders;
    this.spare = spare;
    this.#namespaces = namespaces;
  }

  static async create(network: Network, options: ClusterOptions): Promise<Cluster> {
    const all = nodeNames(options.nodes);
    const founders = all.slice(0, -1);
    const spare = all.at(-1) as string;
    const { namespaces } = options;
    const ports = await freePorts(all.length * 2, options.random);
    const peerPort = new Map(all.map((name, index) => [name, ports[index * 2] as number]));
    const clientPort = new Map(all.map((name, index) => [name, ports[index * 2 + 1] as number]));
    const nodes = new Map<string, NodeProcess>();
    const proxies = new Map<string, string>();
    const identify = (socket: Socket): string | undefined => dialerOf(socket, nodes, namespaces);
    mkdirSync(options.directory, { recursive: true });
    const addressOf = (name: string): string => namespaces?.host(name)?.address ?? '127.0.0.1';
    for (const name of all) {
      const members: string[] = [];
      const host = namespaces?.host(name);
      const proxyHost = host?.gateway ?? '127.0.0.1';
      for (const peer of founders) {
        const address = { host: addressOf(peer), port: peerPort.get(peer) as number };
        members.push(
          peer === name
            ? `${peer}=${address.host}:${address.port}`
            : `${peer}=${proxyHost}:${await network.listen(name, peer, address, proxyHost)}`,
        );
      }
      const own = { host: addressOf(name), port: peerPort.get(name) as number };
      const proxy = `${proxyHost}:${await network.listenForAll(identify, name, own, proxyHost)}`;
      proxies.set(name, proxy);
      const dataDir = options.dataDirs?.get(name) ?? join(options.directory, name);
      const args = [
        'start',
        ...['--name', name],
        ...['--data-dir', dataDir],
        ...['--listen-client', `${host === undefined ? '127.0.0.1' : '0.0.0.0'}:${clientPort.get(name)}`],
        ...['--listen-peer', `${own.host}:${own.port}`],
        // A peer without a link also dials the advertised address, and no fault could cut a direct link.
        ...['--advertise-peer', proxy],
        ...(host === undefined
          ? []
          : [
              ...['--advertise-client', `${host.watchAddress}:${clientPort.get(name)}`],
              ...['--insecure-listen', '--insecure-peer-listen'],
            ]),
        ...[name === spare ? '--join' : '--initial-cluster', members.join(',')],
        ...(options.electionTimeoutMs === undefined ? [] : ['--election-timeout', `${options.electionTimeoutMs}`]),
        ...(options.heartbeatMs === undefined ? [] : ['--heartbeat', `${options.heartbeatMs}`]),
        ...['-o', 'json'],
      ];
      nodes.set(
        name,
        new NodeProcess({
          name,
          bin: options.bin,
          args,
          dataDir,
          clientPort: clientPort.get(name) as number,
          peerPort: peerPort.get(name) as number,
          logFile: join(options.directory, `${name}.log`),
          clock: options.clockFor?.(name),
          prefix: host?.prefix,
          preload: options.preload,
        }),
      );
    }
    const spareNode = nodes.get(spare) as NodeProcess;
    const founderNodes = new Map([...nodes].filter(([name]) => name !== spare));
    const cluster = new Cluster(network, founderNodes, spareNode, namespaces);
    for (const [name, proxy] of proxies) cluster.#peerProxies.set(name, proxy);
    return cluster;
  }

  /** Creates a cluster of applications that call `embed()`. The autopilot decides which of them vote. */
  static async createEmbedded(
    network: Network,
    {
      nodes,
      bin,
      directory,
      random,
      clockFor,
      adapt = (spec) => spec,
    }: Pick<ClusterOptions, 'nodes' | 'directory' | 'random' | 'clockFor'> & {
      readonly bin: string | undefined;
      /** Makes an instance run another program. */
      readonly adapt?: (spec: NodeSpec) => NodeSpec;
    },
  ): Promise<Cluster> {
    const names = nodeNames(nodes);
    const free = await freePorts(names.length, random, [0, PEER_PORT_OFFSET]);
    const ports = new Map(names.map((name, index) => [name, free[index] as number]));
    const secret = randomBytes(32).toString('hex');
    mkdirSync(directory, { recursive: true });
    const specs = (await instanceSpecs(network, { directory, secret, ports, clockFor })).map(adapt);
    const spare = new NodeProcess(specs.pop() as NodeSpec);
    const founders = new Map(specs.map((spec) => [spec.name, new NodeProcess(spec)]));
    return new Cluster(network, founders, spare, undefined, { secret, bin });
  }

  /** The initial members. Faults may change the membership, but they restore it in the end. */
  get names(): readonly string[] {
    return [...this.#founders.keys()];
  }

  /** The initial members and the spare node, which may be a member now. */
  get everyone(): readonly string[] {
    return [...this.names, this.spare.spec.name];
  }

  /** The processes of the initial members, by name. */
  get nodes(): ReadonlyMap<string, NodeProcess> {
    return this.#founders;
  }

  node(name: string): NodeProcess {
    const node = name === this.spare.spec.name ? this.spare : this.#founders.get(name);
    if (node === undefined) throw new Error(`unknown node ${name}`);
    return node;
  }

  /** The URL that a node advertises to clients. Each client's transport replaces it with the client's own proxy. */
  clientUrl(name: string): string {
    const host = this.#namespaces?.host(name)?.watchAddress ?? '127.0.0.1';
    return `${this.#scheme}://${host}:${this.node(name).spec.clientPort}`;
  }

  /**
   * A proxy address for the node's peer port that all nodes can share, so that it can be stored in the Raft log. Faults
   * can still target each connecting node separately.
   */
  peerProxy(name: string): string {
    return this.#peerProxies.get(name) as string;
  }

  /** Starts the initial members and the status pollers. */
  async start(): Promise<void> {
    await Promise.all([...this.#founders.values()].map((node) => node.start()));
    const ports = [...this.#founders.values()].map(({ spec }) => spec.clientPort);
    if (this.embedded?.bin !== undefined) await initInstances(this.embedded.bin, this.embedded.secret, ports);
    for (const name of this.#founders.keys()) this.#watch(name);
  }

  /** Starts the spare node with an empty directory and a status poller. */
  async startSpare(): Promise<void> {
    const { name } = this.spare.spec;
    if (this.spare.state !== 'dead') await this.spare.kill();
    this.wipe(name);
    await this.spare.start();
    this.#watch(name);
  }

  /** Ends the spare node. */
  async stopSpare(): Promise<void> {
    const { name } = this.spare.spec;
    await this.spare.terminate(5000);
    this.#pollers.get(name)?.close();
    this.#pollers.delete(name);
    this.events.push({ atNs: monotonicNs(), node: name, status: undefined, isAway: true });
  }

  /**
   * Deletes the data directory of a stopped node. Its votes and acknowledged entries are lost, so it may restart only
   * after it has been removed from the cluster.
   */
  wipe(name: string): void {
    rmSync(this.node(name).spec.dataDir, { recursive: true, force: true });
  }

  /** Opens a proxy to each node for one client. Returns the proxy URLs, keyed by the URL that the node advertises. */
  async linksFor(client: string): Promise<Record<string, string>> {
    const links: Record<string, string> = {};
    for (const name of this.everyone) {
      const host = this.#namespaces?.host(name)?.address ?? '127.0.0.1';
      const address = { host, port: this.node(name).spec.clientPort };
      links[this.clientUrl(name)] = `${this.#scheme}://127.0.0.1:${await this.network.listen(client, name, address)}`;
    }
    return links;
  }

  status(name: string): NodeStatus | undefined {
    const status = this.#pollers.get(name)?.last?.status;
    if (status === undefined || this.embedded === undefined) return status;
    return withProcessNames(status, (url) => this.everyone.find((other) => this.clientUrl(other) === url));
  }

  /** The member names of the voters, according to the leader. */
  voters(): readonly string[] {
    const members = this.status(this.leader()?.name ?? '')?.members ?? [];
    return members.flatMap(({ name, role }) => (role === 'voter' ? name : []));
  }

  /** The running node that reports itself as leader. If there are several, the one with the highest term. */
  leader(): { readonly name: string; readonly term: number } | undefined {
    let best: { readonly name: string; readonly term: number } | undefined;
    for (const name of this.everyone) {
      const status = this.status(name);
      if (status?.role === 'leader' && this.node(name).state === 'running' && status.term > (best?.term ?? -1))
        best = { name, term: status.term };
    }
    return best;
  }

  followers(): readonly string[] {
    const leader = this.leader()?.name;
    return this.names.filter((name) => name !== leader && this.node(name).state === 'running');
  }

  /**
   * Waits for a leader and resolves to its name, or to `undefined` after `timeoutMs`. The leader and term in `not` are
   * ignored.
   */
  async waitForLeader(
    timeoutMs: number,
    not?: { readonly name: string; readonly term: number },
  ): Promise<string | undefined> {
    return waitFor(() => {
      const leader = this.leader();
      return leader === undefined || (leader.name === not?.name && leader.term === not.term) ? undefined : leader.name;
    }, timeoutMs);
  }

  /**
   * Waits until every initial member responds and follows the same leader. An embedded cluster must also have three
   * voters.
   */
  async waitForHealth(timeoutMs: number): Promise<boolean> {
    const healthy = await waitFor(() => {
      const leader = this.leader()?.name;
      if (leader === undefined) return false;
      const statuses = this.names.map((name) => this.status(name));
      if (statuses.some((status) => status?.leader !== leader)) return false;
      const voting = statuses.filter((status) => status?.role === 'leader' || status?.role === 'follower');
      if (this.embedded === undefined) return voting.length === statuses.length;
      return voting.filter((status) => this.voters().includes(status?.name ?? '')).length === 3;
    }, timeoutMs);
    return healthy === true;
  }

  /** Names the last reported role of each initial member, for a message. */
  describeRoles(): string {
    return this.names.map((name) => `${name} ${this.status(name)?.role ?? 'silent'}`).join(', ');
  }

  /** Every directed link between nodes. */
  get peerLinks(): readonly (readonly [from: string, to: string])[] {
    return this.everyone.flatMap((from) => this.everyone.filter((to) => to !== from).map((to) => [from, to] as const));
  }

  /** Resumes paused nodes, starts dead ones and opens all links between nodes. */
  async repair(): Promise<void> {
    this.network.heal({ links: this.peerLinks });
    if (this.#namespaces !== undefined) for (const name of this.everyone) this.#namespaces.heal(name);
    const nodes = [...this.#founders.values()];
    for (const node of [...nodes, this.spare]) if (node.state === 'stopped') node.resume();
    await Promise.all(nodes.filter((node) => node.state === 'dead').map((node) => node.start()));
  }

  async stop(): Promise<void> {
    for (const poller of this.#pollers.values()) poller.close();
    // Kill embedded instances, because on SIGTERM the last ones would wait for another instance to take over their
    // votes.
    const end = (node: NodeProcess) => (this.embedded === undefined ? node.terminate(5000) : node.kill());
    await Promise.all([...this.#founders.values(), this.spare].map(end));
    await this.network.close();
  }

  get #scheme(): string {
    return this.embedded === undefined ? 'ws' : 'wss';
  }

  #watch(name: string): void {
    let before = '';
    this.#pollers.get(name)?.close();
    const onSample = (sample?: StatusSample): void => {
      const status = this.status(name);
      const now = status === undefined ? 'silent' : `${status.role} ${status.term} ${status.leader}`;
      if (now === before) return;
      before = now;
      this.events.push({
        atNs: sample?.atNs ?? monotonicNs(),
        node: name,
        status:
          status === undefined
            ? undefined
            : { role: status.role, term: status.term, commitIndex: status.commitIndex, leader: status.leader },
      });
    };
    this.#pollers.set(name, this.poll(name, onSample));
  }

  protected poll(name: string, onSample: (sample?: StatusSample) => void): Poller {
    return new StatusPoller(this.clientUrl(name), POLL_MS, onSample, this.embedded?.secret);
  }
}

function dialerOf(
  { localPort, remoteAddress, remotePort }: Socket,
  nodes: ReadonlyMap<string, NodeProcess>,
  namespaces: Namespaces | undefined,
): string | undefined {
  if (namespaces !== undefined) return namespaces.nameOf(remoteAddress ?? '');
  if (!canIdentifyDialers() || localPort === undefined || remotePort === undefined) return undefined;
  return dialerAmong(
    { local: localPort, remote: remotePort },
    new Map([...nodes].map(([name, { pid }]) => [name, pid])),
  );
}

/** The names of `nodes` initial members, then the name of the spare node. */
export function nodeNames(nodes: number): readonly string[] {
  return Array.from({ length: nodes + 1 }, (_, index) => `n${index + 1}`);
}

/**
 * Finds ports on which nobody listens. They are below the range that systems use for outgoing connections, because a
 * node that was killed must find its port free when it starts again. Each port is also free at all `offsets`.
 */
export async function freePorts(count: number, random: Random, offsets: readonly number[] = [0]): Promise<number[]> {
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries++) {
    if (tries > 1000) throw new Error('no free ports between 12000 and 31999');
    const port = random.between(12_000, 31_999);
    const needed = offsets.map((offset) => port + offset);
    if (await claimPorts(needed)) ports.push(port);
  }
  return ports;
}
