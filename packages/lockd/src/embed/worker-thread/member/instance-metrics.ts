import type { MetricsRegistry } from '../../../metrics/registry.ts';
import { type Report, STATES } from '../../discovery/protocol.ts';

const ROLES = ['voter', 'learner', 'client'] as const;

/** Declares the metrics that every embedded instance exports, with or without a node. */
export function declareInstanceMetrics(metrics: MetricsRegistry, report: () => Report): void {
  const oneOf = (label: string, values: readonly string[], current: string) =>
    values.map((value) => ({ labels: { [label]: value }, value: Number(value === current) }));
  metrics.gauge(
    'lockd_instance_state',
    '1 for the current state of an embedded instance, and 0 for the others. The label `state` is ready, pending, uninitialized or no-quorum.',
    () => oneOf('state', STATES, report().state),
  );
  metrics.gauge('lockd_instance_has_leader', '1 if an embedded instance is in contact with a leader.', () =>
    Number(report().leader !== null),
  );
  metrics.gauge(
    'lockd_instance_role',
    '1 for the current role of an embedded instance, and 0 for the others. The label `role` is voter, learner or client.',
    () => {
      const { name, members } = report();
      return oneOf('role', ROLES, members.find((member) => member.name === name)?.role ?? 'client');
    },
  );
  metrics.gauge(
    'lockd_instance_warnings',
    'Warnings in the status of an embedded instance, such as a cluster with only one voter.',
    () => report().warnings.length,
  );
  metrics.gauge('lockd_instance_leaving', '1 if an embedded instance is leaving its cluster, or has left it.', () =>
    Number(report().isLeaving),
  );
  metrics.gauge(
    'lockd_instance_cluster_info',
    'Always 1. The label `cluster_id` gives the cluster of an embedded instance. Absent if the instance knows none.',
    () => {
      const { cluster } = report();
      return cluster === null ? undefined : [{ labels: { cluster_id: cluster.id }, value: 1 }];
    },
  );
  metrics.gauge(
    'lockd_auto_init_timestamp_seconds',
    'Unix time at which the instances created their cluster without an operator. The label `kind` is created or replaced.',
    () => {
      const origin = report().cluster?.origin;
      return origin && [{ labels: { kind: origin.kind }, value: origin.atMs / 1000 }];
    },
  );
}
