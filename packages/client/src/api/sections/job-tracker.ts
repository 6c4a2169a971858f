import { offAbort, onAbort } from '../../errors/abort-relay.ts';
import { keepAsThrown } from '../../errors/callers.ts';
import { closedError, type LockLost } from '../../errors/errors.ts';
import { uncertain } from '../../errors/outcome.ts';
import type { Hold } from '../../locks/hold.ts';
import { HeldLock, type LockBody } from '../held-lock.ts';
import type { HoldingContext } from '../holding.ts';
import type { Job } from '../section.ts';
import { JobGate } from './job-gate.ts';
import type { JobResults, JobRun } from './job-results.ts';
import { Leftovers } from './leftovers.ts';
import { checkResult, startWork } from './unawaited-work.ts';

const MIN_PRUNE_SIZE = 8;
/** How long running jobs can delay the reassignment of their term. */
const MAX_REASSIGN_DELAY_MS = 30_000;

/** The callbacks that run under one client's locks. */
interface Sections {
  readonly isInside: boolean;
  isRunning(hold: Hold): boolean;
}

type Acquire<Other> = (signal: AbortSignal | undefined, isAdmitted?: true) => Promise<HeldLock | Other>;

/** The jobs under the term of an election or of a spread's item. Without async context tracking, all terms of a client share one. */
class Term {
  /** The terms that `close()` is stopping, and whose signals were read. */
  readonly holds = new Set<Hold>();
  readonly gate = new JobGate();
  /** One controller for each job that is waiting for its lock. */
  readonly waiting = new Set<AbortController>();

  /** The terms whose reassignment waits for the running jobs. */
  readonly #leaving = new Set<Hold>();
  readonly #sections: Sections;
  #cancelDelay: (() => void) | undefined;

  constructor(sections: Sections) {
    this.#sections = sections;
  }

