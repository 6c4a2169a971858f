import { type LockClient, LockdError, type ScheduledJob } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { Scope } from './scope.ts';

const jobsByClient = new WeakMap<LockClient, Map<string, ScheduledJob>>();

/** Starts a schedule. If the client has one of this name, checks that `start` is refused until that is stopped. */
export function replaceSchedule({ actor, stage }: Scope, name: string, start: () => ScheduledJob): ScheduledJob {
  const jobs = jobsByClient.get(actor.client) ?? new Map<string, ScheduledJob>();
  jobsByClient.set(actor.client, jobs);
  const earlier = jobs.get(name);
  if (earlier?.next !== undefined) {
    if (!isRefused(start)) throw new Violation('schedules', `${actor.name} has two schedules of the name ${name}`);
    stage.spawn(earlier.stop());
  }
  const job = start();
  jobs.set(name, job);
  return job;
}

function isRefused(start: () => ScheduledJob): boolean {
  try {
    start();
    return false;
  } catch (error) {
    if (error instanceof LockdError && error.code === 'LOCKD_INVALID') return true;
    throw error;
  }
}
