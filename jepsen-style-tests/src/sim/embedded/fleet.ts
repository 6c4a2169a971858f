import type { NodeId } from '@lockd/raft';
import { Chance, type World } from '@lockd/raft/testing';
import type { Cause } from '../../soak/journal.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import { POD_TTL_MS, type PodSetup } from './context.ts';
import { Dns } from './dns.ts';
import { History } from './history.ts';
import { Judge } from './judge.ts';
import { Network } from './network.ts';
import { Operator } from './operator.ts';
import { Pod, type PodContext } from './pod.ts';
import { SplitMonitor } from './splits.ts';
import { Volume } from './volume.ts';
import { Witness } from './witness.ts';
import { Workloads } from './workloads.ts';

/** The polling interval of `within()`, which grows from `min` to `max` as the wait goes on. */
const STEP_MS = { min: 25, max: 200 };
/**
 * The session TTL of the observer client. It is longer than a graceful shutdown of all instances, so that the
 * observer's lock survives a full restart.
 */
const WITNESS_TTL_MS = 45_000;
const HEAL_MS = 25_000;
/** Outlasts two pauses of a schedule, and its next tick. */
const WORK_MS = 120_000;

/** Values of `failureDomain`. The first three of each list are in different zones. */
export const TOPOLOGIES = {
  machines: ['m1', 'm2', 'm3', 'm4'],
  zones: ['a/m1', 'b/m2', 'c/m3', 'a/m4', 'b/m5'],
} as const;

/** Returns the instance's zone. Without a zone its machine is used, and without any `failureDomain` its host name. */
export function zoneOf({ domain, host }: Pod): string {
  return domain?.split('/')[0] ?? host;
}

/**
 * A test scenario, such as a deploy or a crash, that is applied to a healthy cluster. Afterwards the cluster must
 * recover by itself.
 */
export interface Scenario<Subject extends Fleet = Fleet> {
  /** Number of instances at the start. Undefined if the scenario chooses it. */
  readonly instances?: number;
  /** The relative probability of choosing this scenario. Default: 1. */
  readonly weight?: number;
  /** The longest that acquiring a free lock may take during the scenario. Undefined if an outage is allowed. */
  readonly maxGapMs?: number;
  /** Set if held locks may be lost, because the cluster may be replaced or be down for longer than a session TTL. */
  readonly mayLoseLocks?: true;
  /** What explains the applications' errors, warnings and dropped ticks. Undefined if the faults may cause any. */
  readonly causes?: readonly Cause[];
  readonly run: (fleet: Subject) => Promise<void>;
}

/** The simulated instances of an application that embeds lockd. Scenarios use it to start, stop and wait for them. */
export class Fleet {
  readonly seed: number;
  readonly world: World;
  readonly chance: Chance;
  readonly context: PodContext;
  readonly witness: Witness;
  readonly operator: Operator = new Operator(this);
  /** The running instances, oldest first. */
  pods: Pod[] = [];
  /** New instances are placed in one of these failure domains. If it is empty, they have none. */
  domains: readonly string[];
  reusesAddresses = true;
  /** The option of new instances. */
  minVoters: PodSetup['minVoters'];
  /** False for pods, which shrink their cluster at once. */
  protected readonly keepsStoppedVoter: boolean = true;
  /** The version of new instances. */
  level: PodSetup['level'];
  #freeHosts: string[] = [];
  #started = 0;

