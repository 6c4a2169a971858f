import type { AdminAnswer } from '@lockd/client/protocol';
import { membersOf } from '@lockd/raft';
import { type Cluster, isReachable, isStalled, replicationOf, roleOf } from './operation.ts';

/** Lists all members, as the leader sees them. */
export function listMembers(cluster: Cluster): AdminAnswer {
  const status = cluster.driver.status();
  const members = membersOf(status.configuration).map((name) => ({
    name,
    role: roleOf(status, name),
    isLeader: name === cluster.self,
    reachable: isReachable(cluster, name),
    peer: cluster.addresses.peerAddressOf(name) ?? null,
    client: cluster.addresses.clientAddressOf(name) ?? null,
    instance: cluster.driver.instanceOf(name) ?? null,
    ...replicationOf(cluster, name),
    /** Last entry that the leader knows to be on the member's disk. */
    matchIndex: name === cluster.self ? status.stableIndex : (cluster.driver.progressOf(name)?.matchIndex ?? 0),
    isStalled: isStalled(cluster, name),
  }));
  const isChanging = status.configuration.outgoing.length > 0 || !cluster.driver.isConfigurationConfirmed();
  return { ok: true, leader: cluster.self, term: status.term, lastIndex: status.lastIndex, isChanging, members };
}
