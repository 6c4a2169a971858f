import { type Succession, withoutSecrets } from '../protocol/index.ts';

/**
 * Which cluster the client belongs to. The first id that a node tells is the right one, until a successor of that cluster
 * answers.
 */
export class ClusterIdentity {
  /** The id that was asked for. Undefined if any will do. */
  readonly #wanted: string | undefined;
  #id: string | null = null;
  /** Id that the cluster has in common with those that succeed it. */
  #family: string | undefined;
  #highestIndex = 0;
  /** Set once the cluster `id` has shown that it lost entries: the highest index that this client had seen. */
  #lostIndex: number | undefined;
  /** Endpoints that belong to another cluster than the one asked for, and to which. */
  readonly #foreignEndpoints = new Map<string, string>();

  constructor(wanted: string | undefined) {
    this.#wanted = wanted;
  }

  /** Id of the cluster, as nodes have said it. */
  get id(): string | null {
    return this.#id;
  }

  /** The highest index of a log entry that the cluster has told this client. */
  get highestIndex(): number {
    return this.#highestIndex;
  }

  saw(index: number): void {
    if (index > this.#highestIndex) this.#highestIndex = index;
  }

  /**
   * Why this client refuses its own cluster, or undefined if it does not. The refusal is final for the cluster's id,
   * because an older copy soon has as many entries as the lost log. A successor ends it.
   */
  get rollback(): string | undefined {
    if (this.#lostIndex === undefined) return undefined;
    return `this cluster runs with an older copy of its data, or was founded anew: it lacks entry ${this.#lostIndex}, which this client has seen, and would issue tokens again. Operators begin a new cluster with lockd recover --successor`;
  }

  /** The cluster has committed an entry below an index that it had told this client before. */
  noteRollback(): void {
    this.#lostIndex ??= this.#highestIndex;
  }

  /**
   * Takes the id that a node has told. If the node belongs to another cluster, returns the id that was expected.
   * `hasSession`: locks may be held in the cluster that was expected.
   */
  expectedInsteadOf(clusterId: string, succession: Succession | undefined, hasSession: boolean): string | undefined {
    const expected = this.#id ?? this.#wanted ?? clusterId;
    if (expected !== clusterId && !this.#mayFollow(expected, succession, hasSession)) return expected;
    if (clusterId !== this.#id || succession !== undefined) this.#family = succession?.family ?? clusterId;
    if (clusterId !== this.#id) this.#lostIndex = undefined;
    this.#id = clusterId;
    return undefined;
  }

  /**
   * Whether the cluster goes on for the expected one. A session keeps the client where it is, because the old cluster may
   * be alive. A cluster that begins below what the client has seen would issue tokens again.
   */
  #mayFollow(expected: string, succession: Succession | undefined, hasSession: boolean): boolean {
    if (succession === undefined || hasSession) return false;
    return succession.family === (this.#family ?? expected) && succession.firstIndex > this.#highestIndex;
  }

  /** Says what an operator has to do if a successor of this cluster begins below what the client has seen. Otherwise empty. */
  remedyFor(succession: Succession | undefined): string {
    const isBelow =
      succession !== undefined &&
      succession.family === (this.#family ?? this.#id) &&
      succession.firstIndex <= this.#highestIndex;
    return isBelow ? `. It would issue tokens again: recover it with --above ${this.#highestIndex}` : '';
  }

  /** Notes that an endpoint belongs to another cluster. Returns whether this is news. */
  noteForeignEndpoint(endpoint: string, clusterId: string): boolean {
    const isNew = !this.#foreignEndpoints.has(endpoint);
    this.#foreignEndpoints.set(endpoint, clusterId);
    return isNew;
  }

  /** Says where the endpoints belong, for people, if all of them belong to other clusters. */
  describeIfAllForeign(endpoints: readonly string[]): string | undefined {
    if (endpoints.some((endpoint) => !this.#foreignEndpoints.has(endpoint))) return undefined;
    return [...this.#foreignEndpoints]
      .map(([endpoint, cluster]) => `${withoutSecrets(endpoint)} belongs to ${cluster}`)
      .join(', ');
  }
}
