import type { AdminAnswer } from '@lockd/client/protocol';
import { LAST_RELEASE_LEVEL } from '../lock-table/commands/levels.ts';
import { ASK_LEADER, type Cluster, type Operation, refused, type Step } from './admin-operation.ts';

/** The operation of `lockd finish-upgrade`: raises the cluster level to the highest that all members support. */
export class FinishUpgrade implements Operation {
  readonly #cluster: Cluster;
  #target: number | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  step(): Step {
    const { role, isReady } = this.#cluster.driver.status();
    if (role !== 'leader' || !isReady) return ASK_LEADER;
    const { levels } = this.#cluster;
    const { current } = levels;
    if (this.#target !== undefined) return current >= this.#target ? this.#done(current) : undefined;
    const verdict = levels.verdict();
    if (verdict.type === 'blocked') return refused(verdict.reason, verdict.message, { level: current });
    if (verdict.type === 'highest') return { ok: true, level: current, already: true };
    if (levels.raise(verdict.level)) this.#target = verdict.level;
    return undefined;
  }

  #done(level: number): AdminAnswer {
    const warning = 'the application can no longer be rolled back to a release with an earlier version of lockd';
    return { ok: true, level, ...(this.#cluster.isInstance === true && level > LAST_RELEASE_LEVEL && { warning }) };
  }

  timeoutAnswer(): AdminAnswer {
    return refused('unknown', 'the cluster level has not risen yet: check with lockd status');
  }
}
