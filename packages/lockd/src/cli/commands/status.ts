import { printable, withoutSecrets } from '@lockd/client/protocol';
import { FIRST_LEVEL, LATEST_LEVEL } from '../../lock-table/commands/levels.ts';
import { QUORUM_LOSS_REMEDY } from '../../node/remedies.ts';
import { realClock } from '../../support/clock.ts';
import { VERSION } from '../../support/version.ts';
import { accessOf } from '../client/access.ts';
import { describeClusters } from '../client/admin-client.ts';
import {
  type ClusterStatus,
  clusterStatus,
  clustersIn,
  isShutOut,
  type StatusRow,
  statusExitCode,
} from '../client/cluster-status.ts';
import { print, printJson, table } from '../common/output.ts';
import { endpointsOf, type Settings } from '../common/settings.ts';

/** `lockd status [--check]` */
export async function showStatus(settings: Settings): Promise<number> {
  const areDefaults = settings.text('endpoints') === undefined;
  const status = await clusterStatus(endpointsOf(settings), accessOf(settings), realClock, areDefaults);
  // Only the check needs the SDK, which takes time to load.
  const { check, exitCode } = settings.flag('check')
    ? await (await import('./status-check.ts')).statusCheck(status, settings)
    : { check: undefined, exitCode: statusExitCode(status) };
  if (settings.isJson) printJson({ ...status, check });
  else {
    process.stdout.write(describeStatus(status));
    if (check !== undefined) print(check.message);
  }
  return exitCode;
}

export function describeStatus(status: ClusterStatus): string {
  const header = ['NODE', 'ROLE', 'TERM', 'COMMITTED', 'APPLIED', 'HELD', 'WAITING', 'SESSIONS', 'CLIENTS', 'NOTE'];
  const lines = status.nodes.map((node) => [
    printable(node.name, 'name'),
    node.reachable ? (node.role ?? '?') : 'unreachable',
    ...[node.term, node.commitIndex, node.appliedIndex, node.held, node.waiting, node.sessions].map((value) =>
      value === null ? '-' : String(value),
    ),
    node.client === null ? '-' : printable(withoutSecrets(node.client), 'name'),
    node.reason ?? '',
  ]);
  const clusters = clustersIn(status);
  const reachable = status.nodes.filter((node) => node.reachable).length;
  const verdict =
    clusters.size > 1
      ? `Error: ${describeClusters(clusters)}.`
      : status.leader !== null
        ? `${status.leader} leads in term ${status.term}.`
        : reachable === 0
          ? 'No node says how it is: the notes tell why. --endpoints gives other addresses, LOCKD_CREDENTIALS the token of clients.'
          : reachable * 2 > status.nodes.length
            ? 'No leader: nothing is granted or renewed now.'
            : 'No leader is known to those that answer. The others may have one: this cannot be told from here.';
  const sentences = [
    verdict,
    describeQuorumLoss(status),
    describeLearners(status.nodes),
    describeUpgrade(status.nodes, status.leader),
    ...new Set(status.nodes.flatMap(({ warnings }) => warnings ?? []).map((warning) => `Warning: ${warning}.`)),
  ].filter((sentence) => sentence !== undefined);
  return `${[...table([header, ...lines]), '', ...sentences.map((sentence) => printable(sentence))].join('\n')}\n`;
}

/** Names the way out if at least half of the nodes are missing or without usable data. Replacing a member needs a leader. */
function describeQuorumLoss({ leader, clusterId, nodes }: ClusterStatus): string | undefined {
  const lost = nodes.filter((node) => !node.reachable || isShutOut(node));
  const wasFounded = clusterId !== null || nodes.some(({ role }) => role === 'damaged');
  return leader === null && wasFounded && lost.length * 2 >= nodes.length
    ? `Bring the missing nodes back with their data; lockd member replace needs a leader. ${QUORUM_LOSS_REMEDY}`
    : undefined;
}

/** Names the members without a vote. After `lockd recover` these are all but one. Returns undefined if there are none. */
export function describeLearners(nodes: readonly StatusRow[]): string | undefined {
  const learners = nodes.filter(({ role }) => role === 'learner').map(({ name }) => name);
  const [first] = learners;
  if (first === undefined) return undefined;
  const others = nodes.filter(({ name }) => !learners.includes(name));
  const dependence = others.length === 1 ? `, so nothing is granted without ${others[0]?.name}` : '';
  return `${learners.join(', ')} ${learners.length === 1 ? 'has' : 'have'} no vote${dependence}. Give one with: lockd member promote ${first} --wait`;
}

/** Says how far an upgrade is and what to do next. Returns undefined if none is under way. */
export function describeUpgrade(nodes: readonly StatusRow[], leader: string | null = null): string | undefined {
  // A node that waits for its first cluster has no level yet.
  const reachable = nodes.filter((node) => node.reachable && node.clusterId !== null);
  const held = reachable.filter(isHeld);
  const latest = Math.max(
    held.length > 0 ? LATEST_LEVEL : FIRST_LEVEL,
    ...reachable.map((node) => node.latestLevel ?? FIRST_LEVEL),
  );
  const inForce = Math.max(FIRST_LEVEL, ...reachable.map((node) => node.level ?? FIRST_LEVEL));
  if (latest <= inForce) return undefined;
  const earlier = reachable.filter((node) => !held.includes(node) && (node.latestLevel ?? FIRST_LEVEL) < latest);
  if (earlier.length > 0)
    return `An upgrade is under way: ${listOf(earlier)} ${earlier.length === 1 ? 'runs' : 'run'} an earlier version, or a setting holds the cluster level there.`;
  if (held.length > 0)
    return `An upgrade is not finished, because --cluster-level holds ${listOf(held)} at level ${inForce}. When nobody wants to go back any more, start ${held.length === 1 ? 'it' : 'them'} without that flag, or without LOCKD_CLUSTER_LEVEL.`;
  const missing = nodes.filter((node) => !node.reachable);
  const running = missing.filter(({ name }) => name === leader || nodes.some(({ peers }) => peers?.includes(name)));
  if (running.length > 0)
    return `An upgrade is not finished. The version of ${listOf(running)} is not known: try again.`;
  if (missing.length > 0)
    return `An upgrade is not finished, because ${listOf(missing)} cannot be reached. Start it. Only if it is gone for good, remove it with lockd member remove.`;
  return 'All members are upgraded. You can go back to the earlier version until a day after the last upgrade, or until you run lockd finish-upgrade.';
}

/** Whether the node runs this very version, and a setting keeps it at an earlier level. */
function isHeld({ version, latestLevel }: StatusRow): boolean {
  return version === VERSION && latestLevel !== null && latestLevel < LATEST_LEVEL;
}

function listOf(nodes: readonly StatusRow[]): string {
  return nodes.map((node) => node.name).join(', ');
}
