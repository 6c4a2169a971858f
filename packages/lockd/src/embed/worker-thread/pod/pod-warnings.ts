import { type WarningCode } from '@lockd/client/protocol';
import { type Clock, isoTime } from '../../../support/clock.ts';
import type { ClusterRecord, Finding } from '../../discovery/protocol.ts';

/** How long the status warns of possible data loss after a cluster was created or replaced automatically. */
const LOSS_WARNING_MS = 600_000;
/** Pods that are only starting or stopping block a new cluster for less than this. */
const LASTING_MS = 3000;
const MAX_REMEMBERED = 256;

/** Warns once of each automatic creation or replacement of the cluster, and of each set of pods that prevents one. */
export class PodWarnings {
  readonly #clock: Pick<Clock, 'nowMs' | 'wallMs'>;
  readonly #warn: (code: WarningCode, message: string) => void;
  /** The sets of blocking pods of which this outage has warned. */
  readonly #warned = new Set<string>();
  #blocked: { readonly blockers: string | undefined; readonly sinceMs: number } | undefined;
  #clusterId: string | undefined;

  constructor(clock: Pick<Clock, 'nowMs' | 'wallMs'>, warn: (code: WarningCode, message: string) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  onCluster(cluster: ClusterRecord | null): void {
    if (cluster === null || cluster.id === this.#clusterId) return;
    this.#clusterId = cluster.id;
    for (const loss of this.lossesOf(cluster)) this.#warn('LOCKD_NEW_CLUSTER', loss);
  }

  /** Call it with the result of each check of the pods, and with undefined when the outage has ended. */
  onFinding(finding: Finding | undefined): void {
    const nowMs = this.#clock.nowMs();
    const { blockers, reason = '' } = finding ?? {};
    if (finding === undefined || this.#warned.size >= MAX_REMEMBERED) this.#warned.clear();
    if (this.#blocked === undefined || this.#blocked.blockers !== blockers)
      this.#blocked = { blockers, sinceMs: nowMs };
    if (blockers === undefined || this.#warned.has(blockers) || nowMs - this.#blocked.sinceMs < LASTING_MS) return;
    this.#warned.add(blockers);
    this.#warn('LOCKD_RECOVERY_BLOCKED', reason);
  }

  /** States what may have been lost, if the instances have lately created this cluster by themselves. */
  lossesOf(cluster: ClusterRecord | null): string[] {
    const { id, replaces, origin } = cluster ?? {};
    if (origin === undefined || this.#clock.wallMs() - origin.atMs >= LOSS_WARNING_MS) return [];
    const time = isoTime(origin.atMs);
    if (origin.kind === 'created')
      return [
        `cluster ${id} was created automatically at ${time}. If these pods had a cluster before, all its \`once\` records and keyed locks are gone`,
      ];
    const loss =
      origin.recoveredIndex === 0
        ? 'No log survived, so all `once` records and keyed locks are gone'
        : `\`once\` records and keyed locks after log entry ${origin.recoveredIndex} may be gone`;
    return [`cluster ${id} replaced cluster ${replaces} automatically at ${time}. ${loss}`];
  }
}
