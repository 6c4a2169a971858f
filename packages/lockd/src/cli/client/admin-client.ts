import { hostname, userInfo } from 'node:os';
import { type AdminAnswer, allowedBeside, shortened, withoutSecrets } from '@lockd/client/protocol';
import { QUORUM_LOSS_REMEDY } from '../../node/remedies.ts';
import { type Clock, realClock } from '../../support/clock.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { endpointsOf, type Settings } from '../common/settings.ts';
import { type Access, accessOf } from './access.ts';
import { askNode, NodeConnection } from './node-connection.ts';

const ANSWER_TIMEOUT_MS = 1200;
/** A node logs no more characters of a reason than this. */
const MAX_REASON_LENGTH = 200;
const TOO_OLD =
  'the leader, or the node that was asked, runs an earlier version, which cannot do this: upgrade all nodes first';

/**
 * Asks one node after the other until one answers. Every node can reach the leader. Rejects with a {@link
 * CommandFailure}.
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
  const given = endpointsOf(settings);
  const access = await toOneCluster(given, accessOf(settings), realClock);
  const urls = [...given];
  for (const url of urls) {
    let connection: NodeConnection | undefined;
    let answer: AdminAnswer | undefined;
    try {
      connection = await NodeConnection.open(url, access);
      answer = await connection.admin(op, request);
    } catch (error) {
      reasons.push(`${withoutSecrets(url)}: ${(error as Error).message}`);
      // The request may have been carried out: a leader that is removed can be gone before it has answered.
      if (connection !== undefined) request = { ...stated, repeated: true };
    } finally {
      connection?.close();
    }
    if (answer?.ok === true) return answer;
    if (answer?.reason === 'unknown-operation') return { ...answer, message: TOO_OLD };
    // This node takes no part, or is alone. Another one may know a leader.
    if (answer !== undefined && answer.reason !== 'no-leader') return answer;
    noLeader = answer ?? noLeader;
    urls.push(...(connection?.memberUrls ?? []).filter(allowedBeside(given)).filter((other) => !urls.includes(other)));
  }
  if (noLeader?.ok === false) return { ...noLeader, message: `${noLeader.message}. ${QUORUM_LOSS_REMEDY}` };
  throw new CommandFailure(
    `no node answers (${reasons.join('; ')}): check --endpoints and LOCKD_CREDENTIALS`,
    EXIT.unavailable,
  );
}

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

/**
 * Who gives this command, and why, for the log of the nodes. This is a type and not an interface, so that it counts as
 * a map of strings.
 */
export type Statement = { readonly by: string; readonly reason?: string };

export function statementOf(settings: Settings): Statement {
  const reason = settings.text('reason');
  return {
    by: `${userName()}@${hostname()}`,
    ...(reason === undefined ? {} : { reason: shortened(reason, MAX_REASON_LENGTH) }),
  };
}

/** In containers, the user may be a number without a name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.() ?? 'unknown');
  }
}
