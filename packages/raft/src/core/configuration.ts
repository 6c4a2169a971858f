import type { NodeId } from './ids.ts';

/**
 * The members of a cluster (§6; joint consensus works as in etcd-io/raft). `outgoing` is empty unless the configuration
 * is joint. `learnersNext` are voters of `outgoing` that become learners when the cluster leaves the joint
 * configuration. The lists are sorted and without duplicates. A node is a voter or a learner, never both.
 */
export interface Configuration {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly learnersNext: readonly NodeId[];
  /** Whether the leader automatically proposes to leave the joint configuration once it is applied. */
  readonly autoLeave: boolean;
}

/** One step of a membership change. A change of more than one voter goes through a joint configuration. */
export type ConfigurationChange =
  | { readonly type: 'add-voter'; readonly node: NodeId }
  | { readonly type: 'add-learner'; readonly node: NodeId }
  | { readonly type: 'remove'; readonly node: NodeId };
