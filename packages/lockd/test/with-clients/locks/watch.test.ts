import type { LockClient, NameInfo } from '@lockd/client';
import { type OpenTestCluster, TestCluster } from 'lockd/service';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

let opened: OpenTestCluster;
let cluster: TestCluster;
let client: LockClient;
let other: LockClient;
beforeEach(async () => {
  opened = await TestCluster.open();
  ({ cluster } = opened);
  [client, other] = [await cluster.connect(), await cluster.connect()];
});
afterEach(() => cluster.close());

/** Iterates in the background. `ended` resolves with the error, or with 'done'. */
function collect<Value>(watch: AsyncIterable<Value>): { values: Value[]; ended: Promise<unknown> } {
  const values: Value[] = [];
  const iterate = async (): Promise<string> => {
    for await (const value of watch) values.push(value);
    return 'done';
  };
  return { values, ended: iterate().catch((error: unknown) => error) };
}

const counts = (states: readonly NameInfo[]): string[] =>
  states.map(({ holderCount, waiterCount }) => `${holderCount} held, ${waiterCount} waiting`);

test('watch() yields a lock’s current state and then each change of that lock, and nothing else', async () => {
  const { values } = collect(client.watch('job'));
  let disconnects = 0;
  client.on('disconnected', () => disconnects++);
  await cluster.advance('1s');
  const lock = await other.acquire('job', { metadata: { step: 'one' } });
  await cluster.advance('1m');
  await other.withLock('unrelated', () => other.tryLock('job'));
  void other.withLock('job', () => cluster.sleep('2s'));
  await cluster.advance('1s');
  await lock.release();
  await cluster.advance('5s');
  expect(counts(values)).toEqual([
    '0 held, 0 waiting',
    '1 held, 0 waiting',
    '1 held, 1 waiting',
    '1 held, 0 waiting',
    '0 held, 0 waiting',
  ]);
  expect(values[1]?.holders).toMatchObject([{ token: lock.token, metadata: { step: 'one' } }]);
  expect(values.at(-1)?.index).toBeGreaterThan(values.at(-2)?.index as number);
  expect(disconnects).toBe(0);
});

test('the first state of a watch reflects a release that withLock did not wait for', async () => {
  const hasty = await cluster.connect({ awaitRelease: false });
  const first = hasty.withLock('job', () => {}).then(() => hasty.watch('job').next());
  expect((await cluster.advanceUntil(first)).value).toMatchObject({ holderCount: 0 });
});

test('a slow watcher gets the newest state, and no backlog', async () => {
  const watch = client.watch('job');
  await watch.next();
  for (let round = 0; round < 50; round++) await other.withLock('job', () => {});
  const lock = await other.acquire('job');
  expect((await watch.next()).value.holders[0].token).toBe(lock.token);
  const pending = watch.next();
  await cluster.advance('1s');
  await watch.return?.();
  expect(await pending).toEqual({ done: true, value: undefined });
});

test('a watch continues through failovers and a loss of quorum, without yielding the same state twice', async () => {
  const patient = await cluster.connect({ sessionTtl: '2s' });
  const { values, ended } = collect(patient.watch('job'));
  const holder = await cluster.connect({ sessionTtl: '5m' });
  await cluster.killLeader();
  const lock = await holder.acquire('job');
  await cluster.advance('1s');
  await cluster.killLeader();
  await cluster.advance('20s');
  await cluster.restartNodes();
  await cluster.advance('10s');
  expect(counts(values)).toEqual(['0 held, 0 waiting', '1 held, 0 waiting']);
  await lock.release();
  await cluster.advance('1s');
  expect(counts(values).slice(2)).toEqual(['0 held, 0 waiting']);
  await patient.close();
  expect(await ended).toBe('done');
});

test('a watch reconnects to another node if its node is partitioned from the others', async () => {
  const { values } = collect(client.watch('job'));
  const { name } = await client.status();
  for (const node of opened.nodes.filter((each) => each !== name)) {
    opened.internet.cut(name, node);
    opened.internet.cut(node, name);
  }
  const lock = await cluster.advanceUntil(other.acquire('job'));
  await cluster.advance('5s');
  expect(values.map(({ holders }) => holders[0]?.token)).toEqual([undefined, lock.token]);
});

test('a watch reports sessionless locks, permits, reservations, jobs and latches, under the client’s prefix', async () => {
  const team = await cluster.connect({ prefix: 'team/' });
  const watch = team.watch('x');
  const after = async (change: Promise<unknown>): Promise<NameInfo> => {
    const next = watch.next();
    await change;
    return (await cluster.advanceUntil(next)).value;
  };
  expect(await after(other.acquire('x'))).toMatchObject({ name: 'x', holderCount: 0 });
  expect(await after(team.keyed.acquire('x', { lease: '5s' }))).toMatchObject({ holders: [{ isKeyed: true }] });
  expect(await after(Promise.resolve())).toMatchObject({ holderCount: 0 });
  const permit = team.semaphore('x', { limit: 3 }).acquire({ minHold: '10s' });
  expect(await after(permit)).toMatchObject({ kind: 'semaphore', limit: 3 });
  expect(await after(team.semaphore('x', { limit: 3 }).setLimit(5))).toMatchObject({ limit: 5 });
  expect(await after((await permit).release())).toMatchObject({ holderCount: 0, reservationCount: 1 });
  expect((await after(Promise.resolve())).reservationCount).toBeUndefined();
  expect(await after(team.latch('x', { count: 2 }).countDown('a'))).toMatchObject({ latch: { keys: ['a'] } });
  await team.once('x', { key: 'monday', keep: '1d' }, () => {});
  expect(await after(Promise.resolve())).toMatchObject({ completions: [{ key: 'monday' }] });
});

