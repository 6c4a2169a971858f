import type { HeldLock } from '@lockd/client';
import type { Counters } from '../world/counters.ts';
import type { Cluster, Judge } from './judge.ts';

interface Grant {
  readonly client: string;
  readonly lock: HeldLock;
  readonly cluster: Cluster;
}

/** Checks the grants and `once` jobs of all instances as one history, whichever cluster served them. */
export class History {
  readonly #judge: Judge;
  readonly #counters: Counters;
  /** The grants with the highest token, for each cluster and lock name. */
  #latest: Grant[] = [];
  /** The completed jobs. The record of each is in its cluster's log at `index` or before. */
  readonly #done = new Map<string, { readonly cluster: Cluster; readonly index: number }[]>();

  constructor(judge: Judge, counters: Counters) {
    this.#judge = judge;
    this.#counters = counters;
  }

  get jobsDone(): number {
    return this.#done.size;
  }

  granted(client: string, lock: HeldLock): void {
    const judge = this.#judge;
    if (!lock.held || judge.isForked) return;
    const cluster = judge.clusterAt(lock.token);
    for (const other of this.#latest) {
      // Clusters do not share locks, so two active clusters could grant any name twice. So grants of different clusters
      // are compared whatever their names.
      const isRelated = other.lock.name === lock.name || (other.cluster !== cluster && other.lock.held);
      if (!isRelated || other.lock === lock || (!other.lock.held && other.lock.token < lock.token)) continue;
      if (judge.mayOverlap(cluster, other.cluster)) this.#counters.add('conflicting grant by a replaced cluster');
      else if (other.lock.held)
        judge.fail(
          'two holders',
          `${client} is given ${lock.name} with token ${lock.token}, while ${other.client} holds ${other.lock.name} with token ${other.lock.token}`,
        );
      else judge.fail('a token went back', `${client} is given token ${lock.token} after ${other.lock.token}`);
    }
    this.#latest = this.#latest.filter((grant) => grant.cluster !== cluster || grant.lock.name !== lock.name);
    this.#latest.push({ client, lock, cluster });
  }

  /** A job may run again only in a cluster that was not recovered from a log with its record. */
  jobRuns(client: string, job: string, lock: HeldLock): void {
    if (!lock.held || this.#judge.isForked) return;
    const current = this.#judge.clusterAt(lock.token);
    for (const { cluster, index } of this.#done.get(job) ?? []) {
      let log: Cluster['source'] = { cluster: current, index: Number.POSITIVE_INFINITY };
      while (log !== undefined && log.cluster !== cluster) log = log.cluster.source;
      if (log === undefined || log.index < index) this.#counters.add('job ran again after a recovery');
      else this.#judge.fail('once', `${client} runs ${job} again, which was completed by entry ${index}`);
    }
  }

  jobDone(job: string, token: number): void {
    if (this.#judge.isForked) return;
    const cluster = this.#judge.clusterAt(token);
    this.#done.set(job, [...(this.#done.get(job) ?? []), { cluster, index: cluster.lastIndex }]);
  }

  /** Starts a new history, after a fork of the log has ended. */
  clear(): void {
    this.#latest = [];
    this.#done.clear();
  }
}
