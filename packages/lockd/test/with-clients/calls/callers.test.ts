/** `call-rules.test.ts` checks every call without a function. These errors arise while a function runs. */
import { type HeldLock, type LockClient, LockdError, type Tick } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { describe, expect, test } from 'vitest';

type Work = (lock: Pick<HeldLock, 'signal'>) => Promise<unknown>;
type Call = (client: LockClient, work: Work) => Promise<unknown>;

const YEARLY = '@every 365d';
const CALLS: [string, Call][] = [
  ['withLock', (client, work) => client.withLock('a', work)],
  ['withAll', (client, work) => client.withAll(['a', 'b'], work)],
  ['withPermit', (client, work) => client.semaphore('a', { limit: 1 }).withPermit(work)],
  ['once', (client, work) => client.once('a', { key: 'k', keep: '1d' }, work)],
  ['cronJob', (client, work) => client.cronJob('a', { key: '2027-03-01' }, work)],
  ['runNow', (client, work) => client.schedule('a', YEARLY, work).runNow()],
  ['locks.request', (client, work) => client.locks.request('a', work)],
];

async function applicationCode(call: () => Promise<unknown>): Promise<Error> {
  try {
    await call();
  } catch (error) {
    return error as Error;
  }
  throw new Error('the call has resolved');
}

const connect = (cluster: TestCluster): Promise<LockClient> =>
  cluster.connect({ onReleaseError: () => {}, log: { warn: () => {} } });

describe.each(CALLS)('%s', (title, call) => {
  test.each(['throws the reason of its signal', 'returns'])(
    'shows its caller and its lock if the lock is lost, and the function %s',
    async (how) => {
      await using cluster = await testCluster();
      const client = await connect(cluster);
      const failure = applicationCode(() =>
        call(client, async (lock) => {
          await cluster.sleep('2s');
          if (how !== 'returns') lock.signal.throwIfAborted();
        }),
      );
      await cluster.advance('1s');
      const thief = await cluster.connect();
      if (title === 'withPermit') await thief.revokePermit('a', (await thief.inspect('a')).holders[0] as never);
      else await thief.acquire(title === 'locks.request' ? 'web-locks:a' : 'a', { steal: true });
      const { stack, message } = await cluster.advanceUntil(failure);
      expect([stack, message]).toEqual([expect.stringContaining('applicationCode'), expect.stringContaining('a"')]);
    },
  );

  test('passes on a LockdError of its function unchanged', async () => {
    await using cluster = await testCluster();
    const client = await connect(cluster);
    const thrown = new LockdError('LOCKD_CLOSED', 'of another client', { retryable: false, outcome: 'unknown' });
    const { stack, message } = thrown;
    const error = await cluster.advanceUntil(applicationCode(() => call(client, () => Promise.reject(thrown))));
    expect(error).toBe(thrown);
    expect([error.stack, error.message]).toEqual([stack, message]);
  });
});

test.each<[string, (tick: Tick) => Promise<unknown>]>([
  ['an item fails', ({ each }) => each('send', [1], { id: String }, () => Promise.reject(new Error('declined')))],
  ['an option is invalid', ({ each }) => each('send', [1], { id: String, concurrency: -1 }, () => {})],
])('`each` shows its caller and its schedule if %s', async (_, step) => {
  await using cluster = await testCluster();
  let error: Error | undefined;
  const job = (await connect(cluster)).schedule('a', YEARLY, async (tick) => {
    error = await applicationCode(() => step(tick));
  });
  expect(await cluster.advanceUntil(job.runNow().catch((thrown: unknown) => thrown))).toBe(error);
  expect([error?.stack, error?.message]).toEqual([
    expect.stringContaining('applicationCode'),
    expect.stringContaining('"a'),
  ]);
});

test('a refusal shows a caller that does not await it', async () => {
  await using cluster = await testCluster();
  const client = await cluster.connect();
  await client.close();
  const withoutAwait = (): Promise<unknown> => client.acquire('a').catch(({ stack }: Error) => stack);
  expect(await withoutAwait()).toContain('withoutAwait');
});

test("the reason of the caller's signal stays as it is", async () => {
  await using cluster = await testCluster();
  const client = await cluster.connect();
  const reason = new LockdError('LOCKD_CLOSED', 'of another client', { retryable: false, outcome: 'unknown' });
  const { stack } = reason;
  await expect(client.inspect('a', { signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  expect(reason.stack).toBe(stack);
});
