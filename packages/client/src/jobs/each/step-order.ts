import { finalError } from '../../errors/errors.ts';
import { shortStepIdOf } from '../../schedule-format/unfinished-ticks.ts';
import type { EachSettings } from './each-arguments.ts';

/**
 * The steps that a tick has reached, in order. Under another name or `key`, a step would find no records, and repeat
 * every finished item. So in a rerun, a new step can only follow the last of the earlier ones.
 */
export class StepOrder {
  readonly #ids: Set<string>;
  /** The last of the earlier steps, until it is reached. */
  #awaited: string | undefined;

  constructor(earlierIds: readonly string[]) {
    this.#ids = new Set(earlierIds);
    this.#awaited = earlierIds.at(-1);
  }

  get ids(): readonly string[] {
    return [...this.#ids];
  }

  /**
   * Throws LOCKD_CONFLICT if the step must not begin. A step that follows a failed one is not noted, because a rerun may
   * reach it later or never, as that of a `finally` or `catch` block.
   */
  reach({ step, stepId, key }: EachSettings, followsFailure: boolean): void {
    const id = shortStepIdOf(stepId);
    if (id === this.#awaited) this.#awaited = undefined;
    if (this.#awaited !== undefined && !this.#ids.has(id)) throw newStepError(step, key);
    if (!followsFailure) this.#ids.add(id);
  }
}

function newStepError(step: string, key: string | undefined): Error {
  const keyText = key === undefined ? 'without a `key`' : `with the \`key\` ${JSON.stringify(key)}`;
  return finalError(
    'LOCKD_CONFLICT',
    `the failed run of this tick had no step ${JSON.stringify(step)} ${keyText}, so a rerun could repeat its finished items. Restore the step's name and \`key\`, and take dates from \`scheduledAt\`. If the step is new, rerun with \`force\``,
  );
}
