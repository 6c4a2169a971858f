import type { HeldLock } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { like, range } from '../each/each-fixture.ts';
import { never, PREFIX } from '../schedule/schedule-fixture.ts';
import { aborted, balanced, open } from './spread-fixture.ts';

const broken = new Error('connect ECONNREFUSED');
const fail = (): Promise<never> => Promise.reject(broken);

/** A database that items use each second. */
function databaseOf(cluster: { sleep(ms: number): Promise<void> }) {
  const database = {
    isDown: false,
    work: async (_: number, term: HeldLock) => {
      for (; !term.signal.aborted; await Promise.race([cluster.sleep(1000), aborted(term)]))
        if (database.isDown) throw broken;
    },
  };
  return database;
}

describe('an item that fails', () => {
  test.each([
    ['30s', [30 + 4, 8]],
    ['6m', [360 + 1, 4]],
  ] as const)('runs again after a pause that grows to 30 s, and that a term of %s shortens', async (term, after) => {
    const { cluster, fleet } = await open(1);
    const times: number[] = [];
    const work = async () => {
      if (times.push(cluster.date.getTime()) === 6) await cluster.sleep(term);
      throw broken;
    };
    await fleet.start('a', { work });
    await cluster.advance(1000 * (60 + after[0] + after[1]));
    const seconds = times.slice(1).map((ms, at) => Math.round((ms - (times[at] as number)) / 1000));
    expect(seconds).toEqual([1, 4, 8, 16, 30, ...after]);
    expect(fleet.errors).toEqual(times.map(() => ({ name: 'a', id: 0, error: broken })));
  });

  test.each([
    ['has read its signal', (_: number, term: HeldLock) => term.signal],
    ['has not read its signal', () => {}],
  ])('by returning before the abort starts again, and then elsewhere, if its function %s', async (_, work) => {
    const { cluster, fleet } = await open(1);
    await fleet.start('a', { work });
    await cluster.advance('2s');
    const error = { code: 'LOCKD_INVALID', message: expect.stringMatching(/"sync\/0" has returned while it owned/) };
    expect(fleet.errors).toMatchObject([{ error }, { error }]);
    await fleet.start('b');
    await cluster.advance('5s');
    expect(fleet.shares).toEqual({ b: 1 });
  });

  test('runs again after an outage whose error its function has caught', async () => {
    const { cluster, fleet } = await open(3);
    let isDown = true;
    const work = (_: number, term: HeldLock) => (isDown ? fail() : Promise.resolve()).then(() => aborted(term), String);
    await fleet.start('a', { work });
    await cluster.advance('3s');
    isDown = false;
    await cluster.advance('5s');
    expect(fleet.running).toEqual(fleet.list);
  });

  test.each(['1m', '305s'] as const)('moves after two errors that each take %s', async (timeout) => {
    const { cluster, fleet } = await open(1);
    await fleet.start('a', { work: () => cluster.sleep(timeout).then(fail) });
    await cluster.advance(500);
    await fleet.start('b');
    await cluster.advance(timeout);
    await cluster.advance(timeout);
    await cluster.advance('5s');
    expect([fleet.errors.length, fleet.shares]).toEqual([2, { b: 1 }]);
  });

  test('every six minutes stays with its instance', async () => {
    const { cluster, fleet } = await open(1);
    await fleet.start('a', { work: () => cluster.sleep('6m').then(fail) });
    await cluster.advance(500);
    await fleet.start('b');
    await cluster.advance('13m');
    expect([fleet.errors.length, fleet.shares]).toEqual([2, { a: 1 }]);
  });

  test('causes a warning without onError, or if that throws, and is still tried again', async () => {
    const { cluster, fleet, warnings } = await open(1);
    await fleet.start('a', { work: fail, onError: undefined });
    await cluster.advance(500);
    await fleet.close('a');
    await fleet.start('b', { work: fail, onError: () => Promise.reject(new Error('no logger')) });
    await cluster.advance('2s');
    const thrown = /^LOCKD_UNHANDLED_ERROR `onError` has thrown for the item "sync\/0".*no logger/s;
    expect(warnings()).toEqual(like(/^LOCKD_UNHANDLED_ERROR the item "sync\/0".*ECONNREFUSED/s, thrown, thrown));
  });

  test('on every instance keeps no other item from its place, also in a deploy', async () => {
    const { cluster, fleet } = await open(13);
    const work = (id: number, term: HeldLock) => (id === 12 ? fail() : aborted(term));
    await fleet.start('abc', { work });
    await cluster.advance('2m');
    expect(fleet.running).toEqual(range(12));
    expect(Math.min(...Object.values(fleet.shares))).toBeGreaterThanOrEqual(3);
    expect(new Set(await fleet.startsIn('60s'))).toEqual(new Set([12]));
    const moved = fleet.member('a').spread.owned;
    await fleet.start('d', { work });
    await cluster.advance('10s');
    fleet.starts.length = 0;
    await fleet.close('a');
    await cluster.advance('65s');
    expect(fleet.starts.filter((id) => id !== 12).length).toBeLessThanOrEqual(moved.length + 1);
  });

  test.each([
    ['1m', 'returns'],
    ['6m', 'throws'],
  ] as const)(
    'by hanging until its lease of %s has expired twice moves, if its function then %s',
    async (lease, end) => {
      const { cluster, fleet } = await open(2);
      const hang = (_: number, term: HeldLock) =>
        aborted(term).then(() => end === 'throws' && term.signal.throwIfAborted());
      await fleet.start('a', { lease, work: hang });
      await cluster.advance(500);
      await fleet.start('b');
      await cluster.advance(lease);
      await cluster.advance(lease);
      await cluster.advance('10s');
      expect([fleet.errors, fleet.shares]).toEqual([[], { b: 2 }]);
    },
  );

  test('by hanging moves when its lease expires, and the function causes a warning', async () => {
    const { cluster, fleet, warnings } = await open(1);
    await fleet.start('a', { lease: '5s', work: never });
    await fleet.start('b');
    await cluster.advance('8s');
    expect(fleet.shares).toEqual({ b: 1 });
    await cluster.advance('30s');
    expect(warnings()).toEqual(like(/^LOCKD_SIGNAL_IGNORED .*has lost its lock/));
  });
});

