import type { NodeId } from '../ids.ts';
import { votersOf } from '../membership.ts';
import type { NodeState } from '../node-state.ts';
import type { Replication } from '../replication.ts';

/**
 * Hands leadership over (thesis §3.10). The leader refuses proposals until the target has the whole log, and then makes
 * it campaign at once. If that has not succeeded after an election timeout, the leader gives the transfer up and
 * continues (known bug 38).
 */
export class Transfer {
  readonly #state: NodeState;
  readonly #replication: Replication;
  #target: NodeId | undefined;
  #deadlineMs = Infinity;
  #isTimeoutNowSent = false;

  constructor(state: NodeState, replication: Replication) {
    this.#state = state;
    this.#replication = replication;
  }

  get target(): NodeId | undefined {
    return this.#target;
  }

  /** Whether a leadership transfer is in progress, and its target does not have the whole log yet. */
  get isWaitingForTarget(): boolean {
    return this.#target !== undefined && !this.#isTimeoutNowSent;
  }

  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Starts a transfer to `to`, or to the most advanced voter. Does nothing if the target is this node or no voter. */
  start(to: NodeId | undefined): void {
    const { id, configuration, nowMs, options } = this.#state;
    const target = to ?? this.#mostAdvanced();
    if (target === undefined || target === id || target === this.#target || !votersOf(configuration).includes(target))
      return;
    this.#target = target;
    this.#isTimeoutNowSent = false;
    this.#deadlineMs = nowMs + options.electionTimeoutMs;
    this.advance();
  }

  /** Sends `timeout-now` to the target as soon as it has the whole log. Does so once. */
  advance(): void {
    if (this.#target === undefined || this.#isTimeoutNowSent) return;
    const { id, term, log } = this.#state;
    if (this.#replication.get(this.#target)?.match !== log.lastIndex) return;
    this.#isTimeoutNowSent = true;
    this.#state.send({ type: 'timeout-now', from: id, to: this.#target, term });
  }

  tick(): void {
    if (this.#state.nowMs >= this.#deadlineMs) this.#abort();
  }

  abortTo(peer: NodeId): void {
    if (peer === this.#target) this.#abort();
  }

  configurationApplied(): void {
    if (this.#target !== undefined && !votersOf(this.#state.configuration).includes(this.#target)) this.#abort();
  }

  #abort(): void {
    this.#target = undefined;
    this.#deadlineMs = Infinity;
  }

  /**
   * Returns the voter with the longest log, among those heard within an election timeout. If there are several,
   * returns the first by id.
   */
  #mostAdvanced(): NodeId | undefined {
    const { id, configuration, nowMs, options } = this.#state;
    let best: NodeId | undefined;
    let bestMatch = -1;
    for (const voter of votersOf(configuration)) {
      const progress = voter === id ? undefined : this.#replication.get(voter);
      if (
        progress === undefined ||
        nowMs - progress.lastHeardMs >= options.electionTimeoutMs ||
        progress.match <= bestMatch
      )
        continue;
      best = voter;
      bestMatch = progress.match;
    }
    return best;
  }
}
