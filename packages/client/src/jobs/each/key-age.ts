/** The records of a step with a `key` can be older than its tick, so a rerun needs to know when that key began. */
import type { ClientParts } from '../../api/acquiring.ts';
import { appendToLog, readLog } from '../../api/latch-log.ts';
import { countAsHandled } from '../../errors/deferred.ts';
import { firstTickNameOf, LIMITS } from '../../protocol/index.ts';
import { firstTickIn, firstTickKey } from '../../schedule-format/unfinished-ticks.ts';

/**
 * Returns the first tick that has run the step with this key. Its latch lasts for twice the step's `keep`, which covers
 * the key's period and the reruns of its last tick. If a latch cannot last that long, and an older tick finds none, the
 * result is 0, so that its records count as expired.
 */
export async function firstTickOf(
  schedule: ClientParts & { readonly name: string },
  keyId: string,
  { scheduledAt, isOlder }: { readonly scheduledAt: number; readonly isOlder?: boolean },
  keepMs: number,
): Promise<number> {
  const name = firstTickNameOf(schedule.name, keyId);
  const first = firstTickIn((await readLog(schedule, name)).keys);
  if (Number.isFinite(first)) return Math.min(scheduledAt, first);
  if (isOlder === true && 2 * keepMs > LIMITS.maxKeepMs) return 0;
  countAsHandled(appendToLog(schedule, name, firstTickKey(scheduledAt), 2 * keepMs));
  return scheduledAt;
}
