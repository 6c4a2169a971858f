import type { NodeId } from '@lockd/raft';
import { LogStore } from '@lockd/raft/node';
import { type Chance, diskOf, newDisk, type SimulatedDisk, SimulatedProcess, type World } from '@lockd/raft/testing';
import {
  addressesOf,
  firstIndexAt,
  type Internet,
  LATEST_LEVEL,
  type NodeService,
  openNode,
  type Party,
  type ServiceConfiguration,
  silentLogger,
  startNode,
} from 'lockd/service';
import type { Trace } from '../../world/trace.ts';
import { ObservedMachine } from '../observed-machine.ts';
import type { ServiceProfile } from '../profile.ts';
import type { Truth } from '../truth.ts';
import type { CommitBook } from './commit-book.ts';

/** What the machines of one simulation share. */
export interface MachineContext {
  readonly world: World;
  readonly trace: Trace;
  readonly internet: Internet;
  readonly profile: ServiceProfile;
  readonly members: readonly NodeId[];
  /** The wall clock of all machines, milliseconds since 1970. */
  readonly wallMs: () => number;
  /** Returns the checker of the cluster whose log has this index. */
  readonly truth: (index: number) => Truth;
  readonly commits?: () => CommitBook;
}

/** A running node, with the objects that are needed to take a backup from it. */
export interface RunningNode {
  readonly process: SimulatedProcess;
  readonly storage: LogStore;
  readonly service: NodeService;
}

/** The wall clock at the beginning of a run: 1 October 2026. */
const BEGINNING_MS = 1_790_812_800_000;

export function wallClockOf(world: World): () => number {
  return () => BEGINNING_MS + Math.floor(world.nowUs / 1000);
}

/** The delay after which the simulated supervisor restarts a node that has exited. */
const RESTART_US = 500_000;

/** A machine with a disk and a lockd node. It can be destroyed, and set up again with another disk. */
export class Machine {
  readonly id: NodeId;
  /** The flags for the node's next start. `name` defaults to the machine's id. */
  settings: Pick<ServiceConfiguration, 'initialCluster' | 'join'> & { readonly name?: string };
  readonly #context: MachineContext;
  readonly #chance: Chance;
  #disk: SimulatedDisk;
  #process: SimulatedProcess | undefined;
  #running: RunningNode | undefined;
  #isOut = false;

  constructor(id: NodeId, context: MachineContext, chance: Chance) {
    this.id = id;
    this.settings = { initialCluster: addressesOf(context.members), join: undefined };
    this.#context = context;
    this.#chance = chance.split(id);
    this.#disk = this.#newDisk();
  }

  get disk(): SimulatedDisk {
    return this.#disk;
  }

  /** The running node. `undefined` while it is down or still starting. */
  get running(): RunningNode | undefined {
    return this.#running;
  }

  get isLeader(): boolean {
    return this.#running?.service.isServing === true;
  }

  /** Starts the node, unless it runs or the machine is out of service. */
  start(): void {
    if (this.#isOut || this.#process !== undefined) return;
    const { world, internet, profile } = this.#context;
    const { driftPpm } = profile;
    const process = new SimulatedProcess(this.id, world, {
      originMs: this.#chance.below(1_000_000),
      ratePpm: driftPpm === 0 ? 0 : this.#chance.between(-driftPpm, driftPpm),
    });
    this.#process = process;
    this.#log('starts');
    internet.lit(this.id);
    process.arrive(() => {
      world.touch();
      this.#open(process).catch((error: unknown) => {
        if (this.#process === process) world.fail(error);
      });
    });
  }

  /** Kills the node. With `isDark`, the whole machine loses power. */
  end(isDark: boolean): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#log(isDark ? 'loses power' : 'is killed');
    this.#process = undefined;
    this.#running = undefined;
    process.die();
    this.#context.internet.ended(process, isDark ? 'dark' : 'closed');
    if (isDark) {
      this.#context.internet.wentDark(this.id);
      this.#disk.losePower();
    } else this.#disk.kill();
  }

  stall(us: number): void {
    this.#log('stalls', us);
    this.#process?.stall(us);
  }

  wakeUp(): void {
    this.#process?.wakeUp();
  }

  /** Kills the node, and prevents restarts until `putBack()`. With `isDark`, the machine loses power. */
  takeOut(isDark: boolean): void {
    this.end(isDark);
    this.#isOut = true;
  }

  /** Gives the machine another disk, by default an empty one. */
  replaceDisk(disk: SimulatedDisk = this.#newDisk()): SimulatedDisk {
    this.#disk = disk;
    return this.#disk;
  }

  /** Lets the node be started again. */
  putBack(): void {
    this.#isOut = false;
  }

  async #open(process: SimulatedProcess): Promise<void> {
    const { world, internet, profile, wallMs, truth, commits } = this.#context;
    const party: Party = { host: this.id, process, usesPromises: false };
    const storage = new LogStore(diskOf(process, this.#disk.mount(), world), process.clock, {
      latestFormat: LATEST_LEVEL,
      newInstanceId: () => `${this.id}-${this.#chance.below(1_000_000_000)}`,
      maxBlockBytes: profile.maxBlockBytes,
    });
    const service = await openNode(
      internet,
      party,
      {
        ...this.settings,
        electionTimeoutMs: profile.electionTimeoutMs,
        heartbeatMs: profile.heartbeatMs,
        snapshotMinBytes: profile.snapshotMinBytes,
      },
      {
        log: silentLogger,
        random: this.#chance.below,
        storage,
        newClusterId: () => `cluster-${this.#chance.below(1_000_000_000)}`,
        pid: 1,
        onFatal: (reason) => {
          world.in(0, () => {
            if (this.#process !== process) return;
            this.#log(`ends: ${reason}`);
            this.end(false);
            world.in(RESTART_US, () => this.start());
          });
        },
        tuning: { firstIndex: () => firstIndexAt(wallMs()), raft: { maxAppendBytes: profile.maxAppendBytes } },
        observe: (machine, table) =>
          new ObservedMachine(machine, table, {
            applies: (index, term, entry) =>
              this.#guarded(process, () => {
                commits?.().applied(index, term, () => this.#running?.service.driver.status().term ?? term);
                truth(index).applies(index, term, entry);
              }),
            compare: (index, stateHash) =>
              this.#guarded(process, () => truth(index).compare(this.id, index, stateHash)),
            restored: () => undefined,
          }),
      },
    );
    if (this.#process !== process) return;
    startNode(internet, party, service);
    this.#running = { process, storage, service };
  }

  /** Runs a check. A violation fails the run directly, because the node under test could catch an exception. */
  #guarded(process: SimulatedProcess, judge: () => void): void {
    if (this.#process !== process) return;
    try {
      judge();
    } catch (error) {
      this.#context.world.fail(error);
    }
  }

  #newDisk(): SimulatedDisk {
    const { world, profile } = this.#context;
    return newDisk(world, this.#chance, () => this.#chance.between(profile.syncMinUs, profile.syncMaxUs));
  }

  #log(what: string, number = 0): void {
    this.#context.trace.event(this.#context.world.nowUs, this.id, what, undefined, number);
  }
}
