import { expect, test, vi } from 'vitest';
import type { LockClient } from '../../../src/index.ts';
import { connected, outcome } from '../../support/setup.ts';

const KEY = 'k'.repeat(16);
const nothing = (): void => {};

const CALLS: Record<string, (client: LockClient, value: never) => unknown> = {
  '`keep` of once': (client, keep) => client.once('a', { key: 'k', keep }, nothing),
  '`keep` of cronJob': (client, keep) => client.cronJob('a', { key: 'k', keep }, nothing),
  '`keep` of a latch': (client, keep) => client.latch('a', { count: 1, keep }),
  '`per` of a limiter': (client, per) => client.limiter('a', { rate: 10, per }),
  '`maxHold` of a limiter': (client, maxHold) => client.limiter('a', { concurrency: 1, maxHold }),
  '`minHold` of a lock': (client, minHold) => client.acquire('a', { minHold }),
  '`lockDelay` of a lock': (client, lockDelay) => client.acquire('a', { lockDelay }),
  '`lockDelay` of revokePermit': (client, lockDelay) =>
    client.revokePermit('a', { session: 1, handle: 1 }, { lockDelay }),
  '`for` of a pause': (client, length) => client.pauseSchedule('a', { for: length }),
  '`lease` of keyed.acquire': (client, lease) => client.keyed.acquire('a', { lease }),
  '`lease` of keyed.acquireAll': (client, lease) => client.keyed.acquireAll(['a', 'b'], { lease }),
  '`lease` of keyed.extend': (client, lease) => client.keyed.extend('a', KEY, lease),
};

test.each(Object.keys(CALLS))('%s refuses a duration without a unit, and shows both readings', async (name) => {
  const { client } = await connected();
  for (const value of [3600, '3600'])
    await expect(async () => await CALLS[name]?.(client, value as never)).rejects.toMatchObject({
      code: 'LOCKD_INVALID',
      message: expect.stringContaining(
        `${name.split(' ')[0]} needs a unit: write '3600s' for seconds, or '3600ms' for`,
      ),
    });
});

test.each([-1, Number.NaN, Number.POSITIVE_INFINITY, 'soon', null])(
  'the error for the `keep` %j does not offer a number',
  async (keep) => {
    const { client } = await connected();
    await expect(client.once('a', { key: 'k', keep: keep as never }, nothing)).rejects.toThrow(
      /^`keep` must be a string with units/,
    );
  },
);

test('0 needs no unit, and neither do a wait, a lease and the `maxHold` of a lock', async () => {
  const { world, client } = await connected();
  const lock = outcome(client.acquire('a', { minHold: 0, lockDelay: 0, wait: 500, lease: 5000, maxHold: 9000 }));
  await world.settle();
  expect(lock.value?.held).toBe(true);
});

test('once() without `keep` is refused before it takes a lock or runs', async () => {
  const { world, cluster, client } = await connected();
  const body = vi.fn<() => void>();
  const job = outcome(client.once('bill', { key: '2027-01' } as never, body));
  await world.settle();
  expect(job.error).toMatchObject({ code: 'LOCKD_INVALID', message: expect.stringContaining('`once` needs `keep`') });
  expect([body.mock.calls, cluster.holder('bill')]).toEqual([[], undefined]);
});

test("the advice for `keep: '1M'` outlasts the longest month", async () => {
  const { client } = await connected();
  const error = await client.once('a', { key: 'k', keep: '1M' as never }, nothing).then(() => '', String);
  expect(Number(/such as (\d+)d/.exec(error)?.[1])).toBeGreaterThan(31);
});
