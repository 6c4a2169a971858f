import { type EachFailure, type EachResult, type HeldLock, LockdError, type NameInfo } from '@lockd/client';
import { ticksOf } from '@lockd/client/schedule-format';
import { Violation } from '../../world/violation.ts';
import type { Observer } from './observer.ts';
import { type Grant, jobOf, type Request, THROWN } from './scope.ts';

/** One call of `each`. */
export interface EachCall {
  readonly tick: Grant;
  readonly concurrency: number;
  readonly attempts: number;
  /** The lock name and key of each item of the list. */
  readonly jobs: readonly string[];
  readonly runs: ItemRun[];
}

/** One run of an item, or of the `once` inside it. */
export interface ItemRun {
  readonly tick: Grant;
  readonly job: string;
  readonly lock: HeldLock;
  readonly keepMs: number;
  /** The signal that the item has read. */
  readonly signal: AbortSignal | undefined;
  endedMs?: number;
  /** Whether the function has returned with all its work done. */
  isDone?: boolean;
  /** Whether it has ended in one of the ways after which the manual allows a repeat. */
  hasCause?: boolean;
  /** Whether the SDK has confirmed its record. */
  isRecorded?: boolean;
}

/** Counts the effects of the items of `each`, across all clients of a program. */
export class BatchBook {
  readonly #observer: Observer;
  readonly #runs = new Map<string, ItemRun[]>();
  readonly #idempotencyKeys = new Map<string, string>();
  /** The runs of ticks in which `each` has rejected. */
  readonly #unfinished = new Set<Request>();
  /** The ticks that a rerun has reported as a success, and the schedules that may repeat those. */
  readonly #madeUp = new Set<string>();
  readonly #repeatable = new Set<string>();

  constructor(observer: Observer) {
    this.#observer = observer;
  }

  get isDisturbed(): boolean {
    return this.#observer.isDisturbed;
  }

  hasRun(job: string): boolean {
    return this.#runs.has(job);
  }

  /** Called when the SDK requests the next item of a list. */
  pulled({ request: { actor } }: Grant): void {
    if (actor.isClosing) throw new Violation('each stops at close()', `${actor.name} takes another item`);
  }

