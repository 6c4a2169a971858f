/** Tests the warnings for the jobs that a shutdown or a crash repeats or drops. */

import { AsyncResource } from 'node:async_hooks';
import type { CloseOptions, HeldLock, LockClient, Tick } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import type { TestCluster, TestConnectOptions } from 'lockd/testing';
import { expect, test } from 'vitest';
import { DAILY, never, setUp, untilAborted } from '../schedule/schedule-fixture.ts';

interface App {
  locks: LockClient;
  other: LockClient;
  sleep: TestCluster['sleep'];
  job: (name: string | number, work?: (lock: HeldLock) => unknown, locks?: LockClient) => Promise<unknown>;
}
type Body = (tick: Tick, app: App) => unknown;
interface Settings {
  connect?: TestConnectOptions;
  close?: CloseOptions;
  /** Starts with the tick, outside any lock. */
  beside?: (app: App) => unknown;
}

const range = (length: number) => Array.from({ length }, (_, index) => index);
const like = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));
const outside = AsyncResource.bind(<Value>(action: () => Value) => action());
const fail = (): never => {
  throw new Error('the pool has ended');
};

/** Calls `close({ drain: '1s' })` 0.1 s after the tick. Returns the warnings by its end, with their seconds after the call. */
async function warningsOf(body: Body | undefined, { connect, close, beside }: Settings = {}): Promise<string[]> {
  const scene = await setUp();
  const { cluster } = scene;
  const locks = await scene.connect({ onReleaseError: undefined, releaseTimeout: '2s', ...connect });
  const sleep: App['sleep'] = (ms) => cluster.sleep(ms);
  const job: App['job'] = (name, work = () => sleep(400), client = locks) =>
    client.once(`${name}`, { key: 'k', keep: '1d' }, work).catch(() => {});
  const app = { locks, other: scene.b, sleep, job };
  if (body !== undefined) scene.schedule(locks, DAILY, (tick) => body(tick, app));
  await cluster.advance('2s');
  beside?.(app);
  await cluster.advance(100);
  const warnings: string[] = [];
  const collect = (seconds: number) =>
    warnings.push(
      ...scene
        .warnings()
        .slice(warnings.length)
        .map((text) => `${seconds} ${text.replace('LOCKD_', '')}`),
    );
  let isClosed = false;
  let tenths = 0;
  void locks.close({ drain: '1s', ...close }).then(() => (collect(tenths / 10), (isClosed = true)));
  while (!isClosed) {
    tenths++;
    await cluster.advance(100);
    if (!isClosed) collect(tenths / 10);
  }
  return warnings;
}

const workers =
  (count: number, item: (app: App, id: number, tick: Tick) => Promise<unknown>): Body =>
  async (tick, app) => {
    const { signal } = tick;
    let next = 0;
    const worker = async () => {
      while (!signal.aborted) await item(app, next++, tick);
    };
    await Promise.all(range(count).map(worker));
    signal.throwIfAborted();
  };
const slow = workers(2, ({ job, sleep }, id) => job(id, () => sleep(1500)));
const RUNNING =
  /^1 RESULT_UNRECORDED close\(\) has interrupted .* may run again: `once` "0" \(k\), `once` "1" \(k\)\. .*`drain`/;

test.each<[string, Body, Settings?]>([
  ['outlast the drain', slow],
  ['have no async context', slow, { connect: AS_IN_BROWSER }],
  ['follow the signal', workers(2, ({ job }, id, tick) => job(id, () => untilAborted(tick)))],
])('items that %s are named once, at the abort', async (_, body, settings) => {
  expect(await warningsOf(body, settings)).toEqual(like(RUNNING));
});

test('items on a second client are named when they return', async () => {
  const body = workers(2, ({ job, sleep, other }, id) => job(id, () => sleep(1500), other));
  expect(await warningsOf(body)).toEqual(like(/^1.4 .*"0" \(k\) has returned after/, /^1.4 .*"1" \(k\) has returned/));
});

test('a webhook is named if it is refused, or fails, without any tick', async () => {
  const beside = ({ job, sleep }: App) =>
    job('a', () =>
      sleep(300)
        .then(() => outside(() => job('b')))
        .then(fail),
    );
  expect(await warningsOf(undefined, { beside })).toEqual(
    like(/^0.2 JOBS_REFUSED .*`once` "b"/, /^0.2 RESULT_UNRECORDED `once` "a" \(k\) has failed during close/),
  );
});

test('an item that fails during close() is named with its error', async () => {
  expect(await warningsOf((_, { job, sleep }) => job('a', () => sleep(300).then(fail)))).toEqual(
    like(
      /^0.2 RESULT_UNRECORDED `once` "a" \(k\) has failed during close\(\).*: the pool has ended\. If .* after lockd$/,
    ),
  );
});

