import { hostname, userInfo } from 'node:os';
import { shortened, withoutSecrets } from '@lockd/client/portable';
import type { AdminAnswer } from '@lockd/client/protocol';
import { QUORUM_LOSS_REMEDY } from '../../node/remedies.ts';
import { type Clock, realClock } from '../../support/clock.ts';
import { askNode, detailsOf, NodeConnection, reasonOf } from '../../support/node-connection.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import type { Settings } from '../common/settings.ts';
import { type Access, accessOf } from './access.ts';
import { KnownNodes } from './known-nodes.ts';
import { endpointsOf, peersOf, secretOf } from './target.ts';

const ANSWER_TIMEOUT_MS = 1200;
/** Maximum length of the reason for the audit log. Nodes truncate longer reasons. */
const MAX_REASON_LENGTH = 200;
const TOO_OLD =
  'the leader or the contacted node runs an earlier version that does not support this command: upgrade all nodes first';

/** Advice after a lost quorum of embedded instances, whose status contains the exact command to run. */
export const EMBEDDED_REMEDY = 'For the remedy, run lockd status';

/**
 * Returns the nodes that a command should try. Rejects with a {@link CommandFailure} if the endpoints cannot be
 * resolved, or belong to several clusters.
 */
export async function knownNodesOf(settings: Settings): Promise<KnownNodes> {
  const endpoints = await endpointsOf(settings);
  return new KnownNodes(endpoints, await toOneCluster(endpoints, accessOf(settings), realClock));
}

/**
 * Sends an admin request to one node after another until one responds. Any node forwards it to the leader. Rejects with
 * a {@link CommandFailure}.
 */
export async function askCluster(
  settings: Settings,
  op: string,
  args: Readonly<Record<string, unknown>> = {},
): Promise<AdminAnswer> {
  const reasons: string[] = [];
  const stated = { ...statementOf(settings), ...args };
  let request: Readonly<Record<string, unknown>> = stated;
  let noLeader: AdminAnswer | undefined;
  let isUnauthorized = false;
  const nodes = await knownNodesOf(settings);
  for (const [url, access] of nodes) {
    const connection = new NodeConnection(url, access, realClock);
    let answer: AdminAnswer | undefined;
    try {
      answer = await connection.admin(op, request);
    } catch (error) {
      throwIfDenied(error);
      isUnauthorized ||= detailsOf(error).code === 'LOCKD_UNAUTHORIZED';
      reasons.push(`${withoutSecrets(url)}: ${reasonOf(error)}`);
      // Mark the next attempt as a retry, because the request may have succeeded. For example, a leader that removes
      // itself can stop before it answers.
      if (connection.hasOpened) request = { ...stated, repeated: true };
    } finally {
      connection.close();
    }
    if (answer?.ok === true) return answer;
    if (answer?.reason === 'unknown-operation') return { ...answer, message: TOO_OLD };
    // On `no-leader`, this node is not serving or is isolated, and another one may know a leader.
    if (answer !== undefined && answer.reason !== 'no-leader') return answer;
    noLeader = answer ?? noLeader;
    nodes.addMembers(connection);
  }
  const isEmbedded = peersOf(settings) !== undefined;
  // A node with a secret may be an instance, for which only its status has the right command.
  const remedy = isEmbedded || secretOf(settings) !== undefined ? EMBEDDED_REMEDY : QUORUM_LOSS_REMEDY;
  if (noLeader?.ok === false) return { ...noLeader, message: `${noLeader.message}. ${remedy}` };
  if (isUnauthorized) throw new CommandFailure(`authentication has failed (${reasons.join('; ')})`, EXIT.unavailable);
  throw new CommandFailure(
    `no node responds (${reasons.join('; ')}): check ${isEmbedded ? '--peers and --port' : '--endpoints and LOCKD_CREDENTIALS'}`,
    EXIT.unavailable,
  );
}

/**
 * Throws a {@link CommandFailure} if a node has refused a request because the credential lacks permission. Trying other
 * nodes would only hide that error.
 */
export function throwIfDenied(error: unknown): void {
  const { code, isForRequest } = detailsOf(error);
  if (code === 'LOCKD_UNAUTHORIZED' && isForRequest === true)
    throw new CommandFailure(`${(error as Error).message} (${code})`, EXIT.unavailable);
}

/**
 * Returns `access` pinned to the cluster of the endpoints. Rejects with a {@link CommandFailure} if they belong to
 * several clusters, because the request would go to whichever responds first.
 */
export async function toOneCluster(endpoints: readonly string[], access: Access, clock: Clock): Promise<Access> {
  if (access.clusterId !== undefined || endpoints.length < 2) return access;
  const clusters = new Map<string, string[]>();
  await Promise.all(
    endpoints.map(async (endpoint) => {
      const answer = await askNode(endpoint, access, ANSWER_TIMEOUT_MS, clock);
      const clusterId = answer.isReachable ? answer.status.clusterId : null;
      if (clusterId !== null) clusters.getOrInsert(clusterId, []).push(endpoint);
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
  return `the endpoints belong to ${clusters.size} clusters: ${found}. Correct --endpoints, or select a cluster with --cluster-id`;
}

/**
 * Who runs this command, and why, for the audit log. It is a type alias, so that it is assignable to a record of
 * strings.
 */
export type Statement = { readonly by: string; readonly reason?: string };

export function statementOf(settings: Settings): Statement {
  const reason = settings.text('reason');
  return {
    by: `${userName()}@${hostname()}`,
    ...(reason === undefined ? {} : { reason: shortened(reason, MAX_REASON_LENGTH) }),
  };
}

/** Returns the user's name, or the numeric user ID if it has no name, as can happen in a container. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.() ?? 'unknown');
  }
}
