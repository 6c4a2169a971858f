import { type NodeId, nodeId } from '@lockd/raft';
import { Chance, type World } from '@lockd/raft/testing';
import { clientUrlOf, Internet, type NewCluster, type RecoverySource } from 'lockd/service';
import type { WorkloadName } from '../../../workload/messages.ts';
import { SECOND_US } from '../../raft/member-faults.ts';
import type { InjectedFault, Limits, Print, SimulationRequest, SimulationResult } from '../../simulation.ts';
import type { Counters } from '../../world/counters.ts';
import { FaultInjector } from '../../world/fault-injector.ts';
import { FencedAccount } from '../../world/fenced-account.ts';
import { activeNoise, limited } from '../../world/noise.ts';
import { type Run, type RunParts, runOnce } from '../../world/run.ts';
import type { Trace } from '../../world/trace.ts';
import { Violation } from '../../world/violation.ts';
import { Beliefs } from '../beliefs.ts';
import { LogTrace } from '../log-trace.ts';
import { KeyedClaims } from '../mixed/keyed-claims.ts';
import { LatchBook } from '../mixed/latch-book.ts';
import { CLUSTER_RESTORED } from '../named-runs.ts';
import { drawServiceProfile, SERVICE_NOISE, type ServiceProfile } from '../profile.ts';
import { SimClient } from '../sim-client.ts';
import { Truth } from '../truth.ts';
import { CommitBook } from './commit-book.ts';
import { RESTORE_FAULTS, RestoreFaults } from './faults.ts';
import { JobBook } from './job-book.ts';
import { JobClient } from './job-client.ts';
import { Machine, wallClockOf } from './machine.ts';
import { byLastEntry, Operator, truthOf } from './operator.ts';
import { TokenJudge } from './token-judge.ts';

/** Every client must get a lock again within this time after the last fault. */
const SERVED_WITHIN_US = 60 * SECOND_US;
/** A time far beyond the end of any run, used when no time limit for faults is given. */
const NEVER_US = 3_600 * SECOND_US;
/** Long enough for the other nodes to elect a leader, and to commit a few entries. */
const ISOLATION_US = 3 * SECOND_US;
/**
 * The workloads to run. They leave no long-lived state, which would be lost if it were newer than the backup. Every
 * client runs the first workload and a few of the others.
 */
const LANES: readonly WorkloadName[] = [
  'exclusive',
  'fifo',
  'cancel',
  'lease',
  'shared',
  'multi',
  'reentrant',
  'maxhold',
];

/**
 * Runs a cluster that is destroyed with all its machines and recovered from a backup or a machine's disk, up to three
 * times. Clients are not restarted: they must switch by themselves. In every third seed, several disks survive.
 */
export function simulateRestores(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  // Two survivors of three would be a quorum, and repair each other's logs.
  const { seed, limits = {}, nodes = hasSeveralSurvivors(seed) ? 5 : 3 } = request;
  const drawn = drawServiceProfile(seed, [], nodes);
  const usual = { ...drawn, spares: 0, isMixed: false, isUpgrade: false, smallBounds: [] };
  const profile = limited(usual, SERVICE_NOISE, request);
  const noise = activeNoise(profile, SERVICE_NOISE);
  return runOnce(request, print, { ...profile, noise }, (parts) => new Restores(seed, parts, profile, limits));
}

function hasSeveralSurvivors(seed: number): boolean {
  return seed % 3 === 2;
}

/** The data that survives a destroyed cluster: a backup, or the disk of one node. */
interface RecoveredState {
  readonly source: RecoverySource;
  /** The log index up to which `source` is guaranteed to have all entries. */
  readonly knownIndex: number;
}

