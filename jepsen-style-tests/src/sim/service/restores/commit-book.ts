import type { Recovered } from '@lockd/raft/node';
import { Violation } from '../../world/violation.ts';

/** The log on a stopped machine's disk. */
export interface SurvivingLog extends Pick<Recovered, 'snapshot' | 'runs'> {
  readonly machine: string;
}

/**
 * Records what one cluster has committed, to check the choice among its surviving disks.
 *
 * In every third seed of `cluster restored`, five nodes lose their quorum, mostly just after a change of the leader,
 * and two or three disks survive. The operator chooses among them by the last entry that `lockd recover` reads. The
 * chosen disk must have every committed entry that is on any of them. An entry may be missing only if its commit
 * happened in a later term than the term of every surviving entry, because no disk shows that commit.
 */
export class CommitBook {
  /** By index: the entry's term, and the term of the node that applied it first. */
  readonly #entries = new Map<number, { readonly term: number; readonly knownInTerm: number }>();

  applied(index: number, term: number, currentTerm: () => number): void {
    if (!this.#entries.has(index)) this.#entries.set(index, { term, knownInTerm: currentTerm() });
  }

  /** Returns the highest index up to which this log has the committed entries. */
  committedIn({ snapshot, runs }: SurvivingLog): number {
    let last: number = snapshot?.index ?? 0;
    for (const { firstIndex, lastIndex, term } of runs)
      for (let index: number = firstIndex; index <= lastIndex; index += 1)
        if (this.#entries.get(index)?.term === term) last = Math.max(last, index);
    return last;
  }

  /**
   * Checks that `chosen` has every committed entry that is on a surviving disk. No rule can promise that for an entry
   * which a later leader than all in these logs has committed: see figure 8 of the Raft paper.
   */
  checkChoice(chosen: SurvivingLog, logs: readonly SurvivingLog[]): void {
    const lastTerm = Math.max(
      ...logs.map(({ runs, snapshot }) => Math.max(runs.at(-1)?.term ?? 0, snapshot?.term ?? 0)),
    );
    const kept = this.committedIn(chosen);
    for (const log of logs)
      for (let index = this.committedIn(log); index > kept && this.#entries.has(index); index -= 1)
        if ((this.#entries.get(index)?.knownInTerm ?? 0) <= lastTerm)
          throw new Violation(
            'the best survivor',
            `${chosen.machine} is chosen, which lacks the committed entry ${index} on the disk of ${log.machine}`,
          );
  }
}
