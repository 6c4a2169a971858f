import { type HeldLock, type LockClient, LockLost } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { createShutdown } from 'lockd/shutdown';
import type { TestCluster } from 'lockd/testing';
import { describe, expect, test, vi } from 'vitest';
import { ignore, like, range } from '../each/each-fixture.ts';
import { never, PREFIX } from '../schedule/schedule-fixture.ts';
import { aborted, balanced, open } from './spread-fixture.ts';

describe('the items of a spread', () => {
  test('all start at once on the first instance, and are shared 30 s after the last one has joined', async () => {
    const { cluster, fleet, warnings } = await open(13);
    await fleet.start('a');
    await cluster.advance('10s');
    await fleet.start('bc');
    await cluster.advance('29s');
    expect(fleet.shares).toEqual({ a: 13 });
    const terms = [...fleet.owners.values()].map(({ term }) => term);
    expect(await fleet.startsIn('2s')).toHaveLength(8);
    expect(fleet.shares).toEqual({ a: 5, b: 4, c: 4 });
    expect(terms.flatMap(({ signal }) => (signal.aborted ? (signal.reason as LockLost).reason : []))).toEqual(
      range(8).map(() => 'reassigned'),
    );
    for (const name of 'abc')
      expect(fleet.member(name).spread.owned.map((id) => fleet.owners.get(id)?.name)).toEqual(
        range(fleet.shares[name] as number).map(() => name),
      );
    expect(fleet.owners.get(7)?.term).toMatchObject({ name: 'sync/7', prefix: PREFIX });
    expect([fleet.errors, warnings()]).toEqual([[], []]);
  });

  test.each([
    ['one at a time', ['d', 'a', 'e', 'b', 'f', 'c']],
    ['all at once', ['d', 'e', 'f', 'a', 'b', 'c']],
  ])('each move once, and without a gap, in a deploy that starts instances %s (guarantee 1)', async (_, steps) => {
    const { cluster, fleet } = await balanced();
    fleet.starts.length = 0;
    for (const name of steps) {
      await (name > 'c' ? fleet.start(name) : fleet.close(name));
      await cluster.advance(10);
      expect(fleet.running).toEqual(fleet.list);
      await cluster.advance('5s');
    }
    await cluster.advance('40s');
    expect(fleet.shares).toEqual({ d: 4, e: 4, f: 4 });
    expect(fleet.starts.toSorted((a, b) => a - b)).toEqual(fleet.list);
  });

  test('stay through a failover, and only those of a crashed instance move', async () => {
    const { cluster, fleet } = await balanced();
    const lost = fleet.member('a').spread.owned;
    fleet.starts.length = 0;
    await cluster.killLeader();
    await cluster.advance('5s');
    fleet.crash('a');
    await cluster.advance('18s');
    expect(fleet.shares).toEqual({ b: 6, c: 6 });
    await cluster.advance('40s');
    expect(fleet.starts.toSorted((a, b) => a - b)).toEqual(lost.toSorted((a, b) => a - b));
  });

  test('move only when their function has returned, whose error for the abort is none', async () => {
    const { cluster, fleet } = await open(2);
    const work = async (_: number, term: HeldLock) => {
      await aborted(term);
      await cluster.sleep('3s');
      term.assertHeld();
      throw new Error('the request was aborted', { cause: term.signal.reason });
    };
    await fleet.start('a', { work });
    await fleet.start('b');
    await cluster.advance('32s');
    expect([fleet.shares, fleet.member('a').spread.owned.length]).toEqual([{ a: 2 }, 1]);
    await cluster.advance('2s');
    expect([fleet.shares, fleet.errors]).toEqual([{ a: 1, b: 1 }, []]);
  });

  test('cost no request while nothing changes', async () => {
    const { cluster, fleet, a: observer } = await balanced();
    await cluster.advance('30s');
    const lists = ['a', 'b', 'c'].map((name) => vi.spyOn(fleet.member(name).locks, 'list'));
    const handles = async () => (await observer.inspect('sync')).holders.map(({ handle }) => handle);
    const before = await handles();
    expect(await fleet.startsIn('70s')).toEqual([]);
    expect([lists.flatMap(({ mock }) => mock.calls), await handles()]).toEqual([[], before]);
  });

  test('wait for an earlier release with one election for each, and start when it closes', async () => {
    const { cluster, fleet, a: old } = await open();
    for (const id of fleet.list) void old.election(`sync/${id}`).run(aborted);
    await fleet.start('ab');
    expect(await fleet.startsIn('35s')).toEqual([]);
    await cluster.advanceUntil(old.close());
    await cluster.advance(10);
    expect(fleet.shares).toEqual({ a: 6, b: 6 });
  });

  test('still move while a request waits for the exclusive lock of the spread', async () => {
    const { cluster, fleet, a: other } = await open();
    await fleet.start('ab');
    await cluster.advance('1s');
    void other.election('sync').run(aborted);
    await cluster.advance('35s');
    expect(fleet.shares).toEqual({ a: 6, b: 6 });
    expect(await other.inspect('sync')).toMatchObject({ holderCount: 2, waiterCount: 1 });
  });
});