class Restores implements Run {
  readonly #world: World;
  readonly #trace: Trace;
  readonly #counters: Counters;
  readonly #chance: Chance;
  readonly #internet: Internet;
  readonly #beliefs: Beliefs;
  /** The checkers of all clusters. The last one belongs to the cluster that runs now. */
  readonly #truths: Truth[] = [];
  readonly #machines: readonly Machine[];
  readonly #clients: readonly SimClient[];
  readonly #newJobClient: (host: string) => JobClient;
  readonly #jobClients: JobClient[];
  readonly #jobs = new JobBook();
  readonly #tokens: TokenJudge;
  readonly #operator: Operator;
  readonly #injector: FaultInjector;
  readonly #faults: RestoreFaults;
  readonly #hasSeveralSurvivors: boolean;
  /** What the cluster that runs now has committed. */
  #commits = new CommitBook();

  constructor(seed: number, { world, trace, counters }: RunParts, profile: ServiceProfile, limits: Limits) {
    this.#world = world;
    this.#trace = trace;
    this.#counters = counters;
    this.#chance = Chance.of(seed, 'restores');
    this.#hasSeveralSurvivors = hasSeveralSurvivors(seed);
    this.#tokens = new TokenJudge(world);
    const internet = new Internet(world, this.#chance.split('internet'), profile.streams, counters);
    this.#internet = internet;
    this.#beliefs = new Beliefs(
      world,
      profile,
      () => this.#clients,
      () => ({ index: this.#truth.index, request: (session, handle) => this.#request(session, handle) }),
    );
    this.#truths.push(this.#newTruth());
    const members = Array.from({ length: profile.nodes }, (_, position): NodeId => nodeId(`n${position + 1}`));
    const wallMs = wallClockOf(world);
    const checks = { truth: () => this.#truth, commits: () => this.#commits };
    const machines = { world, trace, internet, profile, members, wallMs, ...checks };
    this.#machines = members.map((id) => new Machine(id, machines, this.#chance.split('machines')));
    const endpoints = members.map(clientUrlOf);
    const latches = new LatchBook();
    const keyedClaims = new KeyedClaims();
    const account = new FencedAccount('account');
    const lanes = this.#chance.split('lanes');
    this.#clients = Array.from({ length: profile.clients }, (_, position) => {
      const host = `c${position + 1}`;
      return new SimClient(host, [LANES[0] as WorkloadName, ...lanes.sample(LANES.slice(1), profile.lanesPerClient)], {
        seed,
        world,
        trace,
        counters,
        internet,
        profile,
        endpoints,
        latches,
        keyedClaims,
        account,
        collector: {
          take: (client, report) => this.#judged(() => this.#tokens.take(client, report)),
          died: () => undefined,
        },
        onReceived: (client) => this.#beliefs.received(client),
      });
    });
    const jobs = { jobs: this.#jobs, tokens: this.#tokens, index: () => this.#truth.index };
    this.#newJobClient = (host) =>
      new JobClient(host, { seed, world, counters, internet, ttlMs: profile.ttlMs, endpoints, ...jobs });
    this.#jobClients = ['j1', 'j2'].map(this.#newJobClient);
    this.#operator = new Operator(world, trace, this.#chance.split('operator'), this.#machines, {
      wallMs,
      highestToken: () => this.#tokens.highest,
    });
    this.#injector = new FaultInjector(
      { world, trace, counters },
      {
        enabled: RESTORE_FAULTS,
        everyUs: profile.faultEveryUs,
        untilUs: limits.untilMs === undefined ? NEVER_US : 1000 * limits.untilMs,
        chance: this.#chance.split('faults'),
        ambushChance: this.#chance.split('ambushes'),
        limits,
      },
    );
    this.#faults = new RestoreFaults(internet, this.#injector, this.#machines, this.#clients, profile.ttlMs);
  }

  get injectedFaults(): readonly InjectedFault[] {
    return this.#injector.cameAbout;
  }

  /** The fault phase: faults are injected, and clusters are destroyed and restored. */
  async chaos(): Promise<void> {
    for (const machine of this.#machines) this.#world.in(this.#chance.below(200_000), () => machine.start());
    for (const client of [...this.#clients, ...this.#jobClients])
      this.#world.in(this.#chance.below(SECOND_US), () => client.start());
    await this.#pass(3, 6);
    this.#injector.start((drawn) => this.#faults.inject(drawn));
    this.#tend();
    for (let restores = this.#chance.between(1, 3); restores > 0; restores -= 1) {
      // Sometimes skip the backup, so that two successive clusters are restored from the same one.
      if (!this.#operator.hasBackup || this.#chance.oneIn(2)) await this.#backUp();
      await this.#pass(0, 6);
      await this.#restore(await (this.#hasSeveralSurvivors ? this.#loseQuorum() : this.#destroy()));
      await this.#pass(4, 12);
    }
  }

  /** Ends all faults, and checks that every client gets a lock again within `SERVED_WITHIN_US`. */
  async conclude(): Promise<void> {
    this.#injector.end();
    this.#internet.mendAll();
    Object.assign(this.#internet.shape, { extraDelayUs: 0, retransmitPerMille: 0 });
    for (const machine of this.#machines) {
      machine.wakeUp();
      machine.start();
    }
    for (const client of this.#clients) {
      client.wakeUp();
      client.start();
    }
    const sinceUs = this.#world.nowUs;
    const unserved = (): string[] =>
      [...this.#clients.map(({ name }) => name), ...this.#jobClients.map(({ host }) => host)].filter(
        (name) => !this.#tokens.hasServed(name, sinceUs),
      );
    await this.#world.run(sinceUs + SERVED_WITHIN_US, () => unserved().length === 0);
    if (unserved().length > 0)
      throw new Violation(
        'liveness',
        `${unserved().join(', ')} got no lock within ${SERVED_WITHIN_US / SECOND_US} s after the last fault`,
      );
    this.#counters.add('beliefs checked', this.#beliefs.checked);
  }

  abandon(): void {
    for (const client of this.#clients) client.abandon();
    for (const client of this.#jobClients) client.finish();
    this.#operator.leave();
  }

  /** Takes a backup, retrying until a node provides one, and checks that it is complete. Faults continue meanwhile. */
  async #backUp(): Promise<void> {
    const { index } = this.#truth;
    while (!(await this.#operator.backUp())) await this.#pass(1, 2);
    const source = await this.#operator.readBackup();
    if (source.index < index)
      throw new Violation('whole backups', `the backup ends at ${source.index}, and ${index} was applied before it`);
  }

  /** Destroys all machines, or all but one. Resolves to the data that is left to recover from. */
  async #destroy(): Promise<RecoveredState> {
    const [survivor, ...lost] = this.#chance.sample(this.#machines, this.#machines.length) as [Machine, ...Machine[]];
    for (const machine of lost) {
      machine.takeOut(this.#chance.oneIn(2));
      if (this.#chance.oneIn(2)) await this.#pass(0, 1);
    }
    const isLeft = this.#chance.oneIn(2);
    if (isLeft) await this.#pass(0, 4);
    // Note how far the surviving node has applied the log. Unless it loses power, its disk keeps those entries, so a
    // cluster that is recovered from that disk must have them.
    const appliedIndex = survivor.running?.service.driver.status().appliedIndex ?? 0;
    survivor.takeOut(!isLeft);
    const source = isLeft ? await this.#operator.readMachine(survivor) : undefined;
    if (source !== undefined) {
      this.#counters.add('cluster restored from a survivor');
      return { source, knownIndex: appliedIndex };
    }
    return this.#fromBackup();
  }

  /**
   * Destroys a quorum, mostly just after a change of the leader, while the old leader still has entries that were never
   * committed. The other nodes run a little longer. Resolves to the disk that the operator chooses.
   */
  async #loseQuorum(): Promise<RecoveredState> {
    const chance = this.#chance;
    const deposed = chance.oneIn(4) ? undefined : await this.#deposeLeader();
    const machines = chance.sample(this.#machines, this.#machines.length);
    machines.sort((one, other) => Number(other === deposed) - Number(one === deposed));
    const minority = Math.floor(machines.length / 2);
    for (const machine of machines.slice(minority)) machine.takeOut(chance.oneIn(2));
    this.#internet.mendAll();
    await this.#pass(0, 4);
    for (const machine of machines.slice(0, minority)) machine.takeOut(chance.oneIn(2));
    // A disk can outlive its machine.
    const disks = Math.max(2, minority + chance.pick([0, 0, 1]));
    const survivors = await this.#operator.readSurvivors(machines.slice(0, disks));
    const [chosen] = survivors.toSorted(byLastEntry);
    if (chosen === undefined) return this.#fromBackup();
    const { source, log } = chosen;
    this.#commits.checkChoice(
      log,
      survivors.map((survivor) => survivor.log),
    );
    this.#counters.add(`cluster restored from ${survivors.length > 1 ? 'one of several survivors' : 'a survivor'}`);
    if (survivors.some((other) => other.source.index > source.index)) this.#counters.add('longer log passed over');
    return { source, knownIndex: this.#commits.committedIn(log) };
  }

  /** Isolates the leader until its successor has committed a few entries. Resolves to undefined if there is none. */
  async #deposeLeader(): Promise<Machine | undefined> {
    const world = this.#world;
    const leader = this.#machines.find(({ isLeader }) => isLeader);
    if (leader === undefined) return undefined;
    // Without clients, the successor's log stays shorter than the old leader's.
    const clients = [...this.#clients, ...this.#jobClients].map(({ host }) => host);
    this.#faults.isolate(leader, ISOLATION_US, this.#chance.oneIn(3) ? [] : clients);
    const untilUs = world.nowUs + ISOLATION_US;
    await world.run(untilUs, () => this.#machines.some((machine) => machine !== leader && machine.isLeader));
    const index = this.#truth.index + this.#chance.pick([0, 0, 2, 20]);
    await world.run(untilUs, () => this.#truth.index >= index);
    return leader;
  }

  async #fromBackup(): Promise<RecoveredState> {
    const backup = await this.#operator.readBackup();
    this.#counters.add('cluster restored from a backup');
    return { source: backup, knownIndex: backup.index };
  }

  async #restore({ source, knownIndex }: RecoveredState): Promise<void> {
    await this.#operator.recover(source, (cluster) => {
      this.#tokens.clusterBegan();
      this.#jobs.restored(knownIndex);
      this.#truths.push(this.#newTruth(cluster));
      this.#commits = new CommitBook();
      // Add a fresh client, which gets locks from the recovered cluster at once because it has no session in the lost
      // one.
      const client = this.#newJobClient(`j${this.#jobClients.length + 1}`);
      this.#jobClients.push(client);
      client.start();
    });
    this.#counters.add(`fault: ${CLUSTER_RESTORED}`);
  }

  /** Promotes learners that have caught up, once a second throughout the run. */
  #tend(): void {
    this.#operator.tend();
    this.#world.in(SECOND_US, () => this.#tend());
  }

  #pass(secondsMin: number, secondsMax: number): Promise<void> {
    return this.#world.run(this.#world.nowUs + this.#chance.between(secondsMin * SECOND_US, secondsMax * SECOND_US));
  }

  get #truth(): Truth {
    return this.#truths.at(-1) as Truth;
  }

  /**
   * Looks up a lock request in all clusters, because a client may still hold a lock of an earlier one. Session ids are
   * log indexes, which are never reused.
   */
  #request(session: number, handle: number): ReturnType<Truth['request']> {
    for (const truth of this.#truths) {
      const request = truth.request(session, handle);
      if (request !== undefined) return request;
    }
    return undefined;
  }

  #newTruth(cluster?: NewCluster): Truth {
    const truth = new Truth(new LogTrace(this.#world, this.#trace, this.#beliefs), this.#counters);
    return cluster === undefined ? truth : truthOf(cluster, truth);
  }

  #judged(judge: () => void): void {
    try {
      judge();
    } catch (error) {
      this.#world.fail(error);
    }
  }
}
