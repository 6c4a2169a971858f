import { getEventListeners } from 'node:events';
import { describe, expect, test } from 'vitest';
import { connected, outcome, soon } from '../support/setup.ts';

describe('a cancelled wait', () => {
  test('aborting a waiting acquire() rejects it immediately with the abort reason, and removes it from the queue on the server', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const controller = new AbortController();
    const acquiring = outcome(client.acquire('a', { signal: controller.signal }));
    await world.settle();
    expect(cluster.waiters('a')).toBe(1);
    const reason = new Error('enough');
    controller.abort(reason);
    for (let step = 0; step < 3; step++) await Promise.resolve();
    expect(acquiring.error).toBe(reason);
    await world.settle();
    expect(cluster.waiters('a')).toBe(0);
  });

  test('acquire() with an already aborted signal rejects without sending a request', async () => {
    const { world, cluster, client } = await connected();
    await expect(client.acquire('a', { signal: AbortSignal.abort('x') })).rejects.toBe('x');
    await world.settle();
    expect(cluster.sent('acquire')).toEqual([]);
  });

  test('acquire() sends nothing if its signal aborts before the request was sent', async () => {
    const { world, cluster, client } = await connected();
    const controller = new AbortController();
    const acquiring = outcome(client.acquire('a', { signal: controller.signal }));
    controller.abort();
    await world.settle();
    expect(acquiring.state).toBe('rejected');
    expect(cluster.sent('acquire')).toEqual([]);
    expect(cluster.sent('cancel')).toEqual([]);
  });

  test('an aborted acquire() releases a lock that was granted before its cancellation reached the server', async () => {
    const { world, cluster, client } = await connected();
    const controller = new AbortController();
    const acquiring = outcome(client.acquire('a', { signal: controller.signal }));
    // Let the server receive and grant the request, but do not deliver the response yet.
    await new Promise((resolve) => setImmediate(resolve));
    for (const callback of world.clock.turns.splice(0)) callback();
    for (const deliver of world.wire.splice(0)) deliver();
    expect(cluster.holder('a')).toBeDefined();
    controller.abort();
    await world.settle();
    expect(acquiring.state).toBe('rejected');
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('the cancellation of an aborted acquire() is resent on the next connection until it is acknowledged', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const controller = new AbortController();
    void outcome(client.acquire('a', { signal: controller.signal }));
    await world.settle();
    cluster.isDeaf = true;
    controller.abort();
    await world.settle();
    expect(cluster.waiters('a')).toBe(1);
    cluster.isDeaf = false;
    cluster.breakConnections();
    await world.settle();
    expect(cluster.waiters('a')).toBe(0);
    expect(cluster.sent('cancel')).toHaveLength(2);
    expect(new Set(cluster.sent('cancel').map((message) => message[2])).size).toBe(1);
  });

  test('the cancellation of an aborted acquire() is resent with a new sequence number after a retryable error', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const controller = new AbortController();
    void outcome(client.acquire('a', { signal: controller.signal }));
    await world.settle();
    let refusals = 0;
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'cancel' || refusals++ >= 2) return false;
      cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
      return true;
    };
    controller.abort();
    await world.advance(1000);
    expect(cluster.sent('cancel').map((message) => message[2])).toEqual([2, 3, 4]);
    expect(cluster.waiters('a')).toBe(0);
  });

  test('an acquire() with `maxHold` that is aborted before the first response does not keep the process alive', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const controller = new AbortController();
    void outcome(client.acquire('a', { maxHold: '4s', signal: controller.signal }));
    // Let the server receive and queue the request, but do not deliver the response yet.
    await new Promise((resolve) => setImmediate(resolve));
    for (const callback of world.clock.turns.splice(0)) callback();
    for (const deliver of world.wire.splice(0)) deliver();
    expect(cluster.waiters('a')).toBe(1);
    cluster.isDeaf = true;
    controller.abort();
    await world.settle();
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    await world.advance(5000);
    expect([...world.clock.timers].some((timer) => timer.keepsAlive)).toBe(false);
  });

  test('20 waiting acquires that share an AbortSignal add only one listener to it, and remove that afterwards', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const controller = new AbortController();
    const { signal } = controller;
    const waiting = Array.from({ length: 20 }, () => outcome(client.acquire('a', { signal })));
    const holding = outcome(client.acquire('b', { signal }));
    await world.settle();
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    controller.abort('shutdown');
    await world.settle();
    for (const each of waiting) expect(each.error).toBe('shutdown');
    expect(holding.value?.held).toBe(true);
    expect(cluster.waiters('a')).toBe(0);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test('aborting the `signal` option of acquire() has no effect once the lock is held', async () => {
    const { world, client } = await connected();
    const controller = new AbortController();
    const acquiring = client.acquire('a', { signal: controller.signal });
    await world.settle();
    const lock = await acquiring;
    controller.abort();
    await world.settle();
    expect(lock.held).toBe(true);
    expect(lock.signal.aborted).toBe(false);
  });
});

