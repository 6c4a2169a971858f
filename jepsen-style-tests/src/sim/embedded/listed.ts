/** Machines with `autoInit`, which lose their disks and create their cluster without an operator. */
import { InitError, type MemberRecord } from 'lockd/service';
import type { RunParts } from '../world/run.ts';
import { expectThat } from '../world/violation.ts';
import { clientUrlAt } from './context.ts';
import { Fleet, type Scenario } from './fleet.ts';
import { nameOf } from './network.ts';
import type { Pod } from './pod.ts';
import { backUp, restoreUnderFaults } from './restores.ts';
import { Volume } from './volume.ts';

/** The default `sessionTtl`, which the pause of a founding covers also for a client outside the fleet. */
const WITNESS_TTL_MS = 15_000;
const PAUSE_MS = 17_500;
/** From the start of the last machine until it is ready. */
const FOUNDING_MS = 25_000;
const MAX_STALL_MS = 6000;
const FAULTS = 14;

interface Machine {
  readonly host: string;
  volume: Volume;
  mountedUs: number;
  pod: Pod | undefined;
}

/** A fleet of long-lived machines with a fixed list of `peers`. */
export class ListedFleet extends Fleet {
  /** The machines of the list that an instance gets at its next start. */
  listed: Machine[] = [];
  /** A machine that the list has dropped, and that still starts an instance. */
  unlisted: Machine | undefined;
  autoInit = true;
  /** The disks that were taken out of their machines. */
  #removed: { readonly machine: Machine; readonly volume: Volume }[] = [];
  readonly #usesNames: boolean;
  #advertises = false;
  #hasNewList = false;
  #count = 0;

