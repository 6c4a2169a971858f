/** The option `retry` of `schedule` and `each`. */

import { checkDuration, shown } from '../../api/options/checks.ts';
import type { RetryOptions } from '../../api/options/each-options.ts';
import { checkNames, type Kinds } from '../../api/options/option-names.ts';
import { invalid } from '../../errors/errors.ts';
import { warnOfError } from '../../errors/warnings.ts';
import type { Duration } from '../../settings/durations.ts';
import type { WarningEvent } from '../../warnings/warn.ts';

const RETRY: Kinds<RetryOptions> = { attempts: 'any', delay: 'any', shouldRetry: 'any' };

const DEFAULT_DELAY: Duration = '10s';
const MAX_DELAY_MS = 300_000;

/** What follows a failure. It is `permanent` if `shouldRetry` says so. */
export type Verdict = 'again' | 'permanent' | 'exhausted';

export class Retry {
  readonly attempts: number;
  readonly #delayMs: number;
  readonly #shouldRetry: RetryOptions['shouldRetry'];

  /** Throws LOCKD_INVALID. */
  constructor(given: RetryOptions) {
    if (typeof given !== 'object' || given === null)
      throw invalid(`\`retry\` must be an object, such as { attempts: 5 }, not ${shown(given)}`);
    checkNames('retry', RETRY, given);
    const { attempts, delay = DEFAULT_DELAY, shouldRetry } = given;
    if (!Number.isSafeInteger(attempts) || attempts < 1)
      throw invalid(`\`retry.attempts\` must be a positive integer, such as 5, not ${shown(attempts)}`);
    if (shouldRetry !== undefined && typeof shouldRetry !== 'function')
      throw invalid('`retry.shouldRetry` must be a function');
    this.attempts = attempts;
    this.#delayMs = checkDuration(delay, '`retry.delay`', 1);
    this.#shouldRetry = shouldRetry;
  }

  /** `count` is 1 for the first pause. */
  pauseMs(count: number): number {
    return Math.min(this.#delayMs * 2 ** (count - 1), Math.max(this.#delayMs, MAX_DELAY_MS));
  }

  /** Never rejects. */
  async verdict(error: unknown, attempt: number, event: WarningEvent): Promise<Verdict> {
    try {
      if (this.#shouldRetry !== undefined && !(await this.#shouldRetry.call(undefined, error))) return 'permanent';
    } catch (thrown) {
      warnOfError('`shouldRetry` has thrown, so that error is not retried', thrown, { ...event, kind: 'shouldRetry' });
      return 'permanent';
    }
    return attempt < this.attempts ? 'again' : 'exhausted';
  }
}
