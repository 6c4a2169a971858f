import { expect, test } from 'vitest';
import type { LockClient } from '../../src/index.ts';
import { connected } from '../support/setup.ts';

const body = (): void => {};
const unknown = { zebra: 1 } as never;
const job = { key: 'k', keep: '1d', zebra: 1 } as const;
const permits = (client: LockClient) => client.semaphore('a', { limit: 2 });

test.each<[string, (client: LockClient) => Promise<unknown>]>([
  ['withAll needs an array', (client) => client.withAll([], body)],
  ['acquireAll needs an array', (client) => client.acquireAll([])],
  ['withAll takes at most', (client) => client.withAll(new Array<string>(100_000).fill('a'), body)],
  ['withAll does not support `steal`: use `withLock`', (client) => client.withAll(['a'], { steal: true }, body)],
  ['withAll does not support `reentrant`', (client) => client.withAll(['a'], { reentrant: {} as never }, body)],
  ['cronJob(name, { key }, body) is always', (client) => client.cronJob('a', { key: 'k', mode: 'shared' }, body)],
  ['`acquire` has no', (client) => client.acquire('a', unknown)],
  ['`tryLock` has no', (client) => client.tryLock('a', unknown)],
  ['`withLock` has no', (client) => client.withLock('a', unknown, body)],
  ['`acquireAll` has no', (client) => client.acquireAll(['a'], unknown)],
  ['`withAll` has no', (client) => client.withAll(['a'], unknown, body)],
  ['`once` has no', (client) => client.once('a', job, body)],
  ['`cronJob` has no', (client) => client.cronJob('a', job, body)],
  ['`election.run` has no', (client) => client.election('a').run(body, unknown)],
  ['`semaphore.acquire` has no', (client) => permits(client).acquire(unknown)],
  ['`tryPermit` has no', (client) => permits(client).tryPermit(unknown)],
  [
    '`withPermit` has no option `permit`: did you mean `permits`?',
    (client) => permits(client).withPermit(body, { permit: 2 } as never),
  ],
])('the error for an invalid argument names the call that was made: %s', async (message, call) => {
  const { client } = await connected();
  await expect(call(client)).rejects.toThrow(message);
});
