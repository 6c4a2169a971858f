import type { Certificates } from '../tls/certificates.ts';
import type { NodeParts } from './node-parts.ts';

/** One metric of the exposition format. */
interface Metric {
  readonly name: string;
  readonly type: 'gauge' | 'counter';
  readonly help: string;
  /** Labels in braces. Default: none. */
  readonly labels?: string;
  readonly value: number;
}

type MakeMetric = (name: string, help: string, value: number) => Metric;

const gauge: MakeMetric = (name, help, value) => ({ name: `lockd_${name}`, type: 'gauge', help, value });
const counter: MakeMetric = (name, help, value) => ({ name: `lockd_${name}_total`, type: 'counter', help, value });

/**
 * Returns the metric in seconds, as Prometheus recommends, and in milliseconds, for dashboards that use the older name.
 */
function inBothUnits(make: MakeMetric, name: string, help: string, ms: number): Metric[] {
  return [
    make(`${name}_seconds`, help, ms / 1000),
    make(`${name}_milliseconds`, `${help} Older name, in milliseconds.`, ms),
  ];
}

/** Returns the expiry times of the certificates, for the ports that have one. */
export function certificateMetrics(ports: Readonly<Record<'client' | 'peer', Certificates | undefined>>): string {
  return renderMetrics(
    Object.entries(ports).flatMap(([port, certificates]) =>
      certificates === undefined
        ? []
        : [
            gauge(
              `${port}_certificate_expiry_timestamp_seconds`,
              `When the certificate of the ${port} port ends, in seconds since 1970.`,
              certificates.endsMs / 1000,
            ),
          ],
    ),
  );
}

/** Returns the page at /metrics. Counters start at 0 when the process starts. */
export function nodeMetrics(node: NodeParts): string {
  const { driver, gateway, transport, table, leases, sink, software, levels, comparison, guard } = node;
  const status = driver.status();
  const { sessions, names, held, waiting, completions } = table.counters();
  return renderMetrics([
    gauge('raft_is_leader', '1 while this node leads.', status.role === 'leader' ? 1 : 0),
    gauge(
      'raft_is_serving',
      '1 while this node takes part, and its disk is neither full nor stalled.',
      driver.condition() === 'serving' && !driver.isDiskStalled ? 1 : 0,
    ),
    gauge('other_clusters', 'Other clusters that this node had contact with in the last 30 s.', guard.alarms().length),
    gauge('raft_term', 'Current term.', status.term),
    gauge('raft_commit_index', 'Last committed entry this node knows of.', status.commitIndex),
    gauge('raft_applied_index', 'Last entry applied to the lock table.', status.appliedIndex),
    gauge('raft_last_index', 'Last entry of the log.', status.lastIndex),
    gauge('raft_stable_index', 'Last entry that is durable on this node.', status.stableIndex),
    gauge('sessions', 'Live sessions.', sessions),
    gauge('names', 'Names on which something stands.', names),
    gauge('held', 'Grants that stand.', held),
    gauge('waiting', 'Requests that wait.', waiting),
    gauge('completions', 'Completion records of once.', completions),
    gauge('table_bytes', 'Estimated heap memory of the lock table.', table.estimatedBytes),
    gauge('table_budget_bytes', 'Memory that the smallest member has for the lock table.', gateway.memory.budgetBytes),
    gauge('connections', 'Client connections of this node.', gateway.counters.connections),
    counter('grants', 'Grants told by the lock table, repeated answers included.', sink.grants),
    counter('frames_received', 'Frames received from clients.', gateway.counters.framesReceived),
    counter('frames_sent', 'Frames sent to clients.', gateway.counters.framesSent),
    counter('requests', 'Messages received from clients.', gateway.counters.requests),
    counter(
      'refused_overloaded',
      'Requests refused because of load or lack of memory.',
      gateway.counters.refusedOverloaded,
    ),
    counter(
      'refused_unauthorized',
      'Connections refused for want of the right token or certificate, or as pages of an unknown web site.',
      gateway.counters.refusedUnauthorized,
    ),
    counter('reattaches', 'Sessions told to attach again.', gateway.sessions.reattachesPushed),
    counter('peer_frames_sent', 'Frames sent to other nodes.', transport.counters.framesSent),
    counter('peer_bytes_sent', 'Bytes of the frames sent to other nodes.', transport.counters.bytesSent),
    counter('log_writes', 'Synced writes of the log.', driver.writeCounters.writes),
    counter('log_entries', 'Entries in those writes.', driver.writeCounters.entries),
    counter('log_entry_bytes', 'Bytes of those entries.', driver.writeCounters.entryBytes),
    gauge('log_write_pending_seconds', 'Age of the log write in flight; 0 if none.', driver.pendingWriteMs / 1000),
    gauge('log_bytes', 'Size of the log on the disk.', driver.logBytes()),
    counter('snapshots_made', 'Snapshots this node made of its own state.', driver.snapshotCounters.made),
    counter('snapshots_restored', 'Snapshots read at the start or received.', driver.snapshotCounters.restored),
    gauge('snapshot_bytes', 'Size of the last one made.', driver.snapshotCounters.lastBytes),
    ...inBothUnits(gauge, 'snapshot', 'How long the last one took.', driver.snapshotCounters.lastMs),
    ...inBothUnits(
      gauge,
      'snapshot_slice_max',
      'Longest piece of work at a time for one.',
      driver.snapshotCounters.longestSliceMs,
    ),
    ...inBothUnits(
      gauge,
      'snapshot_restore_slice_max',
      'Longest piece of work at a time for a restoration.',
      driver.snapshotCounters.longestRestoreSliceMs,
    ),
    counter('commands_proposed', 'Commands this node proposed as leader.', gateway.route.proposedCount),
    counter('commands_forwarded', 'Commands this node forwarded to the leader.', gateway.route.forwardedCount),
    counter('renewals_acknowledged', 'Renewals acknowledged as leader.', leases.counters.acknowledgedRenewals),
    counter(
      'renewals_held_back',
      'Renewals that waited for the fate of a proposed end.',
      leases.counters.heldBackRenewals,
    ),
    counter('ends_proposed', 'Ends proposed by this leader.', leases.counters.proposedEnds),
    ...inBothUnits(
      counter,
      'lease_extension',
      'For which ends waited until this leader had read its sockets.',
      leases.counters.extendedMs,
    ),
    { ...gauge('build_info', 'Version of this node.', 1), labels: `{version="${software.software}"}` },
    gauge('cluster_level', 'Cluster level in force.', levels.current),
    gauge('latest_cluster_level', 'Highest cluster level that this node understands.', software.level),
    counter(
      'states_equal',
      'Comparisons by this leader in which a majority had the same lock table.',
      comparison.counters.equal,
    ),
    counter(
      'states_different',
      'Members whose lock table differed from the others in a comparison by this leader.',
      comparison.counters.different,
    ),
  ]);
}

function renderMetrics(metrics: readonly Metric[]): string {
  return metrics
    .map(
      ({ name, type, help, labels = '', value }) =>
        `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${name}${labels} ${value === Number.POSITIVE_INFINITY ? '+Inf' : value}\n`,
    )
    .join('');
}
