import { type AdminAnswer, withoutSecrets } from '@lockd/client/protocol';
import { QUORUM_LOSS_REMEDY } from '../../node/remedies.ts';
import { realClock } from '../../support/clock.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { endpointsOf, type Settings } from '../common/settings.ts';
import { accessOf } from './access.ts';
import { AdminConnection } from './admin-connection.ts';
import { allowedBy } from './node-client.ts';
import { toOneCluster } from './one-cluster.ts';
import { statementOf } from './statement.ts';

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
    let connection: AdminConnection | undefined;
    let answer: AdminAnswer | undefined;
    try {
      connection = await AdminConnection.open(url, access);
      answer = await connection.ask(op, request);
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
    urls.push(...allowedBy(given, connection?.members ?? []).filter((other) => !urls.includes(other)));
  }
  if (noLeader?.ok === false) return { ...noLeader, message: `${noLeader.message}. ${QUORUM_LOSS_REMEDY}` };
  throw new CommandFailure(
    `no node answers (${reasons.join('; ')}): check --endpoints and LOCKD_CREDENTIALS`,
    EXIT.unavailable,
  );
}
