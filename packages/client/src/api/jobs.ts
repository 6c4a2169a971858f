import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, type LockLost } from '../errors/errors.ts';
import type { Hold } from '../locks/hold.ts';
import { HeldLock, type LockBody } from './held-lock.ts';
import type { HoldingContext } from './holding.ts';

const MIN_PRUNE_SIZE = 8;

/** A running body of `once` or `cronJob`. */
interface Job {
  /** Counts the jobs of its client, from 1. */
  readonly number: number;
  /** Its own lock, nested locks, and locks whose signal it has read. Those that have ended are pruned. */
  readonly holds: Set<Hold>;
  pruneSize: number;
  hasEndedWatch: boolean;
}

/** The jobs that run in an election's term. Without async context tracking, all terms and jobs of a client share one. */
class JobGroup {
  readonly jobs = new Set<Job>();
  /** Those of `jobs` that were already running when the drain began. */
  earlyJobs = new Set<Job>();
  /** The terms whose signal had been read when the drain began. */
  readonly terms = new Set<Hold>();
  /** Set until the signals of `terms` abort. */
  delay: Deferred<void> | undefined;
  /** Each cancels the request of a job that waits for its lock. */
  readonly waiting = new Set<AbortController>();

  /** Called when `close()` aborts a term's signal that has been read. Jobs that have not started are refused. */
  refuseWaiting(): void {
    this.delay?.resolve();
    for (const request of this.waiting) request.abort(closedError('not-applied'));
  }
}

// These are shared by all clients, because a job may use locks of several clients.
const jobsByLock = new WeakMap<HeldLock, Job>();
const groupsByTerm = new WeakMap<HeldLock, JobGroup>();

/**
 * Decides whether a job may start and whether it is recorded. A job is interrupted if it may have returned early
 * because lockd asked it to: `close()` aborted a signal that the job can follow or ended its watch, or an enclosing lock
 * was lost. A signal counts only if the program has read it.
 */
export class Jobs {
  readonly #holding: HoldingContext;
  /** Set without async context tracking. */
  readonly #sharedGroup: JobGroup | undefined;
  readonly #drainingGroups = new Set<JobGroup>();
  #startedCount = 0;
  /** Without async context tracking, `close()` has interrupted all jobs up to this number. */
  #interruptedCount = 0;
  /** Without async context tracking, the locks that `close()` has interrupted. Each may enclose a later job. */
  readonly #interruptedHolds = new Set<Hold>();

  constructor(holding: HoldingContext) {
    this.#holding = holding;
    this.#sharedGroup = holding.isKnown ? undefined : new JobGroup();
  }

  /** The locks of the running bodies, of any client, that enclose the current call. */
  enclosing(): readonly HeldLock[] {
    return this.#holding.enclosing().filter(HeldLock.hasBody);
  }

  /**
   * Calls `acquire` for the lock of a job, with the signal that ends its wait. In a draining term, rejects with
   * LOCKD_CLOSED once `term.signal` aborts.
   */
  async admit<Other>(
    enclosing: readonly HeldLock[],
    signal: AbortSignal | undefined,
    acquire: (signal: AbortSignal | undefined) => Promise<HeldLock | Other>,
  ): Promise<HeldLock | Other> {
    let group = this.#refusingGroup(enclosing);
    if (group === undefined) {
      const groups = this.#groupsOf(enclosing);
      const lock = await (groups.length === 0 ? acquire(signal) : waitIn(groups, signal, acquire));
      group = this.#refusingGroup(enclosing);
      if (group === undefined || !(lock instanceof HeldLock)) return lock;
      await HeldLock.dispose(lock);
    }
    // An earlier rejection would end the term while its other jobs still run.
    await group.delay?.promise;
    throw closedError('not-applied');
  }

