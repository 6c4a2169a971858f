import type { ScheduleBatch } from '../../protocol/schedule-list.ts';
import type { StepResult } from './batch.ts';

/** What a settled call of `each` has left. */
export interface SettledCall {
  readonly counts: ScheduleBatch;
  readonly result: StepResult;
  /** The idempotency keys of its items, and of those among them that have not finished. */
  readonly seen: ReadonlySet<string>;
  readonly unfinished: ReadonlySet<string>;
  /** Set if its list has thrown. */
  readonly listFailure: { readonly error: unknown } | undefined;
}

interface Step extends Omit<SettledCall, 'seen'> {
  failure: { error: unknown } | undefined;
}

/**
 * The steps of one attempt of a scheduled function. A step that has rejected may be called again. That clears its failure
 * only if every failed item has finished, so another list under the same name hides nothing.
 */
export class StepBook {
  /** The idempotency keys of the items of the calls that have succeeded. */
  readonly taken: Set<string> = new Set();
  /** By the name of the step and its `key`. */
  readonly #steps = new Map<string, Step>();

  /** Whether any call has rejected. */
  hasHadFailure = false;

  hasFailed(id: string): boolean {
    return this.#steps.get(id)?.failure !== undefined;
  }

  add(id: string, call: SettledCall, failure: Step['failure']): void {
    const { counts, result, seen, listFailure } = call;
    this.hasHadFailure ||= failure !== undefined;
    const earlier = this.#steps.get(id);
    const left = [...(earlier?.unfinished ?? [])].filter((key) => !seen.has(key));
    const unfinished = new Set([...left, ...call.unfinished]);
    if (failure === undefined) for (const key of seen) this.taken.add(key);
    if (failure === undefined && earlier !== undefined && left.length > 0)
      this.#steps.set(id, { ...earlier, unfinished });
    else if (earlier === undefined || earlier.failure !== undefined || weightOf(counts) > weightOf(earlier.counts))
      this.#steps.set(id, { counts, result, unfinished, listFailure, failure });
    else earlier.failure = failure;
  }

  /** Returns whether `thrown` is the rejection of a step, which its caller gets as `error`. */
  rejected(thrown: unknown, error: unknown): boolean {
    const failure = this.failed.find((step) => step.failure?.error === thrown)?.failure;
    if (failure !== undefined) failure.error = error;
    return failure !== undefined;
  }

  get failed(): readonly Step[] {
    return [...this.#steps.values()].filter(({ failure }) => failure !== undefined);
  }

  get results(): readonly StepResult[] {
    return Array.from(this.#steps.values(), ({ result }) => result);
  }

  /** The counts of the first unsuccessful step, or else of the largest. A final summary would hide the real work. */
  get shown(): ScheduleBatch | undefined {
    let shown: ScheduleBatch | undefined;
    for (const { counts } of this.#steps.values()) if (!shown || weightOf(counts) > weightOf(shown)) shown = counts;
    return shown;
  }
}

function weightOf({ state, done, failed }: ScheduleBatch): number {
  return state === 'ended' && failed === 0 ? done : Number.POSITIVE_INFINITY;
}
