import { CONDITION_EFFECTS, type Condition, type CredentialUsage } from '@lockd/client/protocol';
import type { Collector, MetricsRegistry } from './registry.ts';

/** Declares the metrics for a node's health conditions, and for each credential's quota usage. */
export function declareHealthMetrics(
  metrics: MetricsRegistry,
  conditions: () => readonly Condition[],
  usage: () => readonly CredentialUsage[] | undefined,
): void {
  metrics.gauge(
    'lockd_condition',
    '1 while this node has the condition in the label `code`, and 0 otherwise. The label `effect` is refuses-locks, refuses-jobs, refuses-requests, prevents-restart or warning.',
    () => {
      const present = new Set(conditions().map(({ code }) => code));
      return Object.entries(CONDITION_EFFECTS).map(([code, effect]) => ({
        labels: { code, effect },
        value: Number(present.has(code)),
      }));
    },
  );
  const byCredential =
    (field: Exclude<keyof CredentialUsage, 'credential'>): Collector =>
    (mayKnow) =>
      usage()?.flatMap(({ credential, [field]: value }) =>
        value === null || !mayKnow(credential) ? [] : [{ labels: { credential: credential ?? '' }, value }],
      );
  metrics.gauge(
    'lockd_credential_quota',
    'Quota of the credential in the label `credential`. Like the other lockd_credential metrics, it needs an auth token in the scrape.',
    byCredential('quota'),
  );
  metrics.gauge(
    'lockd_credential_session_locks',
    'Locks that the sessions of a credential hold or wait for. They count toward its quota.',
    byCredential('sessionLocks'),
  );
  metrics.gauge(
    'lockd_credential_keyed_locks',
    'Names that the keyed locks of a credential hold or wait for. They count toward its quota.',
    byCredential('keyedLocks'),
  );
  metrics.gauge(
    'lockd_credential_records',
    'Completions and latches under the `use` prefixes of a credential. Without the label, those under no prefix.',
    byCredential('records'),
  );
  metrics.gauge(
    'lockd_credential_record_bytes',
    'Estimated memory of the completions and latches of a credential.',
    byCredential('recordBytes'),
  );
}
