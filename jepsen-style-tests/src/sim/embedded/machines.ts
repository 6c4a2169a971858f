import { type Fleet, type Scenario, TOPOLOGIES, zoneOf } from './fleet.ts';
import { QUICK_CHECK_MS } from './judge.ts';
import type { Pod } from './pod.ts';
import type { Volume } from './volume.ts';

/**
 * How long a split brain may last after the faults have ended. It allows for several DNS answers that omit the other
 * side, each of which costs a probe interval of 10 s.
 */
const SPLIT_MS = 120_000;
const MAX_MACHINES = 6;

/** Treats the instances as long-lived machines, which keep their disks and usually their addresses across restarts. */
export class Machines {
  readonly fleet: Fleet;
  /** The most recent instance of each machine, whether it is running or not. */
  all: Pod[];
  /** Whether the cluster may need an operator, because disks were lost or a replacement did not finish. */
  mayNeedOperator = false;
  /** A copy of a disk that no machine has been started with yet. */
  #image: Volume | undefined;
  /** Whether the cluster keeps the vote of a third instance, which never returns. */
  readonly #lacksVoter: boolean;

  /** In half of the runs, the instances switch from DNS to a fixed `peers` list of all machines, even stopped ones. */
  constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.all = [...fleet.pods];
    this.#lacksVoter = fleet.voters.length === 2;
    if (fleet.chance.oneIn(2)) fleet.context.dns.list = () => [...new Set(this.all.map(({ url }) => url))];
  }

  get stopped(): Pod[] {
    return this.all.filter(({ isAlive }) => !isAlive);
  }

  /** Starts a stopped machine again. */
  start(last: Pod): void {
    const { fleet } = this;
    const { host, volume, domain } = last;
    const pod = fleet.start({
      volume,
      domain,
      processes: fleet.chance.pick([1, 1, 1, 2]),
      ...(!fleet.chance.oneIn(4) && { host }),
    });
    if (pod.host !== host) fleet.context.counters.add('machine has a new address');
    this.all = this.all.map((machine) => (machine === last ? pod : machine));
  }

  add(): void {
    this.all.push(this.fleet.start());
  }

  /**
   * Copies an instance's disk, unless a copy already exists. With copies of a whole quorum, lockd could not tell them
   * from the original cluster having moved to new hosts.
   */
  takeImage({ volume }: Pod): void {
    if (this.all.every((machine) => machine.volume.copy === undefined))
      this.#image ??= volume.duplicate(this.fleet.chance.oneIn(3));
  }

  /**
   * Starts a new machine from the copied disk, if there is one. Sometimes it is partitioned from the existing machines.
   */
  startImage(): void {
    const { fleet } = this;
    if (this.#image === undefined) return;
    const pods = [fleet.start({ volume: this.#image })];
    this.#image = undefined;
    // A peer that has met the copy refuses the original, so a second vote can be lost.
    this.mayNeedOperator ||= this.#lacksVoter;
    if (fleet.chance.oneIn(3)) {
      if (fleet.chance.oneIn(2)) pods.push(fleet.start(), fleet.start());
      fleet.context.internet.isolate(pods.map(({ host }) => host));
    }
    this.all.push(...pods);
  }

  /**
   * Simulates an operator who runs the `lockd init` command that an instance suggests. Does not wait for its result.
   */
  async callOperator(): Promise<void> {
    const volumes = this.all.map(({ volume }) => volume);
    if (this.#image !== undefined) volumes.push(this.#image);
    const hasRun = await this.fleet.operator.followAdvice(volumes);
    // Even a failed `lockd init` may have stopped voters from serving, so the operator may be needed again.
    if (hasRun) this.mayNeedOperator = true;
  }

  /** Ends all faults and starts all machines. Then all instances must get locks from one cluster. */
  async recover(): Promise<void> {
    const { fleet } = this;
    const { chance, context, operator, witness } = fleet;
    const { internet, judge, history, dns } = context;
    internet.mendAll();
    internet.blockedPeerPorts.clear();
    for (const { volume } of this.all) volume.isFull = false;
    await fleet.until('the shutdowns to end', 30_000, () =>
      fleet.pods.every(
        ({ isStopping, applications }) => !isStopping && !applications.some(({ isClosing }) => isClosing),
      ),
    );
    for (const machine of chance.sample(this.stopped, this.all.length)) {
      this.start(machine);
      await fleet.pass(chance.pick([0, 0, 300, 3000]));
    }
    await operator.finish();
    // An only voter does not start again if its learners have followed a copy.
    this.mayNeedOperator ||= judge.isForked;
    // A leader that has just lost its quorum needs this long to step down.
    if (this.mayNeedOperator) await fleet.pass(3000);
    const hasLeader = (): boolean =>
      fleet.pods.some(({ leads, volume }) => leads && volume.record?.cluster.id === fleet.clusterId);
    for (let attempt = 0; attempt < 8 && this.mayNeedOperator && !(await fleet.within(8000, hasLeader)); attempt++) {
      await this.callOperator();
      await operator.finish();
    }
    const isUnited = (): boolean => {
      if (judge.isForked || judge.hasVanishedCluster) this.#restartAfterRollback();
      if (judge.newest !== judge.clusters[0] && !this.#isKnown(fleet.clusterId)) judge.newestVanished();
      const names = fleet.pods.flatMap(({ controller }) => controller?.service?.name ?? []);
      if (fleet.pods.filter(({ leads }) => leads).length !== 1 || new Set(names).size < names.length) return false;
      return fleet.pods.every((pod) => pod.isReadyIn(fleet.clusterId));
    };
    await fleet.until('all instances to be in one cluster', SPLIT_MS, isUnited);
    if (judge.isForked) {
      // A client of the losing side detects the lower index only after its instance has become ready.
      await fleet.pass(3000);
      await fleet.until('the restart of clients that refuse the cluster', SPLIT_MS, isUnited);
    }
    if (judge.hasTwinEntries) await this.#runCorruptionCheck(isUnited);
    if (judge.isForked) {
      const leader = fleet.pods.find(({ leads }) => leads)?.controller?.service?.driver.status();
      if (leader !== undefined) judge.endFork(leader.configuration, leader.commitIndex);
      history.clear();
    }
    witness.reconnect();
    await fleet.expectGrants(fleet.pods);
    dns.list = undefined;
  }

  /** Restarts all machines with a short interval between corruption checks, instead of simulating an hour. */
  async #runCorruptionCheck(isUnited: () => boolean): Promise<void> {
    const { fleet } = this;
    const { judge, counters } = fleet.context;
    counters.add('fork left twin entries');
    judge.awaitsCorruptionCheck = true;
    for (const pod of fleet.pods) {
      pod.crash();
      this.start(pod);
    }
    await fleet.until('the restart', SPLIT_MS, isUnited);
    await fleet.pass(2 * QUICK_CHECK_MS);
    await fleet.until('differing members to be replaced', SPLIT_MS, isUnited);
    judge.awaitsCorruptionCheck = false;
  }

  #isKnown(clusterId: string): boolean {
    return this.all.some(
      ({ volume, controller }) => volume.clusterIds.has(clusterId) || controller?.report().cluster?.id === clusterId,
    );
  }

  /**
   * Restarts instances whose SDK client rejects the surviving cluster. A client does that if it has seen higher fencing
   * tokens, on the losing side of a split brain or in a newer cluster that has since been lost.
   */
  #restartAfterRollback(): void {
    const { hasVanishedCluster } = this.fleet.context.judge;
    const refuses = (pod: Pod): boolean =>
      pod.hasFailedWith('runs with an older copy of its data') ||
      (hasVanishedCluster && pod.hasFailedWith('That cluster would reissue fencing tokens'));
    for (const pod of this.fleet.pods.filter(refuses)) {
      this.fleet.context.counters.add('client refused the other side of a fork');
      pod.crash();
      this.start(pod);
    }
  }
}

/** Injects one random fault or change. `pod` is the running instance that it may target. */
type Step = (machines: Machines, pod: Pod) => void | Promise<void>;

const STEPS: Readonly<Record<string, Step>> = {
  stop: (_, pod) => pod.terminate(),
  'hanging shutdown': ({ fleet }, pod) => pod.terminate(fleet.chance.pick([300, 1600, 12_000])),
  kill: (_, pod) => pod.kill(),
  stall: ({ fleet }, pod) => pod.stall(1000 * fleet.chance.between(100, 7000)),
  'add or end a process'({ fleet: { chance, context } }, pod) {
    if (pod.isStopping) return;
    if (pod.applications.length === 1) return void pod.addProcess();
    // The other process may not have registered yet.
    context.judge.mayShrink = true;
    if (chance.oneIn(2)) chance.pick(pod.applications).close();
    else pod.endProcess(chance.pick(pod.applications), 'is killed');
  },
  async 'stop in turn'({ fleet }) {
    for (const pod of fleet.chance.sample(fleet.pods, fleet.pods.length - fleet.chance.below(2))) {
      pod.terminate();
      await fleet.within(3000, () => !pod.isAlive);
    }
  },
  'lose a disk'(machines, pod) {
    pod.kill();
    machines.all = machines.all.filter((machine) => machine !== pod);
    machines.add();
    machines.mayNeedOperator = true;
  },
  add(machines) {
    if (machines.all.length < MAX_MACHINES) machines.add();
  },
  copy(machines) {
    const { chance, voters } = machines.fleet;
    machines.takeImage(chance.pick([...voters, ...machines.all]));
    if (chance.oneIn(2) && machines.all.length <= MAX_MACHINES) machines.startImage();
  },
  async 'cut the voters off, and call the operator'(machines) {
    const { chance, voters, context } = machines.fleet;
    context.internet.isolate(chance.sample(voters, 2).map(({ host }) => host));
    await repair(machines);
  },
  partition({ fleet }) {
    const side = fleet.chance.sample(fleet.pods, fleet.chance.between(1, 2));
    fleet.context.internet.isolate(side.map(({ host }) => host));
  },
  'cut one direction': ({ fleet }, pod) =>
    void fleet.context.internet.cut(pod.host, fleet.chance.pick(fleet.pods).host),
  mend: ({ fleet }) => fleet.context.internet.mendAll(),
  'fill or free a disk'(_, { volume }) {
    volume.isFull = !volume.isFull;
  },
  'block a peer port': ({ fleet }, pod) => void fleet.context.internet.blockedPeerPorts.add(pod.host),
  operator: (machines) => machines.callOperator(),
};

/** Injects a random sequence of faults. Each run uses only a few kinds, so that their combinations occur often. */
async function runRandomSteps(fleet: Fleet): Promise<void> {
  const { chance, context, world } = fleet;
  await fleet.scaleTo(chance.pick([1, 2, 3, 3, 3, 4, 5]));
  const machines = new Machines(fleet);
  const kinds = [...chance.sample(Object.keys(STEPS), chance.between(3, 6)), chance.pick(['operator', 'copy'])];
  for (let steps = chance.between(6, 14); steps > 0; steps--) {
    const { stopped } = machines;
    if (stopped.length > 0 && (fleet.pods.length === 0 || chance.oneIn(3))) machines.start(chance.pick(stopped));
    else {
      const name = chance.pick(kinds);
      const pod = chance.pick(fleet.pods);
      context.trace.event(world.nowUs, 'step', name, () => `at ${pod.host}`);
      await STEPS[name]?.(machines, pod);
    }
    await fleet.pass(chance.pick([10, 400, 1100, 2500, 6000]));
    if (steps <= 3) machines.startImage();
  }
  await machines.recover();
}

/** Waits until the instances suggest a `lockd init` command, runs it as an operator would, and waits until it ends. */
async function repair(machines: Machines): Promise<void> {
  const { fleet } = machines;
  await fleet.pass(fleet.chance.between(3000, 6000));
  await machines.callOperator();
  await fleet.operator.finish();
}

/** Scenarios for instances on machines with persistent disks. */
export const MACHINE_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'random faults on machines': { mayLoseLocks: true, weight: 12, run: runRandomSteps },

  'a machine or a zone is lost': {
    async run(fleet) {
      const { chance, context } = fleet;
      const unlabeled = fleet.pods.filter(({ domain }) => domain === undefined);
      if (fleet.domains.length === 0) fleet.domains = chance.pick([TOPOLOGIES.machines, TOPOLOGIES.zones]);
      // Sometimes start several instances in the first zone beforehand. The cluster then already has enough members
      // when the instances of the other zones arrive.
      const [first] = fleet.domains;
      for (let count = chance.pick([0, 2, 4]); count > 0; count--) await fleet.settled(fleet.start({ domain: first }));
      for (const domain of fleet.domains.slice(0, 3)) fleet.start({ domain });
      await fleet.terminate(unlabeled);
      await fleet.heal();
      const zone = zoneOf(chance.pick(fleet.voters));
      const lost = fleet.pods.filter((pod) => zoneOf(pod) === zone);
      const others = fleet.pods.filter((pod) => !lost.includes(pod));
      if (chance.oneIn(2)) context.internet.isolate(lost.map(({ host }) => host));
      else for (const pod of lost) pod.kill();
      await fleet.pass(1000);
      await fleet.expectGrants(others);
      context.internet.mendAll();
      while (fleet.pods.length < 3) fleet.start();
    },
  },

  'all machines stop and start in turn': {
    mayLoseLocks: true,
    async run(fleet) {
      const { chance } = fleet;
      await fleet.scaleTo(chance.between(2, 4));
      const machines = new Machines(fleet);
      for (const pod of chance.sample(fleet.pods, fleet.pods.length)) await fleet.terminate([pod]);
      for (const machine of chance.sample(machines.all, machines.all.length - 1)) machines.start(machine);
      await repair(machines);
      await machines.recover();
    },
  },

  'a replaced cluster returns': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, context } = fleet;
      const machines = new Machines(fleet);
      const lost = chance.sample(fleet.voters, 2);
      context.internet.isolate(lost.map(({ host }) => host));
      if (chance.oneIn(3)) for (const pod of lost) pod.kill();
      await repair(machines);
      // Sometimes restart the killed machines while they are still partitioned.
      for (const machine of chance.oneIn(2) ? machines.stopped : []) machines.start(machine);
      await fleet.pass(chance.below(6000));
      await machines.recover();
    },
  },

  'a disk is copied while its member joins': {
    instances: 3,
    mayLoseLocks: true,
    async run(fleet) {
      const { world } = fleet;
      const pod = fleet.start();
      const machines = new Machines(fleet);
      await world.run(world.nowUs + 20_000_000, () => pod.controller?.service !== undefined);
      machines.takeImage(pod);
      await fleet.heal();
      machines.startImage();
      await machines.recover();
    },
  },

  'scale-out from a copy of a disk': {
    mayLoseLocks: true,
    async run(fleet) {
      const { chance } = fleet;
      await fleet.scaleTo(chance.pick([1, 1, 2, 3]));
      const machines = new Machines(fleet);
      machines.takeImage(chance.pick(fleet.voters));
      if (chance.oneIn(3)) for (const _ of [1, 2]) machines.add();
      await fleet.pass(chance.pick([0, 3000]));
      machines.startImage();
      await fleet.pass(3000);
      await machines.recover();
    },
  },
};

/** The leader and a clone of its disk restart on two sides of a partition, and each side elects a leader. */
export async function splitByClone(fleet: Fleet): Promise<void> {
  const machines = new Machines(fleet);
  const leader = fleet.pods.find(({ leads }) => leads) as Pod;
  leader.crash();
  const [apart] = fleet.pods as [Pod];
  const volume = leader.volume.duplicate(true);
  machines.start(leader);
  const clone = fleet.start({ volume });
  machines.all.push(clone);
  fleet.context.internet.isolate([apart.host, clone.host]);
  await fleet.pass(20_000);
  await machines.recover();
}
