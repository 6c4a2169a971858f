import type { Condition, NodeStatus } from '@lockd/client/protocol';
import { FIRST_FORMAT, membersOf, type NodeId, nodeId, type Random } from '@lockd/raft';
import {
  bootstrapHash,
  type DriverOptions,
  type LogStorage,
  type ManualDriver,
  openManualDriver,
  type StateMachine,
  TurnSchedule,
} from '@lockd/raft/node';
import { BackupService } from '../backup/backup-service.ts';
import { Operations } from '../cluster/admin-operations.ts';
import { Autopilot } from '../cluster/autopilot.ts';
import { EmbeddedMembers } from '../cluster/embedded-members.ts';
import { LevelKeeper } from '../cluster/level-keeper.ts';
import { ListedMembers } from '../cluster/listed-members.ts';
import { StateComparison } from '../cluster/state-comparison.ts';
import { DEFAULTS, type NodeConfiguration } from '../config/settings.ts';
import { Activity } from '../diagnostics/activity.ts';
import { ClusterHistory } from '../diagnostics/cluster-history.ts';
import type { HistoryStore } from '../diagnostics/history-lines.ts';
import { ClientTokens } from '../gateway/credentials.ts';
import { Gateway } from '../gateway/gateway.ts';
import { Downtime } from '../leases/downtime.ts';
import { LeaseDriver } from '../leases/lease-driver.ts';
import { DEFAULT_LEASE_OPTIONS, LeaseManager } from '../leases/lease-manager.ts';
import type { Machine } from '../leases/serving-record.ts';
import { LATEST_LEVEL } from '../lock-table/commands/levels.ts';
import { LockTable } from '../lock-table/lock-table.ts';
import { declareHeapMetrics, declareRaftMetrics, declareTableMetrics } from '../metrics/core-metrics.ts';
import { declareHealthMetrics } from '../metrics/health-metrics.ts';
import { LockTimings } from '../metrics/lock-timings.ts';
import { RaftTimings } from '../metrics/raft-timings.ts';
import { MetricsRegistry } from '../metrics/registry.ts';
import { declareScheduleMetrics } from '../metrics/schedule-metrics.ts';
import type { NodeVersion } from '../peers/node-version.ts';
import { PeerAddresses } from '../peers/peer-addresses.ts';
import { PeerTransport } from '../peers/peer-transport.ts';
import { SplitBrainGuard } from '../peers/split-brain-guard.ts';
import type { AccessFile } from '../security/access-file.ts';
import { LockStateMachine } from '../storage/lock-state-machine.ts';
import type { Clock } from '../support/clock.ts';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { Logger } from '../support/log.ts';
import { VERSION } from '../support/version.ts';
import { ConditionLog } from './condition-log.ts';
import { DeadlockDetector } from './deadlock-detector.ts';
import { DiskHandover } from './disk-handover.ts';
import { Health } from './health.ts';
import { NodeSink } from './node-sink.ts';
import { RoleLog } from './role-log.ts';
import { TimeKeeper } from './time-keeper.ts';
import { TurnTimer } from './turn-timer.ts';
import { Vitals } from './vitals.ts';

/** The settings that a `NodeService` needs: the node configuration without the settings for network listeners. */
export type ServiceConfiguration = Pick<
  NodeConfiguration,
  | 'name'
  | 'dataDir'
  | 'initialCluster'
  | 'join'
  | 'found'
  | 'moved'
  | 'autopilot'
  | 'electionTimeoutMs'
  | 'heartbeatMs'
  | 'snapshotMinBytes'
  | 'clientToken'
  | 'clientTokens'
  | 'clusterLevel'
>;

