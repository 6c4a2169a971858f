import {
  type BackupHeader,
  LockTable,
  type NewCluster,
  type OpenTestCluster,
  type RecoverySource,
  type TableSink,
  writeBackup,
} from 'lockd/service';
import { expect, expectTypeOf, test } from 'vitest';

type RequiredKeys<Type> = { [Key in keyof Type]-?: object extends Pick<Type, Key> ? never : Key }[keyof Type];

// The type check of the tests enforces these lists. Never extend one: make the new member optional.
test('the interfaces of lockd/service require only the members of their first release', () => {
  expectTypeOf<RequiredKeys<RecoverySource>>().toEqualTypeOf<
    'header' | 'clusterId' | 'family' | 'index' | 'term' | 'table' | 'clientAddresses'
  >();
  expectTypeOf<RequiredKeys<OpenTestCluster>>().toEqualTypeOf<'cluster' | 'internet' | 'nodes' | 'hostOf' | 'nowMs'>();
  expectTypeOf<Extract<RequiredKeys<NewCluster>, 'source'>>().toBeNever();
  expectTypeOf<Extract<RequiredKeys<TableSink>, 'keyedAnswered' | 'keyedExtended' | 'holdEnded'>>().toBeNever();
  expectTypeOf(writeBackup).toExtend<
    (path: string, header: BackupHeader, chunks: AsyncIterable<Uint8Array>) => unknown
  >();
});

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
