import { describe, expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

const never = new Promise<void>(() => {});

describe('a call under a lock that asks for the same lock', () => {
  test('a nested withLock() for the same lock is granted after the outer callback returns, if that did not await it', async () => {
    const { world, client } = await connected();
    let listener: ReturnType<typeof outcome<string>> | undefined;
    const body = client.withLock('a', async () => {
      listener = outcome(client.withLock('a', () => 'heard'));
      await client.withLock('b', () => {});
    });
    await world.settle();
    await world.settle();
    await body;
    await world.settle();
    expect(listener).toEqual({ state: 'fulfilled', value: 'heard' });
  });

  test.each([
    [{}, 3000],
    [{ wait: '1s' } as const, 1000],
    [{ wait: Number.POSITIVE_INFINITY }, 3000],
  ])(
    'an awaited nested withLock() for the same lock, with the options %j, rejects with LOCKD_SELF_DEADLOCK',
    async (options, afterMs) => {
      const { world, cluster, client } = await connected();
      const running = outcome(client.withLock('a', () => client.withLock('a', options, () => {})));
      await world.advance(afterMs - 1);
      expect(running.state).toBe('pending');
      await world.advance(10);
      expect(running.error).toMatchObject({
        code: 'LOCKD_SELF_DEADLOCK',
        retryable: false,
        message: expect.stringMatching(/`reentrant: lock`.*`background: true`/),
      });
      expect([cluster.holder('a'), cluster.waiters('a')]).toEqual([undefined, 0]);
    },
  );

  test('a nested acquire() of the same lock rejects with LOCKD_SELF_DEADLOCK even if the server responds later than `deadlockAfter`', async () => {
    const { world, client } = await connected({ deadlockAfter: 100 });
    world.delayMs = 100;
    const running = outcome(client.withLock('a', () => client.acquire('a', { wait: Number.POSITIVE_INFINITY })));
    await world.advance(1000);
    expect(running.error).toMatchObject({ code: 'LOCKD_SELF_DEADLOCK' });
  });

  test('a nested tryLock() of the same lock with `wait: Infinity` rejects with LOCKD_SELF_DEADLOCK', async () => {
    const { world, client } = await connected();
    const running = outcome(client.withLock('a', () => client.tryLock('a', { wait: Number.POSITIVE_INFINITY })));
    await world.advance(3100);
    expect(running.error).toMatchObject({ code: 'LOCKD_SELF_DEADLOCK' });
  });

  test('inside withLock(), acquireAll() of the same lock fails as a self-deadlock, but tryLock() with a finite wait reports the lock as busy', async () => {
    const { world, client } = await connected();
    const all = outcome(client.withLock('b', () => client.acquireAll(['a', 'b'])));
    const tried = outcome(client.withLock('c', () => client.tryLock('c', { wait: '5s' })));
    await world.advance(5100);
    expect(all.error).toMatchObject({
      code: 'LOCKD_SELF_DEADLOCK',
      message: expect.stringMatching(/^"b" is already held by .* release the lock first;/),
    });
    expect(tried).toEqual({ state: 'fulfilled', value: undefined });
  });

  test('a nested acquire of the same semaphore is not a self-deadlock, because another holder may release a permit', async () => {
    const { world, client } = await connected();
    const semaphore = client.semaphore('a', { limit: 1 });
    const inner = outcome(semaphore.withPermit(() => semaphore.acquire()));
    await world.advance(20_000);
    expect(inner.state).toBe('pending');
  });

  test('a nested withLock() for the same lock keeps waiting behind other clients after the outer callback has returned', async () => {
    const { world, cluster, client } = await connected();
    let inner: ReturnType<typeof outcome<void>> | undefined;
    await Promise.all([
      client.withLock('a', async () => {
        cluster.occupy('a');
        inner = outcome(client.withLock('a', () => {}));
      }),
      world.settle(),
    ]);
    await world.advance(10_000);
    expect(inner?.state).toBe('pending');
  });

  test('a nested withLock() for the same lock with `background: true` waits for its normal timeout', async () => {
    const { world, client } = await connected();
    let inner: ReturnType<typeof outcome<void>> | undefined;
    void client.withLock('a', () => {
      inner = outcome(client.withLock('a', { background: true }, () => {}));
      return never;
    });
    await world.advance(20_000);
    expect(inner?.state).toBe('pending');
    await world.advance(10_100);
    expect(inner?.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
  });

  test('with `deadlockAfter: 0`, a nested acquire() of the same lock reports the held lock to the server', async () => {
    const { world, cluster, client } = await connected({ deadlockAfter: 0 });
    void client.withLock('a', () => client.acquire('a')).catch(() => {});
    await world.settle();
    // The server then rejects the acquire at once.
    expect(cluster.sent('acquire')[1]?.[7]).toEqual({ holding: [1] });
  });
});
