import type { LockClient, LockdError } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { connected, connecting, outcome, soon } from '../support/setup.ts';
import { fixedRandom } from '../support/world.ts';

describe('release({ permits })', () => {
  test.each([4, 7, 0, '6', Number.NaN])(
    'release() with the option `permits: %j` rejects and releases nothing if six semaphore permits were acquired together',
    async (permits) => {
      const { world, cluster, client } = await connected();
      const permit = await soon(world, client.semaphore('s', { limit: 10 }).acquire({ permits: 6 }));
      await expect(permit.release({ permits: permits as number })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
      await world.settle();
      expect([permit.held, cluster.sent('release')]).toEqual([true, []]);
      await soon(world, permit.release({ permits: 6, timeout: '1s' }));
      expect(cluster.holder('s')).toBeUndefined();
    },
  );
});

// Vitest fails the run if a rejection is unhandled.
describe('a release of a lost lock', () => {
  test('release() of a lost lock rejects if it is awaited, and otherwise reports the loss to onReleaseError', async () => {
    const reported: unknown[] = [];
    const { world, cluster, client } = await connected({ onReleaseError: (error) => reported.push(error) });
    const expired = await soon(world, client.acquire('a', { lease: '1s' }));
    const stolen = await soon(world, client.acquire('b'));
    await world.advance(2000);
    const awaited = async (): Promise<void> => await expired.release();
    await expect(awaited()).rejects.toMatchObject({ code: 'LOCKD_LOST' });
    await expect(expired.release({ timeout: '1s' })).rejects.toMatchObject({ code: 'LOCKD_LOST' });
    await world.settle();
    expect(reported).toEqual([]);

    void expired.release();
    cluster.take('b', 'stolen');
    void stolen.release({ timeout: '1s' });
    await world.settle();
    expect(reported).toMatchObject([{ reason: 'lease-expired' }, { reason: 'stolen' }]);
  });
});

describe('a wait that times out', () => {
  /** Client N holds `held[N]` and waits for `wanted[N]`. Returns the first client's error. */
  async function errorOf(held: readonly string[], wanted: readonly string[], isOneClient = false): Promise<LockdError> {
    const { world, cluster, client } = await connected({ prefix: 'app:' });
    const clients: LockClient[] = [client];
    while (clients.length < held.length) {
      const options = { prefix: 'app:', random: fixedRandom(clients.length + 1) };
      clients.push(isOneClient ? client : await connecting(world, cluster, options));
    }
    for (const [at, each] of clients.entries()) await soon(world, each.acquire(held[at] as string));
    const waits = wanted.map((name, at) => outcome((clients[at] as LockClient).acquire(name, { wait: '1s' })));
    await world.advance(2000);
    expect(waits[0]?.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
    return waits[0]?.error as LockdError;
  }

  test.each([false, true])(
    'the wait timeout error names the possible deadlock if two locks are acquired in opposite orders (same client: %s)',
    async (isOne) => {
      const { message, cycle } = await errorOf(['a', 'b'], ['b', 'a'], isOne);
      expect(message).toContain('Possible deadlock: the holder of "b" waits for "a", which this client holds');
      expect(cycle).toEqual(['app:b', 'app:a']);
    },
  );

  test('the wait timeout error lists the locks of a possible deadlock among three clients', async () => {
    expect((await errorOf(['a', 'b', 'c'], ['b', 'c', 'a'])).cycle).toEqual(['app:b', 'app:c', 'app:a']);
  });

  test.each([
    ['a chain of waiting clients', ['a', 'b', 'c'], ['b', 'c']],
    ['a deadlock between other clients', ['a', 'b', 'c'], ['b', 'c', 'b']],
    ["the client's own lock", ['a'], ['a']],
  ])(
    'the wait timeout error reports no deadlock if the wait is blocked for another reason (%s)',
    async (_, held, wanted) => {
      expect((await errorOf(held, wanted)).cycle).toBeUndefined();
    },
  );
});

test.each(['minHold', 'maxHold'])(
  'acquire() rejects more than 7 days for the option `%s`, with a message that suggests cronJob()',
  async (option) => {
    const { client } = await connected();
    await expect(client.acquire('a', { [option]: '30d' })).rejects.toThrow(/at most 7 days.*not "30d".*cronJob/);
  },
);

test("withLock rejects with the callback's error even if that error's causes form a cycle", async () => {
  const { world, client } = await connected();
  const error = new Error('query failed');
  error.cause = new Error('connection failed', { cause: error });
  const result = outcome(client.withLock('a', () => Promise.reject(error)));
  await world.advance(10);
  expect(result.error).toBe(error);
});

test.each(['once', 'cronJob'] as const)('%s explains how to convert a `key` that is not a string', async (call) => {
  const { client } = await connected();
  const run = (key: unknown) => client[call]('a', { key: key as string, keep: '1d' }, () => {});
  await expect(run(7)).rejects.toThrow(`the \`key\` of \`${call}\` must be a string, not number: pass String(key)`);
  await expect(run(new Date(0))).rejects.toThrow('toISOString()');
  await expect(run(undefined)).rejects.toThrow('needs a `key`');
});

test.each([
  ['', 502],
  ['shop/', 497],
])('with the prefix "%s", the error for a long Web Lock name gives the limit of %i bytes', async (prefix, limit) => {
  const { world, client } = await connected(prefix === '' ? {} : { prefix });
  const [longest, tooLong] = [limit, limit + 1].map((bytes) =>
    outcome(client.locks.request('x'.repeat(bytes), () => 1)),
  );
  await world.settle();
  expect(longest?.value).toBe(1);
  expect(String(tooLong?.error)).toMatch(new RegExp(`^TypeError: .* at most ${limit} bytes .* but has ${limit + 1}:`));
});
