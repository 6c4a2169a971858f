/** Tests the warnings of work that `close()` cuts off. */

import type { CloseOptions, HeldLock, LockClient } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import type { TestCluster, TestConnectOptions } from 'lockd/testing';
import { expect, test, vi } from 'vitest';
import { DAILY, never, setUp } from '../schedule/schedule-fixture.ts';

type Start = (client: LockClient, cluster: TestCluster) => unknown;
interface Settings {
  connect?: TestConnectOptions;
  close?: CloseOptions;
  losesQuorum?: boolean;
}

const KEY = { key: 'k', keep: '1d' } as const;
const ignore = (): void => {};
const obey = ({ signal }: HeldLock) => new Promise((resolve) => signal.addEventListener('abort', resolve));
const like = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));

/** Returns the warnings at the moment when `close()` resolves. */
async function warningsOf(start: Start, { connect, close, losesQuorum }: Settings = {}): Promise<string[]> {
  const scene = await setUp();
  const { cluster } = scene;
  const client = await scene.connect({ onReleaseError: undefined, releaseTimeout: '2s', ...connect });
  Promise.resolve(start(client, cluster)).catch(ignore);
  await cluster.advance('2.5s');
  const closing = client.close({ drain: '1s', ...close }).then(scene.warnings);
  if (losesQuorum) await cluster.killLeader().then(() => cluster.killLeader());
  return await cluster.advanceUntil(closing);
}

test.each<[string, Start, string]>([
  ['withLock', (client) => client.withLock('a', never), 'longer `drain`'],
  ['a function that has lost its lock', (client) => client.withLock('a', { maxHold: '1s' }, never), 'longer `drain`'],
  ['once', (client) => client.once('a', KEY, never), 'longer `drain`'],
  ['cronJob', (client) => client.cronJob('a', KEY, never), 'use `schedule`'],
  ['a tick', (client) => client.schedule('a', DAILY, { timeZone: 'UTC' }, never), 'longer `drain`'],
  ['a leader', (client) => client.election('a').run(never), 'longer `drain`'],
  ['a Web Lock', (client) => client.locks.request('a', never), 'longer `drain`'],
  ['acquire', (client) => client.acquire('a'), 'Release a lock from `acquire`'],
])('close() names the work of %s that it gives up on, and the cure', async (_, start, cure) => {
  const warnings = await warningsOf(start);
  expect(warnings).toEqual(
    like(/^LOCKD_WORK_UNFINISHED work under "[\w:-]*a" did not finish within 2000 ms(?!.*quorum)/),
  );
  expect(warnings[0]).toContain(cure);
});

test('close() names the batch that has shortened the time for a cleanup', async () => {
  const warnings = await warningsOf((client, cluster) => {
    const batch = async ({ signal }: HeldLock) => {
      await cluster.sleep(3200);
      if (!signal.aborted) await client.once('item', KEY, () => cluster.sleep(900));
    };
    void client.withLock('batch', batch);
    return client.withLock('a', (lock) => obey(lock).then(() => cluster.sleep(1900)));
  });
  expect(warnings).toEqual(like(/"a" did not finish within 1400 ms.*raise `releaseTimeout`.*batch has used 600 ms/));
});

test('close() without a drain names the locks from acquire that stay held, in one warning', async () => {
  const start: Start = (client) => Promise.all([client.acquire('a'), client.tryLock('b')]);
  expect(await warningsOf(start, { close: { drain: 0 } })).toEqual(
    like(/^LOCKD_WORK_UNFINISHED work under "a", "b" did not finish within 1000 ms.*stay held.*force: true.*`drain`/),
  );
});

test('`onReleaseError` replaces that warning', async () => {
  const onReleaseError = vi.fn<() => void>();
  expect(await warningsOf((client) => client.withLock('a', never), { connect: { onReleaseError } })).toEqual([]);
  expect(onReleaseError.mock.calls).toMatchObject([[{ code: 'LOCKD_CLOSED', message: like(/"a" did not finish/)[0] }]]);
});

