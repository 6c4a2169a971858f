import type { HeldLock } from '@lockd/client';
import type { Counters } from '../world/counters.ts';
import type { Cluster, Judge } from './judge.ts';

interface Grant {
  readonly client: string;
  readonly lock: HeldLock;
  readonly cluster: Cluster;
  /** Set with `onCrash: 'release'`, where the hold ends with this process. */
  readonly process: { readonly isAlive: boolean } | undefined;
}

/** Checks the grants and `once` jobs of all instances as one history, whichever cluster served them. */
export class History {
  readonly #judge: Judge;
  readonly #counters: Counters;
  /** The grant with the highest fencing token so far, for each cluster and lock name. */
  #latest: Grant[] = [];
  /** The completed `once` jobs, by key. Each completion is recorded in that cluster's log at `index` or earlier. */
  readonly #done = new Map<string, { readonly cluster: Cluster; readonly index: number }[]>();

  constructor(judge: Judge, counters: Counters) {
    this.#judge = judge;
    this.#counters = counters;
  }

  get jobsDone(): number {
    return this.#done.size;
  }

  granted(client: string, lock: HeldLock, process?: Grant['process']): void {
    const judge = this.#judge;
    if (!lock.held || judge.isForked) return;
    const cluster = judge.clusterAt(lock.token);
    for (const other of this.#latest) {
      const isHeld = other.lock.held && other.process?.isAlive !== false;
      // Two active clusters could grant any lock twice. So a grant conflicts with every lock that is still held in
      // another cluster, whatever its name.
      const isRelated = other.lock.name === lock.name || (other.cluster !== cluster && isHeld);
      if (!isRelated || other.lock === lock || (!isHeld && other.lock.token < lock.token)) continue;
      if (judge.mayOverlap(cluster, other.cluster)) this.#counters.add('conflicting grant by a replaced cluster');
      else if (isHeld)
        judge.fail(
          'two holders',
          `${client} is given ${lock.name} with token ${lock.token}, while ${other.client} holds ${other.lock.name} with token ${other.lock.token}`,
        );
      else judge.fail('a token went back', `${client} is given token ${lock.token} after ${other.lock.token}`);
    }
    this.#latest = this.#latest.filter((grant) => grant.cluster !== cluster || grant.lock.name !== lock.name);
    this.#latest.push({ client, lock, cluster, process });
  }

  /**
   * Checks a run of a `once` job. A completed job may run again only in a new cluster whose log lacks the record of its
   * completion.
   */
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

  /** Forgets all grants and jobs. Called after a split brain has ended, because their order is then unknown. */
  clear(): void {
    this.#latest = [];
    this.#done.clear();
  }
}
