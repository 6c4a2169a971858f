import { rejection } from '../../errors/deferred.ts';
import { invalid } from '../../errors/errors.ts';
import type { Each } from '../held-lock.ts';
import type { EachResult } from '../options/each-options.ts';
import { Batch, type TickRun } from './batch.ts';
import { eachSettingsOf } from './each-arguments.ts';

/** The calls of `each` in one run of a tick. The tick must not succeed unless all of them have. */
export class Steps {
  readonly #run: TickRun;
  /** The idempotency keys of the items so far. */
  readonly #seen = new Set<string>();
  /** The calls that have not settled. These promises never reject. */
  readonly #pending = new Set<Promise<unknown>>();
  #active: Batch | undefined;
  #failure: { readonly error: unknown } | undefined;
  #hasEnded = false;

  constructor(run: TickRun) {
    this.#run = run;
  }

  readonly each: Each = (...args) => {
    if (this.#hasEnded)
      return rejection(invalid('`each` was called after its tick had ended: await the code that calls it'));
    const call = this.#call(args);
    const pending = call
      .catch((error: unknown) => (this.#failure ??= { error }))
      .finally(() => this.#pending.delete(pending));
    this.#pending.add(pending);
    return call;
  };

  /** Calls the scheduled function. Settles as it does, but waits for the calls of `each`, and shares their rejection. */
  async around(work: () => unknown): Promise<unknown> {
    let value: unknown;
    try {
      value = await work();
    } finally {
      while (this.#pending.size > 0) await Promise.all(this.#pending);
      this.#hasEnded = true;
    }
    if (this.#failure !== undefined) throw this.#failure.error;
    return value;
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
    const batch = new Batch(this.#run, eachSettingsOf(args), this.#seen);
    this.#active = batch;
    schedule.sections.jobs.warnings.eachStarted(tick);
    try {
      // A caller in a callback may have lost the tick's async context, without which `close()` would refuse the items.
      const hasContext = schedule.sections.enclosing().includes(tick);
      return await (hasContext ? batch.run() : schedule.holding.run(tick, () => batch.run()));
    } finally {
      this.#active = undefined;
    }
  }
}