test.each<[string, Start]>([
  ['follows its signal', (client) => client.cronJob('a', KEY, obey)],
  [
    'throws its own error at the abort',
    (client) => client.cronJob('a', KEY, (lock) => obey(lock).then(() => JSON.parse(''))),
  ],
  ['follows the signal of an inner lock', (client) => client.cronJob('a', KEY, () => client.withLock('b', obey))],
  [
    'awaits a runNow',
    (client) => client.cronJob('a', KEY, () => client.schedule('b', '@yearly', { timeZone: 'UTC' }, obey).runNow()),
  ],
])('close() reports a cronJob that %s, also beside `onReleaseError`', async (_, start) => {
  expect(await warningsOf(start, { connect: { onReleaseError: ignore } })).toEqual(
    like(/^LOCKD_RESULT_UNRECORDED close\(\) has interrupted .*`cronJob` "a" \(k\).*use `schedule`/),
  );
});

test.each([true, false])(
  'close() reports a nested job that it has interrupted (async context: %s)',
  async (isTracked) => {
    const start: Start = (client) => client.withLock('a', () => client.once('item', KEY, obey));
    expect(await warningsOf(start, { connect: isTracked ? {} : AS_IN_BROWSER })).toEqual(
      like(/^LOCKD_RESULT_UNRECORDED close\(\) has interrupted .*`once` "item" \(k\)\. .*`drain`/),
    );
  },
);

test.each([
  ['return', obey, 1, /"0" \(k\), .* and 990 others/],
  ['hang', never, 1, /"a", "0", .* and 991 others did not finish/],
])('a thousand items that %s give a few lines', { tags: 'thorough' }, async (_, item, count, last) => {
  const warnings = await warningsOf((client) =>
    client.withLock('a', () =>
      Promise.allSettled(Array.from({ length: 1000 }, (_id, id) => client.once(`${id}`, KEY, item))),
    ),
  );
  expect([warnings.length, warnings.at(-1)]).toEqual([count, ...like(last)]);
});

test.each<[string, Start, RegExp]>([
  [
    'a tick that stops at its signal',
    (client) => client.schedule('a', DAILY, { timeZone: 'UTC' }, obey),
    /"a" has stopped(?!.*longer `drain`).*crashed/,
  ],
  [
    'a function that waits for the cluster',
    (client) => client.withLock('a', (lock) => obey(lock).then(() => client.acquire('b'))),
    /"a" did not finish/,
  ],
])('without a quorum, close() gives that cause for %s', async (_, start, pattern) => {
  const warnings = await warningsOf(start, { losesQuorum: true });
  expect(warnings).toEqual(like(/^LOCKD_WORK_UNFINISHED .*lost its quorum.*one at a time/));
  expect(warnings[0]).toMatch(pattern);
});

test.each<[string, Start, Settings?]>([
  ['a tick that stops at its signal', (client) => client.schedule('a', DAILY, { timeZone: 'UTC' }, obey)],
  [
    'a cronJob that fits the drain',
    (client, cluster) => client.cronJob('a', KEY, (lock) => Promise.race([obey(lock), cluster.sleep('3s')])),
  ],
  ['a cronJob that ends before the deadline', (client, cluster) => client.cronJob('a', KEY, () => cluster.sleep('5s'))],
  [
    'a cronJob that has failed with LOCKD_CLOSED before it',
    async (client) => {
      const stopped = client.schedule('b', '@yearly', { timeZone: 'UTC' }, ignore);
      await stopped.stop();
      await client.cronJob('a', KEY, () => stopped.runNow());
    },
  ],
  ['a release without a quorum', (client) => client.withLock('a', obey), { losesQuorum: true }],
  [
    'a lock from acquire that is released at its signal, without a drain',
    (client) => client.acquire('a').then((lock) => obey(lock).then(() => lock.release())),
    { close: { drain: 0 } },
  ],
  [
    'work that `force` gives up',
    (client) => client.cronJob('a', KEY, () => client.once('b', KEY, obey)),
    { close: { force: true } },
  ],
])('close() does not warn of %s', async (_, start, settings) => {
  expect(await warningsOf(start, settings)).toEqual([]);
});
