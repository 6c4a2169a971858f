import type { NodeCondition } from '@lockd/raft/node';
import type { Logger } from '../support/log.ts';
import { STALL_REMEDY } from './remedies.ts';

/**
 * Logs the node's condition and the reason, each reason only once. Otherwise two peers that refuse this node in turn
 * would write a line every second.
 */
export class ConditionLog {
  readonly #log: Logger;
  #condition: NodeCondition | undefined;
  readonly #reasons = new Set<string | undefined>();

  constructor(log: Logger) {
    this.#log = log;
  }

  say(condition: NodeCondition, reason: string | undefined): void {
    if (condition !== this.#condition) this.#reasons.clear();
    this.#condition = condition;
    if (this.#reasons.has(reason)) return;
    this.#reasons.add(reason);
    if (condition === 'serving') this.#log.info('takes part', { condition, reason });
    else if (condition === 'joining') this.#log.info('waits to take part', { condition, reason });
    // This node still votes and acknowledges entries.
    else if (condition === 'disk-full') this.#log.error('takes no new locks', { condition, reason });
    else this.#log.error('does not take part', { condition, reason });
  }

  /** Logs that the disk has stalled, or works again. */
  logDisk(isStalled: boolean): void {
    if (isStalled) this.#log.error('the disk is stalled: a log write does not finish', { remedy: STALL_REMEDY });
    else this.#log.info('the disk works again');
  }
}
