import { ENTRY_KIND, type EntryRun, type LogIndex, type NodeId, type TraceEvent } from '@lockd/raft';
import { type LogStorage, type NodeCondition, type OpenDriver, StorageError } from '@lockd/raft/node';
import type { Chance, ClockShape, SimulatedProcess } from '@lockd/raft/testing';
import {
  addressesOf,
  COMMAND,
  decodeCommand,
  type Internet,
  LATEST_LEVEL,
  type LockTable,
  type NodeService,
  OP,
  OPCODE,
  openNode,
  type Party,
  type ServiceEnvironment,
  silentLogger,
  startNode,
} from 'lockd/service';
import { type Ending, Member, type MemberContext } from '../raft/member.ts';
import type { Founding } from '../world/founding.ts';
import { Violation } from '../world/violation.ts';
import { type MachineEvents, ObservedMachine } from './observed-machine.ts';
import type { ServiceProfile } from './profile.ts';
import { SMALL_BLOCK_RECORDS, withSlowSnapshots } from './slow-snapshots.ts';
import { smallRaftBounds } from './small-bounds.ts';
import type { Truth } from './truth.ts';
import type { Versions } from './versions.ts';

type LogFields = Parameters<ServiceEnvironment['log']['error']>[1];

/** The objects that the nodes and the fault injection of one simulated run share. */
export interface NemesisContext extends MemberContext {
  readonly internet: Internet;
  readonly profile: ServiceProfile;
}

export interface NodeContext extends NemesisContext {
  readonly truth: Truth;
  readonly versions: Versions;
  readonly founding: Founding;
  readonly diskChance: Chance;
  readonly clockChance: Chance;
  readonly nodeChance: Chance;
  /** Called for every event, after the checker. Faults use it to trigger at specific events. */
  onTransition(node: ServiceNode, event: TraceEvent): void;
  /** Called when a node has stored a log entry that expires a session. The entry may not be committed yet. */
  onExpiryStored(node: ServiceNode, session: number): void;
  /** Called when the node becomes leader with uncommitted session expiries of an earlier leader in its log. */
  onOldExpiries(node: ServiceNode): void;
}

const DAY_MS = 24 * 3600 * 1000;
const COMPARE_EVERY_MS = 2000;

/** A member that runs a whole lockd node. */
export class ServiceNode extends Member {
  /** The peers that the running process has refused, because it has seen a later start of their directory. */
  readonly supersededPeers: Set<string> = new Set();
  readonly #founders: readonly NodeId[];
  readonly #clockChance: Chance;
  readonly #nodeChance: Chance;
  readonly #context: NodeContext;
  readonly #ratePpm: number;
  readonly #hasSlowSnapshots: boolean;
  #correctionPpm = 0;
  /** The term of each stored entry that ends a session, by index. */
  readonly #storedExpiries = new Map<number, number>();
  #service: NodeService | undefined;
  /** The highest cluster feature level that the node's lockd version supports. */
  #level: number = LATEST_LEVEL;

  /** `founders` are the initial members of the cluster. Any other node joins later. */
  constructor(id: NodeId, founders: readonly NodeId[], context: NodeContext) {
    const nodeChance = context.nodeChance.split(id);
    super(id, founders, context, { disk: context.diskChance.split(id), node: nodeChance });
    this.#founders = founders;
    this.#context = context;
    this.#clockChance = context.clockChance.split(id);
    this.#nodeChance = nodeChance;
    // Every node of a run draws the same.
    this.#hasSlowSnapshots = context.nodeChance.split('slow snapshots').oneIn(3);
    const { driftPpm } = context.profile;
    this.#ratePpm = driftPpm === 0 ? 0 : this.#clockChance.between(-driftPpm, driftPpm);
  }

  get level(): number {
    return this.#level;
  }

  get service(): NodeService | undefined {
    return this.#service;
  }

  get driver(): OpenDriver | undefined {
    return this.#service?.driver;
  }