describe('a changed list', () => {
  test('reaches all instances when one has read it: removed items stop, and new ones start in equal shares', async () => {
    const { cluster, fleet } = await open();
    await fleet.start('a', { every: '1s' });
    await fleet.start('bc', { every: '1h' });
    await cluster.advance('35s');
    fleet.list = range(6).map((id) => id + 100);
    expect(await fleet.startsIn('3s')).toHaveLength(6);
    expect([fleet.running, fleet.shares]).toEqual([fleet.list, { a: 2, b: 2, c: 2 }]);
  });

  test('does not restart a removed item on an instance whose query is slow', async () => {
    const { cluster, fleet } = await open();
    await fleet.start('a', { every: '1s' });
    await fleet.start('b', { items: (list = fleet.list) => cluster.sleep('8s').then(() => list), every: '1m' });
    await cluster.advance('45s');
    fleet.list = fleet.member('b').spread.owned;
    expect(await fleet.startsIn('20s')).toEqual([]);
    expect(fleet.shares).toEqual({ b: 6 });
  });

  test('leaves no item of another list without an owner, and lists that differ for good cause no moves', async () => {
    const { cluster, fleet } = await open();
    await fleet.start('a', { items: range(8) });
    await fleet.start('b', { items: () => range(12).slice(2) });
    await fleet.start('c', { items: [] });
    await cluster.advance('70s');
    expect(await fleet.startsIn('100s')).toEqual([]);
    expect(fleet.running).toEqual(fleet.list);
  });

  test('that is empty on one instance moves its items, although they stop slowly', async () => {
    const { cluster, fleet } = await open();
    let isEmpty = false;
    const work = (_: number, term: HeldLock) => aborted(term).then(() => cluster.sleep('4s'));
    await fleet.start('a', { work, items: () => (isEmpty ? [] : fleet.list) });
    await fleet.start('b', { work });
    await cluster.advance('39s');
    isEmpty = true;
    await cluster.advance('10s');
    expect(fleet.shares).toEqual({ b: 12 });
    isEmpty = false;
    await cluster.advance('50s');
    expect(fleet.shares).toEqual({ a: 6, b: 6 });
  });

  test('restarts an item that has returned while its function was stopping', async () => {
    const { cluster, fleet } = await open(1);
    await fleet.start('a', { every: '1s', work: (_, term) => aborted(term).then(() => cluster.sleep('5s')) });
    await cluster.advance(100);
    fleet.list = [];
    await cluster.advance('2s');
    fleet.list = [0];
    expect(await fleet.startsIn('6s')).toEqual([0]);
  });

  test('omits an invalid ID with an error, and takes a number and its string as one item', async () => {
    const { cluster, a } = await open();
    const errors: unknown[] = [];
    const items = () => [1, '1', 2n, null, 'a/b', 'x'.repeat(600)] as string[];
    const spread = a.spread('sync', { items, onError: (error) => errors.push(error) }, (_, term) => aborted(term));
    await cluster.advance('1s');
    expect(spread.owned).toEqual([1, 2n, 'a/b']);
    expect(errors).toMatchObject([{ code: 'LOCKD_INVALID', message: expect.stringMatching(/an ID .* not null/) }]);
  });
});