/** A node's external dependencies: time, randomness, storage and network. */
export interface ServiceEnvironment {
  readonly log: Logger;
  readonly clock: Clock;
  readonly random: Random;
  /** Storage of the log. The service closes it. */
  readonly storage: LogStorage;
  /** Where the history of locks is kept. Default: none is recorded. */
  readonly historyStore?: HistoryStore | undefined;
  /** Starts to connect to the peer at `host:port`. Throws only if the address is invalid. */
  readonly dialPeer: (address: string) => FrameSocket;
  readonly newClusterId: () => string;
  /** Process id to report in the status. */
  readonly pid: number;
  /**
   * Returns the wall-clock time at which the node first ran a version that supports its current cluster level. Default:
   * now.
   */
  readonly upgradedSince?: (start: number) => Promise<number>;
  /**
   * If the log's first index is below this value, the cluster was created by lockd's first release (see `LevelKeeper`).
   */
  readonly firstIndexMin?: number;
  /**
   * Interval between corruption checks, which compare the lock tables of all members, in milliseconds. Default: one
   * hour.
   */
  readonly compareEveryMs?: number;
  /** Heap budget of the lock table, in bytes. Default: unlimited. */
  readonly tableBudgetBytes?: number | undefined;
  /** Whether the node runs inside an application. */
  readonly isEmbedded?: boolean | undefined;
  /**
   * Whether `embed()` runs this node as one of several instances that join and leave automatically. The autopilot then
   * manages all members.
   */
  readonly hasSeats?: boolean | undefined;
  /**
   * If all embedded instances lose this cluster, they create a replacement. This is the ID that will mark the
   * replacement as this cluster's successor (its family ID). Clients receive it in the `Welcome` message.
   */
  readonly nextFamily?: string | undefined;
  /**
   * Location of the embedded instance, as `machine` or `zone/machine`. The autopilot spreads the voters over failure
   * domains. Default: unknown.
   */
  readonly failureDomain?: string | undefined;
  /** The option of `embed()`. It applies while this node is the leader. Default 1. */
  readonly minVoters?: 1 | 3 | undefined;
  /** Whether this is a permanent single-node cluster. Default false. */
  readonly isSingleNode?: boolean | undefined;
  /**
   * Provides the machine's uptime, so that leases also expire while the node is down. Only for a permanent single-node
   * cluster. Default: downtime does not count toward leases.
   */
  readonly machine?: Machine | undefined;
  /**
   * Overrides the response to `status` requests, so that an embedded instance can add its own state. Default: the
   * node's own status.
   */
  readonly status?: () => NodeStatus;
  /** Called at most once, if the node stops because of a fatal error such as a storage failure. */
  readonly onFatal: (reason: string) => void;
  /** Called when the node's condition, its leader, the members or the links to them may have changed. */
  readonly onChange?: (() => void) | undefined;
  /** Returns an external problem to report in the status, such as an expired certificate, or undefined. */
  readonly problem?: () => string | undefined;
  /**
   * Returns the problems with the certificate and auth token files that would prevent a restart. `isAsked` is true if a
   * client waits for the result.
   */
  readonly fileConditions?: (isAsked: boolean) => readonly Condition[];
  /** The accepted auth tokens, if some come from files. Default: those in the configuration. */
  readonly clientTokens?: ClientTokens | undefined;
  /** The file that defines client credentials and their permissions. Default: none. */
  readonly accessFile?: AccessFile | undefined;
  /** Options of the Raft driver that differ from its defaults. */
  readonly tuning?: Omit<Partial<DriverOptions>, 'id' | 'initialCluster' | 'seeds' | 'newClusterId'>;
  /** Set to false to disable group commit, so that commands are never delayed for batching. Default true. */
  readonly mayGather?: boolean | undefined;
  /** Wraps the lock table's state machine, to observe it. The wrapper must forward every call. */
  readonly observe?: (machine: StateMachine, table: LockTable) => StateMachine;
}

