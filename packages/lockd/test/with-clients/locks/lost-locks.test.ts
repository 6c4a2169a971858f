/** The history and the metrics of locks that a running client loses before the cluster ends them. */
import type { HeldLock, LockClient, Tick } from '@lockd/client';
import { TestCluster } from 'lockd/service';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ignore, range } from '../each/each-fixture.ts';
import { never, untilAborted } from '../schedule/schedule-fixture.ts';

async function setUp(level?: number) {
  const { cluster, internet, nodes, hostOf, history, metrics } = await TestCluster.open(level);
  onTestFinished(() => cluster.close());
  vi.spyOn(process, 'emitWarning').mockImplementation(ignore);
  // A node records a history only once it knows that it has caught up.
  await cluster.advance('3s');
  const connect: TestCluster['connect'] = (options) =>
    cluster.connect({ prefix: 'app/', sessionTtl: '4s', onReleaseError: ignore, ...options });
  const find = async (prefix: string, isLostOnly: boolean) => {
    const query = { name: '', since: 0, until: Number.MAX_SAFE_INTEGER, limit: 200 };
    return (await cluster.advanceUntil(history({ ...query, search: { prefixes: [prefix], isLostOnly } })))!;
  };
  const search = async (prefix: string, isLostOnly: boolean): Promise<string[]> =>
    (await find(prefix, isLostOnly)).holds.map(({ name, cause }) => `${name} ${cause}`).sort();
  /** The counters of losses, which all running nodes must agree on. */
  const counted = (): Record<string, number> => {
    const pattern = /^lockd_holds_ended_total\{cause="(?!released)(.+)"\} ([1-9]\d*)/gm;
    const [first = {}, ...others] = metrics()
      .filter((text) => text !== '')
      .map((text) => Object.fromEntries([...text.matchAll(pattern)].map(([, cause, count]) => [cause, Number(count)])));
    expect(others).toEqual(others.map(() => first));
    return first;
  };
  /** Waits until the cluster would have ended every lock by itself. */
  const losses = async () => {
    await cluster.advance('12s');
    return { listed: await search('', true), counted: counted() };
  };
  /** Cuts the nodes off from each other, so that none can expire a session. */
  const outage = async (): Promise<void> => {
    const mends = nodes.flatMap((one) => nodes.map((other) => (one === other ? ignore : internet.cut(one, other))));
    await cluster.advance('10s');
    for (const mend of mends) mend();
  };
  const firstTick = (client: LockClient, body: (tick: Tick) => unknown): Promise<unknown> =>
    cluster.advanceUntil(
      new Promise<void>((started) => {
        let runs = 0;
        client.schedule('job', '@every 5s', { maxHold: '2s', onError: ignore }, (tick) => {
          started();
          return runs++ === 0 ? body(tick) : undefined;
        });
      }),
    );
  return { cluster, internet, nodes, hostOf, metrics, connect, find, search, losses, outage, firstTick };
}

describe.each<[string, (client: LockClient, options: object) => Promise<HeldLock>, string[]]>([
  ['a lock', (client, options) => client.acquire('a', options), ['app/a']],
  ['a permit', (client, options) => client.semaphore('a', { limit: 2 }).acquire(options), ['app/a']],
  ['an acquireAll', (client, options) => client.acquireAll(['a', 'b'], options), ['app/a', 'app/b']],
])('%s', (_, take, names) => {
  test.each([
    [{ maxHold: '2s' }, 'max-hold'],
    [{ lease: 400 }, 'lease-expired'],
  ])('with %j is recorded once as lost', async (options, cause) => {
    const { connect, search, losses } = await setUp();
    await take(await connect(), options);
    const listed = names.map((name) => `${name} ${cause}`);
    expect(await losses()).toEqual({ listed, counted: { [cause]: 1 } });
    expect(await search('', false)).toEqual(listed);
  });
});

test('an outage loses the held locks, each by its own cause, but not one that was released in time', async () => {
  const { cluster, connect, losses, outage } = await setUp();
  const client = await connect();
  await Promise.all([client.acquire('kept'), client.acquire('leased', { lease: '2s' })]);
  const released = await client.acquire('released');
  void cluster.sleep(10).then(() => released.release().catch(ignore));
  await outage();
  expect(await losses()).toEqual({
    listed: ['app/kept session-expired', 'app/leased lease-expired'],
    counted: { 'session-ended': 1, 'lease-expired': 1 },
  });
});

test('a suspended client with onDisconnect has lost its session, and not its connection', async () => {
  const { cluster, connect, losses } = await setUp();
  const client = await connect({ onDisconnect: 'release' });
  void (await client.acquire('a')).signal;
  await cluster.setClockOffset(client, '5s');
  expect((await losses()).listed).toEqual(['app/a session-expired']);
});

