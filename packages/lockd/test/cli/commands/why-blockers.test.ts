import type { LockClient, NameInfo } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { expect, onTestFinished, test, vi } from 'vitest';
import { why } from '../../../src/cli/commands/why.ts';
import { chainFrom, explain } from '../../../src/explain/lock-text.ts';
import { redacted } from '../../../src/security/credential.ts';
import { TestCluster, type TestConnectOptions } from '../../../src/testing/test-cluster.ts';
import { simulatedCli } from '../../support/simulated-cli.ts';

const forever = (): Promise<never> => new Promise(() => {});

async function setUp(options: TestConnectOptions = {}) {
  const cli = simulatedCli();
  const { cluster } = await TestCluster.open(undefined, cli.tap);
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await cluster.close();
  });
  // The cluster closes under functions that never end.
  const connect = (app: string): Promise<LockClient> =>
    cluster.connect({ ...options, metadata: { app }, onReleaseError: () => {} });
  const [one, two, operator] = [await connect('one'), await connect('two'), await connect('operator')];
  const run = cli.attach(cluster, operator);
  return {
    cluster,
    one,
    two,
    operator,
    /** Starts calls without waiting for them to finish. */
    start: async (...calls: readonly (() => Promise<unknown>)[]): Promise<void> => {
      for (const call of calls) {
        call().catch(() => {});
        await cluster.advance(1);
      }
    },
    /** Returns the output of `lockd why`. */
    whyOf: (name: string, output?: string): Promise<string> => run(why, name, output),
    timeoutOf: (call: Promise<unknown>): Promise<string> =>
      cluster.advanceUntil(call.then(String, (error: Error) => error.message)),
  };
}

test('lockd why explains that a free lock is blocked by a queued acquireAll(), and names the other lock that it waits for', async () => {
  const { one, two, operator, start, whyOf, timeoutOf } = await setUp();
  await one.acquire('account:9');
  await start(
    () => two.acquireAll(['account:7', 'account:9']),
    () => one.acquire('account:7'),
  );
  const text = await whyOf('account:7');
  expect(text).toContain(
    'That request is an acquireAll of 2 names, and is waiting for account:9. Later requests wait behind it.',
  );
  expect(text).toMatch(/account:9 is held .*app=one/);
  expect(text).not.toContain('deadlock');
  expect(await timeoutOf(operator.acquire('account:7', { wait: '1s' }))).toMatch(
    /acquireAll of .*app=two.* waits for "account:9"/,
  );
  expect(await timeoutOf(operator.acquireAll(['account:7', 'account:9'], { wait: '1s' }))).toContain(
    '"account:9" is taken: held by',
  );

  const hidden = redacted(await operator.inspect('account:7'), (name) => name === 'account:7');
  expect(JSON.stringify(hidden)).not.toContain('account:9');
  expect(explain([hidden], 0).join(' ')).toContain('another of them, which your credential may not see');
});

test('lockd why names the holder, reservation or setLimit() call that imposes a lower limit on a semaphore', async () => {
  const { one, two, operator, whyOf, timeoutOf } = await setUp();
  const pool = one.semaphore('pool', { limit: 10 });
  await pool.acquire();
  const small = await two.semaphore('pool', { limit: 2 }).acquire({ minHold: '1m' });
  expect(await whyOf('pool')).toMatch(
    /The limit of 2 comes from the holder .*app=two.* Others ask for a limit of up to 10/,
  );
  expect(await timeoutOf(operator.semaphore('pool', { limit: 10 }).acquire({ wait: '1s' }))).toMatch(
    /app=two\) imposes a limit of 2/,
  );
  await small.release();
  expect(await whyOf('pool')).toContain('The limit of 2 comes from the reservation of a former holder.');
  await pool.setLimit(3);
  expect(await whyOf('pool')).toContain('The limit of 3 comes from a call of setLimit.');
});

test('lockd why reports the first waiter that blocks later requests although permits or shared access are available', async () => {
  const { one, two, start, whyOf } = await setUp();
  const [pool, same] = [one.semaphore('pool', { limit: 3 }), two.semaphore('pool', { limit: 3 })];
  await start(
    () => pool.acquire(),
    () => same.acquire({ permits: 3 }),
    () => pool.acquire(),
  );
  expect(await whyOf('pool')).toContain('That request needs 3 permits, with 2 free. Later requests wait behind it.');
  await start(
    () => one.acquire('file', { mode: 'shared' }),
    () => two.acquire('file'),
  );
  expect(await whyOf('file')).toContain('That request needs the lock in exclusive mode');
});

test("lockd why lists the clients that wait for a countdown latch, and the latch that a lock's holder waits for", async () => {
  const { one, two, start, whyOf } = await setUp();
  await start(() => one.withLock('report', () => one.latch('import', { count: 3 }).wait()));
  expect(await whyOf('import')).toMatch(
    /^Nobody holds import.\n1 request is waiting for the latch.*app=one.*count of 3, and the count is 0/,
  );
  await two.latch('import', { count: 3 }).countDown('part');
  expect(await whyOf('import')).toContain('and the count is 1.');
  expect(await whyOf('report')).toContain('is itself waiting for the latch import to count 3');
});

