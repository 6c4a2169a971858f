import { FIRST_FORMAT, membersOf, type NodeId, nodeId } from '@lockd/raft';
import { bootstrapHash, type DriverOptions, type ManualDriver, openManualDriver, TurnSchedule } from '@lockd/raft/node';
import { BackupService } from '../backup/backup-service.ts';
import { Operations } from '../cluster/admin-operations.ts';
import { Autopilot } from '../cluster/autopilot.ts';
import { EmbeddedMembers } from '../cluster/embedded-members.ts';
import { LevelKeeper } from '../cluster/level-keeper.ts';
import { ListedMembers } from '../cluster/listed-members.ts';
import { StateComparison } from '../cluster/state-comparison.ts';
import { DEFAULTS } from '../config/settings.ts';
import { Activity } from '../diagnostics/activity.ts';
import { ClusterHistory } from '../diagnostics/cluster-history.ts';
import { ClientTokens } from '../gateway/credentials.ts';
import { Gateway } from '../gateway/gateway.ts';
import { Downtime } from '../leases/downtime.ts';
import { LeaseDriver } from '../leases/lease-driver.ts';
import { DEFAULT_LEASE_OPTIONS, LeaseManager } from '../leases/lease-manager.ts';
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
import { LockStateMachine } from '../storage/lock-state-machine.ts';
import { VERSION } from '../support/version.ts';
import { ConditionLog } from './condition-log.ts';
import { DeadlockDetector } from './deadlock-detector.ts';
import { DiskHandover } from './disk-handover.ts';
import { kindOf, type NodeKind, type ServiceConfiguration, type ServiceEnvironment } from './environment.ts';
import { Health } from './health.ts';
import { NodeSink } from './node-sink.ts';
import { RoleLog } from './role-log.ts';
import { TimeKeeper } from './time-keeper.ts';
import { TurnTimer } from './turn-timer.ts';
import { Vitals } from './vitals.ts';

/** All parts of a node. `turn.ts` defines the order in which they run. */
export interface NodeParts {
  readonly environment: ServiceEnvironment;
  readonly kind: NodeKind;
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
  const { clock, log, random, storage, observe, accessFile } = environment;
  const kind = kindOf(environment);
  const isInstance = kind === 'instance';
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
    isInstance,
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
  const addresses = new PeerAddresses({ self, settings, areNamesUnique: isInstance, driver, transport });
  const guard = new SplitBrainGuard({
    self,
    initialCluster,
    onlyAlarms: isInstance,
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
  const embeddedMembers = isInstance ? new EmbeddedMembers({ ...piloting, turns, levels }) : undefined;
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
    kind,
    autopilot: embeddedMembers?.autopilot,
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
    cluster: { self, clock, electionTimeoutMs, driver, addresses, levels, guard, isInstance },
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
    hasGroupCommit: environment.mayGather,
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
    kind,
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
    conditionLog: new ConditionLog(log, isInstance),
    roleLog: new RoleLog(log, () => driver.pendingWriteMs > electionTimeoutMs),
  };
}

function driverOptions(configuration: ServiceConfiguration, environment: ServiceEnvironment): DriverOptions {
  const { tuning, newClusterId } = environment;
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
    hasCopyCheck: kindOf(environment) === 'standalone',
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
