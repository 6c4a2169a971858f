import { LATEST_LEVEL } from '../../lock-table/commands/levels.ts';
import { VERSION } from '../../support/version.ts';
import type { StatusRow } from './status.ts';

/** Nodes of the first release do not report a level. */
const FIRST_LEVEL = 1;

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
