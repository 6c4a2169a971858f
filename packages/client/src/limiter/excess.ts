import { Block } from './block.ts';
import { Charge } from './charge.ts';
import type { Quota } from './quota.ts';
import type { Shared } from './shared.ts';

/**
 * Takes permits for what a call has spent beyond its estimate. If none are free, later calls queue behind the request.
 * Resolves when the cluster has the request, or has not responded in time.
 */
export function chargeExcess({ parts: { core }, ledger }: Shared, quota: Quota, cost: number): Promise<void> {
  const { timers } = core;
  const { promise, resolve } = Promise.withResolvers<void>();
  const alarm = timers.alarmIn(core.releaseTimeoutMs, timers.now(), () => resolve());
  const block = new Block(core, quota, cost);
  const onGranted = (): void => {
    const [charge] = Charge.allOf(ledger, block, [cost]);
    const nowMs = timers.now().monotonicMs;
    charge?.begin(nowMs);
    charge?.end(nowMs, cost);
  };
  const onQueued = (): void => {
    ledger.debts.set(quota.wireName, paid);
    resolve();
  };
  const paid: Promise<void> = block
    .ask(false, onQueued)
    .then(onGranted, () => block.release())
    .finally(() => {
      if (ledger.debts.get(quota.wireName) === paid) ledger.debts.delete(quota.wireName);
      resolve();
    });
  return promise.finally(() => timers.waits.remove(alarm));
}