test('election.observe() yields each new leader, and nothing when only the candidates change', async () => {
  const { values } = collect(client.election('poller').observe());
  await cluster.advance('1s');
  for (const host of ['a', 'b', 'c']) {
    void other.election('poller').run((term) => cluster.sleep('5s').then(() => term.release()), { metadata: { host } });
    await cluster.advance('1s');
  }
  await cluster.advance('20s');
  expect(values.map((leader) => leader?.metadata?.['host'])).toEqual([undefined, 'a', 'b', 'c', undefined]);
});

test('an abort rejects a watch with the signal’s reason, before or during the iteration', async () => {
  const controller = new AbortController();
  const { values, ended } = collect(client.watch('job', { signal: controller.signal }));
  await cluster.advance('1s');
  controller.abort('enough');
  expect([await ended, values.length]).toEqual(['enough', 1]);
  expect(await collect(client.watch('job', { signal: controller.signal })).ended).toBe('enough');
});

test('close() ends running and idle watches immediately, and later watches reject with LOCKD_CLOSED', async () => {
  const running = collect(client.election('job').observe());
  const idle = client.watch('job');
  void client.withLock('work', () => cluster.sleep('5s'));
  await cluster.advance('1s');
  const closed = client.close({ drain: '10s' });
  expect(await running.ended).toBe('done');
  expect((await idle.next()).done).toBe(true);
  expect(await collect(client.watch('job')).ended).toMatchObject({ code: 'LOCKD_CLOSED' });
  await cluster.advanceUntil(closed);
});

test('a watch of a client that connects in the background yields once the cluster is up', async () => {
  await cluster.killLeader();
  await cluster.killLeader();
  const early = await cluster.connect({ background: true });
  const { values } = collect(early.watch('job'));
  await cluster.advance('30s');
  expect(values).toEqual([]);
  await cluster.restartNodes();
  await cluster.advance('10s');
  expect(counts(values)).toEqual(['0 held, 0 waiting']);
});

test('a client’s 1,001st watch fails with LOCKD_LIMIT, while its other calls keep working', {
  tags: 'thorough',
}, async () => {
  const controller = new AbortController();
  const watches = Array.from({ length: 1000 }, (_, n) => collect(client.watch(`n${n}`, { signal: controller.signal })));
  await cluster.advance('1s');
  expect(await collect(client.watch('more')).ended).toMatchObject({ code: 'LOCKD_LIMIT' });
  await client.acquire('n999');
  expect((await client.inspect('n999')).holderCount).toBe(1);
  expect(watches.flatMap(({ values }) => values)).toHaveLength(1001);
  controller.abort();
  expect((await client.watch('more').next()).value.name).toBe('more');
});

test('watch and observe throw for invalid names and options', () => {
  expect(() => client.watch('')).toThrow(expect.objectContaining({ code: 'LOCKD_INVALID' }));
  expect(() => client.watch('job', { timeout: 1 } as object)).toThrow(/timeout/);
  expect(() => client.watch('job', (() => {}) as object)).toThrow(/must be an object/);
  expect(() => client.election('job').observe({ signal: {} as AbortSignal })).toThrow(/AbortSignal/);
});

/** Resolves with true when the name is free, and with false if the watch ends first. */
async function untilFree(name: string): Promise<boolean> {
  for await (const { holderCount } of client.watch(name)) if (holderCount === 0) return true;
  return false;
}

test.each([0, '2s'] as const)(
  'a once() job is not recorded as done if close() ends a watch that it waits on (drain: %s)',
  async (drain) => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    await other.acquire('migration');
    const job = client
      .once('job', { key: 'k', keep: '1d' }, () => untilFree('migration'))
      .catch((error: unknown) => error);
    await cluster.advance('1s');
    await cluster.advanceUntil(client.close({ drain }));
    expect(await job).toMatchObject({ code: 'LOCKD_LOST', reason: 'client-closed' });
    expect(await other.once('job', { key: 'k', keep: '1d' }, () => {})).toMatchObject({ ran: true });
  },
);

test('a running once() callback can start watches during close({ drain })', async () => {
  const [first, second] = [await other.acquire('first'), await other.acquire('second')];
  const job = client.once('job', { key: 'k', keep: '1d' }, async () => [
    await untilFree('first'),
    await untilFree('second'),
  ]);
  await cluster.advance('1s');
  const closed = client.close({ drain: '10s' });
  for (const lock of [first, second]) await cluster.advance('1s').then(() => lock.release());
  expect(await cluster.advanceUntil(job)).toEqual({ ran: true, value: [true, true] });
  await cluster.advanceUntil(closed);
});

test('a watch inside an election leader’s callback does not delay close({ drain })', async () => {
  await other.acquire('migration');
  const term = client.election('scheduler').run(() => untilFree('migration'));
  await cluster.advance('1s');
  const startMs = opened.nowMs();
  await cluster.advanceUntil(client.close({ drain: '10s' }));
  expect([await term, opened.nowMs() - startMs]).toEqual([false, 0]);
});
