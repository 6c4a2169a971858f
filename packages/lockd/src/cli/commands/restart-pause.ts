const SHORTEST_MS = 200;
const LONGEST_MS = 10_000;
/** A node that has run for this long did not die because of its start. */
const LONG_LIFE_MS = 10_000;

/**
 * The time before a node that died is started again. It is short at first, and doubles if the node dies soon after each
 * start. If a port is taken or a disk is broken, the node would otherwise die several times a second, each time with a
 * few lines in the log and a second of CPU time.
 */
export class RestartPause {
  #startedMs = 0;
  #nextMs = SHORTEST_MS;

  started(nowMs: number): void {
    this.#startedMs = nowMs;
  }

  /** Returns the milliseconds until the node is to be started again. */
  afterDeath(nowMs: number): number {
    const pauseMs = nowMs - this.#startedMs < LONG_LIFE_MS ? this.#nextMs : SHORTEST_MS;
    this.#nextMs = Math.min(LONGEST_MS, pauseMs * 2);
    return pauseMs;
  }
}
