// Doubles and readers of a batch's results, as an application wrote them for 0.13.0. Never edit this file to make the check pass.
import type { EachFailure, LockClient, ScheduleBatch } from 'lockd';

declare const locks: LockClient;

export const failure: EachFailure = { error: new Error('declined'), count: 1, ids: ['7'] };
export const batch: ScheduleBatch = { step: 'send', state: 'running', done: 1, failed: 0, total: null, scheduledAt: 0 };

export async function remaining(): Promise<number[]> {
  const counts: number[] = [];
  for (const row of await locks.listSchedules())
    if (row.batch !== undefined && row.batch.total !== null) counts.push(row.batch.total - row.batch.done);
  return counts;
}
