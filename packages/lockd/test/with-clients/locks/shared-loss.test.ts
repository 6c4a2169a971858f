import { type AcquireLockOptions, type HeldLock, type LockClient, LockLost } from '@lockd/client';
import { TestCluster } from 'lockd/service';
import { testCluster } from 'lockd/testing';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

let cluster: TestCluster;
let client: LockClient;
let rival: LockClient;
beforeEach(async () => {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  cluster = await testCluster();
  client = await cluster.connect({ prefix: 'app/', sessionTtl: '2s', releaseTimeout: 500, onReleaseError() {} });
  rival = await cluster.connect({ prefix: 'app/' });
});
afterEach(() => cluster.close());

type Body = (lock: HeldLock) => unknown;
const SHARED = { mode: 'shared' } as const;
const nothing = () => {};
const steal = (name = 'a') => rival.withLock(name, { steal: true }, () => cluster.sleep(10));

const OUTER = {
  withLock: (name, options, body) => client.withLock(name, options, body),
  shared: (name, options, body) => client.withLock(name, { ...options, ...SHARED }, body),
  withAll: (name, options, body) => client.withAll([`${name} too`, name], options, body),
  once: (name, options, body) => client.once(name, { keep: '1d', ...options, key: 'outer' }, body),
  tick: (name, options, body) => client.schedule(name, '@yearly', { timeZone: 'UTC', ...options }, body).runNow(),
} satisfies Record<
  string,
  (name: string, options: Pick<AcquireLockOptions, 'maxHold'>, body: Body) => Promise<unknown>
>;

const INNER: Record<string, (name: string, lock: HeldLock, body: Body) => Promise<unknown>> = {
  plain: (name, lock, body) => client.withLock(name, { reentrant: lock }, body),
  endless: (name, lock, body) => client.withLock(name, { reentrant: lock, wait: Number.POSITIVE_INFINITY }, body),
  tried: (name, lock) => client.tryLock(name, { reentrant: lock }),
  job: (name, lock, body) => client.once(name, { reentrant: lock, key: 'inner', keep: '1d' }, body),
  deep: (name, lock, body) =>
    client.withLock(`${name} between`, () => client.withLock(name, { reentrant: lock }, body)),
  reader: (name, _, body) => client.withLock(name, SHARED, body),
};

async function outage() {
  await cluster.killLeader();
  await cluster.killLeader();
  await cluster.advance('3s');
  await cluster.restartNodes();
}

interface Loss {
  readonly reason: string;
  readonly options?: Pick<AcquireLockOptions, 'maxHold'>;
  /** Runs in the outer function, before the inner call. */
  readonly before: (name: string) => unknown;
  readonly fault?: () => Promise<void>;
}

const LOSSES: Record<string, Loss> = {
  'a steal': { reason: 'stolen', before: steal },
  'a steal in flight': { reason: 'stolen', before: (name) => cluster.sleep(10).then(() => void steal(name)) },
  maxHold: { reason: 'max-hold', options: { maxHold: '1s' }, before: () => cluster.sleep('2s') },
  'the end of the session': { reason: 'session-expired', before: () => cluster.sleep('7s'), fault: outage },
};

test.each(Object.entries(LOSSES))(
  'after %s, each call that would share the lock rejects with its loss (guarantee 2)',
  async (_, { reason, options = {}, before, fault }) => {
    const body = vi.fn<() => void>();
    const [results, expected] = [new Map<string, unknown>(), new Map<string, unknown>()];
    for (const [outerName, outer] of Object.entries(OUTER))
      for (const [innerName, inner] of Object.entries(INNER)) {
        if ((innerName === 'reader') !== (outerName === 'shared')) continue;
        const name = `${innerName} in ${outerName}`;
        expected.set(name, reason);
        outer(name, options, async (lock) => {
          await before(name);
          const result = await inner(name, lock, body).catch((error: unknown) => error);
          results.set(name, result instanceof LockLost && result.token === lock.token ? result.reason : result);
        }).catch(nothing);
      }
    await cluster.advance(100);
    await fault?.();
    await cluster.advance('7s');
    expect(results).toEqual(expected);
    expect(body).not.toHaveBeenCalled();
    expect((await rival.list()).filter(({ holders }) => holders.length > 0)).toEqual([]);
  },
);

test('a re-entry that is in flight when the session ends rejects with the loss', async () => {
  const lock = await client.acquire('a');
  await cluster.killLeader();
  await cluster.killLeader();
  const entering = client.acquire('a', { reentrant: lock });
  await expect(cluster.advanceUntil(entering)).rejects.toMatchObject({ reason: 'session-expired', retryable: false });
});

test('a loop that retries a rejected re-entry lets other events run', async () => {
  let attempts = 0;
  const done = client.withLock('a', async (lock) => {
    await steal();
    const other = vi.fn<() => void>();
    setImmediate(other);
    for (; other.mock.calls.length === 0 && attempts < 1000; attempts++)
      await client.withLock('a', { reentrant: lock }, nothing).catch(nothing);
  });
  await expect(cluster.advanceUntil(done)).rejects.toThrow(LockLost);
  expect(attempts).toBeLessThan(1000);
});

