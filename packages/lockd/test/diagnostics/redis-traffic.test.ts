import { expect, test } from 'vitest';
import { HistoryFiles } from '../../src/diagnostics/history-files.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { directory, START_MS, setUp } from './activity-fixture.ts';

function node(limits?: ConstructorParameters<typeof HistoryFiles>[1]) {
  const fixture = setUp(new HistoryFiles(directory(), limits));
  const adapter = fixture.open();
  return {
    ...fixture,
    expireKey: (name: string, extensions = 0, value = 'v'): void => {
      adapter.send(OP.redisAcquire, [name], value, 1000);
      const lock = fixture.table.index;
      for (let count = 0; count < extensions; count++) adapter.send(OP.redisExtend, [name], value, 0, 1000);
      fixture.apply([OP.endGrant, lock, 0, 1, extensions]);
    },
    crash: (...names: string[]): void => {
      const { session, acquire } = fixture.open();
      for (const name of names) acquire(name);
      fixture.apply([OP.endSession, session, 1, session]);
    },
    search: async (isLostOnly: boolean) => {
      const found = await fixture.history('', 20, { search: { prefixes: [''], isLostOnly } });
      return {
        names: found?.holds.map(({ name }) => name).sort(),
        gaps: found?.gaps.filter(({ until }) => until > START_MS),
      };
    },
  };
}

test('an expired Redis key with a plain value is a loss only if it had a heartbeat, and keeps its cause in any case', async () => {
  const { expireKey, search, history } = node();
  for (const [extensions, name] of ['set', 'setnx', 'heartbeat'].entries()) expireKey(name, extensions);
  expect((await search(true)).names).toEqual(['heartbeat']);
  expect((await history('set'))?.holds).toMatchObject([{ cause: 'lease-expired', isKeyExpiry: true }]);
});

test('cooldowns beyond the rate limit neither drop losses nor cause a gap among them, unlike too many losses', async () => {
  const { expireKey, crash, search, pass, history } = node();
  await pass(1000);
  for (let count = 0; count < 2100; count++) expireKey(`cooldown:${count}`);
  crash('a', 'b');
  await pass(3000);
  expect(await search(true)).toEqual({ names: ['a', 'b'], gaps: [] });
  expect((await history('cooldown:2099'))?.gaps[0]?.until).toBeGreaterThan(START_MS);
  crash(...Array.from({ length: 900 }, (_, at) => `a${at}`));
  crash(...Array.from({ length: 900 }, (_, at) => `b${at}`));
  crash(...Array.from({ length: 900 }, (_, at) => `c${at}`));
  await pass(3000);
  expect((await search(true)).gaps).toHaveLength(1);
});

test('among too many cooldowns, an expired lock of Redlock is a loss, and another random value is recorded', async () => {
  const { expireKey, search, history } = node();
  for (let count = 0; count < 2100; count++) expireKey(`cooldown:${count}`);
  expireKey('redlock', 0, '5f1c0e9ab7d24c6683f0a1b2c3d4e5f6');
  expireKey('uuid', 0, '5f1c0e9a-b7d2-4c66-83f0-a1b2c3d4e5f6');
  expect.soft((await search(true)).names).toEqual(['redlock']);
  expect((await history('uuid'))?.holds).toMatchObject([{ isKeyExpiry: true }]);
});

test('a lock that is polled often ranks above a short wait, and one that was read once ranks below it', async () => {
  const { open, activity, pass } = setUp();
  for (const client of [open(), open()]) client.acquire('queued');
  await pass(500);
  activity.hotNames.polled('read');
  for (let count = 0; count < 30; count++) activity.hotNames.polled('stuck');
  const { names } = activity.hotNames.report('', 'wait', 3);
  expect(names.map(({ name }) => name)).toEqual(['stuck', 'queued', 'read']);
  expect(names[0]).toEqual({ name: 'stuck', waitMs: 0, waiting: 0, grants: 0, busy: 30, estimates: ['busy'] });
});

test('cooldowns that fill the history files do not evict an older loss', async () => {
  const { expireKey, crash, search, pass, history } = node({ fileBytes: 2000, totalBytes: 8000 });
  crash('a');
  for (let round = 0; round < 15; round++) {
    await pass(20_000);
    for (let count = 0; count < 8; count++) expireKey(`cooldown:${round}-${count}`);
  }
  expect(await search(true)).toEqual({ names: ['a'], gaps: [] });
  expect((await history('cooldown:0-0'))?.holds).toEqual([]);
});

test('a read of a taken name counts as a poll for a minute, unless it may be the heartbeat of the holder', async () => {
  const { open, activity, table, pass } = setUp();
  const { hotNames } = activity;
  const [producer, worker] = [open('producer'), open('worker')];
  const counted = (name = 'job'): number[] =>
    [producer, worker].map(({ session }) => {
      const before = hotNames.pollCount(name);
      activity.foundTaken(name, table.identityOf(session));
      return hotNames.pollCount(name) - before;
    });
  for (const client of [producer, worker]) client.send(OP.redisAcquire, ['job'], 'v', 1000);
  expect(counted()).toEqual([0, 1]);
  worker.send(OP.redisExtend, ['job'], 'v', 0, 1000);
  expect(counted()).toEqual([1, 0]);
  worker.send(OP.redisAcquire, ['job'], 'of another task', 1000);
  expect(counted()).toEqual([1, 1]);
  producer.acquire('sdk:1');
  expect(counted('sdk:1')).toEqual([1, 1]);
  expect(hotNames.report('', 'wait', 1).names).toMatchObject([{ name: 'job', busy: 4, estimates: ['busy'] }]);
  expect(hotNames.ownPolls()).toEqual({
    names: [
      ['job', 4],
      ['sdk:1', 2],
    ],
    prefixes: [['sdk:', 2]],
  });
  await pass(60_000);
  expect([hotNames.ownPolls(), hotNames.pollCount('job')]).toEqual([undefined, 0]);
});
