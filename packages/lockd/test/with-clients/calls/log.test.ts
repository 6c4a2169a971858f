import type { LockClient, LogFields } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { beforeEach, expect, test, vi } from 'vitest';

let emitted: unknown[] = [];
beforeEach(() => {
  emitted = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((_, options) => void emitted.push(Object(options).code));
});

function logger(): { codes: unknown[]; warn(message: string, fields?: LogFields): void } {
  const codes: unknown[] = [];
  return { codes, warn: (_, fields) => void codes.push(fields?.['code']) };
}

async function failTick(cluster: TestCluster, client: LockClient): Promise<void> {
  const job = client.schedule('report', '@every 1s', () => {
    void job.stop();
    throw new Error('the database is down');
  });
  await cluster.advance('2s');
}

/** Causes a warning that belongs to no client. */
const makeMistake = (client: LockClient): Promise<void> => client.withLock('a', { timeout: '1s' }, () => {});

test("a client's warning appears once, with its code, in its own `log`, or else as a process warning", async () => {
  await using cluster = await testCluster();
  const [first, second] = [logger(), logger()];
  const clients = [await cluster.connect({ log: first }), await cluster.connect({ log: second })];
  await failTick(cluster, clients[0] as LockClient);
  expect([first.codes, second.codes, emitted]).toEqual([['LOCKD_UNHANDLED_ERROR'], [], []]);
  await failTick(cluster, await cluster.connect());
  expect([first.codes.length, second.codes, emitted]).toEqual([1, [], ['LOCKD_UNHANDLED_ERROR']]);
});

test('a warning of no client appears once in a `log` that clients share, also after one has closed', async () => {
  await using cluster = await testCluster();
  const log = logger();
  const [closed, open] = [
    await cluster.connect({ log }),
    await cluster.connect({ log }),
    await cluster.connect({ log }),
  ];
  await closed.close();
  await makeMistake(open);
  expect([log.codes, emitted]).toEqual([['LOCKD_INVALID'], []]);
});

test.each(['has closed', 'has crashed', 'was refused'])('`log` takes no warning once its client %s', async (end) => {
  await using cluster = await testCluster();
  const log = logger();
  if (end === 'was refused') await cluster.connect({ log, sessionTtl: 1 }).catch(() => {});
  else {
    const client = await cluster.connect({ log });
    if (end === 'has crashed') void cluster.crash(client);
    await client.close();
  }
  await makeMistake(await cluster.connect());
  expect([log.codes, emitted]).toEqual([[], ['LOCKD_INVALID']]);
});

test.each([
  ['throws', () => JSON.parse('')],
  ['rejects', () => Promise.reject(new Error('the disk is full'))],
])('a warning becomes a process warning if `log` %s', async (_, warn) => {
  await using cluster = await testCluster();
  await failTick(cluster, await cluster.connect({ log: { warn } }));
  expect(emitted).toEqual(['LOCKD_UNHANDLED_ERROR']);
});

test.each([() => {}, null, 'debug'])('`log: %s` is refused', async (log) => {
  await using cluster = await testCluster();
  await expect(cluster.connect({ log: log as never })).rejects.toThrow('`log` must be a logger with a method `warn`');
});
