import { describe, expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

describe('acquire and release', () => {
  test('acquire() grants a free lock with a fencing token, and the lock is held until release()', async () => {
    const { world, cluster, client } = await connected();
    const acquiring = client.acquire('a');
    await world.settle();
    const lock = await acquiring;
    expect(lock).toMatchObject({
      name: 'a',
      held: true,
      state: 'held',
      holdCount: 1,
      token: cluster.holder('a')?.token,
    });
    expect(lock.remaining).toBeGreaterThan(14_000);
    const releasing = lock.release();
    expect(lock.held).toBe(false);
    await world.settle();
    await releasing;
    expect(cluster.holder('a')).toBeUndefined();
    expect(lock.state).toBe('released');
    expect(lock.signal.aborted).toBe(false);
  });

  test('two acquires of one name by one client are granted one after the other', async () => {
    const { world, client } = await connected();
    const first = client.acquire('a');
    const second = outcome(client.acquire('a'));
    await world.settle();
    expect(second.state).toBe('pending');
    const lock = await first;
    await Promise.all([lock.release(), world.settle()]);
    await world.settle();
    expect(second.state).toBe('fulfilled');
    expect(second.value?.token).toBeGreaterThan((await first).token);
  });

  test('a client sends all requests of one event loop iteration in one frame', async () => {
    const { world, cluster, client } = await connected();
    cluster.frames.length = 0;
    const locks = Promise.all(Array.from({ length: 50 }, (_, index) => client.acquire(`k${index}`)));
    await world.settle();
    expect(cluster.frames).toHaveLength(1);
    cluster.frames.length = 0;
    // Requests that are submitted by promise continuations share a frame too.
    const released = Promise.all((await locks).map((lock) => lock.release()));
    await world.settle();
    await released;
    expect(cluster.frames).toHaveLength(1);
    expect(cluster.frames[0]?.messages).toHaveLength(50);
  });
});
