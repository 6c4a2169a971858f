import {
  type Configuration,
  decodeConfiguration,
  ENTRY_KIND,
  membersOf,
  NO_MEMBERS,
  type NodeId,
  votersOf,
} from '@lockd/raft';
import type { World } from '@lockd/raft/testing';
import type { MemberRecord } from 'lockd/service';
import { fingerprint } from '../raft/list-machine.ts';
import type { MachineEvents } from '../service/observed-machine.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';

/** Replaces the hour between two corruption checks, in nodes that start while a run waits for one. */
export const QUICK_CHECK_MS = 10_000;

type Voters = Pick<Configuration, 'voters' | 'outgoing'>;

/** The checker's record of one cluster, derived from its committed log instead of from what its instances report. */
export interface Cluster {
  readonly record: MemberRecord['cluster'];
  /** For a recovered cluster: the cluster whose log it was recovered from, and the last index of that log. */
  readonly source: { readonly cluster: Cluster; readonly index: number } | undefined;
  /** The highest index that a node has applied. */
  lastIndex: number;
  /** The level of the last format entry. Undefined if the log has none. */
  level?: number | undefined;
  /** The newest committed configuration, and its index. */
  configuration: Voters;
  configurationIndex: number;
  /** When the cluster last had a leader, in simulated microseconds. */
  ledUs: number;
  /**
   * Set once a newer cluster has replaced this one. `confirmedUs` is when an operator declared that this cluster's
   * voters were permanently lost, even if they were in fact still running.
   */
  replaced: { readonly confirmedUs: number | undefined } | undefined;
}

/**
 * Checks the entries that embedded nodes apply, and the changes to their data directories. It allows the two kinds of
 * split brain that `docs/reference/guarantees.md` lists as exceptions: an operator has replaced a cluster that could
 * still serve, or a node started from a copied directory cannot detect the original.
 */
