import type { Succession, Welcome } from '../protocol/index.ts';
import { withoutSecrets } from '../settings/endpoints.ts';

/**
 * Tracks which cluster the client belongs to. The first cluster ID that a node reports applies until the client
 * switches to a successor: a cluster that was recovered to replace that one.
 */
export class ClusterIdentity {
  /** The configured cluster ID, if any. */
  readonly #wanted: string | undefined;
  #id: string | null = null;
  /**
   * The IDs by which a replacement may identify itself as a successor: the families of the clusters that this client
   * has used, and those that their nodes have announced. A restored backup can be of an earlier family.
   */
  readonly #families = new Set<string>();
  #highestIndex = 0;
  /**
   * Set once the client detects that the cluster's log was rolled back: the highest log index that the client had seen.
   */
  #lostIndex: number | undefined;
  /** The cluster IDs of endpoints that belong to other clusters. */
  readonly #foreignEndpoints = new Map<string, string>();
  readonly #isEmbedded: boolean;

  constructor(wanted: string | undefined, isEmbedded = false) {
    this.#isEmbedded = isEmbedded;
    this.#wanted = wanted;
  }

  /** The cluster ID that nodes have reported. */
  get id(): string | null {
    return this.#id;
  }

  /** The highest log index that this client has seen. */
  get highestIndex(): number {
    return this.#highestIndex;
  }

  saw(index: number): void {
    if (index > this.#highestIndex) this.#highestIndex = index;
  }

  noteNextFamily({ clusterId, nextFamily }: Welcome): void {
    if (clusterId === this.#id && nextFamily !== undefined) this.#families.add(nextFamily);
  }

  /**
   * The error message if the cluster's log was rolled back, or undefined. The client then rejects that cluster ID for
   * good, because a rolled-back log soon grows past the lost index. It accepts only a successor cluster.
   */
  get rollback(): string | undefined {
    if (this.#lostIndex === undefined) return undefined;
    const remedy = this.#isEmbedded
      ? 'A data directory was restored or copied. Check the resources that the locks protect, and restart this process'
      : 'An operator must start a new cluster with lockd recover --successor. If the cluster has only one member, or an embedded cluster has set a copied disk aside, restart this process instead';
    return `this cluster runs with an older copy of its data, or was bootstrapped again: it lacks log entry ${this.#lostIndex}, which this client has seen, so it would reissue fencing tokens. ${remedy}`;
  }

  /**
   * Records that the cluster's log was rolled back: it has skipped an index that this client has seen, or committed a
   * new entry below one.
   */
  noteRollback(): void {
    this.#lostIndex ??= this.#highestIndex;
  }

  /**
   * Records a node's cluster ID. Returns the expected ID if the node belongs to another cluster. `hasSession` means
   * that the client may hold locks in the expected cluster.
   */
  expectedInsteadOf(clusterId: string, succession: Succession | undefined, hasSession: boolean): string | undefined {
    const expected = this.#id ?? this.#wanted ?? clusterId;
    if (expected !== clusterId && !this.#mayFollow(expected, succession, hasSession)) return expected;
    if (clusterId !== this.#id || succession !== undefined) this.#families.add(succession?.family ?? clusterId);
    if (clusterId !== this.#id) this.#lostIndex = undefined;
    this.#id = clusterId;
    return undefined;
  }

  /**
   * Whether the client may switch to a cluster that replaces the expected one. It may not while it has a session,
   * because the old cluster may be alive. Nor may it if the new log starts below an index already seen, because the new
   * cluster would reissue fencing tokens.
   */
  #mayFollow(expected: string, succession: Succession | undefined, hasSession: boolean): boolean {
    if (succession === undefined || hasSession) return false;
    // A replacement cluster normally names the original cluster (`family`) as its ancestor. Also accept the ID of the
    // cluster that it directly replaces, which a recovery uses if no node knew the original ID.
    const isOfFamily = this.#families.has(succession.family) || succession.family === expected;
    return isOfFamily && succession.firstIndex > this.#highestIndex;
  }

  /**
   * Returns advice for operators if a recovered cluster's log starts below an index that this client has seen, and
   * otherwise an empty string.
   */
  remedyFor(succession: Succession | undefined): string {
    const isBelow =
      succession !== undefined && this.#families.has(succession.family) && succession.firstIndex <= this.#highestIndex;
    return isBelow ? `. That cluster would reissue fencing tokens: recover it with --above ${this.#highestIndex}` : '';
  }

  /** Records that an endpoint belongs to another cluster. Returns true the first time for each endpoint. */
  noteForeignEndpoint(endpoint: string, clusterId: string): boolean {
    const isNew = !this.#foreignEndpoints.has(endpoint);
    this.#foreignEndpoints.set(endpoint, clusterId);
    return isNew;
  }

  /** If all endpoints belong to other clusters, returns a description of them for an error message. */
  describeIfAllForeign(endpoints: readonly string[]): string | undefined {
    if (endpoints.some((endpoint) => !this.#foreignEndpoints.has(endpoint))) return undefined;
    return [...this.#foreignEndpoints]
      .map(([endpoint, cluster]) => `${withoutSecrets(endpoint)} belongs to ${cluster}`)
      .join(', ');
  }
}
