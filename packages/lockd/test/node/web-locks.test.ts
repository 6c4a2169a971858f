import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestNodes } from '../support/nodes.ts';

let cluster: TestNodes;
let clients: readonly LockClient[];

beforeAll(async () => {
  cluster = await TestNodes.start(1);
  const endpoints = [(await cluster.leader()).clientUrl];
  clients = await Promise.all([connect({ endpoints }), connect({ endpoints })]);
});
afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await cluster.stop();
});

test('Web Locks: readers and writers share one queue, and a steal overtakes it and aborts all holders', async () => {
  const [mine, theirs] = clients as [LockClient, LockClient];
  const order: string[] = [];
  const tokens: number[] = [];
  const hold = (client: LockClient): Promise<unknown> =>
    client.locks
      .request('page', { mode: 'shared' }, (lock) => {
        tokens.push(lock.token);
        return new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
      })
      .catch((error: unknown) => error);
  const holders = [hold(mine), hold(theirs)];
  await until('both to share it', () => tokens.length === 2);
  const writer = mine.locks.request('page', () => order.push('writer'));
  await until('the writer to wait', async () => (await mine.locks.query()).pending.length === 1);
  const reader = theirs.locks.request('page', { mode: 'shared' }, () => order.push('reader'));

  const { held, pending } = await until('the reader to wait', async () => {
    const snapshot = await mine.locks.query();
    return snapshot.pending.length === 2 ? snapshot : undefined;
  });
  const [me, them] = [String(mine.session), String(theirs.session)];
  expect(held.map(({ clientId }) => clientId).toSorted()).toEqual([me, them].toSorted());
  expect(pending).toEqual([
    { name: 'page', mode: 'exclusive', clientId: me },
    { name: 'page', mode: 'shared', clientId: them },
  ]);
  const options = { mode: 'shared', ifAvailable: true } as const;
  expect(await mine.locks.request('page', options, (lock) => lock)).toBeNull();

  const token = await theirs.locks.request('page', { steal: true }, (lock) => {
    order.push('thief');
    return lock.token;
  });
  expect(token).toBeGreaterThan(Math.max(...tokens));
  const stolen = expect.objectContaining({ name: 'AbortError', cause: expect.objectContaining({ reason: 'stolen' }) });
  expect(await Promise.all(holders)).toEqual([stolen, stolen]);
  await Promise.all([writer, reader]);
  expect(order).toEqual(['thief', 'writer', 'reader']);
});
