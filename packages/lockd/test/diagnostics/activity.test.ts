import { appendFileSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { LIMITS } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { HistoryFiles } from '../../src/diagnostics/history-files.ts';
import { prefixOf } from '../../src/diagnostics/hot-names.ts';
import { EntryTimes } from '../../src/support/entry-times.ts';
import { directory, START_MS, setUp } from './activity-fixture.ts';

test('the estimated age of a log entry is never too low, and at most 2 % too high', () => {
  const times = new EntryTimes();
  const applied: number[] = [];
  let nowMs = 0;
  for (let index = 0; index < 200_000; index++) {
    nowMs += index % 1000 === 0 ? 300_000 : 1 + (index % 97);
    applied.push(nowMs);
    times.onApply(index + 1, index + 1, nowMs);
  }
  const wrong = applied.filter((appliedMs, place) => {
    const ageMs = nowMs - appliedMs;
    const errorMs = times.ageOf(place + 1) - ageMs;
    return errorMs < 0 || errorMs > Math.max(Math.min(ageMs / 50, 1000), ageMs / 1000);
  });
  expect(wrong).toEqual([]);
});

test('prefixOf() returns the part of a lock name before its variable segment, such as order: for order:17', () => {
  const names = ['order:17', 'app:order:17:line', 's3/bucket/key', 'job-17', 'nightly'];
  expect(names.map(prefixOf)).toEqual(['order:', 'app:order:', 's3/bucket/', 'job-', undefined]);
});

test('lockd top finds one busy lock among many that are used once, and forgets it after a minute', async () => {
  const { activity, acquire, release, pass } = setUp();
  for (let count = 0; count < 64_000; count++) release(acquire(count % 8 === 0 ? 'hot' : `order:${count}`));
  const { names, prefixes } = activity.hotNames.report('', 'grants', Number.POSITIVE_INFINITY);
  expect(names.length).toBeLessThan(400);
  expect([names[0]?.name, prefixes[0]?.name]).toEqual(['hot', 'order:']);
  expect((names[0]?.grants ?? 0) / 8000).toBeCloseTo(1, 0.5);
  expect((prefixes[0]?.grants ?? 0) / 56_000).toBeCloseTo(1, 0.5);
  expect(names[1]?.grants).toBe(1);
  await pass(60_000);
  expect(activity.hotNames.report('', 'grants', 10).names).toEqual([]);
});

test('lockd top lists requests that wait without a timeout, such as election candidates, separately from ordinary waiters', async () => {
  const { activity, acquire, release, pass } = setUp();
  const leaders = Array.from({ length: 30 }, (_, at) => acquire(`election:${at}`));
  for (let at = 0; at < 30; at++) acquire(`election:${at}`, LIMITS.maxDurationMs);
  for (const waitMs of [0, LIMITS.maxDurationMs, LIMITS.maxDurationMs]) acquire('inventory', waitMs);
  await pass(5000);
  acquire('inventory');
  await pass(1000);
  release(leaders[0] as number);
  const { names, standbys } = activity.hotNames.report('', 'wait', 2);
  expect(names).toMatchObject([{ name: 'inventory', waiting: 1, waitMs: 1000 }, { waitMs: 0 }]);
  expect(names[0]?.estimates).toBeUndefined();
  expect(standbys).toMatchObject([
    { name: 'inventory', waiting: 2, holder: {} },
    { name: 'election:1', waiting: 1 },
  ]);
  expect(activity.hotNames.report('', 'wait', 2, (name) => name === 'inventory').standbys).toHaveLength(1);
});

test('lockd top keeps a lock that is used every few seconds among many used once, and marks its figures as estimates', async () => {
  const { activity, acquire, release, pass } = setUp();
  for (let second = 0; second < 51; second++) {
    for (let count = 0; count < 350; count++)
      release(acquire(count === 200 && second % 3 === 0 ? 'payout' : `order:${second}:${count}`));
    await pass(1000);
  }
  const [first] = activity.hotNames.report('', 'grants', 3).names;
  expect(first).toMatchObject({ name: 'payout', estimates: ['waitMs', 'grants', 'busy'] });
  // The report is an estimate: the lock was really granted 17 times.
  expect(first?.grants).toBeGreaterThanOrEqual(14);
});

test('lockd top finds the longest wait queue, and estimates the waiters under a prefix, among 12,000 older queues', async () => {
  const { activity, acquire, pass } = setUp();
  for (let count = 0; count < 24_000; count++) acquire(`order:${count >> 1}`);
  for (let count = 0; count <= 200; count++) acquire('stuck');
  for (const name of ['late', 'late']) acquire(name);
  await pass(5000);
  expect(activity.hotNames.report('', 'wait', 1).names).toMatchObject([{ name: 'stuck', waiting: 200 }]);
  expect((activity.hotNames.report('', 'wait', 1).prefixes[0]?.waiting ?? 0) / 12_000).toBeCloseTo(1, 1);
  expect(activity.hotNames.report('la', 'wait', 1).names).toMatchObject([{ name: 'late', waiting: 1 }]);
});

test('the lock history records a lock that was held for long, and a briefly held one only if a waiter has waited long', async () => {
  const { acquire, release, pass, history } = setUp(new HistoryFiles(directory()));
  release(acquire('a'));
  const handles = [acquire('a'), acquire('a'), acquire('a')];
  for (const [place, ms] of [1500, 10, 10].entries()) {
    await pass(ms);
    release(handles[place] as number);
  }
  expect(await history('a')).toMatchObject({
    holds: [
      { since: START_MS + 1500, until: START_MS + 1510, waiters: 1, waitedMs: 1510 },
      { since: START_MS, until: START_MS + 1500, waiters: 2, cause: 'released' },
    ],
    gaps: [{ since: 0, until: START_MS }],
  });
  expect(await history('a', 1)).toMatchObject({ holds: [{ waiters: 1 }], isMore: true, gaps: [] });
});

test('if the rate limit drops history entries of one lock, only that lock’s history reports a gap', async () => {
  const { acquire, release, pass, history } = setUp(new HistoryFiles(directory()));
  const handles = Array.from({ length: 2500 }, () => acquire('hot'));
  await pass(2000);
  for (const handle of handles) release(handle);
  await pass(2000);
  await pass(2000);
  expect((await history('other'))?.gaps).toEqual([{ since: 0, until: START_MS }]);
  expect((await history('hot'))?.gaps).toEqual([{ since: START_MS + 2000, until: START_MS + 4000 }]);
});

test('if the rate limit drops history entries of many locks, only locks with the same prefix report a gap', async () => {
  const { acquire, release, pass, history } = setUp(new HistoryFiles(directory()));
  // The rate limit allows a burst of 2,000 records, so the last 100 are dropped.
  const handles = Array.from({ length: 2100 }, (_, at) => acquire(`${at}`));
  await pass(2000);
  for (const handle of handles) release(handle);
  await pass(2000);
  await pass(2000);
  const gapsOf = async (name: string) => (await history(name))?.gaps.filter(({ until }) => until > START_MS);
  expect([await gapsOf('other'), await gapsOf('2001x')]).toMatchObject([{ length: 0 }, { length: 1 }]);
});

test('the lock history reports a gap after a failed write, and for locks released while the node was catching up', async () => {
  const files = new HistoryFiles(directory());
  let isBroken = false;
  const { activity, acquire, release, pass, history } = setUp({
    append: (lines) => (isBroken ? Promise.reject(new Error('EIO')) : files.append(lines)),
    chunks: () => files.chunks(),
  });
  const [lost, unseen] = [acquire('a'), acquire('b')];
  await pass(600_000);
  await pass(5000);
  isBroken = true;
  release(lost);
  await pass(1000);
  isBroken = false;
  await pass(1000);
  await pass(1000);
  activity.times.isLive = false;
  release(unseen);
  const late = acquire('b');
  await pass(3000);
  activity.times.isLive = true;
  await pass(1000);
  release(late);
  const gaps = (await history('a'))?.gaps.map(({ since, until }) => [since - START_MS, until - START_MS]);
  expect(gaps?.slice(0, -1)).toEqual([
    [608_000, 612_000],
    [600_000, 607_000],
  ]);
  expect((await history('b'))?.holds).toMatchObject([{ handle: late, isApproximate: true }]);
});

test('lock history files stay within their size limit and survive a torn line, and deleted entries are reported as a gap', async () => {
  const path = directory();
  const limits = { fileBytes: 1000, totalBytes: 5000 };
  const before = setUp(new HistoryFiles(path, limits));
  const ends: number[] = [];
  for (let count = 1; count <= 60; count++) {
    const handle = before.acquire('a');
    await before.pass(20_000);
    before.release(handle);
    ends.push(START_MS + count * 20_000);
  }
  await before.activity.history.stop();
  const files = readdirSync(join(path, 'history')).map((name) => join(path, 'history', name));
  expect(files.reduce((sum, file) => sum + statSync(file).size, 0)).toBeLessThanOrEqual(5000);
  appendFileSync(files.sort().at(-1) as string, '{"name":"a","hold":{"sin');

  const after = setUp(new HistoryFiles(path, limits), 2_000_000);
  after.release(after.acquire('filler'));
  const handle = after.acquire('a');
  await after.pass(2000);
  after.release(handle);
  const { holds = [], gaps = [] } = (await after.history('a')) ?? {};
  expect(holds.slice(0, 2).map(({ until }) => until)).toEqual([START_MS + 2_002_000, ends.at(-1)]);
  const missing = ends.filter((end) => !holds.some(({ until }) => until === end));
  expect(gaps).toHaveLength(2);
  expect(missing.at(-1)).toBeLessThanOrEqual(gaps[1]?.until ?? 0);
});
