import type { PastHold } from '@lockd/client/protocol';
import type { OpenTestCluster } from 'lockd/service';
import { Violation } from '../../world/violation.ts';
import type { Observer } from './observer.ts';
import type { Grant } from './scope.ts';

/**
 * Tolerance for timestamps in the lock history. A follower records a commit only when the leader's next message
 * arrives.
 */
const DELAY_MS = 120;

/** An observation that a test program held a lock at the time `atMs`. */
interface Sample extends Pick<Grant, 'mode'> {
  readonly name: string;
  readonly session: number;
  readonly atMs: number;
}

/** Compares the lock history of the cluster with what the programs have requested and held. */
export class HistoryCheck {
  readonly #observer: Observer;
  readonly #opened: Required<OpenTestCluster>;
  readonly #originMs: number;
  readonly #samples: Sample[] = [];

  /** `originMs` is the cluster's time at the start of the run, to which the programs' request times are relative. */
  constructor(observer: Observer, opened: Required<OpenTestCluster>, originMs: number) {
    this.#observer = observer;
    this.#opened = opened;
    // The history has wall-clock times.
    this.#originMs = originMs + opened.cluster.date.getTime() - opened.nowMs();
  }

  sample(): void {
    for (const { name, grant } of this.#observer.certainHolds())
      if (grant.lock !== undefined)
        this.#samples.push({
          name,
          session: grant.lock.session,
          mode: grant.mode,
          atMs: this.#opened.cluster.date.getTime(),
        });
  }

  /** Rejects with a `Violation` if the cluster's lock history lists a grant that cannot have happened. */
  async check(): Promise<void> {
    const { cluster, history } = this.#opened;
    for (const name of new Set(this.#observer.requests.flatMap(({ names }) => names))) {
      const found = await cluster.advanceUntil(history({ name, since: 0, until: Number.MAX_SAFE_INTEGER, limit: 200 }));
      for (const hold of found?.holds ?? []) {
        const problem = this.#problemOf(name, hold);
        if (problem !== undefined)
          throw new Violation(
            'history shows only what happened',
            `${name} has ${JSON.stringify(hold)}, but ${problem}`,
          );
      }
    }
  }

  #problemOf(name: string, { since, until, mode, session, cause, metadata }: PastHold): string | undefined {
    const { requests } = this.#observer;
    const earlier = requests.filter(
      ({ names, askedMs }) => names.includes(name) && this.#originMs + askedMs <= since + DELAY_MS,
    );
    // The observer learns of a schedule's request only if its function starts, and the hold can end before that.
    const isScheduled = this.#originMs + this.#observer.scheduledSinceMs(name) <= since + DELAY_MS;
    const isOfSchedule = isScheduled && metadata?.['lockd.schedule'] !== undefined;
    if (!isOfSchedule && !earlier.some(({ limit }) => (limit !== undefined) === (mode === 'permit')))
      return 'nobody had requested it by then';
    if (cause === 'stolen' && !requests.some(({ options }) => options.steal !== undefined))
      return 'nobody has stolen a lock';
    const during = this.#samples.filter(
      (each) => each.name === name && since + DELAY_MS < each.atMs && each.atMs < until - DELAY_MS,
    );
    const conflict = during.find((each) =>
      each.session === session
        ? each.mode === 'exclusive' && mode !== 'exclusive'
        : each.mode === 'exclusive' || each.mode !== mode,
    );
    return conflict && `session ${conflict.session} held it as ${conflict.mode} at ${conflict.atMs}`;
  }
}
