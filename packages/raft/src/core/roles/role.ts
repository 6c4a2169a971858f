import type { NodeId, Term } from '../ids.ts';
import type { Message } from '../message.ts';

/**
 * How a role handles each event. Every message that arrives here has this node's term, except a granted pre-vote.
 *
 * `Leader`, `Follower`, `PreCandidate` and `Candidate` implement it.
 */
export interface RoleBehaviour {
  receive(message: Message): void;
  tick(): void;
  /** Time at which the next `tick` is due. */
  deadlineMs(): number;
  /** A write has become durable. */
  written(): void;
  linkClosed(peer: NodeId): void;
}

/** The calls with which a role switches the node to another role. The old role must return right after the call. */
export interface Transitions {
  /** Switches to the follower role. If the term stays the same, the node keeps its vote (known bug 3). */
  becomeFollower(term: Term, leader: NodeId | undefined): void;
  /** Starts a pre-vote. A node that may not campaign becomes a follower instead. */
  preCampaign(): void;
  becomeCandidate(options: { readonly isTransfer: boolean }): void;
  becomeLeader(): void;
  /** Follows the sender in the current term, and then handles the message as a follower. */
  followAndReceive(message: Message): void;
}