test('a loss that a follower has received is counted by every node', async () => {
  const { cluster, internet, nodes, hostOf, metrics, connect, search, losses } = await setUp();
  const client = await connect({ sessionTtl: '1m' });
  const leader = nodes[metrics().findIndex((text) => text.includes('\nlockd_raft_is_leader 1'))] as string;
  internet.refuse(hostOf(client), leader);
  internet.reset(hostOf(client), leader);
  await cluster.advanceUntil(client.acquire('a', { maxHold: '5s' }));
  expect(await losses()).toEqual({ listed: ['app/a max-hold'], counted: { 'max-hold': 1 } });
  expect(await search('', false)).toEqual(['app/a max-hold']);
  expect(metrics()[nodes.indexOf(leader)]).toContain('lockd_holds_ended_total{cause="max-hold"} 1');
});

test('a loss is still there after the node that received it is killed', async () => {
  const { cluster, connect, losses } = await setUp();
  await (await connect()).acquire('a', { maxHold: '2s' });
  await cluster.advance('2.1s');
  await cluster.killLeader();
  expect(await losses()).toEqual({ listed: ['app/a max-hold'], counted: { 'max-hold': 1 } });
});

test('a restarted node does not count the losses in its log again', async () => {
  const { cluster, connect, metrics } = await setUp();
  const client = await connect();
  await client.acquire('a', { maxHold: '2s' });
  await cluster.advance('5s');
  await cluster.killLeader();
  await cluster.restartNodes();
  await cluster.advance('5s');
  const counts = metrics().map((text) => /\{cause="max-hold"\} (\d+)/.exec(text)?.[1] ?? '');
  expect(counts.sort()).toEqual(['0', '1', '1']);
});

test('at cluster level 3, the release of a lost lock frees it, without its reason', async () => {
  const { cluster, connect, losses } = await setUp(3);
  const client = await connect();
  await client.acquire('a', { maxHold: '2s' });
  await cluster.advance('2s');
  expect(await client.list()).toEqual([]);
  expect(await losses()).toEqual({ listed: [], counted: {} });
});

test('keyed locks that expire unused are counted apart, and crowd out no loss', { tags: 'thorough' }, async () => {
  const { cluster, connect, find } = await setUp();
  const { keyed } = await connect();
  await cluster.advanceUntil(Promise.all(range(2100).map((each) => keyed.acquire(`cart/${each}`, { lease: '2s' }))));
  const { key } = await keyed.acquire('worker', { lease: '2s' });
  await keyed.extend('worker', key, '2s');
  await cluster.advance('5s');
  const { holds, keyExpiryCount, gaps } = await find('', true);
  expect([holds.map(({ name }) => name), gaps.filter(({ since }) => since > 0)]).toEqual([['app/worker'], []]);
  expect(keyExpiryCount).toBeGreaterThanOrEqual(2000);
});

test('if an abort listener closes the client, only the lost lock counts', async () => {
  const { connect, losses } = await setUp();
  const client = await connect();
  await client.acquire('other');
  (await client.acquire('a', { maxHold: '2s' })).signal.addEventListener(
    'abort',
    () => void client.close({ force: true }),
  );
  expect(await losses()).toEqual({ listed: ['app/a max-hold'], counted: { 'max-hold': 1 } });
});

test('if an abort listener closes the client, the lockDelay of the lost lock still applies', async () => {
  const { cluster, connect, losses } = await setUp();
  const [client, other] = [await connect(), await connect()];
  const lock = await client.acquire('a', { maxHold: '2s', lockDelay: '10s' });
  lock.signal.addEventListener('abort', () => void client.close());
  await cluster.advance('5s');
  expect(await other.tryLock('a')).toBeUndefined();
  expect(await losses()).toEqual({ listed: ['app/a max-hold'], counted: { 'max-hold': 1 } });
});

test('a close reports 5,000 locks, frees the others too, and leaves a gap', { tags: 'thorough' }, async () => {
  const { cluster, connect, losses, find } = await setUp();
  const client = await connect();
  const [first] = await cluster.advanceUntil(Promise.all(range(5100).map((each) => client.acquire(`${each}`))));
  void first?.signal;
  await cluster.setClockOffset(client, '5s');
  expect((await losses()).counted).toEqual({ 'session-ended': 5000 });
  expect((await find('app/5099', true)).gaps.filter(({ since }) => since > 0)).not.toEqual([]);
  expect(await client.list()).toEqual([]);
});

describe('a tick that reaches its maxHold is lost', () => {
  const LOST = { listed: ['app/job max-hold'], counted: { 'max-hold': 1 } };

  test.each([
    ['stops', untilAborted],
    ['ignores its signal', never],
  ])('if it %s', async (_, body) => {
    const { connect, losses, firstTick } = await setUp();
    await firstTick(await connect(), body);
    expect(await losses()).toEqual(LOST);
  });

  test('if its session is lost before the release arrives', async () => {
    const { connect, losses, outage, firstTick } = await setUp();
    await firstTick(await connect(), untilAborted);
    await outage();
    expect(await losses()).toEqual(LOST);
  });

  test('if its client is closed by force while it runs', async () => {
    const { cluster, connect, losses, firstTick } = await setUp();
    const client = await connect();
    await firstTick(client, never);
    await cluster.advance('3s');
    await cluster.advanceUntil(client.close({ force: true }));
    expect(await losses()).toEqual(LOST);
  });
});