  constructor(seed: number, parts: RunParts) {
    super(seed, parts, { ttlMs: WITNESS_TTL_MS, isInHistory: true });
    const { dns, judge } = this.context;
    this.#usesNames = this.chance.oneIn(2);
    for (let count = this.chance.pick([3, 3, 3, 4]); count > 0; count--) this.listed.push(this.#newMachine());
    dns.list = () => this.listed.map(({ host }) => clientUrlAt(host));
    judge.keepsVoters = true;
    judge.onFounded = (record) => this.#checkFounding(record);
  }

  get machines(): Machine[] {
    return this.unlisted === undefined ? this.listed : [...this.listed, this.unlisted];
  }

  /** Starts the machine's instance, unless it runs. `entry` is the listed machine whose name leads to it. */
  boot(machine: Machine, entry: Machine = machine): void {
    if (machine.pod?.isAlive === true) return;
    const { host, volume } = machine;
    const peers = this.listed.map((each) => (this.#usesNames ? nameOf(each.host) : each.host));
    const advertise = this.#advertises ? nameOf(entry.host) : undefined;
    const setup = { host, volume, peers, advertise, minVoters: 3, autoInit: this.autoInit } as const;
    const processes = this.chance.pick([1, 1, 1, 2]);
    machine.pod = this.launch({ ...setup, processes }, this.chance.split(`pod ${++this.#count}`));
  }

  bootAll(): void {
    for (const machine of this.machines) this.boot(machine);
  }

  /** Stops the machine, and gives it another disk: by default an empty one. */
  swapDisk(machine: Machine, volume = this.#newVolume()): void {
    machine.pod?.kill();
    this.#removed = this.#removed.filter((each) => each.volume !== volume);
    if (machine.volume.record !== undefined) this.#removed.push({ machine, volume: machine.volume });
    Object.assign(machine, { volume, mountedUs: this.world.nowUs });
  }

  /** Puts back a disk that cannot be part of a quorum of its cluster. */
  returnOneDisk(): void {
    const isMounted = (id: string): boolean => this.machines.some(({ volume }) => volume.record?.cluster.id === id);
    const harmless = this.#removed.filter(({ volume }) => {
      const { id } = (volume.record as MemberRecord).cluster;
      const { voters = [], outgoing = [] } = this.context.judge.clusterOf(id)?.configuration ?? {};
      return !isMounted(id) && voters.length === 3 && outgoing.length !== 1;
    });
    for (const { machine, volume } of this.chance.sample(harmless, 1)) {
      this.context.counters.add('one old disk returned');
      this.swapDisk(machine, volume);
      this.boot(machine);
    }
  }

  /**
   * Puts the disks of an earlier cluster back into all machines but one, which has the newest cluster and responds.
   * Without such a machine, the earlier cluster would resume, as the guarantees say.
   */
  async returnQuorumOfDisks(): Promise<void> {
    const { chance, context } = this;
    context.internet.mendAll();
    await this.pass(MAX_STALL_MS);
    const isWitness = ({ pod, volume }: Machine): boolean =>
      pod?.controller !== undefined && !pod.isStopping && volume.record?.cluster.id === this.clusterId;
    const [kept] = chance.sample(this.listed.filter(isWitness), 1);
    const [first] = chance.sample(this.#removed, 1);
    const id = first?.volume.record?.cluster.id;
    if (kept === undefined || id === undefined || id === this.clusterId) return;
    context.counters.add('a quorum of old disks returned');
    for (const { machine, volume } of this.#removed.filter((each) => each.volume.record?.cluster.id === id)) {
      if (machine === kept || machine.volume.record?.cluster.id === id) continue;
      this.swapDisk(machine, volume);
      this.boot(machine);
      await this.pass(chance.pick([0, 0, 5000]));
    }
    await this.pass(5000);
  }

  /** Replaces one address of the list. The running instances keep the old list until they restart. */
  changeAddress(): void {
    const old = this.chance.pick(this.listed);
    const fresh = this.#newMachine();
    this.context.counters.add('address changed');
    old.pod?.kill();
    this.listed = this.listed.map((machine) => (machine === old ? fresh : machine));
    this.unlisted = this.chance.oneIn(2) ? old : undefined;
    // A cluster yields only to its own family and its present list, so older disks must stay away from now on.
    this.#removed = [];
    this.#hasNewList = true;
    for (const machine of [fresh, this.unlisted]) if (machine !== undefined) this.boot(machine);
  }

  /** Points all names to new, empty machines for longer than a founding takes, while the old ones keep running. */
  async moveAllNames(): Promise<void> {
    if (!this.#usesNames) return;
    const { chance, context } = this;
    const { movedNames } = context.internet;
    const setAdvertise = async (advertises: boolean): Promise<void> => {
      if (advertises === this.#advertises) return;
      this.#advertises = advertises;
      await this.restartAll();
      await this.heal();
    };
    await setAdvertise(!chance.oneIn(3));
    await this.pass(chance.below(10_000));
    context.counters.add(`all names moved, ${this.#advertises ? 'with' : 'without'} advertise`);
    const moves = this.listed.map((entry) => ({ entry, fresh: this.#newMachine() }));
    for (const { entry, fresh } of moves) movedNames.set(entry.host, fresh.host);
    for (const { entry, fresh } of moves) this.boot(fresh, entry);
    await this.pass(2 * FOUNDING_MS);
    movedNames.clear();
    for (const { fresh } of moves) fresh.pod?.kill();
    await this.heal();
    await setAdvertise(false);
  }

  /** Restarts one instance after the other, as a deploy does that waits for nothing. */
  async restartAll(): Promise<void> {
    for (const machine of this.listed) {
      const { pod } = machine;
      pod?.terminate();
      await this.until(`${machine.host} to exit`, 30_000, () => pod?.isAlive !== true);
      this.boot(machine);
      await this.pass(2000);
    }
  }

  /** Runs until an instance reserves the others, or until it has created the cluster, and then a little further. */
  async untilFounding(): Promise<void> {
    const { chance, world, context } = this;
    const before = context.judge.clusters.length;
    const paused = new Set<Pod>();
    const isReserving = (pod: Pod): boolean => {
      const { cluster, list } = pod.controller?.report() ?? {};
      if (list?.isPausing === true) paused.add(pod);
      return paused.has(pod) && cluster === null && list?.awaits === undefined;
    };
    const isEarly = chance.oneIn(2);
    const isReached = (): boolean => context.judge.clusters.length > before || (isEarly && this.pods.some(isReserving));
    if (this.pods.some(({ leads }) => leads)) return;
    await world.run(world.nowUs + 1000 * FOUNDING_MS, isReached);
    if (isReached()) context.counters.add('fault during a founding');
    await world.run(world.nowUs + chance.below(chance.pick([3000, 30_000, 1_000_000])));
  }

  /** Ends all faults, and follows the instances' advice if they need an operator. */
  async recover(): Promise<void> {
    const { context, operator } = this;
    context.internet.mendAll();
    this.unlisted?.pod?.kill();
    this.unlisted = undefined;
    await this.until('the shutdowns to end', 30_000, () => this.pods.every(({ isStopping }) => !isStopping));
    this.bootAll();
    if (new Set(this.pods.map(({ controller }) => controller?.report().list?.id)).size > 1) await this.restartAll();
    const isReady = (): boolean => this.pods.every((pod) => pod.isReadyIn(this.clusterId));
    for (let attempt = 0; attempt < 3 && !(await this.within(60_000, isReady));) {
      const hasData = this.pods.some(
        ({ controller }) => (controller?.report().cluster ?? controller?.report().lastFound) !== undefined,
      );
      expectThat(hasData, 'instances that know no cluster create one');
      await operator.followAdvice(this.listed.map(({ volume }) => volume));
      await operator.finish();
      context.judge.confirmedUs = undefined;
      if (!this.#renameStaleDirectory()) attempt++;
    }
  }

  /** Follows the advice to rename a directory only for an old disk that had returned before the list changed. */
  #renameStaleDirectory(): boolean {
    const stale = this.operator.staleDirectory;
    const machine = this.listed.find(
      ({ host, volume }) => host === stale?.host && volume.record?.cluster.id === stale.clusterId,
    );
    if (!this.#hasNewList || machine === undefined || stale?.clusterId === this.clusterId) return false;
    this.swapDisk(machine);
    this.#removed = [];
    this.boot(machine);
    return true;
  }

  #newMachine(): Machine {
    const host = `m${++this.#count}`;
    if (this.chance.oneIn(2)) this.context.internet.debian.add(host);
    this.context.internet.wentDark(host);
    return { host, volume: this.#newVolume(), mountedUs: this.world.nowUs, pod: undefined };
  }

  #newVolume(): Volume {
    return new Volume(this.context, this.chance.split(`volume ${++this.#count}`));
  }

  #checkFounding({ cluster: { id, origin } }: MemberRecord): void {
    if (origin === undefined) return;
    const { judge, counters } = this.context;
    counters.add('cluster created automatically');
    // A disk may return after its machine was reserved.
    const known = this.listed.find(
      ({ volume, mountedUs }) => volume.clusterIds.size > 0 && this.world.nowUs - mountedUs > 1000 * PAUSE_MS,
    );
    if (known !== undefined)
      judge.fail('a remembered cluster stays', `${id} is created beside the disk of ${known.host}`);
  }
}

async function randomFaults(fleet: ListedFleet): Promise<void> {
  const { chance, context, witness } = fleet;
  const { internet } = context;
  let hasChanged = false;
  const faults: Readonly<Record<string, (machine: Machine) => void | Promise<void>>> = {
    kill: ({ pod }) => pod?.kill(),
    terminate: ({ pod }) => pod?.terminate(),
    stall: ({ pod }) => pod?.stall(1000 * chance.below(MAX_STALL_MS)),
    isolate: ({ host }) => internet.isolate([host]),
    cut: ({ host }) => void internet.cut(host, chance.pick(fleet.listed).host),
    restart(machine) {
      machine.pod?.kill();
      fleet.boot(machine);
    },
    loseDisk(machine) {
      fleet.swapDisk(machine);
      fleet.boot(machine);
    },
    async loseAllDisks() {
      for (const machine of fleet.listed) fleet.swapDisk(machine);
      await faults['found']?.(chance.pick(fleet.listed));
    },
    found() {
      internet.mendAll();
      fleet.bootAll();
      return fleet.untilFounding();
    },
    returnOne: () => fleet.returnOneDisk(),
    returnQuorum: () => fleet.returnQuorumOfDisks(),
    changeAddress() {
      if (!hasChanged) fleet.changeAddress();
      hasChanged = true;
    },
  };
  const names = [...Object.keys(faults), 'found', 'found', 'loseAllDisks'];
  for (let count = 0; count < FAULTS; count++) {
    const name = chance.pick(names);
    context.trace.event(fleet.world.nowUs, 'fault', name);
    await faults[name]?.(chance.pick(fleet.machines));
    if (name !== 'found' && name !== 'loseAllDisks') await fleet.pass(chance.pick([0, 20, 1000, 5000, 20_000]));
  }
  await fleet.recover();
  // Another list is another cluster, unless the client has reached a member that had the new list.
  if (hasChanged) witness.reconnect();
}

/** The ways in which machines with `autoInit` get their first cluster. */
export const LISTED_BEGINNINGS: Readonly<Record<string, (fleet: ListedFleet) => Promise<void>>> = {
  async 'listed machines start minutes apart'(fleet) {
    for (const machine of fleet.chance.sample(fleet.listed, fleet.listed.length)) {
      await fleet.pass(fleet.chance.pick([0, 300, 5000, 70_000]));
      expectThat(fleet.clusterId === '', 'no cluster is created while an address is silent');
      fleet.boot(machine);
    }
    await fleet.until('the first cluster', FOUNDING_MS, () => fleet.pods.every(({ state }) => state === 'ready'));
  },

  async 'lockd init races the founding'(fleet) {
    fleet.bootAll();
    await (fleet.chance.oneIn(2) ? fleet.untilFounding() : fleet.pass(fleet.chance.between(17_000, 19_000)));
    fleet.operator.beginInit({});
    await fleet.operator.finish();
    await fleet.until('the first cluster', FOUNDING_MS, () => fleet.pods.every(({ state }) => state === 'ready'));
    expectThat(fleet.context.judge.clusters.length === 1, 'one cluster is created');
  },

  async 'autoInit is turned on in a running cluster'(fleet) {
    fleet.autoInit = false;
    fleet.bootAll();
    await fleet.operator.init({});
    await fleet.until('three voters', FOUNDING_MS, () => fleet.voters.length === 3);
    fleet.autoInit = true;
    await fleet.restartAll();
  },
};

export const LISTED_SCENARIOS: Readonly<Record<string, Scenario<ListedFleet>>> = {
  'random faults on listed machines': { weight: 4, mayLoseLocks: true, run: randomFaults },

  'all listed disks are lost, and some return': {
    mayLoseLocks: true,
    async run(fleet) {
      const { clusterId } = fleet;
      for (const machine of fleet.listed) fleet.swapDisk(machine);
      fleet.bootAll();
      await fleet.until('a new cluster', FOUNDING_MS, () => fleet.clusterId !== clusterId);
      await fleet.heal();
      await fleet.returnQuorumOfDisks();
      await fleet.recover();
    },
  },

  'one listed machine with its disk is cut off': {
    mayLoseLocks: true,
    async run(fleet) {
      const [kept, ...others] = fleet.chance.sample(fleet.listed, fleet.listed.length) as [Machine, ...Machine[]];
      fleet.context.internet.isolate([kept.host]);
      for (const machine of others) fleet.swapDisk(machine);
      fleet.bootAll();
      await fleet.pass(2 * FOUNDING_MS);
      await fleet.recover();
    },
  },

  'an instance that the list omits': {
    async run(fleet) {
      const { listed } = fleet;
      fleet.changeAddress();
      const stranger = fleet.listed.find((machine) => !listed.includes(machine)) as Machine;
      for (const machine of [stranger, fleet.unlisted]) machine?.pod?.kill();
      [fleet.listed, fleet.unlisted] = [listed, stranger];
      fleet.boot(stranger);
      await fleet.pass(10_000);
      fleet.bootAll();
      await fleet.pass(10_000);
      const { state, reason = '' } = stranger.pod as Pod;
      expectThat(stranger.volume.record === undefined, 'an unlisted instance is no member');
      expectThat(
        state === 'pending' && reason.includes('only listed instances'),
        'an unlisted instance says why it is not ready',
      );
      await fleet.recover();
    },
  },

  'a backup is restored after a founding': {
    mayLoseLocks: true,
    async run(fleet) {
      const { chance, context, operator, clusterId } = fleet;
      const { judge } = context;
      await fleet.expectGrants(fleet.pods);
      const backup = await backUp(fleet);
      const { source } = backup;
      if (chance.oneIn(2)) {
        fleet.changeAddress();
        await fleet.recover();
        await fleet.heal();
      }
      for (const machine of fleet.listed) fleet.swapDisk(machine);
      fleet.bootAll();
      await fleet.until('an empty cluster', FOUNDING_MS, () => fleet.clusterId !== clusterId);
      await fleet.heal();

      for (const machine of fleet.listed) fleet.swapDisk(machine);
      fleet.boot(chance.pick(fleet.listed));
      await fleet.pass(1000);
      judge.backup = { cluster: judge.clusterAt(source.index), index: source.index };
      const run = operator.beginInit({ force: true }, fleet.pods[0], backup);
      await operator.finish();
      expectThat(!(run.outcome instanceof InitError), 'the restore succeeds');
      fleet.bootAll();
      await fleet.heal();
      for (const _ of [1, 2, 3]) await fleet.expectGrants(fleet.pods);
    },
  },

  'faults during init --from with autoInit': {
    mayLoseLocks: true,
    run(fleet) {
      const first = fleet.chance.pick(fleet.listed);
      return restoreUnderFaults(fleet, {
        request: { force: true, pauseMs: PAUSE_MS },
        startEmpty() {
          for (const machine of fleet.listed) fleet.swapDisk(machine);
          fleet.boot(first);
        },
        restart: () => fleet.boot(first),
        startRest: () => fleet.bootAll(),
      });
    },
  },

  'all listed names move to new machines': { mayLoseLocks: true, run: (fleet) => fleet.moveAllNames() },
};