test('an abandoned tick records no nested job that may have stopped for its signal', async () => {
  let nested: unknown;
  OUTER.tick('a', { maxHold: '1s' }, async ({ signal }) => {
    await cluster.sleep('2s');
    nested = await client.once('mail', { key: 'k', keep: '1d' }, () => signal.aborted).catch((error: unknown) => error);
  }).catch(nothing);
  await cluster.advance('3s');
  expect(nested).toMatchObject({ reason: 'max-hold' });
  expect(await rival.once('mail', { key: 'k', keep: '1d' }, nothing)).toMatchObject({ ran: true });
});

test.each<[string, (work: Body, tick: HeldLock) => Promise<unknown>]>([
  ['a', (work, tick) => client.once('a', { reentrant: tick, key: 'k', keep: '1d' }, work)],
  [
    'mail',
    (work, tick) =>
      client.once('mail', { key: 'k', keep: '1d' }, () => client.withLock('a', { reentrant: tick }, work)),
  ],
])("a job on %j is not recorded if a tick's maxHold aborts the signal of its re-entry", async (name, job) => {
  const untilAborted: Body = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve));
  OUTER.tick('a', { maxHold: '1s' }, (tick) => job(untilAborted, tick)).catch(nothing);
  await cluster.advance('2s');
  expect(await rival.once(name, { key: 'k', keep: '1d' }, nothing)).toMatchObject({ ran: true });
});

test("an abandoned tick's re-entry still gets the loss after close(), whose rejection would not yield", async () => {
  let nested: unknown;
  OUTER.tick('a', { maxHold: '1s' }, async (tick) => {
    await cluster.sleep('2s');
    await client.close();
    nested = await client.withLock('a', { reentrant: tick }, nothing).catch((error: unknown) => error);
  }).catch(nothing);
  await cluster.advance('3s');
  expect(nested).toMatchObject({ reason: 'max-hold' });
});

test('a shared call rejects if its grant overtakes the notice of the loss after a reconnect', async () => {
  const opened = await TestCluster.open();
  const { internet, nodes, hostOf } = opened;
  await cluster.close();
  ({ cluster } = opened);
  [client, rival] = [await cluster.connect({ onReleaseError() {} }), await cluster.connect()];
  // A session asks for the state of its locks in rounds, the oldest first.
  await Promise.all(Array.from({ length: 200 }, (_, number) => client.acquire(`older ${number}`)));
  const body = vi.fn<() => void>();
  const done = client.withLock('a', SHARED, async () => {
    for (const node of nodes) internet.cut(node, hostOf(client));
    await steal();
    const inner = client.withLock('a', SHARED, body);
    await cluster.sleep(10);
    for (const node of nodes) internet.reset(hostOf(client), node);
    internet.mendHost(hostOf(client));
    await inner;
  });
  await expect(cluster.advanceUntil(done)).rejects.toMatchObject({ code: 'LOCKD_LOST', reason: 'unknown' });
  expect(body).not.toHaveBeenCalled();
});

describe('a call that shares no lost lock still gets one', () => {
  const afterLoss = (action: () => unknown, options: AcquireLockOptions = {}) =>
    client.withLock('a', options, () => steal().then(action));
  const read = (work: Body) => client.withLock('a', SHARED, work);
  const reenter = (lock: HeldLock, work: Body) => client.withLock('a', { reentrant: lock }, work);

  test.each<[string, (work: Body) => Promise<unknown>]>([
    ['a retry outside the function', (work) => afterLoss(nothing, SHARED).catch(() => read(work))],
    ['a helper under a plain retry', (work) => afterLoss(() => client.withLock('a', (lock) => reenter(lock, work)))],
    [
      'such a helper that is not awaited',
      (work) => afterLoss(() => client.withLock('a', (lock) => void reenter(lock, work))),
    ],
    ['a timer after the function', (work) => afterLoss(() => void cluster.sleep(50).then(() => read(work)), SHARED)],
    ['cleanup under another name', (work) => afterLoss(() => client.withLock('b', SHARED, work), SHARED)],
    ['another client', (work) => afterLoss(() => rival.withLock('a', SHARED, work), SHARED)],
    ['a reader after a lost exclusive lock', (work) => afterLoss(() => client.withLock('a', SHARED, work))],
    [
      'a background reader',
      (work) => afterLoss(() => client.withLock('a', { ...SHARED, background: true }, work), SHARED),
    ],
    ['a helper after a release', (work) => read((lock) => lock.release().then(() => read(work)))],
    [
      'a helper under an expired re-entry',
      (work) =>
        client.withLock('a', (lock) =>
          client.withLock('a', { reentrant: lock, maxHold: 500 }, () =>
            cluster.sleep(600).then(() => reenter(lock, work)),
          ),
        ),
    ],
  ])('%s', async (_, program) => {
    const work = vi.fn<() => void>();
    // Another running function keeps the async context tracking enabled.
    void rival.withLock('busy', () => cluster.sleep(900));
    program(work).catch(nothing);
    await cluster.advance('1s');
    expect(work).toHaveBeenCalledOnce();
  });
});
