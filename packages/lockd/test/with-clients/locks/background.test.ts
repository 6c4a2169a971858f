import { redisForLocks } from 'lockd/redis';
import { TestCluster } from 'lockd/service';
import { expect, onTestFinished, test } from 'vitest';

const KEY = 'a key that the caller chose';

/**
 * Makes calls of many kinds on a client that cannot reach any node for `downMs`. Returns the set of their results.
 */
async function earlyCalls(downMs: number): Promise<ReadonlySet<unknown>> {
  const { cluster, internet, nodes, hostOf } = await TestCluster.open();
  onTestFinished(() => cluster.close());
  const connecting = cluster.connect({ background: true });
  // The new client is `client-2`, because the test cluster has opened `client-1` itself.
  const mends = nodes.map((node) => internet.cut('client-2', node));
  const client = await connecting;
  expect([hostOf(client), client.session]).toEqual(['client-2', 0]);
  const redis = redisForLocks(client, { onError: () => {} });
  const calls: readonly Promise<unknown>[] = [
    client.cronJob('job', { key: 'today', skipIfRunning: true, wait: '10s' }, () => {}),
    client.keyed.acquire('keyed', { lease: '1m', wait: '10s' }),
    client.keyed.release('other', KEY),
    client.resetCompletion('job', 'yesterday'),
    client.latch('latch', { count: 1 }).reset(),
    client.revokePermit('permits', { session: 1, handle: 1 }),
    redis.setnx('adapter', 'value'),
    redis.get('adapter'),
  ];
  const settled = Promise.allSettled(calls);
  await cluster.advance(downMs);
  for (const mend of mends) mend();
  const results = await cluster.advanceUntil(settled);
  return new Set(results.map((each) => (each.status === 'rejected' ? each.reason.code : 'ok')));
}

test.each([
  [1000, ['ok']],
  [20_000, ['LOCKD_NO_QUORUM', 'LOCKD_WAIT_TIMEOUT']],
])(
  'calls made while a client is offline wait for the cluster (offline for %i ms, results %j)',
  async (downMs, codes) => {
    expect(await earlyCalls(downMs)).toEqual(new Set(codes));
  },
);
