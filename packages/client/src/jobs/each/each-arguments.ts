/** Validates the arguments of `tick.each`, and the IDs of its items. */

import type { EachLock } from '../../api/held-lock.ts';
import { checkName, shown } from '../../api/options/checks.ts';
import type { EachOptions } from '../../api/options/each-options.ts';
import { checkJobKey, checkKeep } from '../../api/options/lock-options.ts';
import { checkNames, type Kinds } from '../../api/options/option-names.ts';
import { invalid } from '../../errors/errors.ts';
import { idempotencyKeyOf } from '../idempotency-key.ts';
import type { List } from './lists.ts';
import { Retry } from './retry.ts';

const EACH: Kinds<EachOptions<unknown>> = { id: 'any', concurrency: 'any', key: 'any', keep: 'any', retry: 'any' };

export interface EachSettings {
  readonly step: string;
  /** Identifies the step by its name and `key`. */
  readonly stepId: string;
  readonly items: List;
  readonly id: (item: unknown) => unknown;
  readonly concurrency: number;
  readonly key: string | undefined;
  readonly keepMs: number | undefined;
  readonly retry: Retry | undefined;
  readonly body: (item: unknown, lock: EachLock) => unknown;
}

const USAGE = "as in each('send', customers, { id: (customer) => customer.id }, fn)";

/** Throws LOCKD_INVALID. */
export function eachSettingsOf([step, items, options, body]: readonly unknown[]): EachSettings {
  if (typeof step !== 'string' || step === '') throw invalid(`\`each\` needs the name of its step first, ${USAGE}`);
  if (step.includes('/'))
    throw invalid(
      `the name of a step must not contain "/", as ${shown(step)} does: use a fixed name, and put what varies into the ID`,
    );
  checkItems(items);
  if (typeof options !== 'object' || options === null || typeof body !== 'function')
    throw invalid(`\`each\` needs options with \`id\`, and then a function, ${USAGE}`);
  checkNames('each', EACH, options);
  const { id, concurrency = 1, key, keep, retry: rule }: Partial<EachOptions<unknown>> = options;
  if (typeof id !== 'function') throw invalid(`\`id\` must be a function that returns an item's ID, ${USAGE}`);
  if (!Number.isSafeInteger(concurrency) || concurrency < 1)
    throw invalid(`\`concurrency\` must be a positive integer, such as 10, not ${shown(concurrency)}`);
  if (key !== undefined) {
    if (key === null) throw invalid("`key` must be a string, such as '2027-01', or be left out");
    checkJobKey('each', key);
    checkName(key, '`key`');
    if (keep === undefined)
      throw invalid("`key` needs a `keep` that outlasts its period, as in { key: '2027-01', keep: '62d' }");
  }
  const keepMs = keep === undefined ? undefined : checkKeep(keep);
  const retry = rule === undefined ? undefined : new Retry(rule);
  const stepId = idempotencyKeyOf(step, key ?? '');
  return { step, stepId, items, id, concurrency, key, keepMs, retry, body: body as EachSettings['body'] };
}

function checkItems(items: unknown): asserts items is List {
  const isObject = typeof items === 'object' && items !== null;
  if (isObject && (Symbol.iterator in items || Symbol.asyncIterator in items)) return;
  let fault = shown(items);
  if (typeof items === 'function') fault = 'a function: call it';
  else if (isObject)
    fault = 'then' in items ? 'a promise: await it' : 'an object: pass the list in it, such as `result.rows`';
  throw invalid(`\`each\` needs an array, an iterable or an async iterable as its second argument, not ${fault}`);
}

/** Returns what `id` has returned as a string. Throws LOCKD_INVALID. */
export function checkId(id: unknown): string {
  if ((typeof id === 'string' && id !== '') || typeof id === 'bigint' || Number.isSafeInteger(id)) return String(id);
  // `String` would give most objects one ID, and a date an ID that depends on the time zone.
  const fault =
    typeof id === 'object' && id !== null
      ? 'an object: convert it, as with objectId.toString() or date.toISOString()'
      : `${shown(id)}: return the item's primary key`;
  throw invalid(`\`id\` must return a non-empty string or a safe integer, not ${fault}`);
}