test('an expired re-entry is a loss only if it was the last acquire of its lock', async () => {
  const { cluster, connect, losses } = await setUp();
  const client = await connect();
  const [kept, left] = [await client.acquire('kept'), await client.acquire('left')];
  for (const lock of [kept, left]) await client.acquire(lock.name, { reentrant: lock, maxHold: '2s' });
  await left.release();
  await cluster.advance('3s');
  await kept.release();
  expect(await losses()).toEqual({ listed: ['app/left max-hold'], counted: { 'max-hold': 1 } });
});

test('a release at the last moment, a grant that arrives expired, and close() are no losses', async () => {
  const { cluster, internet, hostOf, connect, losses } = await setUp();
  const client = await connect({ sessionTtl: '1m' });
  const lock = await client.acquire('a', { maxHold: '2s' });
  await cluster.advance(Math.floor(lock.remaining) - 1);
  await lock.release();
  internet.lag(hostOf(client), 'in', 950_000);
  await expect(cluster.advanceUntil(client.acquire('late', { lease: '1s', wait: 0 }))).rejects.toThrow('"late"');
  internet.lag(hostOf(client), 'in', 0);
  await cluster.advanceUntil(client.acquire('b', { maxHold: '1m' }));
  client.withLock('c', (held) => untilAborted(held as Tick)).catch(ignore);
  await cluster.advance('2s');
  await cluster.advanceUntil(client.close());
  expect(await losses()).toEqual({ listed: [], counted: {} });
});

test.each([
  ['2s', {}],
  ['70s', {}],
  ['2s', { lockDelay: '1s' }],
] as const)(
  'leases of %s with %j that expire on purpose hide no other loss',
  { tags: 'thorough' },
  async (lease, more) => {
    const { cluster, connect, search } = await setUp();
    const client = await connect({ sessionTtl: '5m' });
    const hold = (name: string, options: object) => client.acquire(name, { ...more, ...options });
    await cluster.advanceUntil(Promise.all(range(2100).map((each) => hold(`throttle/${each}`, { lease }))));
    await cluster.advance(20);
    await hold('billing', { maxHold: lease });
    await cluster.advance(lease);
    await cluster.advance('15s');
    expect(await search('app/billing', true)).toEqual(['app/billing max-hold']);
  },
);

test('an expired lease of over a minute is recorded during a flood of releases', { tags: 'thorough' }, async () => {
  const { cluster, connect, search } = await setUp();
  const client = await connect();
  await client.acquire('billing', { lease: '70s' });
  // The flood ends just before the client's deadline, which is at 68.5 s.
  await cluster.advance(66_480);
  const work = (each: number) => client.withLock(`request/${each}`, () => cluster.sleep('2s'));
  await cluster.advanceUntil(Promise.all(range(2100).map(work)));
  await cluster.advance('3s');
  expect(await search('app/billing', true)).toEqual(['app/billing lease-expired']);
});

test('a flood of expired leases shows as a gap, and not as releases', { tags: 'thorough' }, async () => {
  const { cluster, connect, find } = await setUp();
  const web = await connect();
  await cluster.advanceUntil(Promise.all(range(2100).map((each) => web.acquire(`throttle/${each}`, { lease: '2s' }))));
  await cluster.advance(20);
  await web.acquire('billing', { lease: '2s' });
  await cluster.advance('5s');
  const { holds, gaps } = await find('app/billing', false);
  expect([holds, gaps.filter(({ since }) => since > 0).length > 0]).toEqual([[], true]);
});

test.each(['1s', '1m'] as const)(
  'the starts of a limiter with a period of %s are no losses after a deploy',
  async (per) => {
    const { cluster, connect, losses } = await setUp();
    const locks = await connect();
    await Promise.all(range(3).map(() => locks.limiter('api', { rate: 5, per }).run(ignore)));
    await cluster.advanceUntil(locks.close());
    await cluster.advance(per);
    expect(await losses()).toEqual({ listed: [], counted: {} });
  },
);

test('a signal that is first read after the function has thrown names an earlier loss', async () => {
  const { cluster, connect } = await setUp();
  let held: HeldLock | undefined;
  const call = (await connect()).withLock('a', { maxHold: '1s' }, async (lock) => {
    held = lock;
    await cluster.sleep('2s');
    throw new Error('failed');
  });
  await expect(cluster.advanceUntil(call)).rejects.toThrow('failed');
  expect(held?.signal.reason).toMatchObject({ code: 'LOCKD_LOST', reason: 'max-hold' });
});
