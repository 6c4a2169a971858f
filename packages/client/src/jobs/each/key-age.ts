/** The records of a step with a `key` can be older than its tick, so a rerun needs to know when that key began. */
import type { ClientParts } from '../../api/acquiring.ts';
import { countKey } from '../../api/count-key.ts';
import { countAsHandled } from '../../errors/deferred.ts';
import { LIMITS } from '../../protocol/index.ts';
import { firstTickNameOf } from '../../schedule-format/unfinished-ticks.ts';
import { idempotencyKeyOf } from '../idempotency-key.ts';

export function keyIdOf(step: string, key: string): string {
  return idempotencyKeyOf(step, key).slice(-12);
}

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
  const { core, names } = schedule;
  const name = firstTickNameOf(schedule.name, keyId);
  const state = await core.calls.call('inspect', [names.wire(name)]);
  const stored = (state ? (names.info(state).latch?.keys ?? []) : []).map(Number).filter(Number.isSafeInteger);
  if (stored.length > 0) return Math.min(scheduledAt, ...stored);
  if (isOlder === true && 2 * keepMs > LIMITS.maxKeepMs) return 0;
  countAsHandled(countKey(schedule, name, String(scheduledAt), 2 * keepMs));
  return scheduledAt;
}