export class Judge {
  readonly #parts: RunParts;
  readonly #world: World;
  /**
   * The term of the entry that was first applied at each log index. One map serves all clusters, because their logs
   * begin at different indexes.
   */
  readonly #terms = new Map<number, number>();
  readonly #hashes = new Map<number, number>();
  /** All clusters that were created in this run, oldest first. */
  readonly clusters: Cluster[] = [];
  /**
   * Whether the number of voters may decrease: since the cluster was last healthy, an instance was asked to leave or a
   * disk was full.
   */
  mayShrink = false;
  /** Whether every instance has `minVoters: 3`. */
  keepsVoters = false;
  /** When an operator last declared that the unreachable voters are permanently lost. */
  confirmedUs: number | undefined;
  /** Set if the disks of all clusters are lost, so that `lockd init` without `--replaces` may create a new cluster. */
  isDataLost = false;
  /**
   * Whether the two sides of a fork have committed different entries with one index and term. Raft takes such logs for
   * equal, so only the corruption check finds the members of the other side.
   */
  hasTwinEntries = false;
  /** Whether `isForked` has ever been true. */
  hasForked = false;
  awaitsCorruptionCheck = false;
  /** The state that `lockd init --from` is restoring. */
  backup: Cluster['source'];
  onFounded: ((record: MemberRecord) => void) | undefined;
  onLevelRaised: ((members: readonly NodeId[]) => void) | undefined;
  #isForked = false;
  /** Fingerprints of the entries that were applied while a member may vote twice, by index and term. */
  #forkEntries: Map<string, number> | undefined;
  readonly #vanished = new Set<Cluster>();

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.#world = parts.world;
  }

  /**
   * Whether a copied disk may have split the cluster into two diverging logs. Safety checks are suspended meanwhile,
   * and the run only checks that the split ends.
   */
  get isForked(): boolean {
    return this.#isForked;
  }

  /** The newest cluster that still exists. All instances must eventually join it. */
  get newest(): Cluster | undefined {
    return this.clusters.findLast((cluster) => !this.#vanished.has(cluster));
  }

  get hasVanishedCluster(): boolean {
    return this.#vanished.size > 0;
  }

  /**
   * Records that all disks and instances of the newest cluster are gone. Nothing then shows that the previous cluster
   * was replaced, so that cluster is allowed to serve again.
   */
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

  /**
   * Whether the two clusters are allowed to have granted the same lock. That is the case if the older cluster still had
   * a leader after an operator had declared it permanently lost.
   */
  mayOverlap(one: Cluster, other: Cluster): boolean {
    const { ledUs, replaced } = this.clusters.indexOf(one) < this.clusters.indexOf(other) ? one : other;
    return one !== other && replaced?.confirmedUs !== undefined && ledUs >= replaced.confirmedUs;
  }

  /** Returns callbacks that check the entries and state hashes of one node of this cluster. */
  eventsOf(clusterId: string): MachineEvents {
    return {
      applies: (index, term, entry) => {
        const cluster = this.clusterOf(clusterId) as Cluster;
        this.#expectSame(this.#terms, index, term);
        if (this.#isForked) this.#appliedInFork(`${index} ${term}`, fingerprint(entry));
        if (index > cluster.lastIndex) this.#committed(cluster, index, entry);
        if (entry[0] === ENTRY_KIND.configuration)
          this.#configured(cluster, index, decodeConfiguration(entry.subarray(1)) as Configuration);
      },
      compare: (index, hash) => this.#expectSame(this.#hashes, index, hash),
      restored: () => undefined,
    };
  }

  founded({ name, cluster: record }: MemberRecord, source: Cluster['source']): void {
    const { confirmedUs, backup } = this;
    this.backup = undefined;
    this.onFounded?.({ name, cluster: record });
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
      source: backup ?? source,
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

  /** `mayVoteTwice`: the copy and its original can elect two other members in one term. */
  forked(mayVoteTwice: boolean): void {
    if (mayVoteTwice) this.#forkEntries ??= new Map();
    if (!this.#isForked) this.#parts.counters.add('copy could not detect its original');
    this.#isForked = true;
    this.hasForked = true;
  }

  /** Resumes the safety checks after a split brain, starting from the state of the one remaining leader. */
  endFork(configuration: Voters, commitIndex: number): void {
    this.#isForked = false;
    this.hasTwinEntries = false;
    this.#forkEntries = undefined;
    this.#terms.clear();
    this.#hashes.clear();
    Object.assign(this.clusterAt(commitIndex), { configuration, configurationIndex: commitIndex });
  }

  /** Fails the run without throwing, because the node under test could catch the exception. */
  fail(promise: string, what: string): void {
    this.#world.fail(new Violation(promise, what));
  }

  #appliedInFork(position: string, entry: number): void {
    this.hasTwinEntries ||= (this.#forkEntries?.get(position) ?? entry) !== entry;
    this.#forkEntries?.set(position, entry);
  }

  #committed(cluster: Cluster, index: number, entry: Uint8Array): void {
    cluster.lastIndex = index;
    cluster.ledUs = this.#world.nowUs;
    if (cluster.replaced !== undefined && cluster.replaced.confirmedUs === undefined)
      this.fail('two clusters', `${cluster.record.id} commits entry ${index} after it was replaced`);
    if (entry[0] !== ENTRY_KIND.format) return;
    cluster.level = entry[1];
    this.onLevelRaised?.(membersOf({ ...NO_MEMBERS, ...cluster.configuration }));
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
    if (this.keepsVoters) this.fail('three voters stay three', `only ${voters.join()} votes`);
    if (!this.mayShrink) this.fail('silence shrank the quorum', `only ${voters.join()} votes, and nobody left`);
  }

  #expectSame(seen: Map<number, number>, index: number, value: number): void {
    if (this.#isForked) return;
    if ((seen.get(index) ?? value) !== value) this.fail('replicas are equal', `they differ at entry ${index}`);
    seen.set(index, value);
  }
}
