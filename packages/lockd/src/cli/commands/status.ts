import { lockdCommand, printable, withoutSecrets } from '@lockd/client/portable';
import { conditionText, sharedConditions } from '../../explain/conditions.ts';
import { describeSlowness } from '../../explain/slowness.ts';
import { FIRST_LEVEL, LAST_RELEASE_LEVEL, LATEST_LEVEL } from '../../lock-table/commands/levels.ts';
import { QUORUM_LOSS_REMEDY } from '../../node/remedies.ts';
import { realClock } from '../../support/clock.ts';
import { latencyText } from '../../support/duration-text.ts';
import { VERSION } from '../../support/version.ts';
import { accessOf } from '../client/access.ts';
import { describeClusters } from '../client/admin-client.ts';
import {
  type ClusterStatus,
  clusterStatus,
  clustersIn,
  isNotServing,
  type StatusRow,
  statusExitCode,
} from '../client/cluster-status.ts';
import { endpointsOf, peersOf, usesDefaultEndpoints } from '../client/target.ts';
import { print, printJson, table } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { accessWarnings, describeUsage } from './status-access.ts';

const HEADER = 'NODE ROLE TERM COMMITTED APPLIED HELD WAITING SESSIONS CLIENTS VERSION LAG DISK RTT NOTE'.split(' ');

/** `lockd status [--check]` */
export async function showStatus(settings: Settings): Promise<number> {
  const areDefaults = usesDefaultEndpoints(settings);
  const endpoints = await endpointsOf(settings);
  const access = accessOf(settings);
  const status = await clusterStatus(endpoints, access, realClock, areDefaults);
  // Import on demand, because only --check needs the SDK, which is slow to load.
  const { check, exitCode } = settings.flag('check')
    ? await (await import('./status-check.ts')).statusCheck(status, settings)
    : { check: undefined, exitCode: statusExitCode(status) };
  const nodes = status.nodes.map((row) => ({ ...row, errorCode: undefined }));
  const warnings = [status.splitBrain ?? [], warningsOf(status)].flat();
  if (settings.isJson) printJson({ ...status, nodes, warnings, check });
  else {
    process.stdout.write(describeStatus(status, peersOf(settings) !== undefined));
    if (check !== undefined) print(check.message);
  }
  return exitCode;
}

/** `usesPeers` means that the command was given --peers instead of --endpoints. */
export function describeStatus(status: ClusterStatus, usesPeers = false): string {
  const lines = status.nodes.map((node) => [
    printable(node.name, 'name'),
    node.reachable ? (node.role ?? '?') : 'unreachable',
    ...[node.term, node.commitIndex, node.appliedIndex, node.held, node.waiting, node.sessions].map((value) =>
      value === null ? '-' : String(value),
    ),
    node.client === null ? '-' : printable(withoutSecrets(node.client), 'name'),
    printable(node.version ?? '-', 'name'),
    node.lag ?? '-',
    latencyText(node.syncMs),
    latencyText(node.roundTripMs),
    node.reason ?? '',
  ]);
  const clusters = clustersIn(status);
  const reachable = status.nodes.filter((node) => node.reachable).length;
  const settingsToCheck = usesPeers
    ? '--peers and --port'
    : '--endpoints or LOCKD_ENDPOINTS, and LOCKD_SECRET or the auth token in LOCKD_CREDENTIALS';
  const advice = status.nodes.some(({ errorCode }) => errorCode === 'LOCKD_UNAUTHORIZED')
    ? 'Authentication has failed'
    : `Check ${settingsToCheck}`;
  const error = clusters.size > 1 ? describeClusters(clusters) : status.splitBrain;
  const verdict =
    error !== undefined
      ? `Error: ${error}.`
      : status.leader !== null
        ? `${status.leader} is the leader in term ${status.term}.`
        : reachable === 0
          ? `No node returned its status; see the NOTE column. ${advice}.`
          : !mayHideQuorum(status)
            ? 'No leader: locks cannot be granted or renewed.'
            : 'The reachable nodes know of no leader. The unreachable nodes may have one.';
  const sentences = [
    verdict,
    describeStalledQuorum(status),
    ...describeSlowness(status.nodes),
    // Embedded instances manage their members and report their own advice, so omit the advice for standalone nodes.
    ...(status.nodes.some(({ instance }) => instance)
      ? [describeInstanceUpgrade(status.nodes)]
      : [describeQuorumLoss(status), describeLearners(status.nodes), describeUpgrade(status.nodes, status.leader)]),
    ...warningsOf(status).map((warning) => `Warning: ${warning}.`),
  ].filter((sentence) => sentence !== undefined);
  return `${[...table([HEADER, ...lines]), '', ...sentences.map((sentence) => printable(sentence)), ...describeUsage(status)].join('\n')}\n`;
}

/**
 * The role of an unreachable node is unknown. To avoid a false alarm, it counts as a voter that works, or as a learner if
 * the leader cannot reach it either.
 */
function describeStalledQuorum({ leader, nodes }: ClusterStatus): string | undefined {
  const peers = nodes.find(({ name }) => name === leader)?.peers;
  const voters = nodes.filter((node) => mayVote(node) && (node.reachable || peers?.includes(node.name) !== false));
  const stalled = voters.filter(({ conditions }) => conditions?.some(({ code }) => code === 'disk-stalled'));
  return leader !== null && stalled.length > 0 && stalled.length * 2 >= voters.length
    ? `Locks cannot be granted: a quorum needs a log write that is stalled on ${listOf(stalled)}.`
    : undefined;
}

function mayVote({ role }: StatusRow): boolean {
  return role !== 'learner' && role !== 'client' && role !== 'joining';
}