describe('an instance on which every item fails', () => {
  test('loses its items, then disturbs one at a time, and has its share again after the repair', async () => {
    const { cluster, fleet } = await open(24);
    const database = databaseOf(cluster);
    await fleet.start('a', { work: database.work });
    await fleet.start('b');
    await cluster.advance('35s');
    database.isDown = true;
    await cluster.advance('6s');
    expect(fleet.shares).toEqual({ b: 24 });
    await cluster.advance('15s');
    fleet.errors.length = 0;
    for (let second = 0; second < 150; second++) {
      await cluster.advance('1s');
      expect(fleet.running.length).toBeGreaterThanOrEqual(23);
    }
    const probes = fleet.errors.map(({ id }) => id);
    expect([probes.length, new Set(probes).size]).toEqual([3, 3]);
    database.isDown = false;
    await cluster.advance('2m');
    expect(fleet.shares).toEqual({ a: 12, b: 12 });
  });
});

test('the items of a closing instance go to the others if its successor is broken', async () => {
  const { cluster, fleet } = await balanced();
  await fleet.start('d', { work: fail });
  await cluster.advance('5s');
  await fleet.close('a');
  await cluster.advance(4500);
  expect(fleet.running).toEqual(fleet.list);
});

describe('after an outage of the database', () => {
  test('all items run again, and new instances get their shares', async () => {
    const { cluster, fleet } = await open(300);
    const database = databaseOf(cluster);
    let reads = 0;
    const options = { work: database.work, items: () => (database.isDown ? (reads++, fail()) : fleet.list) };
    await fleet.start('abc', options);
    await cluster.advance('35s');
    database.isDown = true;
    await cluster.advance('20s');
    database.isDown = false;
    expect(reads).toBe(6);
    // If every instance tried every item, there would be 900 pairs.
    expect(new Set(fleet.errors.map(({ name, id }) => `${name} ${id}`)).size).toBeLessThan(450);
    await cluster.advance('16s');
    expect(fleet.running).toEqual(fleet.list);
    await fleet.start('def', options);
    await cluster.advance('65s');
    expect(fleet.shares).toEqual({ a: 50, b: 50, c: 50, d: 50, e: 50, f: 50 });
  });
});

