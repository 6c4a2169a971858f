import type { Configuration } from './configuration.ts';
import type { NodeId } from './ids.ts';
import type { Random } from './options.ts';
import { quorumVote, type VoteResult } from './quorum.ts';

/** Bounds of the fast election timeout, which applies after the connection to the leader has closed. */
const FAST_MIN_MS = 10;
export const FAST_MAX_MS = 80;
/** Number of campaigns that use the fast election timeout: the first, and three more in case of split votes. */
const FAST_ATTEMPTS = 4;

/**
 * The election timer. The timeout is drawn from [T, 2T) (§5.2). After the connection to the leader has closed, a fast
 * timeout of at most 80 ms applies instead.
 */
export class ElectionTimer {
  readonly #electionTimeoutMs: number;
  readonly #random: Random;
  #startedMs: number;
  #timeoutMs = 0;
  #isFast = false;
  /** Remaining campaigns that use the fast election timeout. After them, the normal timeout applies again. */
  #fastAttempts = 0;
  /** When the pending pre-vote requests were first sent. Undefined if there are none. */
  #askedMs: number | undefined;
  /** Duration of the last successful pre-vote. */
  #preVoteMs = 0;

  constructor(electionTimeoutMs: number, random: Random, nowMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs;
    this.#random = random;
    this.#startedMs = nowMs;
    this.redraw(nowMs);
  }

  get deadlineMs(): number {
    return this.#startedMs + this.#timeoutMs;
  }

  /**
   * Restarts the election timeout after a message from the leader. Reuses its length, unless it was a fast timeout,
   * because drawing a random number at each heartbeat would only cost time.
   */
  heardFromLeader(nowMs: number): void {
    this.#fastAttempts = 0;
    if (this.#isFast) this.redraw(nowMs);
    else this.#startedMs = nowMs;
  }

  /** Draws a new timeout because another candidate got this node's vote. That candidate needs time to win. */
  granted(nowMs: number): void {
    this.#fastAttempts = 0;
    this.redraw(nowMs);
  }

  /**
   * Starts a short election timeout after the connection to the leader has closed. To avoid split votes, the timeout
   * range is divided into one slot for each of the `survivors` (remaining voters). The voter with `rank` 0 campaigns at
   * once, and each other voter at a random time in the first half of its slot. `backlogMs` is added to the wait.
   */
  hurry(nowMs: number, rank: number, survivors: number, backlogMs: number): void {
    this.#fastAttempts = FAST_ATTEMPTS;
    this.#startedMs = nowMs;
    this.#isFast = true;
    const part = Math.floor((FAST_MAX_MS - FAST_MIN_MS) / survivors);
    const turnMs = rank === 0 ? 0 : FAST_MIN_MS + part * rank + this.#random(Math.floor(part / 2) + 1);
    this.#timeoutMs = turnMs + Math.min(backlogMs, this.#electionTimeoutMs);
  }

  /**
   * Draws the timeout of a pre-vote that begins now. On a retry, the pre-vote's duration is still measured from the
   * first attempt, because the answers that complete it may be late answers to that attempt.
   */
  startAttempt(nowMs: number): void {
    const askedMs = this.#askedMs ?? nowMs;
    if (this.#fastAttempts > 0) this.#fastAttempts -= 1;
    this.redraw(nowMs);
    this.#askedMs = askedMs;
  }

  /**
   * Draws the timeout of an election that begins now. A fast timeout is extended by twice the duration of the pre-vote,
   * because it would otherwise expire before distant voters can answer.
   */
  startVote(nowMs: number): void {
    if (this.#askedMs !== undefined) this.#preVoteMs = nowMs - this.#askedMs;
    this.redraw(nowMs);
    if (this.#isFast) this.#timeoutMs += Math.min(2 * this.#preVoteMs, this.#electionTimeoutMs);
  }

  /** Draws a new election timeout that starts now, without counting as one of the `FAST_ATTEMPTS`. */
  redraw(nowMs: number): void {
    this.#startedMs = nowMs;
    this.#askedMs = undefined;
    this.#isFast = this.#fastAttempts > 0;
    this.#timeoutMs = this.#isFast
      ? FAST_MIN_MS + this.#random(FAST_MAX_MS - FAST_MIN_MS + 1)
      : this.#electionTimeoutMs + this.#random(this.#electionTimeoutMs);
  }

  /** For tests: overrides the election timeout until the next random one is drawn. */
  set(timeoutMs: number): void {
    this.#timeoutMs = timeoutMs;
    this.#isFast = false;
  }
}

/** Counts the votes of one campaign. Each voter counts once, even if its answer arrives twice (known bug 4). */
export class Tally {
  readonly #votes = new Map<NodeId, boolean>();

  record(voter: NodeId, granted: boolean): void {
    if (!this.#votes.has(voter)) this.#votes.set(voter, granted);
  }

  result(configuration: Configuration): VoteResult {
    return quorumVote(configuration, (node) => this.#votes.get(node));
  }
}