/** Whether the unreachable nodes could have a leader. Reachable nodes without a vote are no evidence against that. */
function mayHideQuorum({ nodes }: ClusterStatus): boolean {
  const missing = nodes.filter(({ reachable }) => !reachable).length;
  const voting = nodes.filter((node) => node.role !== null && mayVote(node)).length;
  return missing > 0 && missing >= voting;
}

/**
 * Returns the warnings and problems of all nodes without duplicates, except those that the NOTE column or the line
 * about the leader already shows.
 */
function warningsOf({ nodes, leader }: ClusterStatus): string[] {
  const warnings = nodes.flatMap((node) => node.warnings ?? []);
  // Compare the access files here, because that can show the files' hashes.
  const compared = accessWarnings(nodes);
  const reports = nodes.map(({ name, reason, conditions }) => ({
    name,
    conditions: conditions?.filter(({ code, message }) => {
      if (code === 'access-file-invalid' || (code === 'access-files-differ' && compared.length > 0)) return false;
      return !(code === 'no-leader' && leader === null) && !warnings.includes(message) && !reason?.includes(message);
    }),
  }));
  return [...new Set([...warnings, ...sharedConditions(reports).map(conditionText), ...compared])];
}

/**
 * Returns the remedy if at least half of the nodes are unreachable or have no usable data. Replacing a member needs a
 * leader.
 */
function describeQuorumLoss({ leader, clusterId, nodes }: ClusterStatus): string | undefined {
  const lost = nodes.filter((node) => !node.reachable || isNotServing(node));
  const wasBootstrapped = clusterId !== null || nodes.some(({ role }) => role === 'damaged');
  return leader === null && wasBootstrapped && lost.length * 2 >= nodes.length
    ? `Restart the missing nodes with their data; lockd member replace needs a leader. ${QUORUM_LOSS_REMEDY}`
    : undefined;
}

/**
 * Names the members without a vote. After `lockd recover` these are all but one. Returns undefined if there are none.
 */
export function describeLearners(nodes: readonly StatusRow[]): string | undefined {
  const learners = nodes.filter(({ role }) => role === 'learner').map(({ name }) => name);
  const [first] = learners;
  if (first === undefined) return undefined;
  const others = nodes.filter(({ name }) => !learners.includes(name));
  const dependence = others.length === 1 ? `, so the cluster is unavailable without ${others[0]?.name}` : '';
  return `${learners.join(', ')} ${learners.length === 1 ? 'has' : 'have'} no vote${dependence}. To promote a learner, run: ${lockdCommand('member promote', first, '--wait')}`;
}

/** Describes the progress of an upgrade and its next step. Returns undefined if none is in progress. */
export function describeUpgrade(nodes: readonly StatusRow[], leader: string | null = null): string | undefined {
  // Skip nodes that have not joined a cluster yet, because they have no cluster level.
  const reachable = nodes.filter((node) => node.reachable && node.clusterId !== null);
  const pinned = reachable.filter(isPinned);
  const latest = Math.max(
    pinned.length > 0 ? LATEST_LEVEL : FIRST_LEVEL,
    ...reachable.map((node) => node.latestLevel ?? FIRST_LEVEL),
  );
  const current = Math.max(FIRST_LEVEL, ...reachable.map((node) => node.level ?? FIRST_LEVEL));
  if (latest <= current) return undefined;
  const earlier = reachable.filter((node) => !pinned.includes(node) && (node.latestLevel ?? FIRST_LEVEL) < latest);
  if (earlier.length > 0)
    return `An upgrade is in progress: ${listOf(earlier)} ${earlier.length === 1 ? 'runs' : 'run'} an earlier version, or a setting pins the cluster level.`;
  if (pinned.length > 0)
    return `An upgrade is not finished, because --cluster-level pins ${listOf(pinned)} at level ${current}. When you no longer need to roll back, restart ${pinned.length === 1 ? 'it' : 'them'} without that flag, or without LOCKD_CLUSTER_LEVEL.`;
  const missing = nodes.filter((node) => !node.reachable);
  const running = missing.filter(({ name }) => name === leader || nodes.some(({ peers }) => peers?.includes(name)));
  if (running.length > 0)
    return `An upgrade is not finished. The version of ${listOf(running)} is not known: try again.`;
  if (missing.length > 0)
    return `An upgrade is not finished, because ${listOf(missing)} cannot be reached. Start it. If it is permanently lost, run: ${missing.map(({ name }) => lockdCommand('member remove', name)).join('; ')}`;
  if (latest <= LAST_RELEASE_LEVEL) return undefined;
  return 'All members are upgraded. You can roll back to the earlier version until a day after the last member was upgraded, or until you run lockd finish-upgrade.';
}

/**
 * Recommends `lockd finish-upgrade` once all embedded instances are upgraded, because they never rise above
 * `LAST_RELEASE_LEVEL` automatically.
 */
function describeInstanceUpgrade(nodes: readonly StatusRow[]): string | undefined {
  const current = Math.max(0, ...nodes.filter(({ role }) => role === 'leader').map(({ level }) => level ?? 0));
  const automatic = Math.max(current, LAST_RELEASE_LEVEL);
  return current > 0 && nodes.every(({ reachable, latestLevel }) => !reachable || (latestLevel ?? 0) > automatic)
    ? 'All instances are upgraded. When you no longer need to roll the application back, run lockd finish-upgrade.'
    : undefined;
}

/** Whether the node runs the same version as this command, but is held at an older level by --cluster-level. */
function isPinned({ version, latestLevel }: StatusRow): boolean {
  return version === VERSION && latestLevel !== null && latestLevel < LATEST_LEVEL;
}

function listOf(nodes: readonly StatusRow[]): string {
  return nodes.map((node) => node.name).join(', ');
}
