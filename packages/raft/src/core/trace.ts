import type { EntryRun } from './entry-run.ts';
import type { LogIndex, NodeId, Term } from './ids.ts';
import type { Message } from './message.ts';
import type { NodeFacts } from './node-facts.ts';
import type { HardState } from './ready.ts';

/** State of the node right after a transition. */
export interface TraceState extends NodeFacts {
  readonly node: NodeId;
}

/**
 * One transition. The events of a node come in the order in which they happened. If all nodes of a cluster share one
 * `trace`, it sees the order of the whole cluster.
 */
export type Transition =
  /** The node was constructed: at its first start, or at a restart with its durable state. */
  | { readonly type: 'start' }
  /** The node became follower, pre-candidate, candidate or leader, or entered another term in the same role. */
  | { readonly type: 'role' }
  | { readonly type: 'receive'; readonly message: Message }
  /** A message was handed to the driver for sending. For a message that depends on a write, this follows the write. */
  | { readonly type: 'send'; readonly message: Message }
  /** The entries of `run`, `from` to `state.lastIndex`, were added. They replace everything from `from` on. */
  | { readonly type: 'append'; readonly from: LogIndex; readonly entryTerm: Term; readonly run: EntryRun }
  /**
   * The log write or snapshot installation with this number is durable. The disk has the log up to `state.stableIndex`,
   * and it has `hardState`, which may be older than the term and vote in `state`.
   */
  | { readonly type: 'durable'; readonly write: number; readonly hardState: HardState }
  | { readonly type: 'commit' }
  /** `state.configuration` took effect. */
  | { readonly type: 'configuration' }
  /**
   * A snapshot replaced the log, up to `state.lastIndex`. `durable` and `configuration` follow when it is installed.
   */
  | { readonly type: 'snapshot' };

export type TraceEvent = Transition & { readonly state: TraceState };
