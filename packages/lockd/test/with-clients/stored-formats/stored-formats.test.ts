import { expect, test } from 'vitest';
import { testCluster } from '../../../src/testing/index.ts';
import { STORED_RECORDS, storeRecords } from '../../support/stored-records.ts';

test('the SDK stores jobs, spreads, elections and limiters under the names, keys and labels of the last release', async () => {
  expect(await storeRecords(testCluster)).toEqual(STORED_RECORDS);
});