  /**
   * `witness` configures the observer client, which holds one lock throughout the run. With `isInHistory`, that lock is
   * checked for conflicts too, so a replacement cluster must grant nothing until the observer's session has expired.
   */
  constructor(seed: number, parts: RunParts, witness = { ttlMs: WITNESS_TTL_MS, isInHistory: false }) {
    const { world, counters } = parts;
    const chance = Chance.of(seed, 'fleet');
    const shape = { minDelayUs: 50, maxDelayUs: chance.pick([300, 3000]), retransmitPerMille: 0, extraDelayUs: 0 };
    const internet = new Network(world, chance.split('internet'), shape, counters);
    const judge = new Judge(parts);
    this.seed = seed;
    this.world = world;
    this.chance = chance;
    this.domains = chance.pick([[], ...Object.values(TOPOLOGIES)]);
    this.context = {
      ...parts,
      internet,
      dns: new Dns(world, chance.split('dns'), counters),
      judge,
      history: new History(judge, counters),
      workloads: new Workloads(seed, { ...parts, judge }, POD_TTL_MS),
      table: { copyMs: 0 },
      lives: { areStated: false, count: 0 },
      onFirstAnswer: (pod) => splits.onFirstAnswer(pod),
      onExit: (pod) => {
        this.#checkHandover(pod);
        this.#freeHosts.push(pod.host);
        internet.blockedPeerPorts.delete(pod.host);
        this.#publish(this.pods.filter((other) => other !== pod));
      },
    };
    const splits = new SplitMonitor(this.context, () => this.pods);
    const history = witness.isInHistory ? this.context.history : undefined;
    const instances = (): string[] => this.pods.map(({ url }) => url);
    this.witness = new Witness('witness', {
      seed,
      world,
      counters,
      internet,
      ttlMs: witness.ttlMs,
      instances,
      history,
    });
  }

  /** The id of the most recently created cluster, or an empty string if there is none. */
  get clusterId(): string {
    return this.context.judge.newest?.record.id ?? '';
  }

  /** The running instances that vote. */
  get voters(): Pod[] {
    const voters = this.context.judge.newest?.configuration.voters ?? [];
    // Exclude instances that run on a copy of a voter's disk and whose node has stopped. They still carry that voter's
    // member name, and would otherwise be counted as voters.
    const members = this.pods.filter(
      ({ volume, controller }) => volume.copy === undefined || controller?.service !== undefined,
    );
    return members.filter(({ volume }) => voters.includes(volume.record?.name as NodeId));
  }

