import type { Condition, NodeStatus } from '@lockd/client/protocol';
import type { Credential } from './credential.ts';

/**
 * Whether a caller may learn of a credential's existence and usage. `viewer` is undefined for a caller with all rights.
 */
export function mayKnow(viewer: Credential | undefined, credential: string | null): boolean {
  return viewer === undefined || viewer.isAdmin || viewer.seesAll || viewer.name === credential;
}

/**
 * Returns the node's status as `viewer` may see it: with the viewer's own credential, and without data on credentials
 * that are hidden from the viewer.
 */
export function statusFor(viewer: Credential | undefined, status: NodeStatus): NodeStatus {
  if (viewer === undefined) return status;
  const visible = (conditions: readonly Condition[] | undefined): Condition[] | undefined =>
    conditions?.filter(({ credential }) => credential === undefined || mayKnow(viewer, credential));
  return {
    ...status,
    credential: viewer.info,
    conditions: visible(status.conditions),
    usage: status.usage?.filter(({ credential }) => mayKnow(viewer, credential)),
    memberViews: status.memberViews?.map((view) => ({ ...view, conditions: visible(view.conditions) })),
  };
}
