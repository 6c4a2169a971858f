import type { HeldLock } from '@lockd/client';
import type { Stalls } from '@lockd/client/protocol';
import { expect, test, vi } from 'vitest';
import { inspect, list } from '../../../src/cli/commands/inspect.ts';
import { why } from '../../../src/cli/commands/why.ts';
import { readUnowned } from '../../../src/explain/spread-state.ts';
import { simulatedCli } from '../../support/simulated-cli.ts';
import { aborted, open } from '../../with-clients/spread/spread-fixture.ts';

async function setUp(count?: number) {
  const cli = simulatedCli();
  const scene = await open(count, cli.tap);
  const run = cli.attach(scene.cluster, await scene.cluster.connect());
  const stalls = async (prefix = '') =>
    (await scene.cluster.advanceUntil(cli.query<Stalls>((id) => ['list', id, prefix, 0, null, null, null, 'stalls'])))
      .spreads;
  return {
    ...scene,
    stalls,
    query: cli.query,
    linesOf: async (...args: Parameters<typeof run>) => (await run(...args)).trim().split('\n'),
  };
}

const as = (app: string) => ({ client: { metadata: { app } } });
const matching = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));

test('lockd why names the instances of a spread with their shares, and the owner of an item', async () => {
  const { cluster, fleet, linesOf } = await setUp(5);
  await fleet.start('a', as('one'));
  await cluster.advance('1s');
  await fleet.start('b', as('two'));
  await fleet.member('a').locks.acquire('sync/3/page');
  expect(await linesOf(why, 'app/sync')).toEqual(
    matching(
      /^app\/sync is a spread of 5 items over 2 instances\.$/,
      /^The shares are uneven/,
      /app=one.* owns 5 items\.$/,
      /app=two.* owns 0 items\.$/,
    ),
  );
  await cluster.advance('35s');
  const { spread } = JSON.parse((await linesOf(why, 'app/sync', 'json')).join(''));
  expect(spread).toMatchObject({ listed: 5, heldByOthers: 0, members: [{ owned: 3 }, { owned: 2, awaited: 0 }] });
  const [id] = fleet.member('b').spread.owned;
  expect(await linesOf(why, `app/sync/${id}`)).toEqual(
    matching(/^app\/sync\/\d is an item of the spread app\/sync, owned for .* by [^=]*app=two[^=]*\.$/),
  );
  expect((await linesOf(list, 'app/sync')).join('\n')).toMatch(
    /0 waiting, spread; .*0 waiting, item of the spread app/s,
  );
});

const failing =
  (...ids: number[]) =>
  (id: number, term: HeldLock) =>
    ids.includes(id) ? Promise.reject(new Error('broken')) : aborted(term);

test('lockd why names the items that fail at once, and tells them from a name that was never used', async () => {
  const { cluster, fleet, linesOf, stalls } = await setUp(4);
  await fleet.start('a', { work: failing(1, 3) });
  await cluster.advance('605s');
  expect((await linesOf(why, 'app/sync')).slice(1)).toEqual(
    matching(/^2 items have no owner.*onError/, /owns 2 items/, /^Without an owner: 1, 3$/),
  );
  expect(await linesOf(why, 'app/sync/1')).toEqual(
    matching(
      /^app\/sync\/1 is an item of the spread app\/sync, and has no owner\.$/,
      /owned it last, for 0 ms/,
      /onError/,
    ),
  );
  expect(await linesOf(why, 'app/sync/9')).toEqual(matching(/^app\/sync\/9 is free, and no hold of it is recorded/));
  expect(await stalls()).toEqual([{ name: 'app/sync', listed: 4, unowned: 2, disconnected: 0 }]);
  expect([await stalls('app/'), await stalls('other/')]).toMatchObject([{ length: 1 }, []]);
});

test('lockd why does not take an item that has just left the list for a failing one', async () => {
  const { cluster, fleet, linesOf } = await setUp(3);
  await fleet.start('a', { work: failing(1), every: '1s' });
  await cluster.advance('40s');
  fleet.list = [0, 1];
  await cluster.advance('3s');
  expect((await linesOf(why, 'app/sync')).slice(-2)).toEqual(
    matching(/^Without an owner: 1$/, /^Items have recently left the list/),
  );
  await cluster.advance('2m');
  expect((await linesOf(why, 'app/sync')).at(-1)).toBe('Without an owner: 1');
});

test.each([
  ['is running', ['app/sync/9']],
  ['has crashed', ['app/sync/0', 'app/sync/9']],
])('a page has the same items as lockd why if the list has shrunk, and the instance %s', async (state, names) => {
  const { cluster, fleet, linesOf, a, query } = await setUp(31);
  await fleet.start('a', { work: failing(9), every: '1s' });
  await cluster.advance('3s');
  fleet.list = [0, 9];
  await cluster.advance('40s');
  if (state === 'has crashed') fleet.crash('a');
  await cluster.advance('30s');
  const { spread } = JSON.parse((await linesOf(why, 'app/sync', 'json')).join(''));
  expect(spread.unownedItems).toEqual(names);
  const request = vi.fn<typeof query>(query);
  const reader = { inspect: (name: string) => a.inspect(name), request: request as typeof query };
  for (const [at, name] of names.entries()) {
    const options = { after: names[at - 1] ?? '', limit: 1, nowMs: cluster.date.getTime() };
    const page = await cluster.advanceUntil(readUnowned(spread, options, reader));
    expect(page).toMatchObject({ holds: [{ name }], isMore: at < names.length - 1 });
  }
  expect(request.mock.settledResults).toMatchObject(names.map((name) => ({ value: { holds: [{ name }] } })));
});

