import { withoutSecrets } from '@lockd/client/protocol';
import { pause, realClock } from '../../support/clock.ts';
import { accessOf } from '../client/access.ts';
import { askNode } from '../client/node-client.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { endpointsOf, type Settings } from '../common/settings.ts';

/** Nodes are asked only after this time. A healthy cluster has opened a session by then. */
const PATIENCE_MS = 500;
/** A node that takes longer than this counts as not answering. */
const ANSWER_TIMEOUT_MS = 2000;

/**
 * Rejects with a {@link CommandFailure} if no node answers at any endpoint. Otherwise never settles, because a node
 * that answers may soon have a leader.
 *
 * For commands that do not want to wait. The SDK itself keeps trying, because a node may be started.
 */
export async function refusalWithoutNodes(settings: Settings): Promise<never> {
  await pause(PATIENCE_MS);
  const access = accessOf(settings);
  const answers = await Promise.all(
    endpointsOf(settings).map(async (endpoint) => {
      const answer = await askNode(endpoint, access, ANSWER_TIMEOUT_MS, realClock);
      return answer.isReachable ? undefined : `${withoutSecrets(endpoint)} (${answer.reason})`;
    }),
  );
  if (!answers.includes(undefined))
    throw new CommandFailure(
      `no node answers at ${answers.join(', ')}: start the cluster, or give other addresses with --endpoints`,
      EXIT.unavailable,
    );
  return new Promise(() => {});
}
