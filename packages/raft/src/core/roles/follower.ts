import type { NodeId } from '../ids.ts';
import { assertNever } from '../invariant.ts';
import { votersOf } from '../membership.ts';
import type { Message } from '../message.ts';
import type { NodeState } from '../node-state.ts';
import { receiveAppend, receiveHeartbeat, receiveSnapshot } from '../replica.ts';
import type { RoleBehaviour, Transitions } from './role.ts';

/** A rough upper bound on the entries that a node applies per millisecond. */
const APPLIED_PER_MS = 1000;

/**
 * Replicates a leader's log, and campaigns after an election timeout without one (§5.2). Learners are followers that
 * may not campaign.
 */
export class Follower implements RoleBehaviour {
  readonly #state: NodeState;
  readonly #transitions: Transitions;
  /**
   * If a `timeout-now` arrived while committed entries were unapplied: the time until which this node may still act on
   * it.
   */
  #transferUntilMs = Number.NEGATIVE_INFINITY;

  constructor(state: NodeState, transitions: Transitions) {
    this.#state = state;
    this.#transitions = transitions;
  }

  receive(message: Message): void {
    switch (message.type) {
      case 'append-request':
        // A refused append also restarts the timeout, because catching up may take long (known bug 12).
        this.#heardFrom(message.from);
        receiveAppend(this.#state, message);
        return;
      case 'heartbeat':
        this.#heardFrom(message.from);
        receiveHeartbeat(this.#state, message);
        return;
      case 'snapshot-request':
        this.#heardFrom(message.from);
        receiveSnapshot(this.#state, message);
        return;
      case 'timeout-now':
        this.#onTimeoutNow();
        return;
      case 'vote-request':
      case 'vote-response':
      case 'append-response':
      case 'heartbeat-response':
        return;
      default:
        assertNever(message);
    }
  }

  tick(): void {
    const { timer, nowMs, canCampaign } = this.#state;
    if (this.#isTransferDue) {
      this.#transitions.becomeCandidate({ isTransfer: true });
      return;
    }
    if (nowMs < timer.deadlineMs) return;
    if (canCampaign) {
      this.#transitions.preCampaign();
      return;
    }
    this.#state.leader = undefined;
    timer.startAttempt(nowMs);
  }

  deadlineMs(): number {
    return this.#isTransferDue ? this.#state.nowMs : this.#state.timer.deadlineMs;
  }

  written(): void {
    // Nothing to do: `RaftNode` itself sends the responses that were waiting for the write.
  }

  /**
   * If the connection to the leader has closed, forgets the leader and shortens the election timeout. A closed
   * connection is stronger evidence of a dead leader than missing heartbeats.
   */
  linkClosed(peer: NodeId): void {
    const { id, leader, configuration, timer, nowMs, commitIndex, appliedIndex } = this.#state;
    if (peer !== leader) return;
    this.#state.leader = undefined;
    const survivors = votersOf(configuration).filter((voter) => voter !== peer);
    // A node that is still applying its log could not serve as leader yet. So it waits longer, and lets other nodes
    // campaign first.
    const backlogMs = Math.floor((commitIndex - appliedIndex) / APPLIED_PER_MS);
    timer.hurry(nowMs, Math.max(0, survivors.indexOf(id)), Math.max(1, survivors.length), backlogMs);
  }

  /**
   * Campaigns at once for a leadership transfer, or as soon as the committed entries are applied. A demoted leader
   * sends `timeout-now` right after it commits the new configuration, which this node must apply first.
   */
  #onTimeoutNow(): void {
    const { canCampaign, appliedIndex, commitIndex, nowMs, options } = this.#state;
    if (canCampaign) this.#transitions.becomeCandidate({ isTransfer: true });
    else if (appliedIndex < commitIndex) this.#transferUntilMs = nowMs + options.electionTimeoutMs;
  }

  get #isTransferDue(): boolean {
    return this.#state.nowMs < this.#transferUntilMs && this.#state.canCampaign;
  }

  #heardFrom(leader: NodeId): void {
    const state = this.#state;
    state.leader = leader;
    state.isMissed = false;
    state.leaderHeardMs = state.nowMs;
    state.timer.heardFromLeader(state.nowMs);
  }
}
