import { type ConnectOptions, type LockClient, LockLost } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
import { redisForLocks } from '../../src/redis/index.ts';
import { connected, outcome, type Scene } from '../support/setup.ts';

const inBackground = (options: Partial<ConnectOptions> = {}) => connected({ awaitRelease: false, ...options });

/** Makes the cluster drop every release request. */
function ignoreReleases({ cluster }: Scene): void {
  cluster.intercept = (_connection, message) => message[0] === 'release';
}

/** Rejects the next release with a retryable error, so that the client sends it again later. */
function refuseOneRelease({ cluster }: Scene): void {
  let isDone = false;
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'release' || isDone) return false;
    isDone = true;
    cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
    return true;
  };
}

describe('awaitRelease: false', () => {
  test.each<[string, (client: LockClient) => Promise<unknown>]>([
    ['withLock', (client) => client.withLock('a', () => 7)],
    ['withAll', (client) => client.withAll(['a', 'b'], () => 7)],
    ['withPermit', (client) => client.semaphore('a', { limit: 2 }).withPermit(() => 7)],
  ])('with awaitRelease: false, the call %s resolves before its release is acknowledged', async (_name, call) => {
    const scene = await inBackground();
    ignoreReleases(scene);
    const result = outcome(call(scene.client));
    await scene.world.settle();
    expect([result.value, scene.cluster.sent('release').length]).toEqual([7, 1]);
  });

  test.each<[string, (client: LockClient) => Promise<unknown>]>([
    [
      'a job that has extended its lock',
      (client) => client.once('a', { key: 'k', keep: '1d', lease: '1m' }, (lock) => lock.extend('1m')),
    ],
    ['an election', (client) => client.election('a').run(() => 7)],
    ['a Web Lock', (client) => client.locks.request('a', () => 7)],
  ])(
    'with awaitRelease: false, a call that must confirm its release (%s) still waits for that release',
    async (_name, call) => {
      const scene = await inBackground();
      ignoreReleases(scene);
      const result = outcome(call(scene.client));
      await scene.world.settle();
      expect([result.state, scene.cluster.sent('release').length]).toEqual(['pending', 1]);
    },
  );

  test('with awaitRelease: false, withLock() rejects with the error of its callback, and releases the lock', async () => {
    const { world, cluster, client } = await inBackground();
    const error = new Error('failed');
    const result = outcome(client.withLock('a', () => Promise.reject(error)));
    await world.settle();
    expect([result.error, cluster.holder('a')]).toEqual([error, undefined]);
  });

  test('with awaitRelease: false, a release and the next acquire of the same lock are sent in one frame', async () => {
    const { world, cluster, client } = await inBackground();
    const sees = vi.spyOn(cluster, 'sees');
    const result = outcome(client.withLock('a', () => {}).then(() => client.withLock('a', () => 7)));
    await world.settle();
    const frames = sees.mock.calls.map(([, messages]) => messages.map(([type]) => type).join(' '));
    expect([result.value, frames]).toEqual([7, ['acquire', 'release acquire', 'release']]);
  });

  test.each<[string, (client: LockClient) => Promise<boolean>]>([
    ['tryLock', async (client) => (await client.tryLock('b')) !== undefined],
    ['acquireAll without a wait', async (client) => (await client.acquireAll(['c', 'b'], { wait: 0 })).held],
    ['acquire', async (client) => (await client.acquire('b')).held],
    ['a keyed lock', async (client) => (await client.keyed.acquire('b', { lease: '1m', wait: 0 })).token > 0],
    ['the Redis adapter', async (client) => (await redisForLocks(client).setnx('b', 'value')) === 1],
    ['inspect', async (client) => (await client.inspect('b')).holderCount === 0],
    ['list', async (client) => (await client.list()).length === 0],
  ])(
    'with awaitRelease: false, a later call (%s) finds a just-released lock free, even if the release had to be retried',
    async (_name, isFree) => {
      const scene = await inBackground({ prefix: 'app:' });
      refuseOneRelease(scene);
      const result = outcome(scene.client.withAll(['a', 'b'], () => {}).then(() => isFree(scene.client)));
      await scene.world.advance(2000);
      expect([result.value, scene.cluster.sent('release').length]).toEqual([true, 2]);
    },
  );

  test.each<[string, (client: LockClient) => Promise<unknown>]>([
    [
      'upgrade',
      async (client) => {
        const lock = await client.acquire('a', { mode: 'shared' });
        await client.withLock('a', { mode: 'shared' }, () => {});
        await lock.upgrade();
      },
    ],
    [
      'downgrade',
      (client) =>
        client.withLock('a', async (lock) => {
          await client.withLock('a', { reentrant: lock }, () => {});
          await lock.downgrade();
        }),
    ],
    [
      'unreserve',
      async (client) => {
        await client.withLock('a', { minHold: '1m' }, () => {});
        expect(await client.unreserve('a')).toBe(1);
      },
    ],
  ])(
    'with awaitRelease: false, a later call (%s) takes effect after an earlier release, even if that had to be retried',
    async (_name, work) => {
      const scene = await inBackground({ prefix: 'app:' });
      refuseOneRelease(scene);
      const result = outcome(work(scene.client));
      await scene.world.advance(2000);
      expect([result.state, result.error]).toEqual(['fulfilled', undefined]);
    },
  );

  test.each([
    ['upgrade', 'release()'],
    ['upgrade', 'the end of withLock'],
    ['downgrade', 'release()'],
    ['downgrade', 'the end of withLock'],
  ] as const)('with awaitRelease: false, a delayed %s() is not overtaken by %s', async (change, end) => {
    const { world, cluster, client } = await inBackground();
    const mode = change === 'upgrade' ? 'shared' : 'exclusive';
    const result = outcome(
      client.withLock('a', { mode }, async (lock) => {
        await client.withLock('a', { mode, reentrant: change === 'downgrade' && lock }, () => {});
        const changed = outcome(lock[change]());
        if (end === 'release()') await lock.release();
        return changed;
      }),
    );
    await world.advance(100);
    expect([result.value?.state, cluster.sent(change).length, cluster.holder('a')]).toEqual([
      'fulfilled',
      1,
      undefined,
    ]);
  });

  test('with awaitRelease: false, upgrade() still rejects with LOCKD_CONFLICT if another holder shares the lock', async () => {
    const scene = await inBackground();
    const { client } = scene;
    refuseOneRelease(scene);
    const shared = () => client.acquire('a', { mode: 'shared' });
    const result = outcome(
      Promise.all([shared(), shared(), client.withLock('a', { mode: 'shared' }, () => {})]).then(([lock]) =>
        lock.upgrade(),
      ),
    );
    await scene.world.advance(2000);
    expect(result.error).toMatchObject({ code: 'LOCKD_CONFLICT' });
  });

  test("with awaitRelease: false, tryLock() waits for all of the client's pending releases of that lock", async () => {
    const scene = await inBackground();
    const { client } = scene;
    refuseOneRelease(scene);
    const readers = outcome(Promise.all([1, 2].map(() => client.withLock('a', { mode: 'shared' }, () => {}))));
    await scene.world.settle();
    expect([readers.state, scene.cluster.table.inspect('a')?.holderCount]).toEqual(['fulfilled', 1]);
    const tried = outcome(client.tryLock('a'));
    await scene.world.advance(2000);
    expect(tried.value?.held).toBe(true);
  });

  test('with awaitRelease: false, a later acquire() does not overtake a tryLock() that waits for a pending release', async () => {
    const scene = await inBackground();
    const { client } = scene;
    refuseOneRelease(scene);
    const tried = outcome(
      client
        .withLock('a', () => {})
        .then(() => {
          const first = client.tryLock('a');
          outcome(client.acquire('a'));
          return first;
        }),
    );
    await scene.world.advance(2000);
    expect(tried.value?.held).toBe(true);
  });

  test('with awaitRelease: false, a pending release does not delay requests for other locks, or status()', async () => {
    const scene = await inBackground();
    const { client } = scene;
    ignoreReleases(scene);
    const results = outcome(
      client.withLock('a', () => {}).then(() => Promise.all([client.tryLock('b'), client.status()])),
    );
    await scene.world.settle();
    expect(results.value?.[0]?.held).toBe(true);
  });

  test('with awaitRelease: false, calls behind an unacknowledged release still time out, and onReleaseError is called', async () => {
    const onReleaseError = vi.fn<(error: unknown) => void>();
    const scene = await inBackground({ requestTimeout: 300, releaseTimeout: 400, onReleaseError });
    const { client } = scene;
    ignoreReleases(scene);
    const results = outcome(
      client.withLock('a', () => {}).then(() => Promise.allSettled([client.tryLock('a'), client.inspect('a')])),
    );
    await scene.world.advance(500);
    const notSent = { reason: { outcome: 'not-applied' } };
    expect(results.value).toMatchObject([notSent, notSent]);
    expect(onReleaseError.mock.calls).toMatchObject([[{ code: 'LOCKD_OUTCOME_UNKNOWN' }]]);
  });

  test('with awaitRelease: false, withLock() rejects if the lock is lost during its callback, and reports a later detected loss to onReleaseError', async () => {
    const onReleaseError = vi.fn<(error: unknown) => void>();
    const { world, cluster, client } = await inBackground({ onReleaseError });
    const early = outcome(
      client.withLock('a', (lock) => {
        cluster.take('a', 'stolen');
        return new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
      }),
    );
    const late = outcome(client.withLock('b', () => cluster.take('b', 'stolen')));
    await world.settle();
    expect(early.error).toBeInstanceOf(LockLost);
    expect(late.state).toBe('fulfilled');
    expect(onReleaseError.mock.calls).toMatchObject([[{ reason: 'stolen', message: expect.stringContaining('"b"') }]]);
  });

  test('close() sends the release first, and resolves after the lock is free', async () => {
    const scene = await inBackground();
    const { world, cluster, client } = scene;
    const closed = outcome(client.withLock('a', { lockDelay: '1m' }, () => {}).then(() => client.close()));
    await world.settle();
    expect([closed.state, cluster.sent('release').length, cluster.holder('a')]).toEqual(['fulfilled', 1, undefined]);
  });
});