  #refusingGroup(enclosing: readonly HeldLock[]): JobGroup | undefined {
    const isNestedIn = (group: JobGroup): boolean =>
      group === this.#sharedGroup ? group.earlyJobs.size > 0 : jobsOf(enclosing).some((job) => group.jobs.has(job));
    return this.#groupsOf(enclosing).find((group) => isAnyInUse(group.terms) && !isNestedIn(group));
  }

  #groupsOf(locks: readonly HeldLock[]): readonly JobGroup[] {
    return this.#sharedGroup === undefined
      ? locks.flatMap((lock) => groupsByTerm.get(lock) ?? [])
      : [this.#sharedGroup];
  }

  /** Runs a job's body. Rejects with a `LockLost` if the job must not be recorded. */
  async run<Value>(enclosing: readonly HeldLock[], lock: HeldLock, body: LockBody<Value>): Promise<Value> {
    const own = HeldLock.holdOf(lock);
    const holds = new Set([own, own.root]);
    const job: Job = { number: ++this.#startedCount, holds, pruneSize: MIN_PRUNE_SIZE, hasEndedWatch: false };
    const groups = this.#groupsOf(enclosing);
    // A job that cannot be recorded would run twice, so it does not start.
    const earlier = isAnyInUse(this.#interruptedHolds) ? own.closedLoss() : this.#interruption(job, own, enclosing);
    if (earlier !== undefined) throw earlier;
    jobsByLock.set(lock, job);
    for (const group of groups) group.jobs.add(job);
    try {
      const value = await body(lock);
      lock.assertHeld();
      const interruption = this.#interruption(job, own, enclosing);
      if (interruption !== undefined) throw interruption;
      return value;
    } finally {
      jobsByLock.delete(lock);
      for (const group of groups) {
        group.jobs.delete(job);
        group.earlyJobs.delete(job);
        this.#stopIfIdle(group);
      }
    }
  }

  #interruption(job: Job, own: Hold, enclosing: readonly HeldLock[]): LockLost | undefined {
    const outer = enclosing.map(HeldLock.holdOf).flatMap((hold) => [hold, hold.root]);
    const isClosed = [...job.holds, ...outer].some((hold) => hold.isInterrupted);
    if (isClosed || job.hasEndedWatch || job.number <= this.#interruptedCount) return own.closedLoss();
    return outer.find((hold) => hold.isSignalGiven && hold.loss() !== undefined)?.loss();
  }

  /** Called when the current call starts a body under `hold`, or reads its signal. */
  use(hold: Hold): void {
    if (this.#sharedGroup !== undefined) this.aborted(hold);
    if (this.#holding.isEmpty) return;
    for (const job of jobsOf(this.#holding.enclosing())) {
      if (job.holds.add(hold).size < job.pruneSize) continue;
      // A long job may take any number of locks, one after another.
      for (const each of job.holds) if (each.isOver && !each.isInterrupted) job.holds.delete(each);
      job.pruneSize = Math.max(MIN_PRUNE_SIZE, 2 * job.holds.size);
    }
  }

  /** Called when `close()` may have aborted the signal of `hold`. */
  aborted(hold: Hold): void {
    if (this.#sharedGroup === undefined || !hold.isInterrupted) return;
    this.#interruptedCount = this.#startedCount;
    this.#interruptedHolds.add(hold);
  }

  /** Returns a function that interrupts the jobs enclosing the current call. A watch calls it if `close()` ends it. */
  interrupter(): () => void {
    const jobs = jobsOf(this.#holding.enclosing());
    const count = this.#sharedGroup === undefined ? 0 : this.#startedCount;
    return () => {
      for (const job of jobs) job.hasEndedWatch = true;
      this.#interruptedCount = Math.max(this.#interruptedCount, count);
    };
  }

  /** Marks this lock as the term of an election. */
  lead(term: HeldLock): void {
    groupsByTerm.set(term, this.#sharedGroup ?? new JobGroup());
  }

  /** Asks leaders to stop. If `isDrained`, a signal that has been read aborts only when the term's jobs have ended. */
  stopTerms(terms: readonly HeldLock[], isDrained: boolean): void {
    for (const term of terms) {
      const hold = HeldLock.holdOf(term);
      const group = groupsByTerm.get(term) as JobGroup;
      if (isDrained && hold.isSignalGiven) {
        group.terms.add(hold);
        this.#drainingGroups.add(group);
      } else {
        if (hold.isSignalGiven) group.refuseWaiting();
        this.#stop(hold);
      }
    }
    for (const group of this.#drainingGroups) {
      group.earlyJobs = new Set(group.jobs);
      group.delay = new Deferred<void>();
      this.#stopIfIdle(group);
    }
  }

  /** Called at the end of the drain, when all signals abort. */
  endDrain(): void {
    for (const group of this.#drainingGroups) group.refuseWaiting();
    this.#drainingGroups.clear();
  }

  #stopIfIdle(group: JobGroup): void {
    if (group.delay === undefined || group.jobs.size > 0) return;
    group.refuseWaiting();
    group.delay = undefined;
    for (const hold of group.terms) this.#stop(hold);
  }

  #stop(hold: Hold): void {
    hold.askToStop();
    this.aborted(hold);
  }
}

/** Calls `acquire` with a signal that aborts with the caller's, or when one of `groups` refuses its waiting jobs. */
async function waitIn<Result>(
  groups: readonly JobGroup[],
  signal: AbortSignal | undefined,
  acquire: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const request = new AbortController();
  const relay = { onAbort: () => request.abort(signal?.reason) };
  if (signal?.aborted === true) relay.onAbort();
  else if (signal !== undefined) onAbort(signal, relay);
  for (const group of groups) group.waiting.add(request);
  try {
    return await acquire(request.signal);
  } finally {
    offAbort(signal, relay);
    for (const group of groups) group.waiting.delete(request);
  }
}

function jobsOf(locks: readonly HeldLock[]): readonly Job[] {
  return locks.flatMap((lock) => jobsByLock.get(lock) ?? []);
}

/** Whether work may still run under one of `holds`. Removes finished ones, so that repeated calls are cheap. */
function isAnyInUse(holds: Set<Hold>): boolean {
  for (const hold of holds) {
    if (hold.hasBody || !hold.isOver) return true;
    holds.delete(hold);
  }
  return false;
}
