import type { JoinStatus } from '../../../cluster/autopilot-policy.ts';
import { NO_QUORUM_AFTER_MS, UNINITIALIZED_AFTER_MS } from '../../../cluster/timing.ts';
import { PARTITION_CHECK } from '../../../node/remedies.ts';
import { HOW_TO_RENAME } from '../../../storage/places.ts';
import type { Unreachable } from '../../discovery/control-connection.ts';
import {
  CHOICE_GUIDE,
  type ClusterChoice,
  type DiscoveryResult,
  describeCaller,
  describeSharedAddress,
  describeSplit,
  describeUnreachable,
  HOW_TO_CHOOSE,
} from '../../discovery/discovery-result.ts';
import { type ClusterRecord, type Report, SHUTTING_DOWN } from '../../discovery/protocol.ts';
import type { InstanceState } from './controller-policy.ts';
import type { Outage } from './member.ts';

/**
 * If discovery does not list the instance itself, the instance waits this long before it reports `uninitialized`. Such
 * a list may come from a stale cache, and may omit a running cluster too.
 */
const UNLISTED_AFTER_MS = 60_000;

export const HAS_LEFT = 'this instance has left the cluster: it gets locks as a client, and cannot become a voter';

export interface Situation {
  readonly phase: InstanceState['phase'];
  /** The leader's answer to the last request. Undefined if the instance is not in contact with a leader. */
  readonly joinStatus: JoinStatus | undefined;
  /** Whether an instance that is not needed as a member waits for the newest instances to catch up. */
  readonly awaitsCopies?: boolean | undefined;
  readonly isCopying?: boolean | undefined;
  /** Whether the leader has reached the instance, but not added it yet. */
  readonly isQueued?: boolean | undefined;
  readonly result: DiscoveryResult;
  /** The last cluster that this instance, or else one of the others, has found. */
  readonly lastFound?: ClusterRecord | undefined;
  /**
   * For how long queries to the other instances have found no cluster, excluding the time in which discovery failed.
   */
  readonly noClusterMs: number;
  /** The part of `noClusterMs` in which the list from discovery was known to be current. */
  readonly listedMs: number;
  /** Time since this instance last had a leader. Infinite if it has joined no cluster. */
  readonly leaderlessMs: number;
  readonly unreachable: readonly Unreachable[];
  readonly calledBy?: string | undefined;
  /** Why the last request to the leader failed. */
  readonly askFailure: string | undefined;
  /** Why the last change of the data directory failed. */
  readonly storeFailure: string | undefined;
  /** An error message if the disk has too little free space to run a node. */
  readonly diskShortage: string | undefined;
  /** Why the leader could not connect to this instance's peer port. */
  readonly portProblem: string | undefined;
  readonly peerAddress: string;
  readonly outage: Outage | undefined;
  /** What the running node reports as its problem. */
  readonly nodeProblem: string | undefined;
  readonly isDiskStalled?: boolean | undefined;
  /** Undefined if the instance has no data directory. */
  readonly dataDir: string | undefined;
  /** `lockd init` with the flags that select these instances. */
  readonly initCommand: string;
}

/** `advisesInit` is set if the reason recommends `lockd init` because no instance has a cluster. */
type Diagnosis = Pick<Report, 'state' | 'reason'> & { readonly advisesInit?: true };

