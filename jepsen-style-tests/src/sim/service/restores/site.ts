import { membersOf, type NodeId, nodeId } from '@lockd/raft';
import type { Chance, World } from '@lockd/raft/testing';
import { addressesOf, Internet, type NewCluster, peerAddressOf } from 'lockd/service';
import { SECOND_US } from '../../raft/member-faults.ts';
import type { RunParts } from '../../world/run.ts';
import { Violation } from '../../world/violation.ts';
import { Beliefs } from '../beliefs.ts';
import { LogTrace } from '../log-trace.ts';
import type { ServiceProfile } from '../profile.ts';
import { Truth } from '../truth.ts';
import { Machine, wallClockOf } from './machine.ts';
import { OneHistory } from './one-history.ts';
import { Operator, truthOf } from './operator.ts';

export const MEMBERS: readonly NodeId[] = ['n1', 'n2', 'n3'].map(nodeId);
/**
 * Log indexes that differ by less than this belong to the same cluster. A cluster's first index is its bootstrap time
 * in microseconds, and bootstraps are at least a second apart. No simulated log has this many entries.
 */
const CLUSTER_INDEXES = 500_000;
const REPAIR_SECONDS = 40;
const ELECTION_US = 5 * SECOND_US;

interface RecoverOptions {
  readonly isSuccessor: boolean;
  /** `--force`: do not look for running nodes. */
  readonly isForced?: boolean;
  /**
   * The machine whose node name is passed to `lockd recover --name`. Default: the machine on which the command runs.
   */
  readonly founder?: Machine;
}

/** The machines of a run in which several clusters may exist at once, and the steps that an operator takes on them. */
export class Site {
  readonly internet: Internet;
  readonly history: OneHistory;
  readonly machines: readonly Machine[];
  /** A machine that is not a member, and whose address no client knows. */
  readonly spare: Machine;
  readonly #world: World;
  readonly #ttlMs: number;
  readonly #operator: Operator;
  readonly #newTruth: () => Truth;
  /** The checker for each cluster's log, keyed by the first index that was seen in that log. */
  readonly #truths = new Map<number, Truth>();