  /** Aborts the signal between two jobs, because the next owner would repeat an interrupted one. */
  reassign(hold: Hold): void {
    const finish = (): void => {
      this.#cancelDelay?.();
      this.#cancelDelay = undefined;
      for (const each of this.#leaving) each.reassign();
      this.#leaving.clear();
      this.gate.open();
    };
    if (!hold.isSignalGiven || !this.gate.close(finish)) return hold.reassign();
    this.#leaving.add(hold);
    this.#cancelDelay ??= hold.host.timers.lastingAlarmIn(MAX_REASSIGN_DELAY_MS, finish, false);
  }

  /** Leaves a pending reassignment to `close()`, which has its own deadline. */
  beginDrain(hold: Hold): void {
    this.#cancelDelay?.();
    this.holds.add(hold);
  }

  /** Whether `close()` has let its jobs finish, and its leader may still be running. */
  get refusesJobs(): boolean {
    return !this.gate.isClosed && isAnyInUse(this.holds, this.#sections);
  }

  /** Rejects the jobs that the gate has delayed, and those that wait for their lock. */
  refuseWaiting(): void {
    this.gate.open();
    for (const request of this.waiting) request.abort(closedError());
  }
}

/** Shared by all clients, because a job may use locks of several clients. */
const termsByLock = new WeakMap<HeldLock, Term>();

/**
 * Decides whether a `once` or `cronJob` job may start, and whether it is recorded as done.
 *
 * An interrupted job is not recorded, because it may have returned early. A job is interrupted if `close()` or a tick's
 * `maxHold` aborted a signal that the job may be following, if `close()` ended one of its watches, or if an enclosing
 * lock was lost, or was a term that has ended or is reassigned. A signal counts only if the application has read it.
 *
 * The SDK itself therefore reads only `Hold.signal`, never the public getter.
 */
export class JobTracker {
  readonly results: JobResults;
  readonly leftovers: Leftovers;
  readonly #holding: HoldingContext;
  readonly #sections: Sections;
  /** Set while `close()` drains. */
  #gate: JobGate | undefined;
  /** The terms whose signals wait for their jobs. */
  readonly #stoppingTerms = new Set<Term>();
  /** Set without async context tracking, as are the next two fields. */
  readonly #sharedTerm: Term | undefined;
  /** `close()` has interrupted all jobs up to this sequence number. */
  #interruptedCount = 0;
  /** The locks whose signal `close()` has aborted. A job that starts later may be running under any of them. */
  readonly #interruptedHolds = new Set<Hold>();
  #startedCount = 0;

  constructor(holding: HoldingContext, results: JobResults, sections: Sections) {
    this.#sections = sections;
    this.results = results;
    this.leftovers = new Leftovers(holding);
    this.#holding = holding;
    this.#sharedTerm = holding.isKnown ? undefined : new Term(sections);
  }

  /** Returns the locks, of any client, whose running callbacks enclose the current call. */
  enclosing(): readonly HeldLock[] {
    return this.#holding.enclosing().filter(HeldLock.hasBody);
  }

  /**
   * Acquires a job's lock by calling `acquire` with a signal that cancels the wait. A job that a gate has delayed calls
   * `acquire` afterwards, with `isAdmitted`. Rejects with LOCKD_CLOSED under a term that `close()` has stopped.
   */
  async admit<Other>(
    enclosing: readonly HeldLock[],
    signal: AbortSignal | undefined,
    acquire: Acquire<Other>,
  ): Promise<HeldLock | Other> {
    const terms = this.#termsOf(enclosing);
    const isClosed = (gate: JobGate): boolean => gate.delays(this.#holding.isKnown ? enclosing : undefined);
    // `acquire` refuses a job from outside at once.
    let gate = (this.#sections.isInside ? this.#gatesOf(terms) : terms.map(gateOf)).find(isClosed);
    let lock: HeldLock | undefined;
    if (gate === undefined) {
      if (terms.some(refusesJobs)) throw closedError('not-applied');
      const result = await (terms.length === 0 ? acquire(signal) : waitIn(terms, signal, acquire));
      gate = this.#gatesOf(terms).find(isClosed);
      if (!(result instanceof HeldLock) || gate === undefined) return result;
      lock = result;
    }
    try {
      // A running job may need this lock, and its `lease` would run meanwhile.
      if (lock !== undefined) await HeldLock.dispose(lock);
      await gate.opened(signal);
      const interrupted = holdsOf(enclosing).find((hold) => hold.isInterrupted);
      if (interrupted !== undefined && !terms.some(refusesJobs)) throw interrupted.closedLoss();
      return await this.admit(enclosing, signal, (again) => acquire(again, true));
    } catch (error) {
      // The grant has started the job's `minHold`.
      throw lock === undefined ? error : uncertain(error, signal);
    }
  }

  #termsOf(locks: readonly HeldLock[]): readonly Term[] {
    return this.#sharedTerm === undefined ? locks.flatMap((lock) => termsByLock.get(lock) ?? []) : [this.#sharedTerm];
  }

  #gatesOf(terms: readonly Term[]): readonly JobGate[] {
    return this.#gate === undefined ? terms.map(gateOf) : [...terms.map(gateOf), this.#gate];
  }

  /**
   * Runs a job's callback. Rejects with a `LockLost` if the job was interrupted, and so must not be recorded as done.
   */
  async run<Value>(run: JobRun, enclosing: readonly HeldLock[], lock: HeldLock, body: LockBody<Value>): Promise<Value> {
    const own = HeldLock.holdOf(lock);
    const section = HeldLock.sectionOf(lock);
    const outer = holdsOf(enclosing);
    const { call } = run;
    const holds = new Set([own, own.root]);
    const job: Job = { call, number: ++this.#startedCount, holds, pruneSize: MIN_PRUNE_SIZE, hasEndedWatch: false };
    // Do not start a job that already counts as interrupted. It could not be recorded as done, so it would run twice.
    const earlier = isAnyInUse(this.#interruptedHolds, this.#sections)
      ? own.closedLoss()
      : this.#interruption(job, own, outer);
    if (earlier !== undefined) {
      this.results.refused(lock.name, run, earlier);
      throw earlier;
    }
    const gates = this.#gatesOf(this.#termsOf(enclosing));
    section.job = job;
    section.beginJob();
    for (const gate of gates) gate.started(lock, outer);
    this.results.started(lock, run, () => this.#interruption(job, own, outer) !== undefined);
    section.work = 'running';
    try {
      const value = await startWork(call, body, lock);
      section.work = 'ended';
      checkResult(call, lock.name, value);
      const interruption = this.#interruption(job, own, outer);
      if (interruption === undefined && own.overrunLoss === undefined) this.results.add(lock, run);
      assertHeldAfterWork(lock);
      if (interruption === undefined) return value;
      if (outer.length > 0 && call !== 'each') this.results.returnedAfterAbort(lock, interruption);
      throw interruption;
    } catch (error) {
      if (section.work === 'running') keepAsThrown(error);
      this.results.failed(lock, this.#interruption(job, own, outer) ?? error);
      throw error;
    } finally {
      section.work = 'ended';
      this.results.ended(lock);
      section.job = undefined;
      for (const gate of gates) gate.ended(lock);
    }
  }

  /** Whether the function of a `cronJob` is running under this lock. */
  isCronJob(lock: HeldLock): boolean {
    return HeldLock.sectionOf(lock).job?.call === 'cronJob';
  }

  #interruption(job: Job, own: Hold, outer: readonly Hold[]): LockLost | undefined {
    if (job.hasEndedWatch || job.number <= this.#interruptedCount) return own.closedLoss();
    // A signal that nobody has read interrupts nothing.
    const given = [...job.holds, ...outer].filter(isSignalGiven);
    if (given.length === 0) return undefined;
    if (given.some((hold) => hold.isInterrupted)) return own.closedLoss();
    const followed = outer.filter(isSignalGiven);
    const losses = followed.flatMap((hold) => hold.loss() ?? hold.reassignment ?? hold.resignation ?? []);
    return losses[0] ?? given.find(isStoppedByOverrun)?.overrunLoss;
  }

  /**
   * Records that the jobs in whose callbacks the current code runs depend on the lock `hold`. Called when that code
   * starts a callback under the lock, or reads the lock's signal.
   */
  use(hold: Hold): void {
    this.aborted(hold);
    if (this.#holding.isEmpty) return;
    for (const job of jobsOf(this.#holding.enclosing())) {
      if (job.holds.add(hold).size < job.pruneSize) continue;
      // Forget locks that have ended, because a long job may take any number of locks, one after another.
      for (const each of job.holds)
        if (each.isOver && !each.isInterrupted && !isStoppedByOverrun(each)) job.holds.delete(each);
      job.pruneSize = Math.max(MIN_PRUNE_SIZE, 2 * job.holds.size);
    }
  }

  /**
   * Called when `close()` may have aborted the signal of the lock `hold`. Without async context tracking, it is unknown
   * which jobs use that signal, so all running jobs count as interrupted.
   */
  aborted(hold: Hold): void {
    if (this.#sharedTerm === undefined || !hold.isInterrupted) return;
    this.#interruptedCount = this.#startedCount;
    this.#interruptedHolds.add(hold);
  }

  /**
   * Returns a function that marks the jobs in whose callbacks the current code runs as interrupted. A watch that was
   * started by such a job calls the function if `close()` ends the watch.
   */
  interrupter(): () => void {
    const jobs = jobsOf(this.#holding.enclosing());
    const count = this.#sharedTerm === undefined ? 0 : this.#startedCount;
    return () => {
      for (const job of jobs) job.hasEndedWatch = true;
      this.#interruptedCount = Math.max(this.#interruptedCount, count);
    };
  }

  /** Marks the lock as an election leader's. */
  lead(lock: HeldLock): void {
    termsByLock.set(lock, this.#sharedTerm ?? new Term(this.#sections));
  }

  /** Asks the function of a spread's item to stop, once its running jobs have ended. Not for a closing client. */
  reassign(lock: HeldLock): void {
    (termsByLock.get(lock) as Term).reassign(HeldLock.holdOf(lock));
  }

  /**
   * Called when `close()` begins. Asks election leaders to stop, because they would use up the whole drain. If
   * `isDrained`, a signal that the application has read aborts only when the leader's running jobs have ended.
   */
  beginDrain(leading: readonly HeldLock[], isDrained: boolean): void {
    this.#gate = new JobGate();
    for (const lock of leading) {
      const [hold, term] = [HeldLock.holdOf(lock), termsByLock.get(lock) as Term];
      if (hold.isSignalGiven) {
        term.beginDrain(hold);
        this.#stoppingTerms.add(term);
      } else hold.askToStop();
    }
    for (const term of this.#stoppingTerms)
      if (!isDrained || !term.gate.close(() => this.#stop(term))) this.#stop(term);
  }

  /** Returns whether the abort must wait for jobs that began during the drain. The last one to end calls `onIdle`. */
  beginOvertime(onIdle: () => void): boolean {
    return this.#gate?.close(onIdle, (outer) => outer.some(isSignalGiven)) === true;
  }

  /** Called just before `close()` aborts all signals. */
  endDrain(): void {
    this.#gate?.open();
    this.#gate = undefined;
    for (const term of this.#stoppingTerms) term.refuseWaiting();
    this.#stoppingTerms.clear();
  }

  #stop(term: Term): void {
    this.#stoppingTerms.delete(term);
    term.refuseWaiting();
    for (const hold of term.holds) {
      hold.askToStop();
      this.aborted(hold);
    }
  }
}

/** Calls `acquire` with a signal that aborts when the caller's `signal` does, or when `close()` stops one of `terms`. */
async function waitIn<Result>(
  terms: readonly Term[],
  signal: AbortSignal | undefined,
  acquire: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const request = new AbortController();
  const relay = { onAbort: () => request.abort(signal?.reason) };
  if (signal?.aborted === true) relay.onAbort();
  else if (signal !== undefined) onAbort(signal, relay);
  for (const term of terms) term.waiting.add(request);
  try {
    return await acquire(request.signal);
  } finally {
    offAbort(signal, relay);
    for (const term of terms) term.waiting.delete(request);
  }
}

function isSignalGiven(hold: Hold): boolean {
  return hold.isSignalGiven;
}

/** Whether the application has read the signal of a tick or of its re-entry, and the tick's `maxHold` has aborted it. */
function isStoppedByOverrun(hold: Hold): boolean {
  return hold.isSignalGiven && hold.overrunLoss !== undefined;
}

/** Like `lock.assertHeld()`. If the job's function has released the lock, that would throw with `not-applied`. */
export function assertHeldAfterWork(lock: HeldLock): void {
  try {
    lock.assertHeld();
  } catch (error) {
    throw uncertain(error);
  }
}

/** Returns the holds of these locks, and of the locks that they have re-entered. */
function holdsOf(locks: readonly HeldLock[]): readonly Hold[] {
  const holds: Hold[] = [];
  for (const lock of locks) holds.push(HeldLock.holdOf(lock), HeldLock.holdOf(lock).root);
  return holds;
}

function jobsOf(locks: readonly HeldLock[]): readonly Job[] {
  return locks.flatMap((lock) => HeldLock.sectionOf(lock).job ?? []);
}

function gateOf({ gate }: Term): JobGate {
  return gate;
}

function refusesJobs(term: Term): boolean {
  return term.refusesJobs;
}

/**
 * Whether work may still be running under one of the locks. Removes finished locks from the set, so that repeated calls
 * are cheap.
 */
function isAnyInUse(holds: Set<Hold>, sections: Sections): boolean {
  for (const hold of holds) {
    if (sections.isRunning(hold) || !hold.isOver) return true;
    holds.delete(hold);
  }
  return false;
}
