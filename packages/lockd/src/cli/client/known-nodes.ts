import { allowedBeside } from '@lockd/client/portable';
import type { Access, NodeConnection } from '../../support/node-connection.ts';

/**
 * The nodes that a command tries in order: first its endpoints, then the members that those have listed. An endpoint may
 * be unable to answer, such as an embedded instance that runs no node. An iteration includes members that are added
 * while it runs.
 */
export class KnownNodes implements Iterable<[url: string, access: Access]> {
  readonly #endpoints: readonly string[];
  readonly #access: Access;
  #nodes: Map<string, Access>;

  constructor(endpoints: readonly string[], access: Access) {
    this.#endpoints = endpoints;
    this.#access = access;
    this.#nodes = new Map(endpoints.map((url) => [url, access]));
  }

  [Symbol.iterator](): Iterator<[string, Access]> {
    return this.#nodes.entries();
  }

  /**
   * Adds the members that a node has listed. They must report that node's cluster ID, because an address such as
   * 127.0.0.1 may lead to another cluster on this machine.
   */
  addMembers(connection: NodeConnection): void {
    const access = { ...this.#access, clusterId: this.#access.clusterId ?? connection.clusterId };
    for (const url of connection.memberUrls.filter(allowedBeside(this.#endpoints)))
      if (!this.#nodes.has(url)) this.#nodes.set(url, access);
  }

  /** Makes the next iteration begin with this node. Forgets all other members, which may have left the cluster. */
  startWith(url: string): void {
    const urls = [url, ...this.#endpoints];
    this.#nodes = new Map(urls.map((each) => [each, this.#nodes.get(each) ?? this.#access]));
  }
}
