import { allowedBeside } from '@lockd/client/portable';
import type { ClientMessage, NodeStatus } from '@lockd/client/protocol';
import { type DashboardStatus, isServing } from '../../dashboard/dashboard-status.ts';
import { type Clock, within } from '../../support/clock.ts';
import { detailsOf, type NodeAnswer, NodeConnection } from '../../support/node-connection.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import type { Access } from './access.ts';
import { describeClusters } from './admin-client.ts';
import { clusterStatusBy, clustersIn, normalUrl } from './cluster-status.ts';

/** Shorter than the timeout of the dashboard page, so that the page receives the actual error. */
const READ_TIMEOUT_MS = 4000;
const RESOLVE_TIMEOUT_MS = 1500;

/**
 * The cluster to read, and the credentials. Both functions are called repeatedly, because DNS records, auth token files
 * and data directories can change.
 */
export interface ReaderTarget {
  readonly endpoints: () => Promise<readonly string[]>;
  readonly access: () => Access;
}

/**
 * Reads from a cluster on behalf of `lockd dashboard`. It keeps one connection to each node, and prefers the leader.
 */
export class ClusterReader {
  readonly #target: ReaderTarget;
  readonly #clock: Clock;
  readonly #connections = new Map<string, NodeConnection>();
  /** The connection that serves reads. */
  #preferred: NodeConnection | undefined;
  /** Client URLs of the last known members. They keep the cluster reachable if the configured endpoints fail. */
  #memberUrls: readonly string[] = [];
  /**
   * Cluster ID of the endpoints. Members must report it too, because an advertised address such as 127.0.0.1 may lead
   * to another cluster on this machine.
   */
  #clusterId: string | undefined;
  #resolving: Promise<readonly string[]> | undefined;
  #polling: Promise<DashboardStatus> | undefined;
  #isClosed = false;

  constructor(target: ReaderTarget, clock: Clock) {
    this.#target = target;
    this.#clock = clock;
  }

  /** Queries all nodes. Concurrent callers share the result. Rejects with a {@link CommandFailure} if none responds. */
  status(): Promise<DashboardStatus> {
    this.#polling ??= this.#poll().finally(() => {
      this.#polling = undefined;
    });
    return this.#polling;
  }

  /** Sends a read-only request. If the connection fails, polls the nodes again, and retries once on the best node. */
  async read(build: (id: number) => ClientMessage): Promise<object | null> {
    for (let isLast = false; ; isLast = true) {
      if (this.#preferred?.isClosed !== false) await this.status();
      try {
        return await (this.#preferred as NodeConnection).query(build, READ_TIMEOUT_MS);
      } catch (error) {
        if (isLast || detailsOf(error).isForRequest === true) throw error;
      }
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.close();
  }

  async #poll(): Promise<DashboardStatus> {
    const endpoints = await this.#endpoints();
    const answers = new Map<string, NodeAnswer>();
    let access: Access | undefined;
    const ask = async (url: string, timeoutMs: number): Promise<NodeAnswer> => {
      if (this.#isClosed) return { isReachable: false, reason: 'the command is stopping' };
      const isEndpoint = endpoints.includes(url);
      let connection = this.#connections.get(url);
      if (connection?.isClosed !== false) {
        access ??= this.#target.access();
        const clusterId = access.clusterId ?? (isEndpoint ? undefined : this.#clusterId);
        connection = new NodeConnection(url, { ...access, clusterId }, this.#clock);
        this.#connections.set(url, connection);
      }
      const answer = await connection.status(timeoutMs);
      if (answer.isReachable && isEndpoint) this.#clusterId = answer.status.clusterId ?? this.#clusterId;
      answers.set(url, answer);
      return answer;
    };
    const cluster = await clusterStatusBy(ask, [...endpoints, ...this.#memberUrls], this.#clock);
    for (const [url, connection] of this.#connections) {
      if (answers.has(url)) continue;
      connection.close();
      this.#connections.delete(url);
    }

    this.#preferred = undefined;
    const clusters = clustersIn(cluster);
    if (clusters.size > 1) {
      this.#memberUrls = [];
      throw new CommandFailure(describeClusters(clusters), EXIT.unavailable);
    }
    const [best, ...rest] = [...answers]
      .flatMap(([url, answer]) => (answer.isReachable ? { url, status: answer.status } : []))
      .sort((one, other) => byUsefulness(one.status, other.status));
    if (best === undefined) {
      const reasons = cluster.nodes.map(({ name, reason }) => `${name}: ${reason}`);
      throw new CommandFailure(`no node responds (${reasons.join('; ')})`, EXIT.unavailable);
    }
    this.#preferred = this.#connections.get(best.url);
    const memberUrls = best.status.members.flatMap(({ client }) => client ?? []).map(normalUrl);
    if (endpoints.length > 0) this.#memberUrls = memberUrls.filter(allowedBeside(endpoints));
    // Remove duplicates, because one node may respond at two addresses.
    const others = new Map(rest.map(({ status }) => [`${status.name} ${status.pid}`, status]));
    others.delete(`${best.status.name} ${best.status.pid}`);
    return {
      ...best.status,
      others: [...others.values()].map(
        ({ name, role, reason, version, warnings, conditions, syncMs, eventLoopDelayMs }) => ({
          name,
          role,
          reason,
          version,
          warnings,
          conditions,
          syncMs,
          eventLoopDelayMs,
        }),
      ),
    };
  }

  /** Resolves the endpoints. If DNS fails or hangs and members are already known, resolves to an empty list. */
  async #endpoints(): Promise<readonly string[]> {
    // Share one lookup, so that hung lookups do not pile up.
    this.#resolving ??= this.#target
      .endpoints()
      .then((urls) => urls.map(normalUrl))
      .finally(() => {
        this.#resolving = undefined;
      });
    if (this.#memberUrls.length === 0) return this.#resolving;
    return (await within(this.#clock, RESOLVE_TIMEOUT_MS, this.#resolving).catch(() => undefined)) ?? [];
  }
}

/** Sorts the leader first, and nodes that do not serve last. Ties are broken by name, to keep the choice stable. */
function byUsefulness(one: NodeStatus, other: NodeStatus): number {
  const compare = (rank: (status: NodeStatus) => number | boolean): number => Number(rank(other)) - Number(rank(one));
  return (
    compare(isServing) ||
    compare(({ leader }) => leader !== null) ||
    compare(({ term }) => term) ||
    compare(({ role }) => role === 'leader') ||
    one.name.localeCompare(other.name, 'en')
  );
}
