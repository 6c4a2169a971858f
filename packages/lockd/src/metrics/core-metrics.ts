/**
 * Declares the metrics of the Raft driver. The driver does not depend on the metrics registry, so its values are read
 * at each scrape. The same holds for the heap and lock table metrics below.
 */
import { getHeapStatistics } from 'node:v8';
import type { OpenDriver } from '@lockd/raft/node';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { MetricsRegistry } from './registry.ts';

export function declareRaftMetrics(metrics: MetricsRegistry, driver: OpenDriver): void {
  metrics.gauge('lockd_raft_is_leader', '1 if this node is the leader.', () =>
    Number(driver.status().role === 'leader'),
  );
  metrics.gauge('lockd_raft_is_serving', '1 if this node is serving, and its disk is neither full nor stalled.', () =>
    Number(driver.condition() === 'serving' && !driver.isDiskStalled),
  );
  metrics.gauge('lockd_raft_term', 'Current Raft term.', () => driver.status().term);
  metrics.gauge(
    'lockd_raft_commit_index',
    'Index of the last entry known to be committed.',
    () => driver.status().commitIndex,
  );
  metrics.gauge(
    'lockd_raft_applied_index',
    'Index of the last entry applied to the lock table.',
    () => driver.status().appliedIndex,
  );
  metrics.gauge(
    'lockd_raft_last_index',
    "Index of the last entry in this node's log.",
    () => driver.status().lastIndex,
  );
  metrics.gauge(
    'lockd_raft_stable_index',
    "Index of the last entry synced to this node's disk.",
    () => driver.status().stableIndex,
  );

  const { writeCounters: log, snapshotCounters: snapshots } = driver;
  metrics.collectedCounter('lockd_log_writes_total', 'Synced writes to the Raft log.', () => log.writes);
  metrics.collectedCounter('lockd_log_entries_total', 'Entries written to the Raft log.', () => log.entries);
  metrics.collectedCounter(
    'lockd_log_entry_bytes_total',
    'Bytes of entries written to the Raft log.',
    () => log.entryBytes,
  );
  metrics.gauge(
    'lockd_log_write_pending_seconds',
    'Age of the log write in flight, or 0 if there is none.',
    () => driver.pendingWriteMs / 1000,
  );
  metrics.gauge('lockd_log_bytes', 'Size of the Raft log on disk, excluding snapshots.', () => driver.logBytes());
  metrics.gauge('lockd_disk_free_bytes', 'Free space on the device of the data directory.', () => driver.freeBytes);

  metrics.collectedCounter('lockd_snapshots_made_total', 'Snapshots written by this node.', () => snapshots.made);
  metrics.collectedCounter(
    'lockd_snapshots_restored_total',
    'Snapshots loaded at startup or received from the leader.',
    () => snapshots.restored,
  );
  metrics.gauge('lockd_snapshot_bytes', 'Size of the last snapshot written.', () => snapshots.lastBytes);
  metrics.gauge('lockd_snapshot_seconds', 'Time taken to write the last snapshot.', () => snapshots.lastMs / 1000);
  metrics.gauge(
    'lockd_snapshot_slice_max_seconds',
    'Longest time for which writing a snapshot blocked the event loop.',
    () => snapshots.longestSliceMs / 1000,
  );
  metrics.gauge(
    'lockd_snapshot_restore_slice_max_seconds',
    'Longest time for which restoring a snapshot blocked the event loop.',
    () => snapshots.longestRestoreSliceMs / 1000,
  );
  metrics.gauge('lockd_snapshot_milliseconds', 'Older form of lockd_snapshot_seconds.', () => snapshots.lastMs);
  metrics.gauge(
    'lockd_snapshot_slice_max_milliseconds',
    'Older form of lockd_snapshot_slice_max_seconds.',
    () => snapshots.longestSliceMs,
  );
  metrics.gauge(
    'lockd_snapshot_restore_slice_max_milliseconds',
    'Older form of lockd_snapshot_restore_slice_max_seconds.',
    () => snapshots.longestRestoreSliceMs,
  );
}

export function declareHeapMetrics(metrics: MetricsRegistry): void {
  metrics.gauge(
    'lockd_heap_used_bytes',
    "Used heap of the node's thread, including garbage.",
    () => getHeapStatistics().used_heap_size,
  );
  metrics.gauge(
    'lockd_heap_limit_bytes',
    "Heap limit of the node's thread.",
    () => getHeapStatistics().heap_size_limit,
  );
}

export function declareTableMetrics(metrics: MetricsRegistry, table: LockTable): void {
  metrics.gauge('lockd_sessions', 'Open sessions in the whole cluster.', () => table.counters().sessions);
  metrics.gauge('lockd_names', 'Lock names in use.', () => table.counters().names);
  metrics.gauge('lockd_held', 'Held locks and permits.', () => table.counters().held);
  metrics.gauge('lockd_waiting', 'Requests waiting for a lock.', () => table.counters().waiting);
  metrics.gauge(
    'lockd_completions',
    'Stored completions of once(), cronJob() and schedule().',
    () => table.counters().completions,
  );
  metrics.gauge('lockd_table_bytes', 'Estimated heap memory used by the lock table.', () => table.estimatedBytes);
  metrics.gauge('lockd_cluster_level', 'Current cluster level.', () => table.level);
}