test('a tick that throws in the overtime is named with its error', async () => {
  const body: Body = ({ signal }, { job, sleep }) =>
    Promise.all([sleep(1000).then(() => signal.aborted || job('late')), sleep(1200).then(fail)]);
  expect(await warningsOf(body)).toEqual(
    like(/^1.1 RESULT_UNRECORDED `schedule` "job" .*the pool has ended.*allSettled$/),
  );
});

test.each<[string, Body, RegExp]>([
  [
    'wait for the overtime',
    workers(2, ({ job, sleep }, id) => job(id, () => sleep(600 + 10 * id))),
    /^1.2 JOBS_REFUSED close\(\) did not start `once` "4" \(k\), .*`tick.each`$/,
  ],
  [
    'have lost their async context',
    (_, { job, sleep }) => sleep(300).then(() => outside(() => job('a'))),
    /^0.2 JOBS_REFUSED .*`once` "a"/,
  ],
  [
    'are cancelled by the signal of the tick',
    ({ signal }, { locks, other }) =>
      other.acquire('a').then(() => locks.once('a', { key: 'k', keep: '1d', signal }, () => {})),
    /^1 JOBS_REFUSED .*`once` "a"/,
  ],
])('items that are not started because they %s are named', async (_, body, warning) => {
  expect(await warningsOf(body)).toEqual(like(warning));
});

// The items end at different times, because the test cluster ends a stage of close() if one instant takes a real second.
test.each<[string, Body, RegExp[]]>([
  ['are running', workers(1000, ({ job, sleep }, id) => job(id, () => sleep(1500 + id))), [/ and 990 others\./]],
  [
    'fail',
    (_, { job, sleep }) =>
      Promise.all(range(1000).map((id) => job(id, () => sleep(101 + Math.floor(id / 2)).then(fail)))),
    [/"0"/, /"1"/, /"2"/, /997 times/],
  ],
  [
    'are refused',
    async (_, { job, sleep }) => {
      for (const hundred of range(10)) {
        await sleep(101);
        for (const id of range(100)) await outside(() => job(100 * hundred + id));
      }
    },
    [/"0"/, /"1"/, /"2"/, /997 times/],
  ],
])('a thousand items that %s give a few lines', { tags: 'thorough' }, async (_, body, expected) => {
  expect(await warningsOf(body)).toEqual(like(...expected));
});

const eachOfSlowItems: Body = ({ each }, { sleep }) => each('send', [1, 2], { id: String }, () => sleep(1500));

test.each<[string, Body | undefined, Settings?]>([
  ['one worker', workers(1, ({ job }, id) => job(id))],
  ['a tick without items that follows its signal', untilAborted],
  ['`force`', slow, { close: { force: true } }],
  ['an item that has failed before close()', (_, { job, sleep }) => job('a', fail).then(() => sleep(500))],
  [
    'an item that times out',
    (_, { locks, other }) =>
      other.acquire('a').then(() => locks.once('a', { key: 'k', keep: '1d', wait: 500 }, never).catch(() => {})),
  ],
  ['a slow webhook beside `each`', eachOfSlowItems, { beside: ({ job, sleep }) => job('a', () => sleep(1500)) }],
  [
    'a slow webhook after a tick has ended',
    (_, { sleep }) => sleep(500),
    { beside: ({ job, sleep }) => job('a', () => sleep(1500)) },
  ],
])('%s causes no warning', async (_, body, settings) => {
  expect(await warningsOf(body, settings)).toEqual([]);
});

test.each([false, true])('an instance that repeats a crashed tick warns (by runNow(): %s)', async (isRunNow) => {
  const { cluster, a, b, schedule, cutOff, warnings, starts } = await setUp();
  schedule(a, DAILY, never);
  await cluster.advance('3s');
  cutOff(a);
  // Without a waiting request of the schedule itself, `runNow()` is the first to get the lock.
  const job = schedule(isRunNow ? b.unref() : b, DAILY);
  if (isRunNow) void job.runNow();
  await cluster.advance('6s');
  expect([starts.length, warnings().slice(1)]).toEqual([
    2,
    like(/^LOCKD_SCHEDULE_REPEATED the schedule "job" repeats its run of 2027-03-01T03:00:00.000Z, because /),
  ]);
});

test('a tick that close() has interrupted is repeated without a warning, even after an earlier crash', async () => {
  const { cluster, connect, a, b, schedule, cutOff, warnings, starts } = await setUp();
  schedule(a, DAILY, never);
  await cluster.advance('3s');
  cutOff(a);
  schedule(b, DAILY, untilAborted);
  await cluster.advance('6s');
  await cluster.advanceUntil(b.close());
  schedule(await connect(), DAILY);
  await cluster.advance(100);
  expect([starts.length, warnings()]).toEqual([3, like(/^LOCKD_LOST/, /^LOCKD_SCHEDULE_REPEATED/)]);
});