describe('a function `items`', () => {
  test('that throws keeps its last list, also for the items of an instance that leaves', async () => {
    let isDown = false;
    const { cluster, fleet } = await balanced({ items: () => (isDown ? fail() : range(12)) });
    isDown = true;
    await cluster.advance('10s');
    await fleet.close('a');
    await cluster.advance(10);
    expect(fleet.shares).toEqual({ b: 6, c: 6 });
    expect(fleet.errors).toEqual(['a', 'b', 'c'].map((name) => ({ name, id: undefined, error: broken })));
  });

  test('that has never returned keeps its instance from being a member', async () => {
    const { cluster, fleet } = await open();
    let isDown = true;
    await fleet.start('a', { items: () => (isDown ? fail() : fleet.list) });
    await fleet.start('b');
    await cluster.advance(10);
    expect(fleet.shares).toEqual({ b: 12 });
    isDown = false;
    await cluster.advance('42s');
    expect(fleet.shares).toEqual({ a: 6, b: 6 });
  });

  test('that hangs is reported and called again, and its instance adopts no removed item', async () => {
    const { cluster, fleet } = await open();
    let hangs = false;
    await fleet.start('a', { items: () => (hangs ? never() : fleet.list) });
    await fleet.start('b');
    await cluster.advance('35s');
    [hangs, fleet.list] = [true, [100]];
    expect(await fleet.startsIn('45s')).toEqual([100]);
    const message = expect.stringMatching(/`items` of "sync" has not returned for \d\d s/);
    expect(fleet.errors).toMatchObject([{ name: 'a', error: { message } }]);
    hangs = false;
    await cluster.advance('10s');
    expect(fleet.running).toEqual([100]);
  });

  test('that is slower than `every` still counts, and an older result never replaces a newer one', async () => {
    const { cluster, fleet } = await open();
    const lists: [ms: number, list: number[]][] = [
      [2500, [1]],
      [5000, [2]],
      [1500, [3]],
    ];
    const items = ([ms, list] = lists.shift() ?? [60_000, []]) => cluster.sleep(ms).then(() => list);
    await fleet.start('a', { every: '1s', items });
    await cluster.advance('10s');
    expect([fleet.starts, fleet.running]).toEqual([[1, 3], [3]]);
  });
});

describe('the shares return', () => {
  test('after the cluster has lost its quorum', async () => {
    const { cluster, fleet } = await balanced();
    await cluster.killLeader();
    await cluster.killLeader();
    await cluster.advance('30s');
    expect(fleet.running).toEqual([]);
    await cluster.restartNodes();
    await cluster.advance('20s');
    expect(fleet.running).toEqual(fleet.list);
    await cluster.advance('40s');
    expect([fleet.shares, fleet.errors]).toEqual([{ a: 4, b: 4, c: 4 }, []]);
  });

  test('after an instance was cut off', async () => {
    const { cluster, fleet, cutOff } = await balanced();
    const mend = cutOff(fleet.member('a').locks);
    await cluster.advance('25s');
    expect(fleet.shares).toEqual({ b: 6, c: 6 });
    mend();
    await cluster.advance('45s');
    expect([fleet.shares, fleet.errors]).toEqual([{ a: 4, b: 4, c: 4 }, []]);
  });

  test('after the locks of the spread and of an item were taken by force', async () => {
    const { cluster, fleet } = await balanced();
    await cluster.loseLock(`${PREFIX}sync`);
    await cluster.loseLock(`${PREFIX}sync/3`);
    expect(await fleet.startsIn('5s')).toEqual([3]);
    await fleet.close('a');
    await cluster.advance(10);
    expect([fleet.shares, fleet.errors]).toEqual([{ b: 6, c: 6 }, []]);
  });

  test('if the instance that has asked for items crashes before it gets them', async () => {
    const { cluster, fleet } = await open();
    await fleet.start('ab', { work: (_, term) => aborted(term).then(() => cluster.sleep('2s')) });
    await cluster.advance('31s');
    fleet.crash('b');
    await cluster.advance('20s');
    expect(fleet.shares).toEqual({ a: 12 });
  });
});