  protected override clockShape(): ClockShape {
    return { originMs: this.#clockChance.below(1_000_000), ratePpm: this.#correctionPpm || this.#ratePpm };
  }

  /** Makes the node's clock run fast by `correctionPpm`, also after a restart. 0 ends the correction. */
  correctClock(correctionPpm: number): void {
    this.#correctionPpm = correctionPpm;
    this.process?.setRate(correctionPpm || this.#ratePpm);
  }

  protected override get latestFormat(): number {
    return this.#level;
  }

  protected override starting(): void {
    this.supersededPeers.clear();
    this.#level = this.#context.versions.levelAtStart(this.id);
    this.#context.internet.lit(this.id);
  }

  protected override async open(process: SimulatedProcess, storage: LogStorage): Promise<void> {
    const { world, profile, internet } = this.#context;
    const nodeChance = this.#nodeChance;
    const others = this.#founders.filter((id) => id !== this.id);
    const party: Party = { host: this.id, process, usesPromises: false };
    const service = await openNode(
      internet,
      party,
      {
        initialCluster: addressesOf(this.isJoining ? [] : this.#founders),
        join: this.isJoining ? addressesOf(others) : undefined,
        electionTimeoutMs: profile.electionTimeoutMs,
        heartbeatMs: profile.heartbeatMs,
        snapshotMinBytes: profile.snapshotMinBytes,
        clusterLevel: this.#level,
      },
      {
        log: {
          ...silentLogger,
          info: (text, fields) => {
            if (text.startsWith('raising the cluster level') && !(Number(fields?.['to']) > Number(fields?.['from'])))
              world.fail(new Violation('levels', `${this.id} proposes no higher level: ${JSON.stringify(fields)}`));
            this.#onLogged(process, text);
          },
          warn: (text) => this.#onLogged(process, text),
          error: (text, fields) => this.#onErrorLogged(process, text, fields),
        },
        random: nodeChance.below,
        storage: this.#hasSlowSnapshots ? withSlowSnapshots(storage, process, nodeChance.split('writes')) : storage,
        newClusterId: () => `cluster-${nodeChance.below(1_000_000_000)}`,
        pid: this.starts,
        // Pretend that the node was upgraded a day ago, so that the cluster raises its feature level as soon as all
        // members support it.
        upgradedSince: async () => process.clock.nowMs() - DAY_MS,
        compareEveryMs: COMPARE_EVERY_MS,
        onFatal: (reason) => {
          if (reason.includes('data format')) world.fail(new Violation('levels', `${this.id}: ${reason}`));
          world.in(0, () => this.process === process && this.exit(reason));
        },
        tuning: {
          firstIndex: this.#context.founding.firstIndexOf(this.id),
          minFreeBytes: 1_000,
          // Simulated time does not pass within one turn, so a time limit cannot split up a snapshot. Write one block
          // per turn instead.
          snapshotSliceBytes: 1,
          snapshotRatio: 1,
          keepLogBytes: 0,
          raft: {
            maxAppendBytes: profile.maxAppendBytes,
            ...smallRaftBounds(profile.smallBounds),
            trace: (event) => {
              if (this.process === process) this.guarded(() => this.#onTransition(event));
            },
          },
        },
        observe: (machine, table) => this.#observe(machine, table),
      },
    ).catch((error: unknown) => {
      if (error instanceof StorageError && error.code === 'STORAGE_FORMAT_NEWER') {
        this.#context.counters.add('earlier version refused the data of a later one');
        this.#context.versions.refused(this.id);
      }
      throw error;
    });
    if (this.process !== process) return;
    this.#service = service;
    startNode(internet, party, service);
  }

  protected override stopRunning(): Promise<void> {
    return this.#service?.stop('SIGTERM') ?? Promise.resolve();
  }

  #observe(machine: ConstructorParameters<typeof ObservedMachine>[0], table: LockTable): ObservedMachine {
    const { checker, truth, counters } = this.#context;
    const events: MachineEvents = {
      applies: (index, term, entry, chain) =>
        this.guarded(() => {
          this.applied(index, term, entry, chain);
          truth.applies(index, term, entry);
        }),
      compare: (index, stateHash) => this.guarded(() => truth.compare(this.id, index, stateHash)),
      restored: (index) => {
        const chain = checker.chainAt(index);
        this.restored(index, chain);
        this.guarded(() => truth.checkRestored(this.id, table));
        return chain;
      },
      readChanged: (block) =>
        counters.add(
          block <= 1
            ? 'table changed before the records of its snapshot'
            : 'table changed amid the records of its snapshot',
        ),
    };
    return new ObservedMachine(machine, table, events, this.#hasSlowSnapshots ? SMALL_BLOCK_RECORDS : undefined);
  }

  #onTransition(event: TraceEvent): void {
    const { state } = event;
    this.observed(event);
    if (event.type === 'role' && state.role === 'leader') this.#findOldExpiries(state.commitIndex, state.lastIndex);
    this.#context.onTransition(this, event);
  }

  /**
   * Called on a new leader. Counts the uncommitted session expiries that an earlier leader left in its log, and reports
   * them to the fault injector.
   */
  #findOldExpiries(commitIndex: number, lastIndex: number): void {
    let count = 0;
    for (const [index, term] of this.#storedExpiries)
      if (index > commitIndex && index <= lastIndex && this.durable.termAt(index) === term) count += 1;
    if (count === 0) return;
    this.#context.counters.add('new leader with an old expiry in its log', count);
    this.#context.onOldExpiries(this);
  }

  #onLogged(process: SimulatedProcess, text: string): void {
    if (this.process === process) this.log('logs', () => text, text.length);
  }

  /** Records an error that the node logs, such as the reason why it does not take part. */
  #onErrorLogged(process: SimulatedProcess, text: string, fields: LogFields = {}): void {
    if (this.process !== process) return;
    const { condition, reason, code, peer } = fields;
    if (text === 'refused a peer' && code === 'superseded') this.supersededPeers.add(String(peer));
    if (typeof condition !== 'string') this.#onLogged(process, text);
    else this.guarded(() => this.conditioned(condition as NodeCondition, String(reason ?? '')));
  }

  protected override ending(): void {
    this.takeCounters();
  }

  protected override ended(process: SimulatedProcess, how: Ending): void {
    const { internet } = this.#context;
    const isDark = how === 'dark';
    internet.ended(process, isDark ? 'dark' : 'closed');
    if (isDark) internet.wentDark(this.id);
    this.#service = undefined;
  }

  protected override stored(run: EntryRun): void {
    for (let index: number = run.firstIndex; index <= run.lastIndex; index += 1) {
      const entry = run.entry(index as LogIndex);
      // Decode only entries that are short enough to be an expiry.
      const command = entry[0] === ENTRY_KIND.command && entry.length < 40 ? decodeCommand(entry, 1) : undefined;
      if (command?.[OPCODE] !== OP.endSession) continue;
      this.#storedExpiries.set(index, run.term);
      this.#context.onExpiryStored(this, command[COMMAND.endSession.session]);
    }
  }

  /**
   * Adds the running node's statistics to the run's counters. Called before its process ends and at the end of a run.
   */
  takeCounters(): void {
    this.#context.counters.add('renewal waiting when its expiry was proposed', this.#service?.heldBackRenewals ?? 0);
  }
}