describe('stop()', () => {
  test('resolves when the items have moved, and the name can then be spread again', async () => {
    const { cluster, fleet } = await balanced();
    const { locks, spread } = fleet.member('a');
    await cluster.advanceUntil(spread.stop());
    await cluster.advance(10);
    expect([fleet.shares, spread.owned]).toEqual([{ b: 6, c: 6 }, []]);
    const again = locks.spread('sync', { items: fleet.list }, (_, term) => aborted(term));
    await cluster.advance('35s');
    expect(again.owned).toHaveLength(4);
  });

  test('can be awaited inside a function and in onError, and leaves no lock', async () => {
    const { cluster, a, b } = await open();
    const first = a.spread('one', { items: [1, 2] }, (_id, _term): unknown => first.stop());
    const onError = vi.fn<() => unknown>((): unknown => second.stop());
    const second = b.spread('two', { items: [1], onError }, (_id, _term) => Promise.reject(new Error('broken')));
    await cluster.advance('1s');
    await cluster.advanceUntil(Promise.all([first.stop(), onError.mock.results[0]?.value]));
    expect(await a.list()).toEqual([]);
  });

  test('of an earlier spread need not have ended before a new one takes its items', async () => {
    const { cluster, a } = await open();
    const work = (_: number, term: HeldLock) => aborted(term).then(() => cluster.sleep('5s'));
    const first = a.spread('sync', { items: [1] }, work);
    await cluster.advance('1s');
    void first.stop();
    const second = a.spread('sync', { items: [1] }, (_, term) => aborted(term));
    await cluster.advance('4s');
    expect(second.owned).toEqual([]);
    await cluster.advance('2s');
    expect(second.owned).toEqual([1]);
  });
});

describe('a job inside an item that is reassigned', () => {
  /** Sends one mail after another, each in 4 s. A mail that sees the abort is not sent. */
  const mailer = (cluster: TestCluster, sent: number[], seconds = 4) => {
    const starts: number[] = [];
    const work = async (_: number, term: HeldLock, locks: LockClient) => {
      for (let mail = 0; !term.signal.aborted; mail++)
        await locks.once(`mail/${mail}`, { key: 'k', keep: '1d' }, async () => {
          starts.push(mail);
          await Promise.race([cluster.sleep(1000 * seconds), aborted(term)]);
          if (!term.signal.aborted) sent.push(mail);
        });
    };
    return { starts, work };
  };

  test.each([
    ['in Node.js', {}],
    ['in a browser', AS_IN_BROWSER],
  ])('finishes first and is recorded %s', async (_, client) => {
    const { cluster, fleet, warnings } = await open(1);
    const sent: number[] = [];
    const { starts, work } = mailer(cluster, sent);
    await fleet.start('ab', { work, client });
    await cluster.advance('6s');
    await cluster.advanceUntil(fleet.member('a').spread.stop());
    await cluster.advance('7s');
    expect([starts, sent, fleet.shares]).toEqual([[0, 1, 2, 3], [0, 1, 2], { b: 1 }]);
    expect([fleet.errors, warnings()]).toEqual([[], []]);
  });

  test('is interrupted after 30 s, and then not recorded', async () => {
    const { cluster, fleet, warnings } = await open(1);
    const { starts, work } = mailer(cluster, [], 100);
    await fleet.start('ab', { work });
    await cluster.advance('1s');
    void fleet.member('a').spread.stop();
    await cluster.advance('29s');
    expect(starts).toEqual([0]);
    await cluster.advance('2s');
    expect([starts, fleet.errors]).toEqual([[0, 0], []]);
    expect(warnings()).toEqual(like(/^LOCKD_RESULT_UNRECORDED .*"mail\/0".*moves to another instance/));
  });

  test('gets the drain of a close() that begins meanwhile', async () => {
    const { cluster, fleet } = await open(1);
    const sent: number[] = [];
    await fleet.start('a', { work: mailer(cluster, sent, 35).work });
    await cluster.advance('1s');
    void fleet.member('a').spread.stop();
    await cluster.advance('28s');
    await fleet.close('a');
    expect([sent, fleet.errors]).toEqual([[0], []]);
  });
});

