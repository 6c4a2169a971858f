import { AsyncLocalStorage } from 'node:async_hooks';
import type { Transport } from '@lockd/client';
import { expect, test } from 'vitest';
import { HoldingContext } from '../../src/api/holding.ts';
import { realClock } from '../../src/time/clock.ts';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, soon } from '../support/setup.ts';
import { World } from '../support/world.ts';

test('client event listeners and lock.signal listeners run in the async context in which they were added', async () => {
  const { world, cluster, client } = await connected();
  const requests = new AsyncLocalStorage<string>();
  const heard: string[] = [];
  const hear = (what: string): void => void heard.push(`${what} in ${requests.getStore()}`);
  requests.run('start', () => client.on('disconnected', () => hear('disconnected')));
  await requests.run('first', async () => {
    const lock = await soon(world, client.acquire('a', { lease: '10s' }));
    lock.signal.addEventListener('abort', () => hear('lost'));
  });
  // These calls create the timers and the connection that later trigger the listeners.
  requests.run('second', () => cluster.breakConnections());
  await requests.run('third', () => soon(world, client.acquire('b', { lease: '1s' })));
  await requests.run('fourth', () => world.advance(11_000));
  expect(heard).toEqual(['disconnected in start', 'lost in first']);
});

test('a client event listener that was added inside withLock() can wait for the same lock without a self-deadlock error', async () => {
  const { world, cluster, client } = await connected();
  const waiting: Promise<string>[] = [];
  let finish: (() => void) | undefined;
  const working = client.withLock('a', () => {
    client.on('connected', () => waiting.push(client.withLock('a', () => 'had its turn')));
    return new Promise<void>((resolve) => {
      finish = resolve;
    });
  });
  await world.settle();
  cluster.breakConnections();
  await world.advance(5000);
  finish?.();
  await soon(world, working);
  expect(await soon(world, Promise.all(waiting))).toEqual(['had its turn']);
});

test('a client event listener does not count as holding a lock, even if its timer fires inside withLock()', async () => {
  const { world, cluster, client } = await connected({ sessionTtl: '10s' });
  client.on('suspect', () => void client.acquire('by the listener'));
  cluster.acknowledgesRenewals = false;
  const inside = await soon(
    world,
    new Promise<ReturnType<typeof AsyncLocalStorage.snapshot>>((resolve) => {
      void client.withLock('a', () => new Promise(() => resolve(AsyncLocalStorage.snapshot())));
    }),
  );
  await inside(() => soon(world, client.acquire('within')));
  // A virtual timer fires in the context of the call that advances the clock.
  await inside(() => world.advance(6000));
  expect(Object.fromEntries(cluster.sent('acquire').map((message) => [message[4], message[7]]))).toEqual({
    a: null,
    within: { holding: [1] },
    'by the listener': null,
  });
});

test('the connections and timers of a client do not retain the AsyncLocalStorage data of the call that created them', async () => {
  const requests = new AsyncLocalStorage<string>();
  const world = new World();
  const cluster = new ScriptedCluster(world);
  const found: unknown[] = [];
  const transport: Transport = {
    open(...dial) {
      found.push(requests.getStore());
      return cluster.transport.open(...dial);
    },
  };
  await requests.run('first', () => connecting(world, cluster, { transport }));
  // Check only the first connection. Later ones are opened when the test delivers messages, in the test's own context.
  found.length = 1;
  for (const isTracked of [true, false]) {
    const clock = new HoldingContext(isTracked).outside(realClock);
    const timer = new Promise<void>((resolve) => {
      const look = (): void => {
        found.push(requests.getStore());
        resolve();
      };
      requests.run('second', () => clock.after(0, look, true));
    });
    await timer;
  }
  expect(found).toEqual([undefined, undefined, undefined]);
});
