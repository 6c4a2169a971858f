import type { CallOptions, LockClient } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

describe.each([
  ['reset-completion', (client: LockClient, options: CallOptions) => client.resetCompletion('job', 'key', options)],
  ['reset-latch', (client: LockClient, options: CallOptions) => client.latch('a', { count: 1 }).reset(options)],
  [
    'revoke-permit',
    (client: LockClient, options: CallOptions) => client.revokePermit('a', { session: 1, handle: 1 }, options),
  ],
  ['unreserve', (client: LockClient, options: CallOptions) => client.unreserve('a', options)],
  ['set-limit', (client: LockClient, options: CallOptions) => client.semaphore('a', { limit: 1 }).setLimit(2, options)],
  ['count-down', (client: LockClient, options: CallOptions) => client.latch('a', { count: 1 }).countDown('k', options)],
] as const)('%s', (type, call) => {
  test.each(['timed out', 'was aborted'])(
    'an operation such as resetCompletion() or setLimit() is never sent if it ends early during an outage (it %s)',
    async (how) => {
      const { world, cluster, client } = await connected();
      for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
      cluster.breakConnections();
      await world.advance(20_000);
      const controller = new AbortController();
      const result = outcome<unknown>(call(client, { timeout: '1s', signal: controller.signal }));
      await world.settle();
      if (how === 'was aborted') controller.abort();
      await world.advance(5000);
      const keepsAlive = [...world.clock.timers].some((timer) => timer.keepsAlive);
      cluster.unreachable.clear();
      await world.advance(5000);
      expect(client.session).not.toBe(0);
      expect([result.state, cluster.sent(type), keepsAlive]).toEqual(['rejected', [], false]);
    },
  );
});
