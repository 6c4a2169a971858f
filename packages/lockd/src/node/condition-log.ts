import type { NodeCondition } from '@lockd/raft/node';
import type { Logger } from '../support/log.ts';

/**
 * Logs the node's condition and the reason, each reason only once. Otherwise two peers that refuse this node
 * alternately would cause a log line every second.
 */
export class ConditionLog {
  readonly #logger: Logger;
  readonly #isRemovalRoutine: boolean;
  #condition: NodeCondition | undefined;
  readonly #reasons = new Set<string | undefined>();

  /** `isRemovalRoutine` is true for the nodes of `embed`, which every deploy removes. */
  constructor(log: Logger, isRemovalRoutine = false) {
    this.#logger = log;
    this.#isRemovalRoutine = isRemovalRoutine;
  }

  log(condition: NodeCondition, reason: string | undefined): void {
    if (condition !== this.#condition) this.#reasons.clear();
    this.#condition = condition;
    if (this.#reasons.has(reason)) return;
    this.#reasons.add(reason);
    if (condition === 'serving') this.#logger.info('serving', { condition, reason });
    else if (condition === 'joining') this.#logger.info('waiting to join the cluster', { condition, reason });
    // A node with a full disk still votes and acknowledges entries, so do not log "not serving".
    else if (condition === 'disk-full') this.#logger.error('refusing new locks', { condition, reason });
    else if (condition === 'removed' && this.#isRemovalRoutine) this.#logger.info('not serving', { condition, reason });
    else this.#logger.error('not serving', { condition, reason });
  }

  /** Logs that the disk has stalled, or works again. */
  logDisk(isStalled: boolean, remedy: string): void {
    if (isStalled) this.#logger.error('the disk is stalled: a log write has not completed', { remedy });
    else this.#logger.info('the disk has recovered');
  }
}
