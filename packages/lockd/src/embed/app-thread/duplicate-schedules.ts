import type { ScheduledJob } from '@lockd/client';
import { warnOnce } from '@lockd/client/portable';
import type { Instance } from './shared-instance.ts';

/** The schedules of an instance's clients, by prefixed name. */
interface KnownSchedules {
  readonly byName: Map<string, { readonly job: ScheduledJob }>;
  pruneSize: number;
}

/** A registered symbol, because hot reloading may evaluate this module again. */
const SCHEDULES: unique symbol = Symbol.for('lockd.schedules');

/** Records a new schedule. Warns if another client of the instance runs the same name, as after a hot reload. */
export function warnOfDuplicateSchedule(
  job: ScheduledJob,
  prefix: string,
  instance: Instance & { [SCHEDULES]?: KnownSchedules },
): void {
  instance[SCHEDULES] ??= { byName: new Map(), pruneSize: 1 };
  const known = instance[SCHEDULES];
  const { byName } = known;
  const name = prefix + job.name;
  const earlier = byName.get(name);
  // A stopped schedule has no next tick.
  if (earlier?.job.next !== undefined)
    warnOnce(
      'LOCKD_SCHEDULE_DUPLICATE',
      `the schedule ${JSON.stringify(name)} runs on two clients of this process, so after a hot reload some ticks run the old code: keep the client in \`globalThis\`, and close it when the module is loaded again`,
    );
  byName.set(name, { job });
  if (byName.size > known.pruneSize) {
    for (const [each, entry] of byName) if (entry.job.next === undefined) byName.delete(each);
    known.pruneSize = 2 * byName.size;
  }
}