/** All parts of a node. `turn.ts` defines the order in which they run. */
export interface NodeParts {
  readonly environment: ServiceEnvironment;
  readonly software: NodeVersion;
  readonly metrics: MetricsRegistry;
  readonly timings: RaftTimings;
  readonly lockTimings: LockTimings;
  /** Schedules the node's main loop. A part that has work to do calls `turns.wake`. */
  readonly turns: TurnSchedule;
  readonly turnTimer: TurnTimer;
  /** Raft, with the log on disk. */
  readonly driver: ManualDriver;
  /** The links to the other nodes. */
  readonly transport: PeerTransport;
  readonly addresses: PeerAddresses;
  readonly guard: SplitBrainGuard;
  readonly table: LockTable;
  readonly sink: NodeSink;
  readonly activity: Activity;
  readonly histories: ClusterHistory;
  readonly leases: LeaseManager;
  readonly leaseDriver: LeaseDriver;
  /**
   * Counts the time during which the node was down toward lease expiry. Undefined unless the environment has a
   * `machine`.
   */
  readonly downtime: Downtime | undefined;
  /** The connections of clients. */
  readonly gateway: Gateway;
  readonly operations: Operations;
  /** Undefined if an operator manages the members. */
  readonly autopilot: Autopilot | undefined;
  readonly embeddedMembers: EmbeddedMembers | undefined;
  readonly backups: BackupService;
  readonly health: Health;
  readonly levels: LevelKeeper;
  readonly comparison: StateComparison;
  readonly timeKeeper: TimeKeeper;
  readonly deadlocks: DeadlockDetector;
  readonly diskHandover: DiskHandover;
  readonly conditionLog: ConditionLog;
  readonly roleLog: RoleLog;
}

/**
 * Recovers the stored state, and creates and wires the parts. Rejects with a `StorageError` if the stored state is
 * unusable, and then leaves nothing open.
 */