  /** Starts an instance. Unless `host` is given and free, it often reuses the address of a stopped instance. */
  start(setup: { readonly [Key in keyof PodSetup]?: PodSetup[Key] | undefined } = {}): Pod {
    const chance = this.chance.split(`pod ${++this.#started}`);
    const isKept = this.#freeHosts.includes(setup.host ?? '');
    const [reused] = isKept || !this.reusesAddresses ? [] : this.chance.sample(this.#freeHosts, this.chance.below(2));
    if (reused !== undefined) this.context.counters.add('address reused');
    const host = (isKept ? setup.host : reused) ?? `h${this.#started}`;
    this.#freeHosts = this.#freeHosts.filter((free) => free !== host);
    const volume = setup.volume ?? new Volume(this.context, chance.split('volume'));
    const domain = setup.domain ?? (this.domains.length === 0 ? undefined : chance.pick(this.domains));
    return this.launch({ level: this.level, ...setup, host, volume, domain, minVoters: this.minVoters }, chance);
  }

  launch(setup: PodSetup, chance: Chance): Pod {
    const pod = new Pod(setup, this.context, chance);
    this.#publish([...this.pods, pod]);
    return pod;
  }

  /** Starts or terminates instances until there are `count`, and waits until the cluster is healthy. */
  async scaleTo(count: number): Promise<void> {
    if (this.pods.length === count) return;
    while (this.pods.length < count) this.start();
    await this.terminate(this.chance.sample(this.pods, this.pods.length - count));
    await this.heal();
  }

  /** Sends SIGTERM to these instances within 50 ms, and waits until they have exited. */
  async terminate(pods: readonly Pod[]): Promise<void> {
    for (const pod of pods) this.world.in(this.chance.below(50_000), () => pod.terminate());
    // If all instances stop, none can take over the votes, so the shutdown lasts until the handover times out.
    const limitMs = pods.length < this.pods.length ? 8000 : 20_000;
    await this.until('the instances to exit', limitMs, () => pods.every(({ isAlive }) => !isAlive));
  }

  /** Waits until `cluster.settled()` would resolve on this instance, as a readiness probe does. Returns its state. */
  async settled(pod: Pod): Promise<string> {
    await this.until(`${pod.host} to settle`, 45_000, () => pod.state !== 'pending');
    return pod.state;
  }

  /**
   * Waits until the cluster is healthy: all instances are ready in the newest cluster, it has the expected number of
   * voters, these are spread over the failure domains, and locks are granted.
   */
  async heal(limitMs: number = HEAL_MS): Promise<void> {
    const { judge } = this.context;
    const { witness } = this;
    const { grants } = witness;
    await this.until('the cluster to heal', limitMs, () => {
      const { voters = [], outgoing = [] } = judge.newest?.configuration ?? {};
      // Two instances keep the vote of a third that has stopped, because it may be restarting.
      const awaitsRestart =
        this.keepsStoppedVoter && this.minVoters === undefined && this.pods.length === 2 && voters.length === 3;
      const isComplete = awaitsRestart
        ? this.voters.length === 2
        : voters.length === (this.pods.length < 3 ? 1 : 3) && this.voters.length === voters.length;
      if (!isComplete || outgoing.length > 0 || witness.grants === grants) return false;
      const isSpread = [zoneOf, ({ domain, host }: Pod) => domain ?? host].every(
        (placeOf) =>
          new Set(this.voters.map(placeOf)).size >= Math.min(voters.length, new Set(this.pods.map(placeOf)).size),
      );
      return isSpread && this.pods.every((pod) => pod.isReadyIn(this.clusterId));
    });
    judge.mayShrink = this.voters.length === 2;
  }

  /** Waits until each process of these instances has got a lock. */
  expectGrants(pods: readonly Pod[]): Promise<void> {
    const processes = pods.flatMap(({ applications }) => applications);
    const before = processes.map(({ grants }) => grants);
    return this.until(`grants to ${pods.map(({ host }) => host).join(', ')}`, 30_000, () =>
      processes.every(({ grants }, at) => grants > (before[at] ?? 0)),
    );
  }

  /** Waits until every kind of work has been done again, and a probe has then copied the records to the journal. */
  async expectWork(): Promise<void> {
    const { workloads } = this.context;
    const { nowUs } = this.world;
    if (!(await this.within(WORK_MS, () => workloads.lackingSince(nowUs).length === 0)))
      throw new Violation('recovery', `nobody held ${workloads.lackingSince(nowUs).join(' or ')} for ${WORK_MS} ms`);
    const workedNs = 1000 * this.world.nowUs;
    await this.until('a probe', WORK_MS, () => workloads.progress.servedNs > workedNs);
    await this.pass(100);
  }

  pass(ms: number): Promise<void> {
    return this.world.run(this.world.nowUs + 1000 * ms);
  }

  /** Advances simulated time until `isDone` returns true, but by at most `limitMs`. Resolves to whether it did. */
  async within(limitMs: number, isDone: () => boolean): Promise<boolean> {
    for (let passedMs = 0; !isDone();) {
      if (passedMs >= limitMs) return false;
      const stepMs = Math.min(STEP_MS.max, Math.max(STEP_MS.min, Math.floor(passedMs / 8)));
      await this.pass(stepMs);
      passedMs += stepMs;
    }
    return true;
  }

  /** Advances simulated time until `isDone` returns true. Throws a `Violation` after `limitMs`. */
  async until(what: string, limitMs: number, isDone: () => boolean): Promise<void> {
    if (await this.within(limitMs, isDone)) return;
    const states = this.pods.map(
      (pod) => `${pod.host}${this.voters.includes(pod) ? ', a voter,' : ''} is ${pod.state} (${pod.reason ?? '-'})`,
    );
    throw new Violation('no progress', `waited ${limitMs} ms for ${what}: ${states.join('; ')}`);
  }

  #checkHandover(pod: Pod): void {
    const { workloads, judge } = this.context;
    if (!workloads.checks.isOrderly || !this.voters.includes(pod)) return;
    const staying = this.pods.filter((other) => other !== pod && !other.isStopping && other.state === 'ready');
    if (staying.length >= 3)
      judge.fail('close() hands over', `${pod.host} exits as a voter, although ${staying.length} ready instances stay`);
  }

  #publish(pods: Pod[]): void {
    this.pods = pods;
    this.context.dns.publish(pods.map(({ url }) => url));
  }
}
