import { expect, test } from 'vitest';
import { connected, outcome } from './support/setup.ts';

const TTL_MS = 15_000;
const FIRST = 1_800_000_000_000_000;

test.each([
  ['contains its session', 0, 0],
  ['lacks its session', 1, TTL_MS],
])(
  'a client refuses a cluster restored from an older disk copy (one that %s), but accepts a properly recovered one',
  async (_, missing, awayMs) => {
    const { world, cluster, client } = await connected();
    for (let other = 0; other < 50; other++) cluster.occupy(`other ${other}`);
    const taking = client.acquire('a');
    await world.settle();
    const lock = await taking;

    const { log, lastIndex } = cluster;
    cluster.restore(log.slice(0, cluster.session.id - missing));
    await world.advance(1000 + awayMs);
    expect(lock.held).toBe(false);
    const acquiring = outcome(client.acquire('b', { wait: '2s' }));
    await world.advance(2000);
    expect(acquiring.error).toMatchObject({
      message: expect.stringMatching(`older copy of its data.* lacks log entry ${lastIndex}`),
    });
    expect(cluster.holder('b')).toBeUndefined();

    // Let the restored cluster's log grow past every index that the client has seen.
    for (let other = 0; other < 100; other++) cluster.occupy(`later ${other}`);
    const waiting = outcome(client.acquire('b', { wait: '5m' }));
    await world.advance(60_000);
    expect(cluster.holder('b')).toBeUndefined();

    cluster.recover('successor', FIRST, { family: cluster.clusterId, firstIndex: FIRST });
    await world.advance(10_000);
    expect(waiting.value?.token).toBeGreaterThan(FIRST);
  },
);
