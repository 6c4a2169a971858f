import { SCHEDULE_STATES, type ScheduleCounts, type ScheduleState } from '@lockd/client/protocol';
import type { Clock } from '../support/clock.ts';
import type { MetricsRegistry } from './registry.ts';

/** Prometheus treats an older sample as stale too. */
const MAX_AGE_MS = 300_000;
/** Enough for about 50 schedules with new records, or thousands without. */
const SLICES_IN_SCRAPE = 16;

export interface ScheduleTotals extends Readonly<Record<'all' | 'paused', ScheduleCounts>> {
  readonly unfinishedTicks: Readonly<Record<'batch' | 'other', number>>;
}

/**
 * Declares the gauges of the schedules. Each scrape starts a count. A count that takes longer than a few slices
 * continues in the background, and the scrape reports the previous one.
 */
export function declareScheduleMetrics(
  metrics: MetricsRegistry,
  clock: Pick<Clock, 'nowMs' | 'endOfTurn'>,
  count: () => Generator<void, ScheduleTotals, void>,
  isReady: () => boolean,
): void {
  let latest: { readonly counts: ScheduleTotals; readonly atMs: number } | undefined;
  let isCounting = false;
  const proceed = (counting: ReturnType<typeof count>, slices = 1): void => {
    const step = counting.next();
    isCounting = step.done !== true;
    if (step.done === true) latest = { counts: step.value, atMs: clock.nowMs() };
    else if (slices > 1) proceed(counting, slices - 1);
    else clock.endOfTurn(() => proceed(counting));
  };
  const totals = (): ScheduleTotals | undefined =>
    isReady() && latest !== undefined && clock.nowMs() - latest.atMs <= MAX_AGE_MS ? latest.counts : undefined;
  const samples = (kind: 'all' | 'paused', states: readonly ScheduleState[]) => {
    const counts = totals()?.[kind];
    return counts && states.map((state) => ({ labels: { state }, value: counts[state] }));
  };
  metrics.gauge(
    'lockd_schedules',
    'Schedules in the whole cluster. The label `state` is stuck, overdue, failed or ok. Absent while the node is not ready. With many schedules, the counts are those begun by the previous scrape, and the first scrape has none.',
    () => {
      // A node that is cut off gets no records, so it would count every schedule as overdue.
      if (isReady() && !isCounting) proceed(count(), SLICES_IN_SCRAPE);
      return samples('all', SCHEDULE_STATES);
    },
  );
  metrics.gauge(
    'lockd_schedules_paused',
    'The paused schedules among `lockd_schedules`. The label `state` is ok, or failed after an earlier failure.',
    () => samples('paused', ['failed', 'ok']),
  );
  metrics.gauge(
    'lockd_schedule_ticks_unfinished',
    'Failed ticks of `lockd_schedules` that a rerun can still finish, also after later successes. The label `kind` is batch if the run has called `each`, and otherwise other. At most 100 count for each schedule.',
    () => {
      const counts = totals()?.unfinishedTicks;
      return counts && Object.entries(counts).map(([kind, value]) => ({ labels: { kind }, value }));
    },
  );
}