/** Returns the state of an instance, and unless it is ready, the cause and the remedy. */
export function diagnose(situation: Situation): Diagnosis {
  const { phase, joinStatus, result, storeFailure, diskShortage, portProblem, nodeProblem, askFailure } = situation;
  const pending = (reason: string): Diagnosis => ({ state: 'pending', reason });
  if (phase === 'leaving' || phase === 'stopped') return pending(SHUTTING_DOWN);
  if (joinStatus !== undefined && phase === 'left') return { state: 'ready', reason: null };
  if (joinStatus !== undefined && diskShortage !== undefined)
    return pending(
      `the disk is too full for a node: ${diskShortage}. Free some space, or put \`dataDir\` on a larger volume`,
    );
  if (joinStatus === 'full' && situation.awaitsCopies === true)
    return pending('the three newest instances have not copied the log yet. If this lasts, check their status');
  if (joinStatus === 'caught-up' || joinStatus === 'full') return { state: 'ready', reason: null };
  if (joinStatus !== undefined && portProblem !== undefined)
    return pending(
      `this instance is joining the cluster, but the leader cannot reach its peer port at ${situation.peerAddress} (${portProblem}). Open that port between all instances`,
    );
  if (joinStatus === 'unsupported-level')
    return pending('the cluster is at a level that this version of lockd does not support. Deploy a later version');
  if (joinStatus !== undefined && storeFailure !== undefined)
    return pending(`the data directory cannot be used: ${storeFailure}`);
  if (joinStatus !== undefined) {
    // The leader gives the same answer to an unhealthy member as to a new one.
    if (situation.isDiskStalled === true && nodeProblem !== undefined) return pending(nodeProblem);
    if (situation.isCopying === true)
      return pending('this instance is joining the cluster, and is still copying the log');
    if (situation.isQueued === true)
      return pending(
        'this instance is joining the cluster, after others that are copying the log or leaving. If this lasts, check the members with lockd status',
      );
    const detail = nodeProblem === undefined ? '' : ` (${nodeProblem})`;
    return pending(
      `this instance is joining the cluster${detail}. If this lasts, check that its peer port is reachable`,
    );
  }
  switch (result.type) {
    case 'unknown':
      return pending(result.reason);
    case 'no-cluster':
      return situation.calledBy === undefined
        ? diagnoseNoCluster(situation)
        : pending(describeCaller(situation.calledBy));
    case 'leader':
      return pending(`the leader of cluster ${result.cluster.id} does not respond${askFailure ?? ' yet'}`);
    case 'leaderless': {
      const isLost = Math.min(result.forMs, situation.leaderlessMs) >= NO_QUORUM_AFTER_MS;
      return { state: isLost ? 'no-quorum' : 'pending', reason: describeLeaderless(result, situation, isLost) };
    }
  }
}

function diagnoseNoCluster({ noClusterMs, listedMs, lastFound, initCommand }: Situation): Diagnosis {
  const reason =
    lastFound === undefined
      ? `no cluster exists yet. When all instances are running, create it once with: ${initCommand}`
      : `cluster ${lastFound.id} was found earlier, but no instance that responds has its data. Start its instances with their data directories. ${PARTITION_CHECK}. Only if that cluster is lost for good, restore a backup with --from, or for an empty cluster run: ${initCommand} --replaces ${lastFound.id}`;
  if (listedMs >= UNINITIALIZED_AFTER_MS || noClusterMs >= UNLISTED_AFTER_MS)
    return { state: 'uninitialized', reason, advisesInit: true };
  if (listedMs > 0 || noClusterMs === 0) return { state: 'pending', reason, advisesInit: true };
  return {
    state: 'pending',
    reason: `no cluster was found, but discovery does not list this instance, so its answer may be out of date. After ${UNLISTED_AFTER_MS / 1000} s, this instance reports that no cluster exists. Check that \`peers\` includes instances that are not ready`,
  };
}

/**
 * An instance cannot distinguish a lost quorum from a partition that cuts it off from a working majority. So a remedy
 * that deletes data or creates a cluster follows a check from elsewhere, and is not offered during a mere restart.
 */
