import { connect, type HeldLock, type LockClient } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, outcome, type Scene } from '../support/setup.ts';
import { fixedRandom, World } from '../support/world.ts';

interface Options {
  readonly timeout?: number;
  readonly signal?: AbortSignal;
}

/** Every call that a healthy cluster responds to immediately. */
const CALLS: readonly [string, (client: LockClient, lock: HeldLock, options: Options) => Promise<unknown>][] = [
  ['tryLock', (client, _lock, options) => client.tryLock('b', options)],
  ['acquire', (client, _lock, options) => client.acquire('b', options)],
  ['inspect', (client, _lock, options) => client.inspect('b', options)],
  ['list', (client, _lock, options) => client.list('', options)],
  ['status', (client, _lock, options) => client.status(options)],
  ['leader', (client, _lock, options) => client.election('b').leader(options)],
  ['setLimit', (client, _lock, options) => client.semaphore('b', { limit: 1 }).setLimit(2, options)],
  ['release', (_client, lock, options) => lock.release(options)],
  ['extend', (_client, lock, options) => lock.extend('10s', options)],
  ['upgrade', (_client, lock, options) => lock.upgrade(options)],
  ['downgrade', (_client, lock, options) => lock.downgrade(options)],
];

/** Acquires a lock, and then pauses all nodes. */
async function silenced(): Promise<Scene & { readonly lock: HeldLock }> {
  const scene = await connected({ sessionTtl: '1m' });
  const acquired = outcome(scene.client.acquire('a', { lease: '1m' }));
  await scene.world.settle();
  for (const endpoint of scene.cluster.endpoints) scene.cluster.stop(endpoint);
  return { ...scene, lock: acquired.value as HeldLock };
}

describe('if no node responds', () => {
  test.each(CALLS)(
    'the SDK method %s() rejects with LOCKD_NO_QUORUM after its `timeout` if no node responds',
    async (_name, call) => {
      const { world, client, lock } = await silenced();
      const called = outcome(call(client, lock, { timeout: 300 }));
      await world.advance(299);
      expect(called.state).toBe('pending');
      await world.advance(10);
      expect(called.error).toMatchObject({ code: 'LOCKD_NO_QUORUM', retryable: true });
    },
  );

  test.each(CALLS)(
    'the SDK method %s() rejects when its `signal` aborts while no node responds',
    async (_name, call) => {
      const { world, client, lock } = await silenced();
      const reason = new Error('the request was closed');
      const controller = new AbortController();
      const called = outcome(call(client, lock, { signal: controller.signal }));
      await world.advance(100);
      controller.abort(reason);
      await world.settle();
      expect(called).toEqual({ state: 'rejected', error: reason });
      const late = outcome(call(client, lock, { signal: controller.signal }));
      await world.settle();
      expect(late.state).toBe('rejected');
    },
  );

  test('connect() rejects when its signal aborts, and leaves no timer or listener', async () => {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    const controller = new AbortController();
    const { endpoints, transport } = cluster;
    const options = { endpoints, transport, clock: world.clock, random: fixedRandom(), signal: controller.signal };
    const pageListeners = new Set<unknown>();
    vi.stubGlobal('addEventListener', (_type: string, listener: unknown) => pageListeners.add(listener));
    vi.stubGlobal('removeEventListener', (_type: string, listener: unknown) => pageListeners.delete(listener));
    const connecting = outcome(connect(options));
    await world.advance(1000);
    controller.abort(new Error('stopped'));
    await world.settle();
    expect(connecting.error).toMatchObject({ message: 'stopped' });
    expect(world.clock.timers.size).toBe(0);
    await expect(connect(options)).rejects.toThrow('stopped');
    expect(pageListeners.size).toBe(0);
  });
});

test('the `timeout` option of acquire() limits the wait for the first response, not the wait for a busy lock', async () => {
  const { world, cluster, client } = await connected();
  const free = cluster.occupy('a');
  const acquiring = outcome(client.acquire('a', { wait: '1m', timeout: '1s' }));
  await world.advance(30_000);
  expect(acquiring.state).toBe('pending');
  free();
  await world.settle();
  expect(acquiring.state).toBe('fulfilled');
});

describe('tryLock', () => {
  test('tryLock() resolves with the lock, or with undefined if the lock is busy', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('busy');
    const calls = [client.tryLock('a'), client.tryLock('busy'), client.tryLock('busy', { wait: '5s' })].map(outcome);
    await world.advance(1000);
    expect(calls.map(({ state }) => state)).toEqual(['fulfilled', 'fulfilled', 'pending']);
    expect(calls[0]?.value).toMatchObject({ name: 'a', held: true });
    expect(calls[1]?.value).toBeUndefined();
    free();
    await world.settle();
    expect(calls[2]?.value).toMatchObject({ name: 'busy', held: true });
  });
});

describe('wait: Infinity', () => {
  test.each(['acquire', 'tryLock'] as const)(
    'the SDK method %s() with `wait: Infinity` queues again when the server times out its wait',
    async (call) => {
      const { world, cluster, client } = await connected();
      const free = cluster.occupy('a');
      const acquiring = outcome<unknown>(client[call]('a', { wait: Number.POSITIVE_INFINITY }));
      await world.settle();
      const [[, session, handle] = []] = cluster.sent('acquire');
      if (session === undefined || handle === undefined) throw new Error('nothing was asked for');
      cluster.endWait(session, handle);
      await world.settle();
      expect(acquiring.state).toBe('pending');
      free();
      await world.settle();
      expect(acquiring.value).toMatchObject({ held: true });
    },
  );

  test("acquire() with `wait: Infinity` queues again after its session is lost, and no longer reports that session's locks as held", async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('a');
    const running = outcome(
      client.withLock('outer', () => client.acquire('a', { wait: Number.POSITIVE_INFINITY }).then((lock) => lock.name)),
    );
    await world.settle();
    cluster.endSession(cluster.session.id, true);
    await world.advance(1000);
    free();
    await world.advance(1000);
    expect(cluster.sent('acquire').map((message) => message[7])).toEqual([null, { holding: [1] }, null]);
    // The outer lock was lost.
    expect(running.error).toMatchObject({ code: 'LOCKD_LOST' });
  });

  test('a re-entrant acquire with `wait: Infinity` rejects instead of retrying if the outer lock is lost', async () => {
    const { world, cluster, client } = await connected();
    const acquired = outcome(client.acquire('a'));
    await world.settle();
    cluster.take('a', 'stolen');
    await world.settle();
    const options = { reentrant: acquired.value as HeldLock, wait: Number.POSITIVE_INFINITY };
    const entering = outcome(client.acquire('a', options));
    await world.settle();
    expect(entering.error).toMatchObject({ code: 'LOCKD_LOST' });
  });
});