test('lockd why does not say that an item is starting if every instance is disconnected', async () => {
  const { cluster, fleet, linesOf } = await setUp(2);
  await fleet.start('a', { work: failing(1) });
  await cluster.advance('5s');
  fleet.crash('a');
  await cluster.advance('1s');
  expect(await linesOf(why, 'app/sync')).toContain('1 item has no owner. No connected instance can take the items.');
});

test('lockd why names the items of a crashed instance, and all items after the last instance has left', async () => {
  const { cluster, fleet, linesOf, stalls } = await setUp(450);
  const spreadOf = async () => JSON.parse((await linesOf(why, 'app/sync', 'json')).join('')).spread;
  await fleet.start('ab');
  await cluster.advance('60s');
  expect(await stalls()).toEqual([]);
  const names = fleet.member('b').spread.owned.map((id) => `app/sync/${id}`);
  fleet.crash('b');
  await cluster.advance('1s');
  expect((await spreadOf()).disconnectedItems).toEqual(names.toSorted());
  expect((await linesOf(why, 'app/sync'))[1]).toMatch(/^225 items belong to a disconnected instance/);
  expect(await stalls()).toMatchObject([{ unowned: 0, disconnected: 225 }]);

  await cluster.advance('30s');
  await fleet.close('a');
  expect(await linesOf(why, 'app/sync')).toEqual(
    matching(
      /^app\/sync is a spread of 450 items, whose last instance left/,
      /^450 items have no owner/,
      /^Without an owner: 0, 1, 10, .* and 250 more, which -o json lists$/,
      /lost the lock/,
    ),
  );
  expect((await spreadOf()).unownedItems).toEqual(fleet.list.map((id) => `app/sync/${id}`).toSorted());
  expect((await linesOf(why, 'app/sync/7')).at(-1)).toBe('The spread has no instance.');
  expect(await stalls()).toMatchObject([{ unowned: 450, leftAt: expect.any(Number) }]);
  await cluster.setDate('2027-03-02T04:00:00Z');
  expect(await stalls()).toEqual([]);
});

test('lockd why counts the items that the history lacks, and says where their names are', {
  tags: 'thorough',
}, async () => {
  const { cluster, fleet, linesOf } = await setUp(2100);
  await fleet.start('a');
  await cluster.advance('5s');
  await fleet.close('a');
  expect((await linesOf(why, 'app/sync')).at(-1)).toMatch(
    /^The history lacks the names of 100 items.* lockd ls app\/sync\/ shows/,
  );
});

test('lockd why shows the items that wait for an instance which is no member', async () => {
  const { cluster, fleet, linesOf, a: old } = await setUp(2);
  await old.acquire('sync/0');
  await fleet.start('a');
  await cluster.advance('1s');
  expect((await linesOf(why, 'app/sync')).slice(1)).toEqual(
    matching(/^1 item is held by a client that is no member/, /owns 1 item, and waits for 1 more\.$/),
  );
  expect((await linesOf(why, 'app/sync/0'))[1]).toMatch(/^1 instance is waiting/);
});

test('lockd why counts all items although long metadata does not fit into the list of their locks', async () => {
  const { cluster, fleet, linesOf } = await setUp(100);
  await fleet.start('a', as('x'.repeat(4000)));
  await cluster.advance('1s');
  expect(await linesOf(why, 'app/sync')).toEqual(matching(/of 100 items/, /owns 100 items\.$/));
});

test('an ID with slashes does not hide its spread', async () => {
  const { cluster, a, linesOf } = await setUp();
  a.spread('eu/sync', { items: ['acme/shop'] }, (_, term) => aborted(term));
  await cluster.advance('1s');
  expect((await linesOf(why, 'app/eu/sync/acme/shop'))[0]).toContain('is an item of the spread app/eu/sync, owned');
  expect((await linesOf(why, 'app/eu/sync/acme/blog'))[0]).toContain('The list of the spread app/eu/sync lacks');
});

test('an election is called one, and a lock with an endless waiter is not', async () => {
  const { cluster, a, b, linesOf } = await setUp();
  for (const locks of [a, b]) {
    void locks.election('poller').run({ metadata: { url: 'http://a' } }, aborted);
    locks.withLock('deploy', { wait: Number.POSITIVE_INFINITY }, aborted).catch(() => {});
  }
  await cluster.advance('1s');
  expect(await linesOf(why, 'app/poller')).toEqual(
    matching(/^app\/poller is an election, led for .* by .*url=/, /^1 candidate is waiting; the first/),
  );
  expect(await linesOf(inspect, 'app/poller')).toContain('  election');
  expect([await linesOf(why, 'app/poller'), await linesOf(inspect, 'app/poller')].join()).not.toContain('lockd.');
  expect((await linesOf(why, 'app/deploy'))[0]).toMatch(/^app\/deploy is held/);
});

test('the mark of an election shows neither in leader() nor in errors, and takes no room from metadata', async () => {
  const { cluster, a, b } = await setUp();
  const full = Object.fromEntries(Array.from({ length: 32 }, (_, key) => [`key${key}`, 'value']));
  for (const [name, metadata] of Object.entries({ none: undefined, some: { url: 'http://a' }, full })) {
    void a.election(name).run({ metadata }, aborted);
    await cluster.advance(1);
    expect((await b.election(name).leader())?.metadata).toStrictEqual(metadata);
    expect((await b.election(name).observe().next()).value.metadata).toStrictEqual(metadata);
  }
  await expect(b.acquire('none', { wait: 0 })).rejects.toThrow(/held by session \d+$/);
});
