import type { LockClient } from '@lockd/client';
import { expect, test } from 'vitest';
import { ignore } from '../each/each-fixture.ts';
import { setUp } from '../schedule/schedule-fixture.ts';

const LAG_MS = 30;
const RATES = { rate: 40, per: '1s', rates: { tokens: { rate: 2e6, per: '1d', defaultCost: 500 } } } as const;
const HOLD = { name: 'seat', key: 'a key that the caller chose' };
const decline = (): unknown => JSON.parse('');

test.each<[string, number, (locks: LockClient) => Promise<unknown>]>([
  ['a call of a limiter with rates', 1, (locks) => locks.limiter('api', RATES).run(ignore)],
  [
    'a call with a concurrency',
    2,
    (locks) => locks.limiter('api', { ...RATES, concurrency: 1, maxHold: '3s' }).run(ignore),
  ],
  ['a checkout', 3, (locks) => locks.keyed.withLock(HOLD, ignore)],
  ['a declined checkout', 3, (locks) => locks.keyed.withLock(HOLD, decline).catch(ignore)],
])('%s waits for %i round trips, and an exit right afterwards leaves no lock', async (_, count, call) => {
  const { cluster, a, b, lag } = await setUp();
  await a.keyed.acquire(HOLD.name, { key: HOLD.key, lease: '1m' });
  lag(a, LAG_MS);
  const fromMs = cluster.date.getTime();
  const endMs = await cluster.advanceUntil(call(a).then(() => (void cluster.crash(a), cluster.date.getTime())));
  expect(Math.round((endMs - fromMs) / LAG_MS)).toBe(count);
  await cluster.advance(100);
  expect((await b.list()).filter(({ name }) => name === 'api' || name.includes('/use/'))).toEqual([]);
});
