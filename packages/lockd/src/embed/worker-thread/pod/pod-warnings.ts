import type { Clock } from '../../../support/clock.ts';
import type { Finding } from '../../discovery/protocol.ts';
import type { Warn } from '../member/new-cluster-warning.ts';

/** Pods that are only starting or stopping block a new cluster for less than this. */
const LASTING_MS = 3000;
const MAX_REMEMBERED = 256;

/** Warns once of each set of pods that prevents the creation or replacement of the cluster. */
export class PodWarnings {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #warn: Warn;
  /** The sets of blocking pods of which this outage has warned. */
  readonly #warned = new Set<string>();
  #blocked: { readonly blockers: string | undefined; readonly sinceMs: number } | undefined;

  constructor(clock: Pick<Clock, 'nowMs'>, warn: Warn) {
    this.#clock = clock;
    this.#warn = warn;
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
}