export async function openParts(
  configuration: ServiceConfiguration,
  environment: ServiceEnvironment,
): Promise<NodeParts> {
  const { clock, log, random, storage, observe, accessFile, hasSeats = false } = environment;
  const self = nodeId(configuration.name);
  const electionTimeoutMs = configuration.electionTimeoutMs ?? DEFAULTS.electionTimeoutMs;
  const initialCluster = [...configuration.initialCluster.keys()].map(nodeId);
  const metrics = new MetricsRegistry();
  const timings = new RaftTimings(metrics, clock);
  const turns = new TurnSchedule(clock);
  const transport = new PeerTransport({
    name: self,
    clock,
    random,
    log,
    metrics,
    turns,
    peers: peersOf(configuration),
    bootstrapHash: bootstrapHash(initialCluster),
    initialCluster,
    hasSeats,
    dial: environment.dialPeer,
  });
  const table = new LockTable();
  const leases = new LeaseManager(DEFAULT_LEASE_OPTIONS, metrics);
  const sink = new NodeSink(leases, clock, metrics);
  const stateMachine = new LockStateMachine(table, sink, sink);
  const driver = await openManualDriver(driverOptions(configuration, environment), {
    storage,
    transport,
    clock,
    random,
    stateMachine: observe === undefined ? stateMachine : observe(stateMachine, table),
    observer: timings,
    wake: () => turns.wake(),
  });
  const software = await softwareOf(configuration, environment, driver);
  const settings = settingsOf(configuration);
  const addresses = new PeerAddresses({ self, settings, areNamesUnique: hasSeats, driver, transport });
  const guard = new SplitBrainGuard({
    self,
    initialCluster,
    onlyAlarms: hasSeats,
    clock,
    log,
    driver,
    transport,
    addresses,
  });
  declareRaftMetrics(metrics, driver);
  declareHeapMetrics(metrics);
  declareTableMetrics(metrics, table);
  metrics.gauge('lockd_build_info', 'Always 1. The label gives the version of this node.', () => [
    { labels: { version: software.software }, value: 1 },
  ]);
  metrics.gauge('lockd_latest_cluster_level', 'Highest cluster level that this node supports.', () => software.level);
  metrics.gauge(
    'lockd_other_clusters',
    'Other clusters that this node had contact with in the last 30 seconds.',
    () => guard.alarms().length,
  );
  metrics.gauge('lockd_access_file_info', 'Always 1. The label gives the hash of the access file in force.', () =>
    accessFile === undefined ? undefined : [{ labels: { hash: accessFile.status.hash }, value: 1 }],
  );
  metrics.gauge(
    'lockd_access_file_stale',
    '1 if the access file is invalid, so that its last valid version is in force.',
    () => (accessFile === undefined ? undefined : Number(accessFile.status.isStale)),
  );
  const { firstIndexMin } = environment;
  const levels = new LevelKeeper({ self, clock, log, driver, table, firstIndexMin, transport, own: software });
  const { pid, problem } = environment;
  const version = software.software;
  const piloting = { self, own: software, clock, log, metrics, electionTimeoutMs, driver, transport, addresses };
  const embeddedMembers = hasSeats ? new EmbeddedMembers({ ...piloting, turns, levels }) : undefined;
  const health: Health = new Health({
    configuration,
    driver,
    table,
    transport,
    addresses,
    guard,
    software,
    vitals: new Vitals({
      self,
      version,
      electionTimeoutMs,
      clock,
      metrics,
      driver,
      transport,
      timings,
      refusedCount: (): number => gateway.refusals.count,
    }),
    gateway: (): Gateway => gateway,
    polls: () => activity.hotNames.ownPolls(),
    sink,
    fileConditions: environment.fileConditions,
    pid,
    problem,
    accessFile,
    hasSeats,
    autopilot: embeddedMembers?.autopilot,
    isSingleNode: environment.isSingleNode,
  });
  declareHealthMetrics(
    metrics,
    () => health.conditions(),
    () => gateway.records.usage(),
  );
  declareScheduleMetrics(
    metrics,
    clock,
    () => gateway.schedules.count(),
    () => health.whyOut() === undefined && health.whyNotReady() === undefined,
  );
  const autopilot =
    configuration.autopilot === true
      ? new Autopilot(piloting, new ListedMembers({ ...piloting, initialCluster }))
      : embeddedMembers?.autopilot;
  const backups = new BackupService({ self, clock, driver, storage, version });
  metrics.gauge(
    'lockd_last_backup_timestamp_seconds',
    'Unix time at which a backup was last taken from this node, or 0 if none was since it started.',
    () => backups.lastBackupMs / 1000,
  );
  const activity = new Activity({
    clock,
    log,
    table,
    electionTimeoutMs,
    store: environment.historyStore,
    peerPolls: () =>
      [...membersOf(driver.status().configuration)].flatMap((member) => transport.healthOf(member)?.polls ?? []),
  });
  const histories = new ClusterHistory({ self, clock, own: activity.history, peers: transport });
  const operations = new Operations({
    clock,
    backups,
    peers: transport,
    cluster: { self, clock, electionTimeoutMs, driver, addresses, levels, guard, hasSeats },
  });
  const { machine } = environment;
  const downtime = machine && new Downtime({ machine, clock, log, turns, driver, table, leases });
  const gateway: Gateway = new Gateway({
    self,
    clock,
    random,
    log,
    metrics,
    electionTimeoutMs,
    turns,
    table,
    leases,
    driver,
    addresses,
    health: environment.status === undefined ? health : { status: environment.status },
    operations,
    mustWait: () => levels.isAboutToRaise() || downtime?.isCatchingUp === true,
    reports: {
      top: (prefix, order, limit, isVisible) => activity.hotNames.report(prefix, order, limit, isVisible),
      history: (members, query) => histories.collect(members, query),
      foundTaken: (name, reader) => activity.foundTaken(name, reader),
      pollCount: (name) => activity.hotNames.pollCount(name),
    },
    peers: transport,
    tableBudgetOf: (member) => (member === self ? software : transport.versionOf(member))?.tableBudgetBytes,
    mayGather: environment.mayGather,
    nextFamily: environment.nextFamily,
    clientTokens: environment.clientTokens ?? ClientTokens.of(configuration, clock, log),
    accessFile,
  });
  // Connect the lock table's events to the gateway only now, because no client needs those from replaying the log.
  sink.sessions = gateway.sessions;
  sink.keyed = gateway.keyed;
  sink.activity = activity;
  const lockTimings = new LockTimings(metrics, clock, table, activity.times);
  sink.timings = lockTimings;
  return {
    environment,
    software,
    metrics,
    timings,
    lockTimings,
    turns,
    turnTimer: new TurnTimer(clock, turns, configuration.heartbeatMs ?? DEFAULTS.heartbeatMs),
    driver,
    transport,
    addresses,
    guard,
    table,
    sink,
    activity,
    histories,
    leases,
    downtime,
    gateway,
    operations,
    autopilot,
    embeddedMembers,
    backups,
    health,
    levels,
    leaseDriver: new LeaseDriver({ clock, metrics, turns, leases, table, driver, route: gateway.route }),
    comparison: new StateComparison(
      { self, clock, log, metrics, driver, table, peers: transport },
      environment.compareEveryMs,
    ),
    timeKeeper: new TimeKeeper({ clock, driver, table }),
    deadlocks: new DeadlockDetector({ clock, log, driver, table, turns }),
    diskHandover: new DiskHandover({ self, clock, electionTimeoutMs, driver }),
    conditionLog: new ConditionLog(log, hasSeats),
    roleLog: new RoleLog(log, () => driver.pendingWriteMs > electionTimeoutMs),
  };
}

