import { withoutSecrets } from '@lockd/client/protocol';
import type { Clock } from '../../support/clock.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import type { Access } from './access.ts';
import { askNode } from './node-client.ts';

const ANSWER_TIMEOUT_MS = 1200;

/**
 * Returns access that is limited to the one cluster of the endpoints. Rejects with a {@link CommandFailure} if they
 * belong to two. The request would otherwise go to the cluster whose node answers first.
 */
export async function toOneCluster(endpoints: readonly string[], access: Access, clock: Clock): Promise<Access> {
  if (access.clusterId !== undefined || endpoints.length < 2) return access;
  const clusters = new Map<string, string[]>();
  await Promise.all(
    endpoints.map(async (endpoint) => {
      const answer = await askNode(endpoint, access, ANSWER_TIMEOUT_MS, clock);
      const clusterId = answer.isReachable ? answer.status.clusterId : null;
      if (clusterId !== null) clusters.set(clusterId, [...(clusters.get(clusterId) ?? []), endpoint]);
    }),
  );
  if (clusters.size > 1) throw new CommandFailure(describeClusters(clusters), EXIT.unavailable);
  const [clusterId] = clusters.keys();
  return { ...access, clusterId };
}

/** Describes clusters in an error message. `clusters` has the addresses of each cluster. */
export function describeClusters(clusters: ReadonlyMap<string, readonly string[]>): string {
  const found = [...clusters]
    .map(([clusterId, addresses]) => `${addresses.map(withoutSecrets).join(', ')} to ${clusterId}`)
    .join('; ');
  return `the endpoints belong to ${clusters.size} clusters: ${found}. Correct --endpoints, or say which cluster is meant with --cluster-id`;
}
