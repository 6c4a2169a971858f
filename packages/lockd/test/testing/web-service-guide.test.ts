/** Runs `statusOf` of docs/guides/web-service.md on real errors. test/distribution runs the whole service. */
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { LockdError } from '@lockd/client';
import { testCluster } from 'lockd/testing';
import { expect, test } from 'vitest';
import { GUIDES } from '../support/guides.ts';

const PAGE = readFileSync(new URL('web-service.md', GUIDES), 'utf8');
const source = /^export (function statusOf.*?^})/ms.exec(PAGE)?.[1]?.replace(': unknown', '');
const statusOf: (error: unknown) => number = runInNewContext(`(${source})`, { LockdError });

test('a request that the shutdown refuses gets 503, and one that has lost its lock gets 500', async () => {
  await using cluster = await testCluster();
  const locks = await cluster.connect();
  const credit = (id: number) => locks.withLock(`account:${id}`, () => cluster.sleep('1s')).catch(statusOf);
  await cluster.delayGrant('account:2', '1m');
  const [running, waiting] = [credit(1), credit(2)];
  await cluster.advance(100);
  await cluster.loseLock('account:1');
  const closing = locks.close();
  expect(await cluster.advanceUntil(Promise.all([running, waiting, credit(3)]))).toEqual([500, 503, 503]);
  await cluster.advanceUntil(closing);
});
