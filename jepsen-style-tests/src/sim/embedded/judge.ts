import { type Configuration, decodeConfiguration, ENTRY_KIND, type NodeId, votersOf } from '@lockd/raft';
import type { World } from '@lockd/raft/testing';
import type { MemberRecord } from 'lockd/service';
import type { MachineEvents } from '../service/observed-machine.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';

/** Checks what the nodes apply, and what happens to their directories. */
export class Judge {
  readonly #parts: RunParts;
  readonly #world: World;
  /** What the first node had at each index. Clusters begin at different indexes. */
  readonly #terms = new Map<number, number>();
  readonly #hashes = new Map<number, number>();
  /** The newest committed configuration of each cluster. */
  readonly #latest = new Map<string, { readonly index: number; readonly configuration: Configuration }>();
  #hasBootstrapped = false;
  /** Whether an instance has been asked to leave since the cluster was last healthy. */
  isLeaveAllowed = false;

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.#world = parts.world;
  }

  configurationOf(clusterId: string): Configuration | undefined {
    return this.#latest.get(clusterId)?.configuration;
  }

  /** Returns the observer for a node of this cluster. */
  eventsOf(clusterId: string): MachineEvents {
    return {
      applies: (index, term, entry) => {
        this.#expectSame(this.#terms, index, term);
        if (entry[0] === ENTRY_KIND.configuration)
          this.#committed(clusterId, index, decodeConfiguration(entry.subarray(1)) as Configuration);
      },
      compare: (index, hash) => this.#expectSame(this.#hashes, index, hash),
      restored: () => undefined,
    };
  }

  founded({ cluster }: MemberRecord): void {
    if (cluster.replaces === null && this.#hasBootstrapped) this.fail('two clusters', `${cluster.id} is the second`);
    this.#hasBootstrapped = true;
  }

  discarded({ name, cluster }: MemberRecord): void {
    const configuration = this.configurationOf(cluster.id);
    if (configuration !== undefined && votersOf(configuration).includes(name as NodeId))
      this.fail('a voter lost its log', `${name} deleted its directory`);
  }

  /** Ends the run, and not the node that shows the violation. */
  fail(promise: string, what: string): void {
    this.#world.fail(new Violation(promise, what));
  }

  #committed(clusterId: string, index: number, configuration: Configuration): void {
    const before = this.#latest.get(clusterId);
    if (before !== undefined && index <= before.index) return;
    this.#latest.set(clusterId, { index, configuration });
    const { voters, outgoing, learners } = configuration;
    const shown = (): string => `${voters.join()} outgoing=${outgoing.join()} learners=${learners.join()}`;
    this.#parts.trace.event(this.#world.nowUs, 'cluster', 'has the voters', shown, voters.length, learners.length);
    if (voters.length !== 1 && voters.length !== 3) this.fail('one or three voters', `the voters are ${voters.join()}`);
    if (voters.length >= (before?.configuration.voters.length ?? 0)) return;
    this.#parts.counters.add('shrunk to one voter');
    if (!this.isLeaveAllowed) this.fail('silence shrank the quorum', `only ${voters.join()} votes, and nobody left`);
  }

  #expectSame(seen: Map<number, number>, index: number, value: number): void {
    if ((seen.get(index) ?? value) !== value) this.fail('replicas are equal', `they differ at entry ${index}`);
    seen.set(index, value);
  }
}