  constructor({ world, trace, counters }: RunParts, profile: ServiceProfile, chance: Chance) {
    this.#world = world;
    this.#ttlMs = profile.ttlMs;
    const internet = new Internet(world, chance.split('internet'), profile.streams, counters);
    this.internet = internet;
    this.history = new OneHistory(world, counters, profile.ttlMs);
    this.#newTruth = () => {
      const beliefs = new Beliefs(
        world,
        profile,
        () => [],
        () => truth,
      );
      const truth: Truth = new Truth(new LogTrace(world, trace, beliefs), counters);
      return truth;
    };
    const wallMs = wallClockOf(world);
    const truth = (index: number): Truth => this.#truthAt(index);
    const context = { world, trace, internet, profile, members: MEMBERS, wallMs, truth };
    this.machines = MEMBERS.map((id) => new Machine(id, context, chance.split('machines')));
    this.spare = new Machine(nodeId('spare'), context, chance.split('machines'));
    this.#operator = new Operator(world, trace, chance.split('operator'), this.machines, {
      wallMs,
      highestToken: () => 0,
    });
  }

  pass(seconds: number): Promise<void> {
    return this.#world.run(this.#world.nowUs + seconds * SECOND_US);
  }

  start(machine: Machine, delayUs = 0): void {
    machine.putBack();
    this.#world.in(delayUs, () => machine.start());
  }

  /** Cuts the machine off from all other nodes, but not from clients. Returns the function that ends this. */
  isolate({ id }: Machine): () => void {
    const mends = MEMBERS.filter((other) => other !== id).flatMap((other) => [
      this.internet.cut(id, other),
      this.internet.cut(other, id),
    ]);
    return () => {
      for (const mend of mends) mend();
    };
  }

  async backUp(): Promise<void> {
    if (!(await this.#operator.backUp())) throw new Violation('liveness', 'a healthy cluster gives no backup');
  }

  /** Takes a backup, then destroys all disks and waits until all leases have expired. */
  async destroy(): Promise<void> {
    await this.backUp();
    for (const machine of this.machines) {
      machine.takeOut(false);
      machine.replaceDisk();
      machine.settings = { initialCluster: addressesOf(MEMBERS), join: undefined };
    }
    await this.pass(Math.ceil((this.#ttlMs * 7) / 6000));
  }

  /** Runs `lockd recover` with the backup on a stopped machine. */
  async recover(machine: Machine, { isSuccessor, isForced, founder = machine }: RecoverOptions): Promise<void> {
    const living = isForced === true ? [] : await this.#living();
    if (living.length > 0) throw new Violation('recovery', `recover is refused because of ${living.join(', ')}`);
    await this.pass(1);
    const others = MEMBERS.filter((id) => id !== founder.id);
    const cluster: NewCluster = await this.#operator.recoverOn(machine, { founder: founder.id, others, isSuccessor });
    this.#truths.set(cluster.index, truthOf(cluster, this.#newTruth()));
  }

  async mustRefuseRecovery(): Promise<void> {
    if ((await this.#living()).length === 0) throw new Violation('recovery', 'recover finds no node of a live cluster');
  }

  promote(): void {
    this.#operator.tend();
  }

  /**
   * Resolves to the machine that leads, after an election if one is in progress. Rejects unless there is exactly one.
   */
  async onlyLeader(): Promise<Machine> {
    await this.#world.run(this.#world.nowUs + ELECTION_US, () => this.machines.some(({ isLeader }) => isLeader));
    const [leader, ...more] = this.machines.filter(({ isLeader }) => isLeader);
    if (leader !== undefined && more.length === 0) return leader;
    throw new Violation(leader === undefined ? 'liveness' : 'one cluster', this.#describe());
  }

  /** Checks that a node is quarantined, and still is after a power failure. */
  async restartQuarantined(machine: Machine): Promise<void> {
    for (const when of ['before', 'after']) {
      if (machine.running?.service.status().role !== 'quarantined')
        throw new Violation('quarantine', `${machine.id} is not quarantined ${when} its restart: ${this.#describe()}`);
      if (when === 'after') return;
      machine.end(true);
      this.start(machine);
      await this.pass(3);
    }
  }

  /**
   * Checks that the current leader's cluster keeps its nodes and continues to grant locks for `seconds`. An election is
   * allowed only if the network loses packets.
   */
  async staysHealthy(seconds: number): Promise<void> {
    const leader = await this.onlyLeader();
    const clusterId = clusterOf(leader);
    const termNow = (): number | undefined => leader.running?.service.driver.status().term;
    const term = termNow();
    const nodes = this.machines.filter((machine) => clusterOf(machine) === clusterId);
    await this.pass(seconds);
    const { grants } = this.history;
    await this.#world.run(this.#world.nowUs + REPAIR_SECONDS * SECOND_US, () => this.history.grants > grants);
    const isDisturbed = this.internet.shape.retransmitPerMille === 0 && termNow() !== term;
    if (isDisturbed || this.history.grants === grants || nodes.some((machine) => clusterOf(machine) !== clusterId))
      throw new Violation('strays stop no cluster', this.#describe());
  }

  /**
   * Applies the documented remedies until all machines are voters of one cluster that grants locks: wipes every node of
   * another cluster, and adds, replaces and promotes members.
   */
  async repair(): Promise<void> {
    this.spare.takeOut(false);
    const { grants } = this.history;
    for (let seconds = 0; seconds < REPAIR_SECONDS; seconds += 1) {
      await this.pass(1);
      const leader = this.machines.find(({ isLeader }) => isLeader);
      if (leader === undefined) continue;
      const clusterId = clusterOf(leader);
      const isWhole = this.machines.every(
        (machine) =>
          clusterOf(machine) === clusterId &&
          machine.running?.service.driver.status().configuration.voters.length === MEMBERS.length,
      );
      if (isWhole && this.history.grants > grants) return;
      for (const machine of this.machines) if (clusterOf(machine) !== clusterId) this.#bringBack(machine, leader);
      this.promote();
    }
    throw new Violation('liveness', `the remedies do not lead to one cluster: ${this.#describe()}`);
  }

  leave(): void {
    this.#operator.leave();
  }

  #bringBack(machine: Machine, leader: Machine): void {
    const { id, running } = machine;
    const status = running?.service.status();
    if (status?.role !== 'joining' || status.clusterId !== null) {
      machine.takeOut(false);
      machine.replaceDisk();
      this.start(machine);
      return;
    }
    const instanceId = running?.service.driver.identity()?.instanceId;
    const driver = leader.running?.service.driver;
    leader.running?.process.arrive(() => {
      if (driver === undefined) return;
      if (!membersOf(driver.status().configuration).includes(id)) {
        driver.proposeConfiguration([{ type: 'add-learner', node: id }]);
        driver.proposeAddress(id, { peer: peerAddressOf(id), client: undefined, isGiven: true });
      } else if ((driver.instanceOf(id) ?? instanceId) !== instanceId)
        driver.proposeConfiguration([{ type: 'remove', node: id }]);
    });
  }

  #living(): Promise<readonly string[]> {
    return this.#operator.livingPeers(this.internet);
  }

  #truthAt(index: number): Truth {
    for (const [first, truth] of this.#truths) if (Math.abs(index - first) < CLUSTER_INDEXES) return truth;
    const truth = this.#newTruth();
    this.#truths.set(index, truth);
    return truth;
  }

  #describe(): string {
    const nodes = this.machines.map(({ id, running }) => {
      const status = running?.service.status();
      return status === undefined
        ? `${id} is down`
        : `${id} is ${status.role} in ${status.clusterId} (${status.reason})`;
    });
    return nodes.join('; ');
  }
}

function clusterOf({ running }: Machine): string | undefined {
  return running?.service.driver.clusterId();
}
