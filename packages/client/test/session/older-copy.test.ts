import { describe, expect, test } from 'vitest';
import { connected, outcome, type Scene, soon } from '../support/setup.ts';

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

describe('a session that attaches to a copy whose log has grown past every index that the client has seen', () => {
  /** Copies the log. Returns a function that replaces the cluster with that copy. */
  function copyLog({ world, cluster }: Scene): () => Promise<void> {
    const log = [...cluster.log];
    return async () => {
      const { lastIndex } = cluster;
      cluster.restore(log);
      while (cluster.lastIndex <= lastIndex) cluster.occupy(`other ${cluster.lastIndex}`);
      await world.advance(1000);
    };
  }

  test('is closed if the copy lacks a release, so that the lock becomes free', async () => {
    const scene = await connected();
    const { world, cluster, client } = scene;
    const { id } = cluster.session;
    const kept = await soon(world, client.acquire('kept'));
    const released = await soon(world, client.acquire('released'));
    const switchToCopy = copyLog(scene);
    await soon(world, released.release());

    await switchToCopy();
    expect(cluster.holder('released')).toBeUndefined();
    expect(cluster.sessions.has(id)).toBe(false);
    expect(kept.signal.reason).toMatchObject({ code: 'LOCKD_LOST', reason: 'session-ended' });
    const again = await soon(world, client.acquire('released'));
    expect(again.token).toBeGreaterThan(released.token);
  });

  test('loses a lock whose acquire the copy lacks, without waiting for a query', async () => {
    const scene = await connected();
    const switchToCopy = copyLog(scene);
    const lock = await soon(scene.world, scene.client.acquire('a'));

    scene.cluster.loses = ([type]) => type === 'requests';
    await switchToCopy();
    expect(lock.held).toBe(false);
  });

  test('loses a lock for which it still waits in the copy', async () => {
    const scene = await connected();
    const { world, cluster, client } = scene;
    const free = cluster.occupy('a');
    const waiting = client.acquire('a', { wait: '1m' });
    await world.settle();
    const switchToCopy = copyLog(scene);
    free();
    const lock = await soon(world, waiting);

    await switchToCopy();
    expect(lock.held).toBe(false);
    expect(cluster.waiters('a')).toBe(0);
  });

  test('expires instead of being closed if it holds a lock with a lockDelay', async () => {
    const scene = await connected();
    const { world, cluster, client } = scene;
    const delayed = await soon(world, client.acquire('delayed', { lockDelay: '5s' }));
    const switchToCopy = copyLog(scene);
    await soon(world, client.acquire('a'));

    await switchToCopy();
    expect(delayed.held).toBe(false);
    expect(cluster.sent('close')).toEqual([]);
  });

  test('keeps its locks if the copy lacks nothing of the session', async () => {
    const scene = await connected();
    const lock = await soon(scene.world, scene.client.acquire('a'));
    const switchToCopy = copyLog(scene);
    scene.cluster.occupy('b');

    await switchToCopy();
    expect(lock.held).toBe(true);
  });
});

describe('a session keeps its locks when it attaches to the same log', () => {
  test.each(['refused', 'lost'])('after a node has %s its latest operation', async (fate) => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'acquire') return false;
      if (fate === 'refused') cluster.refuse(connection, message, 'LOCKD_INVALID', false);
      return true;
    };
    outcome(client.acquire('b'));
    await world.settle();

    cluster.breakConnections();
    await world.advance(1000);
    expect(cluster.session.epoch).toBeGreaterThan(1);
    expect(lock.held).toBe(true);
  });

  test('if a node that replays its log reports an outdated state before the attach', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const { id, connection } = cluster.session;

    connection?.push(['reattach', id], ['requests', id, [[1, 'waiting', 1]]]);
    await world.settle();
    expect(cluster.session.epoch).toBeGreaterThan(1);
    expect(lock.held).toBe(true);
  });
});
