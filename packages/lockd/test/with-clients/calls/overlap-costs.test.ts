/** Counts the round trips of overlapping calls. Only a call that conflicts with a pending one takes more than one. */
import type { LockClient } from '@lockd/client';
import { redisForLocks } from '@lockd/client/redis';
import { beforeAll, expect, test } from 'vitest';
import { Redlock5 } from '../../redis/libraries.ts';
import { DistantNodes } from '../../support/distant-nodes.ts';

/** From the client to the leader and a follower, and back. */
const HOPS_PER_WRITE = 4;

let nodes: DistantNodes;
let client: LockClient;

beforeAll(async () => {
  nodes = await DistantNodes.start(15);
  client = await nodes.connect();
  await nodes.pass(10_000);
});

async function roundTripsOf(...calls: readonly Promise<unknown>[]): Promise<number> {
  return (await nodes.hopsOf(Promise.all(calls))) / HOPS_PER_WRITE;
}

test('100 extends of one length and a downgrade take one round trip together', async () => {
  const lock = await nodes.result(client.acquire('same', { lease: '1m' }));
  expect(await roundTripsOf(...Array.from({ length: 100 }, () => lock.extend('1m')), lock.downgrade())).toBe(1);
});

test('100 extends of different lengths take two round trips together, and one before a release', async () => {
  const lock = await nodes.result(client.acquire('different', { lease: '1m' }));
  const extendOften = (): Promise<void>[] => Array.from({ length: 100 }, (_, count) => lock.extend(60_000 + count));
  expect(await roundTripsOf(...extendOften())).toBe(2);
  expect(await roundTripsOf(...extendOften(), lock.release())).toBe(1);
});

test('each call of Redlock takes one round trip, also beside the release of the previous holder', async () => {
  const redlock = new Redlock5([redisForLocks(client)], { retryCount: 0 });
  const acquired = redlock.acquire(['redlock'], 60_000);
  expect(await roundTripsOf(acquired)).toBe(1);
  const extended = (await acquired).extend(60_000);
  expect(await roundTripsOf(extended)).toBe(1);
  // Redlock's first release sends its command too late to precede an acquire of the same turn.
  expect(await roundTripsOf((await extended).release())).toBe(1);
  const released = (await nodes.result(redlock.acquire(['redlock'], 60_000))).release();
  const next = redlock.acquire(['redlock'], 60_000);
  expect(await roundTripsOf(released, next)).toBe(1);
});

test('competing SET commands take one round trip together, and a DEL behind a SET takes a second', async () => {
  const redis = redisForLocks(client);
  expect(await roundTripsOf(redis.set('one', 'a', 'NX'), redis.set('one', 'b', 'NX'), redis.del('other'))).toBe(1);
  expect(await roundTripsOf(redis.set('two', 'a', 'NX'), redis.del('two'))).toBe(2);
});

test('each call on a keyed lock takes one round trip, also beside the release of another key', async () => {
  const { keyed } = client;
  const { key } = await nodes.result(keyed.acquire('keyed', { lease: '1m' }));
  const calls = [
    keyed.extend('keyed', key, '2m'),
    keyed.release('keyed', key),
    keyed.acquire('keyed', { lease: '1m', wait: 0 }),
  ];
  expect(await roundTripsOf(...calls)).toBe(1);
});