describe('a function that ignores its signal', () => {
  test('keeps a removed item, with a warning after 30 s', async () => {
    const { cluster, fleet, warnings } = await open(2);
    await fleet.start('a', { every: '1s', work: (id, term) => (id === 0 ? never() : aborted(term)) });
    await cluster.advance(500);
    fleet.list = [];
    await cluster.advance('30s');
    expect(warnings()).toEqual([]);
    await cluster.advance('1s');
    expect(warnings()).toEqual(like(/^LOCKD_SIGNAL_IGNORED .*"sync\/0" still runs 30 s after.*keeps its item/));
  });

  test('is refused if it does not even take its term', async () => {
    const { a } = await open();
    expect(() => a.spread('sync', { items: [1] }, (id) => id)).toThrow(/must take `term` too/);
  });
});

test('a spread that starts under a lock does not count as a part of that work', async () => {
  const { cluster, a } = await open();
  const seen: unknown[] = [];
  await a.withLock('setup', async () => {
    a.spread('sync', { items: () => [1] }, async (_, term) => {
      seen.push(await a.withLock('setup', () => 'ran').catch((error: unknown) => error));
      await aborted(term);
    });
    await cluster.advance('1s');
  });
  await cluster.advance('1s');
  expect(seen).toEqual(['ran']);
});

test('the client of embed() spreads, and close() ends its terms and frees all locks', async () => {
  const { cluster, a } = await open();
  const locks = await cluster.embed({ peers: 'this-machine', prefix: PREFIX });
  const reasons: unknown[] = [];
  locks.spread('sync', { items: new Set(['x']) }, (_, term) =>
    aborted(term).then(() => reasons.push(term.signal.reason)),
  );
  await cluster.advance('1s');
  const startMs = cluster.date.getTime();
  await cluster.advanceUntil(locks.close({ drain: '8s' }));
  expect(cluster.date.getTime() - startMs).toBe(0);
  expect(reasons).toEqual([expect.any(LockLost)]);
  expect(reasons).toMatchObject([{ reason: 'client-closed' }]);
  expect(await a.list()).toEqual([]);
  expect(() => locks.spread('sync', { items: [] }, ignore)).toThrow(/closed/);
});

test('items run until createShutdown has stopped the workers, and then move when their functions have returned', async () => {
  const { cluster, fleet, warnings } = await open(4);
  await fleet.start('a', { work: (_, term) => aborted(term).then(() => cluster.sleep('2s')) });
  await fleet.start('b');
  const stopWorkers = () => cluster.sleep('1s');
  const closed = createShutdown({ client: fleet.member('a').locks, servers: [], stopWorkers, requestDrain: '1h' })();
  await cluster.advance(500);
  expect(fleet.member('a').spread.owned).toHaveLength(4);
  await cluster.advanceUntil(closed);
  await cluster.advance(10);
  expect([fleet.shares, fleet.starts.length, fleet.errors, warnings()]).toEqual([{ b: 4 }, 8, [], []]);
});

test.each<[unknown, RegExp]>([
  [{}, /`items` must be a list of IDs.*not undefined/],
  [{ items: 'abc' }, /not "abc"/],
  [{ items: Promise.resolve([]) }, /a promise: pass the function/],
  [{ items: { rows: [] } }, /take the IDs from it/],
  [{ items: (async function* () {})() }, /Array\.fromAsync/],
  [{ items: [{ id: 1 }] }, /list the IDs/],
  [{ items: [1.5] }, /safe integer, not 1.5/],
  [{ items: range(10_001) }, /up to 10000 items/],
  [{ items: [], interval: '5s' }, /did you mean `every`/],
  [{ items: [], every: 10 }, /`every` must be from 100/],
  [{ items: [], lease: 10 }, /`lease` must be from 250/],
  [{ items: [], onError: true }, /`onError` must be a function/],
  [[1, 2], /needs options with `items`/],
  [{ items: [] }, /already spreads "taken"/],
])('wrong options are refused at once (%#)', async (options, message) => {
  const { a } = await open();
  a.spread('taken', { items: [] }, ignore);
  expect(() => a.spread('taken', options as never, ignore)).toThrow(
    expect.objectContaining({ code: 'LOCKD_INVALID', message: expect.stringMatching(message) }),
  );
});
