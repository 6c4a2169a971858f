import { finalError } from '../../errors/errors.ts';
import { STEP_ID_LENGTH } from '../../schedule-format/unfinished-ticks.ts';
import { keyIdOf } from './key-age.ts';

export function stepIdOf(step: string, key: string | undefined): string {
  return keyIdOf(step, key ?? '').slice(-STEP_ID_LENGTH);
}

/**
 * Keeps a rerun on the steps of the failed run. Under another name or `key`, a step would find no records, and repeat
 * every finished item. So a new step can only follow the last step of that run.
 */
export class EarlierSteps {
  /** Empty once the last of them is reached. */
  #ids: readonly string[];

  constructor(ids: readonly string[]) {
    this.#ids = ids;
  }

  /** Throws LOCKD_CONFLICT if the step must not begin. */
  reach(step: string, key: string | undefined): void {
    if (this.#ids.length === 0) return;
    const id = stepIdOf(step, key);
    if (id === this.#ids.at(-1)) this.#ids = [];
    else if (!this.#ids.includes(id))
      throw finalError(
        'LOCKD_CONFLICT',
        `the failed run of this tick had no step ${JSON.stringify(step)} ${key === undefined ? 'without a `key`' : `with the \`key\` ${JSON.stringify(key)}`}, so a rerun could repeat its finished items. Restore the step's name and \`key\`, and take dates from \`scheduledAt\`. If the step is new, rerun with \`force\``,
      );
  }
}