function driverOptions(
  configuration: ServiceConfiguration,
  { tuning, newClusterId, hasSeats, isSingleNode }: ServiceEnvironment,
): DriverOptions {
  const { snapshotMinBytes } = configuration;
  return {
    ...tuning,
    id: nodeId(configuration.name),
    initialCluster: [...configuration.initialCluster.keys()].map(nodeId),
    seeds: configuration.join === undefined ? [] : [...peersOf(configuration).keys()],
    newClusterId,
    found: configuration.found ?? false,
    moved: configuration.moved ?? false,
    // An embedded instance has its own start-up probe, and a single node has no peer port.
    hasCopyCheck: hasSeats !== true && isSingleNode !== true,
    ...(snapshotMinBytes === undefined ? {} : { snapshotMinBytes }),
    raft: {
      ...tuning?.raft,
      electionTimeoutMs: configuration.electionTimeoutMs ?? DEFAULTS.electionTimeoutMs,
      heartbeatMs: configuration.heartbeatMs ?? DEFAULTS.heartbeatMs,
    },
  };
}

/** Returns the version information that this node sends to its peers. */
async function softwareOf(
  { clusterLevel = LATEST_LEVEL, autopilot }: ServiceConfiguration,
  { clock, storage, upgradedSince, isEmbedded = false, tableBudgetBytes, failureDomain, minVoters }: ServiceEnvironment,
  driver: ManualDriver,
): Promise<NodeVersion> {
  const sinceMs = (await upgradedSince?.(driver.identity()?.incarnation ?? 0)) ?? clock.wallMs();
  return {
    software: VERSION,
    // A storage that was written for 0.1 lacks `latestFormat`.
    level: Math.min(clusterLevel, LATEST_LEVEL, storage.latestFormat ?? FIRST_FORMAT),
    sinceMs,
    isEmbedded,
    tableBudgetBytes,
    hasAutopilot: autopilot === true ? true : undefined,
    failureDomain,
    ...(minVoters === 3 && { keepsVoters: true }),
  };
}

/** Names and addresses that the node was started with: the initial cluster, or the members to join. */
function settingsOf({ join, initialCluster }: ServiceConfiguration): ReadonlyMap<string, string> {
  return join ?? initialCluster;
}

function peersOf(configuration: ServiceConfiguration): Map<NodeId, string> {
  const peers = new Map([...settingsOf(configuration)].map(([name, address]) => [nodeId(name), address]));
  peers.delete(nodeId(configuration.name));
  return peers;
}
