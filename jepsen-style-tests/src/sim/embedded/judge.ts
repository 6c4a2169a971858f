import { type Configuration, decodeConfiguration, ENTRY_KIND, type NodeId, votersOf } from '@lockd/raft';
import type { World } from '@lockd/raft/testing';
import type { MemberRecord } from 'lockd/service';
import type { MachineEvents } from '../service/observed-machine.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';

type Voters = Pick<Configuration, 'voters' | 'outgoing'>;

/** The true state of one cluster, whatever its instances report. */
export interface Cluster {
  readonly record: MemberRecord['cluster'];
  /** The log that it was recovered from, and the end of that log. */
  readonly source: { readonly cluster: Cluster; readonly index: number } | undefined;
  /** The highest index that a node has applied. */
  lastIndex: number;
  /** The newest committed configuration, and its index. */
  configuration: Voters;
  configurationIndex: number;
  /** When it last had a leader. */
  ledUs: number;
  /**
   * Set once a later cluster exists. `confirmedUs` is when an operator declared this one's voters lost, rightly or not.
   */
  replaced: { readonly confirmedUs: number | undefined } | undefined;
}

/**
 * Checks what the nodes apply, and what happens to their directories. It allows two of the exceptions in
 * `docs/guarantees.md`: a cluster that a person has replaced while it could still serve, and a copy of a directory that
 * cannot detect its original.
 */
export class Judge {
  readonly #parts: RunParts;
  readonly #world: World;
  /** The term that the first node applied at each index. Clusters begin at different indexes. */
  readonly #terms = new Map<number, number>();
  readonly #hashes = new Map<number, number>();
  /** Oldest first. */
  readonly clusters: Cluster[] = [];
  /** Whether an instance has been asked to leave, or a disk was full, since the cluster was last healthy. */
  mayShrink = false;
  /** When a person last declared that unreachable voters are gone for good. */
  confirmedUs: number | undefined;
  /** Set if no disk is left of any cluster, so that a plain `lockd init` is right. */
  isDataLost = false;
  #isForked = false;
  readonly #vanished = new Set<Cluster>();

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.#world = parts.world;
  }

  /** Whether one cluster may have two logs. Only the end of the split is checked then. */
  get isForked(): boolean {
    return this.#isForked;
  }

  /** The cluster in which all instances must end up. */
  get newest(): Cluster | undefined {
    return this.clusters.findLast((cluster) => !this.#vanished.has(cluster));
  }

  get hasVanishedCluster(): boolean {
    return this.#vanished.size > 0;
  }

  /** Records that no disk and no instance knows the newest cluster. The one that it replaced may then serve again. */
  newestVanished(): void {
    this.#parts.counters.add('successor vanished');
    this.#vanished.add(this.newest as Cluster);
  }

  clusterOf(id: string): Cluster | undefined {
    return this.clusters.find(({ record }) => record.id === id);
  }

  /** Returns the cluster that has this log index, or issued this fencing token. */
  clusterAt(index: number): Cluster {
    return this.clusters.findLast(({ record }) => record.firstIndex <= index) as Cluster;
  }

  /** Whether the grants of two clusters may conflict, because the older one served after it was declared lost. */
  mayOverlap(one: Cluster, other: Cluster): boolean {
    const { ledUs, replaced } = this.clusters.indexOf(one) < this.clusters.indexOf(other) ? one : other;
    return one !== other && replaced?.confirmedUs !== undefined && ledUs >= replaced.confirmedUs;
  }

  /** Returns the observer for a node of this cluster. */
  eventsOf(clusterId: string): MachineEvents {
    return {
      applies: (index, term, entry) => {
        const cluster = this.clusterOf(clusterId) as Cluster;
        this.#expectSame(this.#terms, index, term);
        if (index > cluster.lastIndex) this.#committed(cluster, index);
        if (entry[0] === ENTRY_KIND.configuration)
          this.#configured(cluster, index, decodeConfiguration(entry.subarray(1)) as Configuration);
      },
      compare: (index, hash) => this.#expectSame(this.#hashes, index, hash),
      restored: () => undefined,
    };
  }

  founded({ name, cluster: record }: MemberRecord, source: Cluster['source']): void {
    const { confirmedUs } = this;
    const newest = this.clusters.at(-1);
    if (newest !== undefined) {
      if (record.replaces === null && !this.isDataLost) this.fail('two clusters', `${record.id} is the second`);
      if (record.firstIndex <= newest.lastIndex)
        this.fail('a token went back', `${record.id} begins at ${record.firstIndex}, after ${newest.lastIndex}`);
      this.isDataLost = false;
      newest.replaced = { confirmedUs };
      this.#parts.counters.add('cluster replaced');
    }
    this.clusters.push({
      record,
      source,
      lastIndex: record.firstIndex,
      configuration: { voters: [name as NodeId], outgoing: [] },
      configurationIndex: 0,
      ledUs: this.#world.nowUs,
      replaced: undefined,
    });
  }

  discarded({ name, cluster }: MemberRecord): void {
    const { configuration, replaced } = this.clusterOf(cluster.id) as Cluster;
    const isVoter = votersOf(configuration as Configuration).includes(name as NodeId);
    if (isVoter && replaced === undefined && !this.#isForked)
      this.fail('a voter lost its log', `${name} deleted its directory`);
  }

  forked(): void {
    if (!this.#isForked) this.#parts.counters.add('copy could not detect its original');
    this.#isForked = true;
  }

  /** Resumes all checks, with the log of the one leader that is left. */
  endFork(configuration: Voters, commitIndex: number): void {
    this.#isForked = false;
    this.#terms.clear();
    this.#hashes.clear();
    Object.assign(this.clusterAt(commitIndex), { configuration, configurationIndex: commitIndex });
  }

  /** Fails the run without throwing inside the node that showed the violation. */
  fail(promise: string, what: string): void {
    this.#world.fail(new Violation(promise, what));
  }

  #committed(cluster: Cluster, index: number): void {
    cluster.lastIndex = index;
    cluster.ledUs = this.#world.nowUs;
    if (cluster.replaced !== undefined && cluster.replaced.confirmedUs === undefined)
      this.fail('two clusters', `${cluster.record.id} commits entry ${index} after it was replaced`);
  }

  #configured(cluster: Cluster, index: number, configuration: Configuration): void {
    if (index <= cluster.configurationIndex || this.#isForked) return;
    const before = cluster.configuration;
    cluster.configuration = configuration;
    cluster.configurationIndex = index;
    const { voters, outgoing, learners } = configuration;
    const shown = (): string => `${voters.join()} outgoing=${outgoing.join()} learners=${learners.join()}`;
    this.#parts.trace.event(this.#world.nowUs, 'cluster', 'has the voters', shown, voters.length, learners.length);
    if (voters.length !== 1 && voters.length !== 3) this.fail('one or three voters', `the voters are ${voters.join()}`);
    if (voters.length >= before.voters.length) return;
    this.#parts.counters.add('shrunk to one voter');
    if (!this.mayShrink) this.fail('silence shrank the quorum', `only ${voters.join()} votes, and nobody left`);
  }

  #expectSame(seen: Map<number, number>, index: number, value: number): void {
    if (this.#isForked) return;
    if ((seen.get(index) ?? value) !== value) this.fail('replicas are equal', `they differ at entry ${index}`);
    seen.set(index, value);
  }
}
