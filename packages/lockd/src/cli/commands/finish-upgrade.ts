import { askCluster } from '../client/admin-client.ts';
import type { Settings } from '../common/settings.ts';
import { conclude } from './member.ts';

/**
 * `lockd finish-upgrade`: lets the cluster use the features of the new version. After that, no node can go back to the
 * earlier one.
 */
export async function finishUpgrade(settings: Settings): Promise<number> {
  const answer = await askCluster(settings, 'finish-upgrade');
  const level = String(answer['level']);
  const words =
    answer['already'] === true
      ? `Nothing to do: the cluster is at level ${level}, the highest that all members know.`
      : `The upgrade is finished: the cluster is at level ${level}.`;
  return conclude(settings, answer, words);
}
