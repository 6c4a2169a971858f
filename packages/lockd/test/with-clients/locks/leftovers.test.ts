import { setTimeout as sleep } from 'node:timers/promises';
import type { HeldLock, LockClient } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { testCluster } from 'lockd/testing';
import { describe, expect, test, vi } from 'vitest';

type Work = (lock: Pick<HeldLock, 'signal'>) => Promise<unknown>;

const BAD_ROW = new Error('a bad row');
const YEARLY = '@every 365d';
const quiet = { log: { warn: () => {} } };

describe.each<[string, string, (client: LockClient, work: Work) => Promise<unknown>]>([
  ['withLock', 'a', (client, work) => client.withLock('a', work)],
  ['withAll', 'a', (client, work) => client.withAll(['a', 'b'], work)],
  ['withPermit', 'a', (client, work) => client.semaphore('a', { limit: 1 }).withPermit(work)],
  ['a re-entry', 'a', (client, work) => client.withLock('a', (reentrant) => client.withLock('a', { reentrant }, work))],
  ['once', 'a', (client, work) => client.once('a', { key: 'k', keep: '1d' }, work)],
  ['cronJob', 'a', (client, work) => client.cronJob('a', { key: '2027-03-01' }, work)],
  ['a tick', 'a', (client, work) => client.schedule('a', YEARLY, work).runNow()],
  [
    'an item of each',
    'a/each/send/1',
    (client, work) =>
      client.schedule('a', YEARLY, ({ each }) => each('send', [1], { id: String }, (_, lock) => work(lock))).runNow(),
  ],
  ['a Web Lock', 'web-locks:a', (client, work) => client.locks.request('a', work)],
])('the signal of %s', (_, name, call) => {
  test.each([true, false])('stops the other branches after a throw (read before it: %s)', async (isReadEarly) => {
    await using cluster = await testCluster();
    const [client, next] = [await cluster.connect(quiet), await cluster.connect()];
    const listener = vi.fn<() => void>();
    let branch: Promise<unknown> | undefined;
    let writes = 0;
    const failed = call(client, (lock) => {
      if (isReadEarly) lock.signal.addEventListener('abort', listener);
      branch = (async () => {
        for (await cluster.sleep('2s'); writes < 5; writes++) lock.signal.throwIfAborted();
      })();
      return Promise.all([branch, cluster.sleep('1s').then(() => Promise.reject(BAD_ROW))]);
    }).catch((error: Error) => error.cause ?? error);
    await cluster.advance(500);
    await cluster.advanceUntil(next.acquire(name));
    expect(await cluster.advanceUntil(failed)).toBe(BAD_ROW);
    await expect(cluster.advanceUntil(branch as Promise<unknown>)).rejects.toMatchObject({
      code: 'LOCKD_NOT_HELD',
      lockName: name,
    });
    expect([writes, listener.mock.calls]).toEqual([0, []]);
  });

  test('does not abort after a success, whose result may still use it', async () => {
    await using cluster = await testCluster();
    let signal: AbortSignal | undefined;
    await cluster.advanceUntil(call(await cluster.connect(), async (lock) => void ({ signal } = lock)));
    expect(signal?.aborted).toBe(false);
  });
});

test('after a throw, the signal has aborted before the next holder starts, and so has one that is derived from lock.signal then', async () => {
  await using cluster = await testCluster();
  const client = await cluster.connect({ awaitRelease: false });
  let signal = new AbortController().signal;
  let former = { signal };
  const failed = client.withLock('a', (lock) => {
    ({ signal } = former = lock);
    throw BAD_ROW;
  });
  const next = client.withLock('a', () => AbortSignal.any([former.signal]).reason);
  await expect(failed).rejects.toBe(BAD_ROW);
  expect([signal.aborted, await next]).toEqual([true, signal.reason]);
  await expect(sleep(1, undefined, { signal })).rejects.toMatchObject({ name: 'AbortError', cause: signal.reason });
});

test('a re-entry that throws leaves the outer signal alone', async () => {
  await using cluster = await testCluster();
  const client = await cluster.connect();
  const isAborted = await client.withLock('a', async (lock) => {
    await client.withLock('a', { reentrant: lock }, () => Promise.reject(BAD_ROW)).catch(() => {});
    return lock.signal.aborted;
  });
  expect(isAborted).toBe(false);
});

describe.each([true, false])('with async context: %s', (isTracked) => {
  test('the signal aborts only after the pending jobs of the failed function, which are recorded', async () => {
    await using cluster = await testCluster();
    const client = await cluster.connect(isTracked ? {} : AS_IN_BROWSER);
    const steps: string[] = [];
    let outer: AbortSignal | undefined;
    // They share a lock, so one runs at the throw, and one waits.
    const send = (key: string): Promise<unknown> =>
      client.once('invoice', { key, keep: '1d' }, async () => {
        steps.push(`charge ${key}`);
        await cluster.sleep('1s');
        outer?.throwIfAborted();
        steps.push(`book ${key}`);
      });
    const failed = client.withLock('a', ({ signal }) => {
      outer = signal;
      return Promise.all([send('x'), send('y'), cluster.sleep(500).then(() => Promise.reject(BAD_ROW))]);
    });
    await expect(cluster.advanceUntil(failed)).rejects.toBe(BAD_ROW);
    await cluster.advance('2s');
    expect([outer?.aborted, steps]).toEqual([true, ['charge x', 'book x', 'charge y', 'book y']]);
    expect(await Promise.all([send('x'), send('y')])).toEqual([{ ran: false }, { ran: false }]);
  });

  test('a later job that returns at the signal is never recorded without its work', async () => {
    await using cluster = await testCluster();
    const client = await cluster.connect(isTracked ? {} : AS_IN_BROWSER);
    let sent = 0;
    const send = (signal?: AbortSignal): Promise<unknown> =>
      client.once('invoice', { key: 'x', keep: '1d' }, () => void (signal?.aborted === true || sent++));
    const failed = client.withLock('a', ({ signal }) =>
      Promise.all([cluster.sleep('1s').then(() => send(signal)), Promise.reject(BAD_ROW)]),
    );
    await expect(failed).rejects.toBe(BAD_ROW);
    await cluster.advance('2s');
    await send();
    expect(sent).toBe(1);
  });
});

test('a job around the failed function is recorded, although a leftover branch finds the signal aborted', async () => {
  await using cluster = await testCluster();
  const client = await cluster.connect();
  const job = client.once('import', { key: 'k', keep: '1d' }, async () => {
    let branch: Promise<boolean> | undefined;
    const failed = client.withLock('a', ({ signal }) => {
      branch = cluster.sleep('1s').then(() => signal.aborted);
      throw BAD_ROW;
    });
    await failed.catch(() => {});
    return await branch;
  });
  expect(await cluster.advanceUntil(job)).toEqual({ ran: true, value: true });
});