  itemStarted({ runs, concurrency, attempts }: EachCall, run: ItemRun, idempotencyKey: string): void {
    runs.push(run);
    this.started(run);
    if (runs.filter(({ job }) => job === run.job).length > attempts)
      throw new Violation('retry keeps its attempts', `${run.job} runs more than ${attempts} times in one call`);
    const running = runs.filter(({ endedMs }) => endedMs === undefined).length;
    if (running > concurrency)
      throw new Violation('each keeps its concurrency', `${running} items run at once, of ${concurrency}`);
    for (const [job, key] of this.#idempotencyKeys)
      if ((job === run.job) !== (key === idempotencyKey))
        throw new Violation('one item, one idempotency key', `${run.job} has ${idempotencyKey}, and ${job} had ${key}`);
    this.#idempotencyKeys.set(run.job, idempotencyKey);
  }

  started(run: ItemRun): void {
    const nowMs = this.#note(run, 'starts');
    const earlier = this.#runs.get(run.job) ?? [];
    this.#runs.set(run.job, [...earlier, run]);
    if (this.#mayHoldFalsely(run)) return;
    const blocking = earlier.find((each) => !this.#mayRepeat(each, nowMs));
    if (blocking === undefined) return;
    const promise = blocking.isRecorded === true ? 'a recorded item never reruns' : 'an item repeats only for a cause';
    throw new Violation(promise, `${actorOf(run)} repeats ${run.job} after ${actorOf(blocking)}`);
  }

  ended(run: ItemRun, isDone: boolean, error?: unknown): void {
    const reason = error instanceof Error ? error.message : 'its signal has aborted';
    run.endedMs = this.#note(run, isDone ? 'is done' : `is not done: ${reason}`);
    run.isDone = isDone;
    const isAborted = run.signal?.aborted === true || this.#observer.hasInterruptedJobsIn(run.tick);
    // Without another cause, `close()` must let the `once` inside an item run.
    const isOfClose = error instanceof LockdError && (error.code === 'LOCKD_CLOSED' || error.code === 'LOCKD_LOST');
    run.hasCause = isAborted || !run.lock.held || (error !== undefined && !isOfClose);
  }

  /** Called when the `once` inside an item has resolved. `run` is undefined if it has skipped its function. */
  resolved(job: string, run: ItemRun | undefined): void {
    if (run !== undefined) run.isRecorded = true;
    if (!(run?.isDone ?? this.#isDone(job))) throw new Violation('no item lost', `${job} counts as done`);
  }

  /** Called when `each` has resolved to `result`, or has rejected with `error`. */
  settled({ tick, jobs, runs }: EachCall, result: EachResult | undefined, error?: unknown): void {
    const running = runs.find(({ endedMs }) => endedMs === undefined);
    if (running !== undefined) throw new Violation('each waits for its items', `${running.job} is still running`);
    const runOf = (job: string): ItemRun | undefined => runs.findLast((run) => run.job === job);
    const lastRuns = jobs.flatMap((job) => runOf(job) ?? []);
    if (result !== undefined) {
      for (const job of jobs)
        this.resolved(
          job,
          lastRuns.find((run) => run.job === job && run.isDone),
        );
      // Another run may have finished an item between two attempts.
      const ran = lastRuns.filter(({ isDone }) => isDone).length;
      if (result.ran !== ran || result.skipped !== jobs.length - ran)
        throw new Violation('each counts its items', `${ran} of ${jobs.length} ran: ${JSON.stringify(result)}`);
      return;
    }
    this.#unfinished.add(tick.request);
    if (!(error instanceof AggregateError && error.errors.every((each) => each === THROWN))) return;
    const omitted = jobs.find((job) => runOf(job) === undefined && !this.#isDone(job));
    if (omitted !== undefined) throw new Violation('no item lost', `${omitted} is omitted, because another has failed`);
    const named = (Reflect.get(error, 'failures') as EachFailure[]).flatMap(({ ids }) =>
      ids.map((id) => jobs[Number(id)]),
    );
    const misnamed = lastRuns.find(({ job, isDone }) => named.includes(job) === isDone);
    if (misnamed !== undefined) throw new Violation('each names its failed items', `${misnamed.job}: ${named.join()}`);
  }

  /** Called before a `runNow()`, and before a rerun with `force`. */
  mayRepeatTicks(schedule: string): void {
    this.#repeatable.add(schedule);
  }

  rerunSucceeded(schedule: string, key: string): void {
    const tick = jobOf({ names: [schedule] }, key);
    const runs = this.#runsOf(tick);
    if (runs.length > 0 && runs.every((run) => this.#unfinished.has(run)))
      throw new Violation('no item lost', `the rerun of ${tick} has succeeded, although \`each\` has rejected`);
    this.#madeUp.add(tick);
  }

  tickStarted(schedule: string, key: string): void {
    if (this.#madeUp.has(jobOf({ names: [schedule] }, key)) && !this.#repeatable.has(schedule))
      throw new Violation('a tick that has succeeded is not rerun', `${schedule} runs ${key} again`);
  }

  #runsOf(tick: string): Request[] {
    return this.#observer.requests.filter((request) => jobOf(request, request.key ?? '') === tick);
  }

  /** Checks that the cluster shows no tick as a success if `each` has rejected in all its runs. */
  async checkTicks(inspect: (name: string) => Promise<NameInfo>): Promise<void> {
    for (const { names, key = '' } of this.#unfinished) {
      const tick = jobOf({ names }, key);
      if (!this.#runsOf(tick).every((run) => this.#unfinished.has(run))) continue;
      const record = ticksOf(await inspect(names[0] as string)).find((each) => each.scheduledAt === Date.parse(key));
      if (record?.state === 'finished')
        throw new Violation('no item lost', `the tick ${tick} has succeeded, although \`each\` has rejected`);
    }
  }

  #isDone(job: string): boolean {
    return this.#runs.get(job)?.some(({ isDone }) => isDone === true) === true;
  }

  #mayRepeat(run: ItemRun, nowMs: number): boolean {
    if (run.endedMs === undefined) return !run.lock.held || this.#mayHoldFalsely(run);
    if (nowMs >= run.endedMs + run.keepMs) return true;
    // A fault can also come between the end of the function and its record.
    return run.isRecorded !== true && (run.hasCause === true || this.#observer.isDisturbed);
  }

  /** Whether the cluster may have freed the lock while `held` is true. */
  #mayHoldFalsely({ tick }: ItemRun): boolean {
    return this.#observer.isDisturbed && tick.request.actor.options.onDisconnect === 'release';
  }

  #note(run: ItemRun, what: string): number {
    return this.#observer.noted(`${actorOf(run)}'s item ${run.job} ${what}`);
  }
}

function actorOf({ tick }: ItemRun): string {
  return tick.request.actor.name;
}
