import type { EachFailure } from '../../api/options/each-options.ts';
import { codeOf, frameOf, nameOf } from '../../errors/error-traits.ts';
import { MAX_ITEMS_SHOWN, shortList } from '../../errors/warnings.ts';

/** Beyond this many kinds only an error's name counts, so that many codes cannot hide a `TypeError`. */
const MAX_EXACT_KINDS = 10;
/** Further errors share one kind. */
const MAX_KINDS = 20;
const MAX_IDS_OF_A_KIND = 10_000;
const MAX_ERRORS_OF_A_KIND = 1000;

/** An error after which no attempt follows. */
export type FinalFailure = Pick<EachFailure, 'error' | 'isPermanent'>;

/** An item, or the list. */
export interface Subject {
  /** Identifies it in messages. */
  readonly label: string;
  readonly id?: string;
}

/** The errors of one call of `each`. They are grouped into kinds, so that a frequent one cannot hide a rare one. */
export class Failures {
  readonly #first: { readonly label: string; readonly error: unknown }[] = [];
  readonly #kinds = new Map<
    string,
    FinalFailure & { count: number; readonly ids: string[]; readonly errors: unknown[] }
  >();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  get kinds(): EachFailure[] {
    return [...this.#kinds.values()];
  }

  /** Returns the error's kind, and the error if it is kept, or else the first of that kind. */
  add({ label, id }: Subject, { error, isPermanent }: FinalFailure): { readonly kind: string; readonly kept: unknown } {
    if (this.#count++ < MAX_ITEMS_SHOWN) this.#first.push({ label, error });
    const kind = this.#kindOf(error, isPermanent);
    const failure = this.#kinds.get(kind) ?? { error, isPermanent, count: 0, ids: [], errors: [] };
    this.#kinds.set(kind, failure);
    failure.count += 1;
    if (id !== undefined && failure.ids.length < MAX_IDS_OF_A_KIND) failure.ids.push(id);
    const isKept = id !== undefined && failure.errors.length < MAX_ERRORS_OF_A_KIND;
    if (isKept) failure.errors.push(error);
    return { kind, kept: isKept ? error : failure.error };
  }

  /** Returns an `AggregateError`, which the declarations of a project for ES2020 lack. */
  toError(isIncomplete: boolean): Error {
    const errors = this.#first.map(({ error }) => error);
    const labels = this.#first.map(({ label }) => label);
    const count = this.#count === 1 ? '1 error' : `${this.#count} errors`;
    const rest = isIncomplete ? ', and did not reach the end of its list' : '';
    const message = `\`each\` had ${count}, in ${shortList(labels, this.#count)}${rest}. See \`errors\` for the first causes, and \`failures\` for each kind of error with its IDs`;
    const aggregate = new AggregateError(errors, message, { cause: errors[0] });
    const value = this.kinds;
    // Not enumerable, like `errors`, so that a logger does not print every ID.
    return Object.defineProperty(aggregate, 'failures', { value, writable: true, configurable: true });
  }

  #kindOf(error: unknown, isPermanent: boolean): string {
    const kinds = this.#kinds;
    const name = `${isPermanent ? 'permanent ' : ''}${nameOf(error) ?? ''}`;
    const exact = [name, codeOf(error), frameOf(error)].join(' ');
    if (kinds.has(exact) || kinds.size < MAX_EXACT_KINDS) return exact;
    return kinds.has(name) || kinds.size < MAX_KINDS ? name : '';
  }
}
