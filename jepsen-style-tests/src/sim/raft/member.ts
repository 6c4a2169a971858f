import type { EntryRun, NodeId, RaftStatus, TraceEvent } from '@lockd/raft';
import { type LogStorage, LogStore, type NodeCondition, type OpenDriver, StorageError } from '@lockd/raft/node';
import {
  type Chance,
  type ClockShape,
  DurableLog,
  diskOf,
  newDisk,
  type SimulatedDisk,
  SimulatedProcess,
  type World,
} from '@lockd/raft/testing';
import type { Counters } from '../world/counters.ts';
import type { Trace } from '../world/trace.ts';
import type { RaftChecker } from './checker.ts';
import { traceTransition } from './transitions.ts';

/** The objects that all nodes of one simulated run share. */
export interface MemberContext {
  readonly world: World;
  readonly trace: Trace;
  readonly counters: Counters;
  readonly checker: RaftChecker;
  readonly profile: { readonly syncMinUs: number; readonly syncMaxUs: number; readonly maxBlockBytes: number };
}

/** The random streams of a member. */
export interface MemberChances {
  readonly disk: Chance;
  readonly node: Chance;
}

/**
 * How a process ended. `closed`: the kernel closes its connections. `goodbye`: it shut down gracefully. `dark`: peers
 * get no notification.
 */
export type Ending = 'closed' | 'goodbye' | 'dark';

/**
 * A member of the cluster: a machine with its disk, and the process that runs there now. The disk outlives the process.
 */
export abstract class Member {
  readonly id: NodeId;
  readonly #context: MemberContext;
  readonly #chances: MemberChances;
  disk: SimulatedDisk;
  durable: DurableLog;
  /** The factor by which the node's fsync calls take longer than usual. */
  diskFactor = 1;
  #process: SimulatedProcess | undefined;
  #starts = 0;
  #isStopping = false;
  /** Whether the node starts by joining an existing cluster instead of bootstrapping one. */
  #isJoining: boolean;
  #applied = 0;
  /** The last index of the log in memory after the previous event. */
  #lastIndexBefore = 0;
  /** Called when the process ends by itself. This function decides when the node starts again. */
  onExit: (why: string) => void = () => undefined;
  /** Called whenever a process has ended. */
  onEnd: () => void = () => undefined;

  /** `founders` are the initial members of the cluster. Any other node joins later. */
  constructor(id: NodeId, founders: readonly NodeId[], context: MemberContext, chances: MemberChances) {
    this.id = id;
    this.#isJoining = !founders.includes(id);
    this.#context = context;
    this.#chances = chances;
    this.disk = this.#newDisk();
    this.durable = this.#watchDisk();
  }

  /** The Raft driver of the node's process. `undefined` while no process runs, or while it starts. */
  abstract get driver(): OpenDriver | undefined;

  get isUp(): boolean {
    return this.#process !== undefined;
  }

  get process(): SimulatedProcess | undefined {
    return this.#process;
  }

