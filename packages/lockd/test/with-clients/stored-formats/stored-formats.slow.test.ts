import { Release } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import type * as Testing from '../../../src/testing/index.ts';
import { STORED_RECORDS, storeRecords } from '../../support/stored-records.ts';

test('the pinned names, keys and labels are those that the last release stores', async () => {
  const release = new Release();
  onTestFinished(() => release.remove());
  const released: typeof Testing = await import(/* @vite-ignore */ release.urlOf('lockd/dist/esm/testing.js'));
  expect(await storeRecords(released.testCluster)).toEqual(STORED_RECORDS);
});