function describeLeaderless(
  { cluster, rivals, choices = [] }: Extract<DiscoveryResult, { readonly type: 'leaderless' }>,
  { unreachable, outage, dataDir, initCommand }: Situation,
  isLasting: boolean,
): string {
  const noLeader = `this instance reaches no leader of cluster ${cluster.id}`;
  if (rivals.length > 0) {
    const remedy =
      dataDir === undefined
        ? 'restart this instance'
        : `stop this instance, and rename ${dataDir} ${HOW_TO_RENAME}. ${HOW_TO_CHOOSE}`;
    return `${noLeader}, to which it belongs. If that cluster runs nowhere else, join cluster ${rivals.join(' or ')} instead: ${remedy}`;
  }
  if (outage?.cause === 'STORAGE_FORMAT_NEWER')
    return `${noLeader}, and cannot run its own node: ${outage.reason}. The data is intact. Deploy the later version again`;
  if (outage?.cause === 'restored')
    return `${noLeader}, whose only voter does not start: ${outage.reason}. If this is a copy, stop it and start the original. Otherwise recover from the newer log: add that member to --peers if it is missing, and run: ${initCommand} --replaces ${cluster.id}`;
  if (outage?.cause === 'outdated' && choices.length === 0) {
    const known = `${noLeader}, which would issue lower fencing tokens, and must not resume: ${outage.reason}. Start the instances with the data directories of that cluster`;
    const keep = `To keep the records of the present directories instead, run: ${initCommand} --replaces ${cluster.id}`;
    if (unreachable.length === 0) return `${known}. ${keep}`;
    // The later cluster may still run there.
    return `${known}; ${describeUnreachable(unreachable)}. ${PARTITION_CHECK}${isLasting ? `. ${keep}` : ''}`;
  }
  const places = choices.map(({ id, addresses }) => `${id} at ${addresses.join(' and ')}`);
  const mixed = `the data directories have different clusters: ${places.join(', and the earlier ')}`;
  // Every instance responds, and only one has the latest cluster, so this is neither a partition nor a restart.
  if (unreachable.length === 0 && choices[0]?.addresses.length === 1)
    return `${noLeader}; ${mixed}. ${describeChoices(choices, initCommand)}`;
  const causes = [
    noLeader,
    ...(choices.length === 0 ? [] : [mixed]),
    ...(unreachable.length === 0 ? [] : [describeUnreachable(unreachable)]),
    ...(outage === undefined ? [] : [`this instance's node is ${outage.role}: ${outage.reason}`]),
  ];
  const known = `${causes.join('; ')}. It resumes when it reaches a quorum of the voters. ${PARTITION_CHECK}`;
  if (!isLasting) return known;
  const remedy =
    choices.length === 0
      ? `run: ${initCommand} --replaces ${cluster.id}`
      : `choose one. ${describeChoices(choices, initCommand)}`;
  return `${known}. Replacing a cluster that still runs grants locks twice. Only if a quorum of the voters is lost for good, ${remedy}`;
}

/** One stale directory of a later cluster looks like two that return from an earlier one, so only a person can choose. */
function describeChoices(choices: readonly ClusterChoice[], initCommand: string): string {
  const steps = choices.map(({ id }, at) => {
    const later = choices.slice(0, at).flatMap(({ addresses }) => addresses);
    const first =
      at === 0
        ? ''
        : `stop the application at ${later.join(' and ')}, rename its data directory ${HOW_TO_RENAME}, start it again, and `;
    return `To keep those of ${id}, ${first}run: ${initCommand} --replaces ${id}`;
  });
  return [`Only one cluster's records can be kept (see ${CHOICE_GUIDE})`, ...steps].join('. ');
}

/** Returns a split-brain warning if both the instance's cluster and another cluster have a leader. */
export function splitWarnings(result: DiscoveryResult): string[] {
  const isSplit = result.type === 'leader' && result.rivals.length > 0;
  return isSplit ? [describeSplit([result.cluster.id, ...result.rivals])] : [];
}

/** Returns a warning if another instance advertises the address of `own`. */
export function addressWarnings(own: Report, reports: readonly Report[]): string[] {
  return reports.some(({ client }) => client === own.client) ? [describeSharedAddress(own.client)] : [];
}