  get condition(): NodeCondition | 'down' | 'starting' {
    if (this.#process === undefined) return 'down';
    return this.driver?.condition() ?? 'starting';
  }

  get status(): RaftStatus | undefined {
    return this.driver?.status();
  }

  get isLeader(): boolean {
    return this.condition === 'serving' && this.status?.role === 'leader';
  }

  start(): void {
    if (this.#process !== undefined) return;
    const { world, profile } = this.#context;
    this.#starts += 1;
    const process = new SimulatedProcess(this.id, world, this.clockShape());
    this.#process = process;
    this.#isStopping = false;
    this.starting();
    this.log('starts', undefined, this.#starts);
    const storage = new LogStore(diskOf(process, this.disk.mount(), world), process.clock, {
      newInstanceId: () => `${this.id}-${this.#chances.node.below(1_000_000_000)}`,
      maxBlockBytes: profile.maxBlockBytes,
      latestFormat: this.latestFormat,
    });
    process.arrive(() => {
      world.touch();
      this.open(process, storage).catch((error: unknown) => {
        if (this.#process !== process) return;
        if (!(error instanceof StorageError)) world.fail(error);
        this.#context.counters.add('start failed');
        this.exit(`cannot start: ${String(error)}`);
      });
    });
  }

  /** Kills the process. What it wrote stays in the operating system's cache. */
  kill(): void {
    if (!this.#end('closed')) return;
    this.log('is killed');
    this.disk.kill();
  }

  /** Switches the machine off. Data that was not synced may be lost. */
  losePower(): void {
    const before = this.durable.lastIndex;
    if (!this.#end('dark')) return;
    this.log('loses power');
    this.disk.losePower();
    const { counters } = this.#context;
    if (this.durable.lastIndex < this.#lastIndexBefore) counters.add('unsynced entries lost with the power');
    if (this.durable.lastIndex > before) counters.add('unsynced entries survived a loss of power');
  }

  /** Ends the process with SIGTERM. */
  stop(): void {
    const process = this.#process;
    if (process === undefined || this.driver === undefined || this.#isStopping) return;
    this.#isStopping = true;
    this.log('receives SIGTERM');
    process.arrive(() => {
      const { world } = this.#context;
      world.touch();
      this.stopRunning().then(
        () => {
          if (this.#process !== process) return;
          this.#end('goodbye');
          this.log('has stopped');
          this.disk.kill();
          this.onExit('stopped');
        },
        (error: unknown) => {
          if (this.#process !== process) return;
          if (!(error instanceof StorageError)) world.fail(error);
          // A storage error during shutdown ends the process like any other error exit.
          this.exit(`cannot stop cleanly: ${String(error)}`);
        },
      );
    });
  }

  /** Gives the node a new, empty disk. Its process must have ended. */
  wipe(): void {
    this.log('comes back with an empty disk');
    this.disk = this.#newDisk();
    this.durable = this.#watchDisk();
  }

  /**
   * Gives the node a new, empty disk, as an operator does. At its next start it joins the cluster. Its process must
   * have ended.
   */
  replace(): void {
    this.#isJoining = true;
    this.wipe();
  }

  // Implemented by each kind of member ------------------------------------------------------------------

  protected abstract clockShape(): ClockShape;
  /** The newest data format supported by the lockd version that the node runs at its next start. */
  protected get latestFormat(): number {
    return 1;
  }
  /** Starts the node's program. Rejects if the storage cannot be used. */
  protected abstract open(process: SimulatedProcess, storage: LogStorage): Promise<void>;
  /** Stops the node's program gracefully. */
  protected abstract stopRunning(): Promise<void>;
  /** Called after the process has ended. The subclass must disconnect it from the simulated network. */
  protected abstract ended(process: SimulatedProcess, how: Ending): void;
  /** Called just before the node's process starts. */
  protected starting(): void {}
  /** Called just before the node's process ends. */
  protected ending(_how: Ending): void {}
  /** Called when log entries have become durable on the node's disk. */
  protected stored(_run: EntryRun): void {}

  // For subclasses ---------------------------------------------------------------------------------------

  protected get isJoining(): boolean {
    return this.#isJoining;
  }

  protected get starts(): number {
    return this.#starts;
  }

  protected get isStopping(): boolean {
    return this.#isStopping;
  }

  protected log(what: string, details?: () => string, first = 0, second = 0, third = 0): void {
    this.#context.trace.event(this.#context.world.nowUs, this.id, what, details, first, second, third);
  }

  /** Runs a check. A violation ends the run, even if the code under test would catch the error. */
  protected guarded(look: () => void): void {
    try {
      look();
    } catch (error) {
      this.#context.world.fail(error);
    }
  }

  /** Writes an event of the node's Raft core to the trace, counts it, and passes it to the safety checker. */
  protected observed(event: TraceEvent): void {
    const { checker, counters } = this.#context;
    traceTransition(event, this.#lastIndexBefore, (...said) => this.log(...said), counters);
    this.#lastIndexBefore = event.state.lastIndex;
    checker.observe(event);
  }

  /** Called when the node's condition changes. `reason` explains why it cannot serve. */
  protected conditioned(condition: NodeCondition, reason: string): void {
    const { checker, counters } = this.#context;
    this.log('is', () => `${condition}${reason === '' ? '' : `: ${reason}`}`, condition.length);
    if (/with a newer copy|was acknowledged/.test(reason)) counters.add('rolled-back directory refused');
    if (condition === 'damaged') {
      counters.add('damaged node refused');
      checker.refused(this.id, reason);
    } else if (condition === 'disk-full') counters.add('node left a full disk');
  }

  /** Must be called for each entry that the node's state machine applies, so that the checker can verify it. */
  protected applied(index: number, term: number, entry: Uint8Array, chain: number): void {
    this.#context.checker.applied(this.id, this.#applied, index, term, entry, chain);
    this.#applied = index;
  }

  /**
   * Must be called when the node's state machine has restored a snapshot or was reset, so that the checker can verify
   * it.
   */
  protected restored(index: number, chain: number | undefined): void {
    this.guarded(() => this.#context.checker.restored(this.id, index, chain));
    this.#applied = index;
  }

  /** Simulates the process exiting by itself, for example after a storage error. */
  protected exit(why: string): void {
    this.#end('closed');
    this.log('exits', () => why);
    this.disk.kill();
    this.onExit(why);
  }

  // Internals --------------------------------------------------------------------------------------------

  #end(how: Ending): boolean {
    const process = this.#process;
    if (process === undefined) return false;
    const { status } = this;
    const { counters } = this.#context;
    if (how !== 'goodbye' && status !== undefined) {
      if (status.configuration.outgoing.length > 0) counters.add('crash inside a joint configuration');
      if (status.transferringTo !== undefined) counters.add('transfer lost midway');
    }
    this.ending(how);
    process.die();
    this.ended(process, how);
    this.#process = undefined;
    this.#applied = 0;
    this.onEnd();
    return true;
  }

  #newDisk(): SimulatedDisk {
    const { world, profile } = this.#context;
    const { disk } = this.#chances;
    return newDisk(world, disk, () => disk.between(profile.syncMinUs, profile.syncMaxUs) * this.diskFactor);
  }

  #watchDisk(): DurableLog {
    const { checker } = this.#context;
    const durable = new DurableLog(this.disk, (run, previousTerm) => {
      this.guarded(() => {
        checker.durableRun(this.id, run, previousTerm);
        this.stored(run);
      });
    });
    checker.newDirectory(this.id, durable);
    return durable;
  }
}

/** Describes the state of each member, for a failure message. */
export function describe(members: readonly Member[]): string {
  return members
    .map(({ id, condition, status }) => {
      const inside =
        status === undefined
          ? ''
          : ` ${status.role} term ${status.term} log ${status.lastIndex} committed ${status.commitIndex}`;
      return `${id} ${condition}${inside}`;
    })
    .join('; ');
}
