import type { NodeStatus } from '@lockd/client/protocol';

/** What a node or an embedded instance reports about itself. */
export type NodeSummary = Pick<
  NodeStatus,
  'name' | 'role' | 'reason' | 'version' | 'warnings' | 'conditions' | 'syncMs' | 'eventLoopDelayMs'
>;

/** The result of the page's `status` request. */
export interface DashboardStatus extends NodeStatus {
  /** The other nodes and instances that respond. Only `lockd dashboard` sets this. */
  readonly others?: readonly NodeSummary[];
}

/** Whether the node takes part in its cluster. */
export function isServing({ role }: NodeSummary): boolean {
  return role === 'leader' || role === 'follower' || role === 'candidate' || role === 'learner';
}
