import { LockTable } from 'lockd/service';
import { expect, test } from 'vitest';

test('a lock table accepts the limits of version 0.2, and has the methods of version 0.3', () => {
  const table = new LockTable({
    maxSessions: 1,
    maxNames: 1,
    maxRequestsPerSession: 1,
    maxWaitersPerName: 1,
    maxReentries: 1,
    maxCompletions: 0,
    maxEndedNonces: 1,
    window: 1,
    maxWorkPerEntry: 1,
  });
  expect([table.mayRecord('job', ''), table.mayRecord('job', 'today')]).toEqual([true, false]);
  expect(table.onceKeyOf(1, 1)).toBeUndefined();
});