test('lockd why does not count waiting as a standby in a leader election as part of a deadlock', async () => {
  const { one, two, start, whyOf } = await setUp();
  await start(
    () => one.election('scheduler').run(forever),
    () => two.election('scheduler').run(forever),
    () => two.withLock('inventory', forever),
    () => one.withLock('inventory', forever),
  );
  expect(await whyOf('inventory')).toContain('The holder of inventory also waits for scheduler without a timeout');
  expect(JSON.parse(await whyOf('inventory', 'json'))).toMatchObject({
    isCycle: false,
    isDeadlock: false,
    names: [{}],
  });
  expect(await whyOf('scheduler')).not.toContain('deadlock');
});

test('lockd why omits the standby waits of a semaphore’s holders, and names another wait once', async () => {
  const { one, two, start, whyOf } = await setUp();
  const permit = () => two.semaphore('exports', { limit: 3 }).withPermit(forever);
  await start(
    () => one.election('scheduler').run(forever),
    () => two.election('scheduler').run(forever),
    ...[permit, permit, permit],
  );
  expect(await whyOf('exports')).not.toContain('scheduler');
  await start(
    () => one.withLock('inventory', forever),
    () => two.withLock('inventory', forever),
  );
  expect((await whyOf('exports')).match(/waiting for inventory/g)).toHaveLength(1);
});

test('lockd why names a wait of an independent task in one line, and neither follows it nor advises on it', async () => {
  const { one, two, start, whyOf } = await setUp();
  await start(
    () => one.withLock('a', forever),
    () => two.withLock('b', forever),
    () => one.withLock('b', forever),
    () => two.withLock('a', forever),
  );
  expect((await whyOf('a')).trim().split('\n').slice(2)).toEqual([
    'The holder of a is itself waiting for b, possibly in an unrelated task.',
  ]);
});

type Take = (client: LockClient, body: () => Promise<unknown>) => Promise<unknown>;
const lock =
  (name: string, options: object = {}): Take =>
  (client, body) =>
    client.withLock(name, options, body);
const permit =
  (limit: number): Take =>
  (client, body) =>
    client.semaphore('a', { limit }).withPermit(body);
const SHARED = lock('a', { mode: 'shared' });

// One client holds `a` and waits for `b`. A second client holds `b` and requests `a`, after a third client has made its
// own request.
test.each<[string, boolean, { holds?: Take; third?: Take; waits?: Take; options?: TestConnectOptions }]>([
  ['two nested locks', true, {}],
  ['a writer behind two readers, of which one waits', true, { holds: SHARED, third: SHARED }],
  ['the only permit', true, { holds: permit(1), waits: permit(1) }],
  ['a permit that another holder can release', false, { holds: permit(2), third: permit(2), waits: permit(2) }],
  ['a reader that only a queued writer blocks', false, { holds: SHARED, third: lock('a'), waits: SHARED }],
  ['a background wait', false, { waits: lock('a', { background: true }) }],
  ['a steal with notice', false, { waits: lock('a', { steal: '10s' }) }],
  ['a keyed wait', false, { waits: (client) => client.keyed.acquire('a', { lease: '1m', wait: '1m' }) }],
  ['no async context', false, { options: AS_IN_BROWSER }],
])(
  'lockd why tells a real deadlock from a wait cycle that can resolve by itself (the cycle involves %s; deadlock: %s)',
  async (_case, isDeadlock, { holds = lock('a'), third, waits = lock('a'), options }) => {
    const { cluster, one, two, operator, start, whyOf } = await setUp(options);
    await start(
      () => holds(one, () => cluster.sleep(10).then(() => one.withLock('b', forever))),
      async () => third?.(operator, forever),
      () => two.withLock('b', () => waits(two, forever)),
    );
    await cluster.advance(20);
    for (const name of ['a', 'b']) {
      expect((await whyOf(name)).includes('deadlock')).toBe(isDeadlock);
      expect(JSON.parse(await whyOf(name, 'json'))).toMatchObject({ isDeadlock });
    }
  },
);

test.each([
  [7, true],
  [8, false],
])(
  'lockd why reports a cycle as a deadlock only if a second read finds the same waiting requests (request ID %i, deadlock: %s)',
  async (handle, isDeadlock) => {
    let index = 0;
    const inspect = async (name: string): Promise<NameInfo> => {
      const wait = { name: name === 'a' ? 'b' : 'a', isCertain: true, handle: ++index > 2 ? handle : 7 };
      const holders = [
        { session: name === 'a' ? 1 : 2, handle: 1, token: 1, mode: 'exclusive', waitsFor: [wait] },
      ] as const;
      return { name, kind: 'lock', limit: null, holders, waiters: [], holderCount: 1, waiterCount: 1, index };
    };
    expect((await chainFrom('a', { inspect, list: async () => [] })).isDeadlock).toBe(isDeadlock);
  },
);
