import { Findings } from '../checker/findings.ts';
import type { Verdict } from '../checker/verdict.ts';
import { BATCH } from './application.ts';
import type { Stamped } from './journal.ts';

/** A batch is judged and forgotten when this many later ones have started. */
const LATER_BATCHES = 20;
/** The warnings of items that may run again. `MessageCheck` requires an outage for them. */
const OF_REPEATS = ['warning LOCKD_RESULT_UNRECORDED', 'warning LOCKD_WORK_UNFINISHED'];

/** One tick of `BATCH`. */
interface Batch {
  readonly runs: Run[];
  readonly done: Set<number>;
  /** Whether it is the first of this journal. */
  readonly isFirst: boolean;
  hasSucceeded: boolean;
  isReported: boolean;
}

interface Run {
  readonly by: string;
  /** Orders the runs, because a freeze can delay a journal entry. */
  readonly token: number;
  readonly begun: number[];
  /** False if the process was killed during the run. */
  hasEnded: boolean;
  hasLostSession: boolean;
  hasWarned: boolean;
}

/** Counts how often each item of `BATCH` has run. No rule depends on time, so a slow machine causes no violation. */
export class BatchCheck {
  /** `handedOver`: the runs that ended without a fault, and that another run has continued. */
  readonly counts = { finished: 0, handedOver: 0, repeatedItems: 0 };
  readonly #losses = new Findings([]);
  readonly #repeats = new Findings([]);
  /** By tick. */
  readonly #batches = new Map<string, Batch>();
  readonly #latestRuns = new Map<string, Run>();
  /** The processes whose further warnings the rate limit may hold back. */
  readonly #warners = new Set<string>();
  #latestTick = '';

  add(entry: Stamped): void {
    const { by } = entry;
    const run = this.#latestRuns.get(by);
    if (entry.type === 'records-wiped') this.#keepOnly(0);
    else if (entry.type === 'started' && entry.name === BATCH.name) this.#start(entry.key, by, entry.token);
    else if ('key' in entry && entry.name === BATCH.name) {
      const batch = this.#batches.get(entry.key);
      if (batch !== undefined && entry.type === 'finished') batch.hasSucceeded = true;
      if (batch !== undefined && entry.type === 'reported') batch.isReported = true;
    } else if (run === undefined) return;
    else if (entry.type === 'item-begun') run.begun.push(entry.item);
    else if (entry.type === 'item-done') this.#batches.get(entry.tick)?.done.add(entry.item);
    else if (entry.type === 'batch-left' || entry.type === 'closed') run.hasEnded = true;
    else if (entry.type === 'session-lost') run.hasLostSession = true;
    else if (entry.type === 'message' && OF_REPEATS.includes(entry.kind)) {
      run.hasWarned = true;
      this.#warners.add(by);
    }
  }

  finish(): readonly Verdict[] {
    this.#keepOnly(0);
    return [
      this.#losses.verdict('no item lost', 'items of finished batches'),
      this.#repeats.verdict('no item repeated', 'items'),
    ];
  }

  #start(tick: string, by: string, token: number): void {
    const isFirst = this.#latestTick === '';
    const batch = this.#batches.get(tick) ?? {
      runs: [],
      done: new Set(),
      isFirst,
      hasSucceeded: false,
      isReported: false,
    };
    const run: Run = { by, token, begun: [], hasEnded: false, hasLostSession: false, hasWarned: false };
    batch.runs.push(run);
    this.#batches.set(tick, batch);
    this.#latestRuns.set(by, run);
    if (tick > this.#latestTick) this.#latestTick = tick;
    this.#keepOnly(LATER_BATCHES);
  }

  #keepOnly(count: number): void {
    for (const [tick, batch] of this.#batches) {
      if (this.#batches.size <= count) return;
      this.#batches.delete(tick);
      this.#judgeLosses(tick, batch);
      this.#judgeRepeats(tick, batch);
    }
  }

  #judgeLosses(tick: string, { runs, done, isFirst, hasSucceeded, isReported }: Batch): void {
    // The latest batch may still be resumed.
    if (!hasSucceeded && (isReported || tick === this.#latestTick)) return;
    const items = Array.from({ length: BATCH.items }, (_, item) => item);
    // A restored cluster can resume a batch whose first items are in the journal of its predecessor.
    const hasBegunHere = (item: number): boolean => runs.some(({ begun }) => begun.includes(item));
    if (isFirst && !items.slice(0, BATCH.concurrency).every(hasBegunHere)) return;
    this.counts.finished++;
    this.#losses.judged += items.length;
    const lost = items.filter((item) => !done.has(item));
    if (lost.length === 0) return;
    const end = hasSucceeded ? 'has succeeded' : 'was given up without a report';
    this.#losses.add(
      BATCH.name,
      `${BATCH.name} ${tick} ${end}, but item ${lost[0]} and ${lost.length - 1} more are not done`,
      [],
    );
  }

  #judgeRepeats(tick: string, batch: Batch): void {
    const runs = batch.runs.toSorted((one, other) => one.token - other.token);
    for (const [at, run] of runs.entries()) {
      const later = runs.slice(at + 1).flatMap(({ begun }) => begun);
      const repeated = run.begun.filter((item, place) => run.begun.includes(item, place + 1) || later.includes(item));
      const limit = this.#mayRepeat(run);
      this.#repeats.judged += run.begun.length;
      this.counts.repeatedItems += repeated.length;
      if (limit === 0 && run.begun.length > 0 && later.length > 0) this.counts.handedOver++;
      if (repeated.length <= limit) continue;
      const cause = limit === 0 ? 'was not killed, kept its session, and did not warn' : `ran only ${limit} at a time`;
      const what = `these items of ${BATCH.name} ${tick} ran again, although ${run.by} ${cause}: ${repeated.join(', ')}`;
      this.#repeats.add(BATCH.name, what, []);
    }
  }

  /** How many items of this run may be repeated. */
  #mayRepeat({ by, hasEnded, hasLostSession, hasWarned }: Run): number {
    if (hasEnded && !hasLostSession && !hasWarned) return 0;
    // The batch goes on after an item whose record has timed out, so those add to the running ones.
    return this.#warners.has(by) ? Number.POSITIVE_INFINITY : BATCH.concurrency;
  }
}
