import type { AdminAnswer } from '@lockd/client/protocol';
import { membersOf } from '@lockd/raft';
import {
  ASK_LEADER,
  type Cluster,
  isReachable,
  isStalled,
  type Operation,
  refused,
  replicationOf,
  roleOf,
  type Step,
} from './admin-operation.ts';

/** Answers after a linearizable read, because a backup takes `lastIndex` for the end of all acknowledged entries. */
export class ListMembers implements Operation {
  readonly #cluster: Cluster;
  #read: 'pending' | 'confirmed' | 'failed' = 'pending';

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.read({ answer: () => (this.#read = 'confirmed'), fail: () => (this.#read = 'failed') });
  }

  step(): Step {
    if (this.#cluster.driver.status().role !== 'leader' || this.#read === 'failed') return ASK_LEADER;
    return this.#read === 'confirmed' ? listMembers(this.#cluster) : undefined;
  }

  timeoutAnswer(): AdminAnswer {
    return refused('no-leader', `${this.#cluster.self} reaches no quorum: see lockd status`);
  }
}

/** Lists all members, as the leader sees them. */
function listMembers(cluster: Cluster): AdminAnswer {
  const status = cluster.driver.status();
  const members = membersOf(status.configuration).map((name) => ({
    name,
    role: roleOf(status, name),
    isLeader: name === cluster.self,
    reachable: isReachable(cluster, name),
    peer: cluster.addresses.peerAddressOf(name) ?? null,
    advertisedPeer: cluster.addresses.advertisedBy(name) ?? null,
    client: cluster.addresses.clientAddressOf(name) ?? null,
    instance: cluster.driver.instanceOf(name) ?? null,
    isReadmitted: cluster.driver.isReadmitted(name),
    ...replicationOf(cluster, name),
    /** Last entry that the leader knows to be on the member's disk. */
    matchIndex: name === cluster.self ? status.stableIndex : (cluster.driver.progressOf(name)?.matchIndex ?? 0),
    isStalled: isStalled(cluster, name),
  }));
  const isChanging = status.configuration.outgoing.length > 0 || !cluster.driver.isConfigurationConfirmed();
  return { ok: true, leader: cluster.self, term: status.term, lastIndex: status.lastIndex, isChanging, members };
}