describe('the wait deadline', () => {
  test('the `wait` option of acquire() is sent to the server, and also enforced by the client', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.settle();
    expect(cluster.sent('acquire')[0]?.[5]).toBe(2000);
    await world.advance(1990);
    expect(acquiring.state).toBe('pending');
    await world.advance(20);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', retryable: true });
    expect(cluster.waiters('a')).toBe(0);
  });

  test('acquire() waits 30 s for a busy lock by default', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a'));
    await world.advance(29_900);
    expect(acquiring.state).toBe('pending');
    await world.advance(200);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
  });

  test('acquire() times out after `wait` even if the client has no connection', async () => {
    const { world, cluster, client } = await connected();
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.advance(2100);
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'not-applied' });
  });

  test('the error of a timed-out acquire() explains that the node rejects the credentials', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'hello') return false;
      connection.push([
        'error',
        0,
        0,
        'LOCKD_UNAUTHORIZED',
        'the credentials have expired',
        'not-applied',
        false,
        null,
      ]);
      return true;
    };
    cluster.breakConnections();
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    const trying = outcome(client.tryLock('a'));
    await world.advance(10_100);
    expect(String(acquiring.error)).toMatch(/credentials have expired/);
    expect(String(trying.error)).toMatch(/credentials have expired/);
  });

  test('the error of a timed-out acquire() explains why the node refuses to open a session', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'open') return false;
      const text = 'the leader has too little space on its disk';
      connection.push(['error', 0, message[1], 'LOCKD_OVERLOADED', text, 'not-applied', true, null]);
      return true;
    };
    cluster.endSession(cluster.session.id, true);
    await world.settle();
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.advance(2100);
    expect(String(acquiring.error)).toMatch(/too little space on its disk/);
  });

  test('acquire() rejects with LOCKD_WAIT_TIMEOUT if the server times out the wait before the client does', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: '2s' }));
    await world.settle();
    cluster.endWait(cluster.session.id, 1);
    await world.settle();
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'not-applied' });
  });

  test('the error of a timed-out acquire() names the holder, or the `minHold` that keeps a released lock unavailable', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const own = await soon(world, client.acquire('b', { metadata: { job: 'nightly' } }));
    const reserved = await soon(world, client.acquire('c', { minHold: '1m' }));
    await soon(world, reserved.release());
    const wait = '2s';
    const waits = [
      client.acquire('a', { wait }),
      client.acquire('b', { wait, timeout: '1s' }),
      client.acquireAll(['free', 'a'], { wait }),
      client.acquire('c', { wait }),
    ].map(outcome);
    const trying = outcome(client.tryLock('a', { wait }));
    await world.advance(2100);
    expect(waits.map(({ error }) => (error as Error).message)).toEqual([
      expect.stringMatching(/held by session \d+ since /),
      expect.stringMatching(/^"b" was not granted within 2000 ms: held by this client itself \(job=nightly\)/),
      expect.stringMatching(/^"free" and 1 more were not free together within 2000 ms: "a" is taken: held by session/),
      expect.stringMatching(/`minHold` keeps it reserved for another \d+ ms\. To wait longer, raise `wait`$/),
    ]);
    expect(waits[1]?.error).toMatchObject({ because: 'holder', holder: { handle: own.handle } });
    expect(trying).toEqual({ state: 'fulfilled', value: undefined });
    // Requests that wait for the same lock share one `inspect`. The second `inspect` of `a` belongs to the acquireAll,
    // which first inspected its other lock, `free`.
    expect(cluster.sent('inspect').map(([, , name]) => name)).toEqual(['a', 'b', 'c', 'free', 'a']);
  });

  test('acquire() with `wait: 0` rejects with LOCKD_BUSY and names the holder if the lock is busy', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const acquiring = outcome(client.acquire('a', { wait: 0 }));
    await world.settle();
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_BUSY', because: 'holder', holder: { handle: 1 } });
  });

  test('tryLock() rejects with LOCKD_NO_QUORUM after 10 s if no node is reachable', async () => {
    const { world, cluster, client } = await connected();
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const trying = outcome(client.tryLock('a'));
    await world.advance(10_100);
    expect(trying.error).toMatchObject({ code: 'LOCKD_NO_QUORUM' });
  });

  test('tryLock() resolves with undefined while the lock is busy, and with the lock once it is free', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const trying = outcome(client.tryLock('a'));
    await world.settle();
    expect(trying).toEqual({ state: 'fulfilled', value: undefined });
    free();
    const again = outcome(client.tryLock('a'));
    await world.settle();
    expect(again.value).toMatchObject({ name: 'a', held: true });
  });

  test('tryLock returns undefined if its wait times out in the queue, but rejects if no node is reachable', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const here = outcome(client.tryLock('a', { wait: '2s' }));
    const there = outcome(client.tryLock('a', { wait: '2s' }));
    await world.settle();
    cluster.endWait(cluster.session.id, 2);
    await world.settle();
    expect(there).toEqual({ state: 'fulfilled', value: undefined });
    await world.advance(2100);
    expect(here).toEqual({ state: 'fulfilled', value: undefined });
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const nowhere = outcome(client.tryLock('a', { wait: '2s' }));
    await world.advance(2100);
    expect(nowhere.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
  });

  test('tryLock() resolves with undefined and releases the lock if `wait` ends while the lease of a late grant is being restarted', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const trying = outcome(client.tryLock('a', { wait: 1000, lease: 5000 }));
    await world.settle();
    cluster.intercept = (_connection, message) => {
      if (message[0] !== 'extend') return false;
      return true;
    };
    free();
    await world.advance(1100);
    expect(trying).toEqual({ state: 'fulfilled', value: undefined });
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('an acquire is retried after LOCKD_NO_QUORUM', async () => {
    const { world, cluster, client } = await connected();
    let refusals = 0;
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'acquire' || refusals++ >= 3) return false;
      cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
      return true;
    };
    const acquiring = outcome(client.acquire('a', { wait: '5s' }));
    await world.advance(3000);
    expect(acquiring.value?.held).toBe(true);
  });
});

test('retrying an aborted sessionless acquire (keyed.acquire()) with the same key rejects, instead of returning a lock that the abort then releases', async () => {
  const { world, cluster, client } = await connected();
  const options = { lease: '1m', key: 'k'.repeat(16) } as const;
  const controller = new AbortController();
  cluster.isDeaf = true;
  outcome(client.keyed.acquire('a', { ...options, signal: controller.signal }));
  await world.settle();
  controller.abort();
  await world.settle();
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  cluster.breakConnections();
  await world.settle();
  const repeated = outcome(client.keyed.acquire('a', options));
  cluster.isDeaf = false;
  cluster.unreachable.clear();
  await world.advance(3000);
  expect([repeated.value, cluster.holder('a')]).toEqual([undefined, undefined]);
  expect(repeated.error).toMatchObject({ code: 'LOCKD_NOT_HELD' });
});
