import { expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

test('the client counts the lease of a lock that is granted after a wait from when it sent the request that confirms the grant', async () => {
  const { world, cluster, client } = await connected();
  const free = cluster.occupy('a');
  const acquiring = outcome(client.acquire('a', { lease: '5s', wait: '1m' }));
  await world.advance(20_000);
  world.delayMs = 400;
  free();
  // The grant, the confirmation and its response take 400 ms each.
  await world.advance(1200);
  expect(acquiring.value?.held).toBe(true);
  expect(acquiring.value?.remaining).toBeLessThanOrEqual(5000 * 0.98 - 100 - 800);
});

test('after each reconnect, the client asks again for the state of a waiting acquire until it gets a response', async () => {
  const { world, cluster, client } = await connected();
  const free = cluster.occupy('a');
  const acquiring = outcome(client.acquire('a'));
  await world.settle();
  cluster.intercept = (_connection, message) => message[0] === 'ask';
  cluster.breakConnections();
  await world.settle();
  expect(cluster.sent('ask')).toHaveLength(1);
  cluster.intercept = undefined;
  cluster.isMute = true;
  free();
  await world.settle();
  cluster.isMute = false;
  cluster.breakConnections();
  await world.advance(2000);
  expect(acquiring.value?.held).toBe(true);
});

test('acquires that are buffered in the client are still sent after 1,100 others between them were aborted', async () => {
  const { world, cluster, client } = await connected();
  cluster.isDeaf = true;
  // Reach the limit of 1,024 operations in flight, so that later requests are buffered in the client.
  for (let count = 0; count < 1024; count++) client.acquire(`full ${count}`).catch(() => {});
  const first = outcome(client.acquire('first'));
  const giveUp = new AbortController();
  for (let count = 0; count < 1100; count++) client.acquire(`gone ${count}`, { signal: giveUp.signal }).catch(() => {});
  const last = outcome(client.acquire('last'));
  await world.settle();
  giveUp.abort();
  await world.settle();
  cluster.isDeaf = false;
  cluster.breakConnections();
  await world.advance(3000);
  expect([first.value?.held, last.value?.held]).toEqual([true, true]);
});

test('an extended lease counts from when the extension was sent, however late the response is', async () => {
  const { world, client } = await connected();
  const acquiring = outcome(client.acquire('a', { lease: '5s' }));
  await world.settle();
  world.delayMs = 400;
  const extending = outcome(acquiring.value!.extend('10s'));
  await world.advance(900);
  expect(extending.state).toBe('fulfilled');
  expect(acquiring.value?.remaining).toBeLessThanOrEqual(10_000 * 0.98 - 100 - 900);
});

test('a waiting once() resolves with `ran: false` if another client finishes the job just as the wait times out', async () => {
  const { world, cluster, client } = await connected();
  cluster.occupy('a');
  const duplicate = outcome(client.once('a', { key: 'k', keep: '1d', wait: 500 }, () => {}));
  await world.settle();
  const [, session, seq] = cluster.sent('acquire')[0] ?? [];
  cluster.loses = ([type]) => type === 'ended';
  cluster.intercept = (connection, [type]) => {
    if (type === 'cancel') connection.push(['ok', session as number, Number(seq), { done: true }]);
    return type === 'cancel';
  };
  await world.advance(600);
  expect(duplicate.value).toEqual({ ran: false });
});
