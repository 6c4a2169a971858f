import { type Each, HeldLock } from '../../api/held-lock.ts';
import type { EachResult } from '../../api/options/each-options.ts';
import { forCaller, settledForCaller, showCallers } from '../../errors/callers.ts';
import { causesOf, countAsHandled, Deferred, rejection } from '../../errors/deferred.ts';
import { closedError, invalid } from '../../errors/errors.ts';
import { warnOfError } from '../../errors/warnings.ts';
import { Batch, type StepResult, type TickRun } from './batch.ts';
import { eachSettingsOf } from './each-arguments.ts';
import type { FinalFailure } from './failures.ts';
import { StepBook } from './step-book.ts';
import { StepOrder } from './step-order.ts';

interface Failure {
  readonly error: unknown;
}

/** The calls of `each` in one run of a tick. The tick must not succeed unless all of them have. */
export class Steps {
  readonly order: StepOrder;
  #run: TickRun;
  /** Of the function's present attempt. */
  #book = new StepBook();
  /** The items that have failed for good: in earlier attempts of the function, so that attempts never multiply, and in all. */
  #spentBefore: ReadonlyMap<string, FinalFailure> = new Map();
  readonly #spent = new Map<string, FinalFailure>();
  /** The calls that have not settled. These promises never reject. */
  readonly #pending = new Set<Promise<unknown>>();
  #active: Batch | undefined;
  /** The error of a wrong call, which nothing makes good. */
  #mistake: Failure | undefined;
  #hasEnded = false;
  /** When the function's present attempt began, or its latest step ended. */
  #progressMs = 0;
  /** Those of the last attempt that has reached a step. */
  #earlierResults: readonly StepResult[] = [];

  constructor(run: TickRun) {
    this.#run = run;
    this.order = new StepOrder(run.stepIds ?? []);
  }

  get results(): readonly StepResult[] {
    const results = [...this.#book.results, ...(this.#active ? [this.#active.result] : [])];
    return results.length > 0 ? results : this.#earlierResults;
  }

  readonly each: Each = (...args) => {
    const { core, name } = this.#run.schedule;
    core.timers.enforceNow();
    if (this.#hasEnded) {
      const error = invalid('`each` was called after its tick had ended: await the code that calls it');
      return settledForCaller(rejection(error), name);
    }
    // An async stack trace ends at a promise with two handlers, so only the caller gets the result.
    const pending = new Deferred<void>();
    const settle = (): void => {
      this.#pending.delete(pending.promise);
      pending.resolve();
    };
    const result: Promise<EachResult> = this.#call(args).then(
      (value) => {
        settle();
        return value;
      },
      (thrown: unknown) => {
        if (thrown instanceof AggregateError) showCallers(thrown, undefined);
        const error = forCaller(thrown, name);
        if (!this.#book.rejected(thrown, error)) this.#mistake ??= { error };
        settle();
        countAsHandled(result);
        throw error;
      },
    );
    this.#pending.add(pending.promise);
    return result;
  };

  /**
   * Calls the scheduled function, and waits for it and for its calls of `each`. Then settles `outcome` as the function
   * has, or with the first rejection of `each`. A returned promise would end every tick a microtask later, so that a
   * `close()` right after the function could interrupt it.
   */
  async around(work: () => unknown, outcome: Deferred<unknown>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      this.#progressMs = this.#run.retryTime.nowMs;
      let value: unknown;
      let thrown: Failure | undefined;
      try {
        value = await work();
      } catch (error) {
        thrown = { error };
      }
      while (this.#pending.size > 0) await Promise.all(this.#pending);
      this.#hasEnded = true;
      const failure = thrown ?? this.#mistake ?? this.#book.failed[0]?.failure;
      if (failure === undefined) return outcome.resolve(value);
      const last = this.#run.schedule.retry === undefined ? failure : await this.#awaitRetry(failure, attempt);
      if (last !== undefined) return outcome.reject(last.error);
      this.#earlierResults = this.results;
      this.#run = { ...this.#run, isRepeat: true };
      this.#book = new StepBook();
      this.#spentBefore = new Map(this.#spent);
      this.#hasEnded = false;
    }
  }

  /** Pauses before the function's next attempt. If there is none, resolves with what ends the run. */
  async #awaitRetry(failure: Failure, attempt: number): Promise<Failure | undefined> {
    const { schedule, tick, retryTime } = this.#run;
    const { retry, core, shutdown, name } = schedule;
    const { signal } = HeldLock.holdOf(tick);
    const causes: readonly unknown[] = causesOf(failure.error);
    const step = this.#book.failed.find((each) => causes.includes(each.failure?.error));
    // The items of a step have had their attempts.
    const cause = step === undefined ? failure : step.listFailure;
    if (retry === undefined || signal.aborted || this.#mistake !== undefined || cause === undefined) return failure;
    const event = { clock: core.timers.warningClock, subject: name };
    const pauseMs = retry.pauseMs(attempt);
    // The next attempt skips the finished items, but may fail as slowly as this one.
    const neededMs = pauseMs + retryTime.nowMs - this.#progressMs;
    if ((await retry.verdict(cause.error, attempt, event)) !== 'again' || !retryTime.hasRoomFor(neededMs))
      return failure;
    const what = `the schedule ${JSON.stringify(name)} has failed in attempt ${attempt}, and waits for a retry`;
    warnOfError(what, cause.error, event);
    await retryTime.pause(pauseMs);
    if (signal.aborted) return { error: signal.reason };
    // The tick then counts as interrupted, so another instance makes the attempt.
    return shutdown.hasBegun ? { error: closedError('unknown') } : undefined;
  }

  async #call(args: readonly unknown[]): Promise<EachResult> {
    if (this.#active !== undefined) {
      const error = invalid(
        'a tick runs one `each` at a time: await the first one, or flatten nested lists with a generator',
      );
      this.#active.end(error);
      throw error;
    }
    const { schedule, tick } = this.#run;
    const settings = eachSettingsOf(args);
    this.order.reach(settings, this.#book.hasHadFailure);
    const [book, id] = [this.#book, settings.stepId];
    // The records of an earlier call may have expired by now.
    const run = book.hasFailed(id) ? { ...this.#run, isRepeat: true } : this.#run;
    const onSpent = schedule.retry && ((key: string, spent: FinalFailure): void => void this.#spent.set(key, spent));
    const batch = new Batch(run, settings, { taken: book.taken, spent: this.#spentBefore, onSpent });
    this.#active = batch;
    this.#run.onStep(() => this.#active?.counts ?? this.#book.shown);
    let failure: Failure | undefined;
    try {
      // A caller in a callback may have lost the tick's async context, without which `close()` would refuse the items.
      const hasContext = schedule.sections.enclosing().includes(tick);
      return await (hasContext ? batch.run() : schedule.holding.run(tick, () => batch.run()));
    } catch (error) {
      failure = { error };
      throw error;
    } finally {
      this.#active = undefined;
      this.#progressMs = this.#run.retryTime.nowMs;
      book.add(id, batch, failure);
    }
  }
}
