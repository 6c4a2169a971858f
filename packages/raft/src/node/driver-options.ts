import type { NodeId } from '../core/ids.ts';
import type { RaftOptions, Random } from '../core/options.ts';
import type { LogStorage, Quarantine } from '../log/storage.ts';
import type { Succession } from '../members/registry.ts';
import type { Standing } from '../members/standing.ts';
import type { Clock } from './clock.ts';
import type { DriverEvents, RaftDriver } from './driver-api.ts';
import type { StateMachine } from './state-machine.ts';
import type { PeerIdentity, Transport, TransportHandler } from './transport.ts';
import type { TurnReport } from './turn-report.ts';

export interface DriverOptions {
  readonly id: NodeId;
  /**
   * The initial members, including this node, with which it may bootstrap a cluster. If empty, it waits until a leader
   * admits it.
   */
  readonly initialCluster: readonly NodeId[];
  /** Names of nodes that an empty node asks besides `initialCluster`. Default none. */
  readonly seeds?: readonly NodeId[];
  /**
   * Forces the bootstrap with only a majority of `initialCluster`. By default, all initial members must answer and have
   * no data.
   */
  readonly found?: boolean;
  /**
   * Declares that the data directory was moved here and is not a copy. The node serves at once, without waiting for a leader to admit it. Default false.
   */
  readonly moved?: boolean;
  /** Overrides of Raft's defaults (see `RaftOptions`). */
  readonly raft?: Partial<Omit<RaftOptions, 'id' | 'random' | 'termStartPayload' | 'isReplaced'>>;
  /**
   * Returns the index at which the log of a new cluster begins, or a description of what prevents the bootstrap. It has to be above every index of every
   * earlier cluster. Default: logs begin at entry 1.
   */
  readonly firstIndex?: (() => { readonly index: number } | { readonly problem: string }) | undefined;
  /** Returns a random id for a new cluster. Unless `firstIndex` is given, the id in the first leader's first entry is final. */
  readonly newClusterId: () => string;
  /** Step down and report `disk-full` below this much free space, in bytes. Default 128 MiB. 0 switches it off. */
  readonly minFreeBytes?: number;
  /** How often free space is measured, in milliseconds. Default 1,000. */
  readonly freeSpaceIntervalMs?: number;
  /** A snapshot is made after at least this many bytes of log since the last one. Default 64 MiB. */
  readonly snapshotMinBytes?: number;
  /** The log since the last snapshot must also be at least this many times as large as that snapshot. Default 1. */
  readonly snapshotRatio?: number;
  /**
   * A snapshot is read in slices of a few milliseconds or this many bytes, but of at least one chunk. Default 256 KiB.
   */
  readonly snapshotSliceBytes?: number;
  /** Bytes of log kept before a snapshot for slow followers. Default 16 MiB. */
  readonly keepLogBytes?: number;
  /** The longest time spent applying entries in one turn, in milliseconds. Default 5. */
  readonly applyTurnMs?: number;
  /** Apply at most this many bytes between two readings of the clock. Default 64 KiB. */
  readonly applySliceBytes?: number;
  /** While a write takes longer, the node neither leads nor campaigns. Milliseconds; default `electionTimeoutMs`. */
  readonly diskStallMs?: number;
  /** How long `stop` waits for a disk that does not answer. Milliseconds; default 5,000. */
  readonly stopTimeoutMs?: number;
}

/** Receives events for metrics. Must not throw, and must not call the driver. */
export interface DriverObserver {
  /** A synced write to the log has started. Only one is in flight at a time. */
  writeBegan(): void;
  /** The write is durable. Not called for a write that fails or is abandoned. */
  writeEnded(): void;
  /** The driver's periodic timer has fired, `delayMs` later than it was due. */
  timerFired(delayMs: number, nowMs: number): void;
}

interface CommonDependencies {
  /** The node's storage. The driver takes it over and closes it. */
  readonly storage: LogStorage;
  readonly transport: Transport;
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly random: Random;
  readonly observer?: DriverObserver | undefined;
}

export interface DriverDependencies extends CommonDependencies {
  readonly events: DriverEvents;
}

export interface ManualDriverDependencies extends CommonDependencies {
  /** Asks for a call of `turn` at the end of this turn of the event loop. */
  wake(): void;
}

/** What `openDriver` resolves to. Attach `handler` to the transport before it listens. */
export interface OpenDriver extends RaftDriver {
  readonly handler: TransportHandler;
  /** The identity that this node sends in the handshake. Undefined if its storage was too damaged to know (`damaged`). */
  identity(): PeerIdentity | undefined;
  /**
   * Id of the cluster. Undefined until the first leader's first entry is applied. Also undefined while this node is
   * pending or quarantined, because no client may settle on a cluster that will not serve. `identity` always has it.
   */
  clusterId(): string | undefined;
  /** How this cluster continues a lost one. Undefined if it does not, and whenever `clusterId` is. */
  succession(): Succession | undefined;
  /** The newest data format that any log entry introduces, committed or not. 1 if none does. */
  formatInUse(): number;
  /** Term of the log's last entry, committed or not. Undefined while no Raft node runs. */
  lastTerm(): number | undefined;
  /** Whether there are accepted proposals that `lastIndex` will include only after the next turn. */
  hasNewProposals(): boolean;
  /** Index of the newest snapshot on the disk, after which a start replays the log. 0 if there is none. */
  snapshotIndex(): number;
  /**
   * Whether this node cannot join because another data directory is registered under its name. An operator must replace
   * the member.
   */
  isDisowned(): boolean;
  /**
   * Whether this node is empty and waits for other members of `initialCluster` in order to bootstrap, and they have had
   * time to answer.
   */
  isFounding(): boolean;
  /** Whether peers must not treat this node as the member yet, because its directory may be a copy. */
  isApart(): boolean;
  /** Why the node is in its `condition()`, for the operator. */
  conditionReason(): string | undefined;
  /** Ends the node, because its state differs from the others'. It does not serve until an operator has intervened. */
  endDiffering(reason: string): void;
  /**
   * The facts that this node reports if two clusters conflict. Undefined while it is empty, and after it has stopped.
   */
  standing(): Standing | undefined;
  /**
   * Lets a pending node serve. The only voter of a recovered cluster (`LogBeginning.source`) is pending until its first campaign, so that the owner can first
   * probe for another cluster. Does nothing on any other node.
   */
  activate(): void;
  /**
   * Ends the node before it returns: it no longer votes, commits or confirms reads. A marker in the data directory keeps
   * it so at every later start, and the data stays. Resolves, once the storage is closed, to whether the marker is
   * durable. Never rejects. A node that has ended already stays as it is.
   */
  quarantine(quarantine: Quarantine): Promise<boolean>;
  /** Why the condition is `quarantined`. Undefined if it is not. */
  quarantined(): Quarantine | undefined;
}

/** A driver whose owner runs its turns. */
export interface ManualDriver extends OpenDriver {
  /**
   * Takes one turn: steps what has arrived and was proposed since the last one, sends, writes and applies. To be called
   * at the end of each turn of the event loop in which `wake` was called. Returns what happened.
   */
  turn(): TurnReport;
}

/** Recovers the storage and starts the node. Rejects with a `StorageError` when the directory cannot be used at all (locked, newer format). A damaged one resolves, with `condition() === 'damaged'`. */
export type OpenDriverFunction = (options: DriverOptions, dependencies: DriverDependencies) => Promise<OpenDriver>;
