import type { Configuration } from './configuration.ts';
import type { NodeId } from './ids.ts';
import type { Random } from './options.ts';
import { quorumVote, type VoteResult } from './quorum.ts';

/** Bounds of the fast timeout. It applies after the leader's link has closed. */
const FAST_MIN_MS = 10;
export const FAST_MAX_MS = 80;
/** Number of fast attempts: the first one, and three more in case the votes split. */
const FAST_ATTEMPTS = 4;

/**
 * Decides when this node stops waiting, either for a leader or for the votes of its own campaign. The timeout is drawn
 * from [T, 2T) (§5.2). While a closed link suggests that the leader is gone, it is 80 ms at most.
 */
export class ElectionTimer {
  readonly #electionTimeoutMs: number;
  readonly #random: Random;
  #startedMs: number;
  #timeoutMs = 0;
  #isFast = false;
  /** Fast attempts that are left. After the last one, timeouts are normal again. */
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
   * Restarts the timeout after a message from the leader. Keeps its length, unless it was a fast one: drawing a new
   * one at each heartbeat would only cost time.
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
   * Starts a fast timeout after the leader's link has closed. Two nodes that campaign at the same time split the votes.
   * So the first of the `survivors` campaigns at once, and each other one draws from the first half of its own slot in
   * the range, chosen by its `rank` (from 0). `backlogMs` is added to the wait.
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
   * Draws the timeout of a pre-vote that begins now. If the others did not answer the last one in time, their answers
   * still count.
   */
  startAttempt(nowMs: number): void {
    const askedMs = this.#askedMs ?? nowMs;
    if (this.#fastAttempts > 0) this.#fastAttempts -= 1;
    this.redraw(nowMs);
    this.#askedMs = askedMs;
  }

  /**
   * Draws the timeout of a vote that begins now. If the voters are far away, a fast timeout would be over before they
   * can answer. So it is longer by twice the time that the pre-vote took.
   */
  startVote(nowMs: number): void {
    if (this.#askedMs !== undefined) this.#preVoteMs = nowMs - this.#askedMs;
    this.redraw(nowMs);
    if (this.#isFast) this.#timeoutMs += Math.min(2 * this.#preVoteMs, this.#electionTimeoutMs);
  }

  /** Draws a new timeout that starts now. Uses up no fast attempt. */
  redraw(nowMs: number): void {
    this.#startedMs = nowMs;
    this.#askedMs = undefined;
    this.#isFast = this.#fastAttempts > 0;
    this.#timeoutMs = this.#isFast
      ? FAST_MIN_MS + this.#random(FAST_MAX_MS - FAST_MIN_MS + 1)
      : this.#electionTimeoutMs + this.#random(this.#electionTimeoutMs);
  }

  /** For tests: sets the timeout until the next draw. */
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
