import { backlogMark, LIMITER_METADATA } from '../protocol/index.ts';
import type { LimiterContext } from './context.ts';
import { CountedCost } from './counted-cost.ts';
import { PermitSet } from './permit-set.ts';
import type { RateLimit } from './rate-limit.ts';

/**
 * Metadata for the acquire of an excess. It reports an empty backlog, so that operators do not mistake the acquire for
 * a waiting call.
 */
const NO_CALL = { [LIMITER_METADATA.backlog]: backlogMark({ count: 0, waitedMs: 0 }) };

/**
 * Acquires permits for an excess, which is what a call has cost beyond its estimate. If the rate is used up, the
 * acquire waits in the semaphore's queue, and so delays later calls. If the process ends while the acquire is queued,
 * the excess is not counted. Resolves when the acquire is granted, is queued or has failed, and at the latest after the
 * client's `releaseTimeout`.
 */
export function countExcess(context: LimiterContext, rate: RateLimit, excess: number): Promise<void> {
  const { parts, waitingExcesses } = context;
  const { core } = parts;
  const { timers } = core;
  const { promise, resolve } = Promise.withResolvers<void>();
  const alarm = timers.alarmIn(core.releaseTimeoutMs, timers.now(), () => resolve());
  const set = new PermitSet(core, rate, excess);
  const onGranted = (): void => {
    const [counted] = CountedCost.addAll(context, set, [excess]);
    const nowMs = timers.now().monotonicMs;
    counted?.begin(nowMs);
    counted?.end(nowMs, excess);
  };
  const onQueued = (): void => {
    waitingExcesses.set(rate.wireName, settled);
    resolve();
  };
  const settled: Promise<void> = set
    .acquire(false, onQueued, NO_CALL)
    .then(onGranted, () => set.release())
    .finally(() => {
      if (waitingExcesses.get(rate.wireName) === settled) waitingExcesses.delete(rate.wireName);
      resolve();
    });
  return promise.finally(() => timers.waits.remove(alarm));
}
