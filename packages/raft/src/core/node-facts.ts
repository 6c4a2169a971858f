import type { Configuration } from './configuration.ts';
import type { LogIndex, NodeId, Term } from './ids.ts';

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';

/** State of a node at one moment, for statuses and traces. */
export interface NodeFacts {
  readonly role: Role;
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
  readonly leader: NodeId | undefined;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Everything up to this index is durable on this node. */
  readonly stableIndex: LogIndex;
  /** The active configuration: the last one that this node has applied. */
  readonly configuration: Configuration;
}
