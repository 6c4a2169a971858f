import { readFileSync } from 'node:fs';
import { createContext, runInContext } from 'node:vm';
import type { HeldLock } from '@lockd/client';
import { expect, test, vi } from 'vitest';
import { connected, connecting, outcome, soon } from '../support/setup.ts';

/** A leader callback that returns when its signal aborts. */
const untilTold = (term: HeldLock): Promise<void> =>
  new Promise((resolve) => term.signal.addEventListener('abort', () => resolve()));

test('election.run() campaigns again after it loses leadership, and resigns when its callback returns', async () => {
  const { world, cluster, client } = await connected();
  const tokens: number[] = [];
  const running = outcome(
    client.election('cron').run(async (term) => {
      tokens.push(term.token);
      if (tokens.length === 1) await untilTold(term);
      else await term.release();
      return 'done';
    }),
  );
  await world.settle();
  expect(cluster.holder('cron')?.token).toBe(tokens[0]);

  cluster.take('cron', 'stolen');
  await world.advance(2000);
  expect(running).toEqual({ state: 'fulfilled', value: 'done' });
  expect(tokens[1]).toBeGreaterThan(tokens[0] as number);
  expect(cluster.holder('cron')).toBeUndefined();
});

test('election.run() keeps campaigning while the cluster is unavailable', async () => {
  const { world, cluster, client } = await connected();
  const free = cluster.occupy('cron');
  const running = outcome(client.election('cron').run((term) => term.release().then(() => 'elected')));
  await world.settle();
  for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
  await world.advance(60_000);
  expect(running.state).toBe('pending');
  for (const endpoint of cluster.endpoints) cluster.resume(endpoint);
  free();
  await world.advance(60_000);
  expect(running).toEqual({ state: 'fulfilled', value: 'elected' });
});

test('election.run() ends when its signal aborts, the client closes, or onError throws', async () => {
  const { world, cluster, client } = await connected();
  const failure = new Error('mine');
  const onError = (error: unknown) => {
    throw error;
  };
  const failing = outcome(client.election('cron').run({ onError }, () => Promise.reject(failure)));
  await world.settle();
  expect(failing).toEqual({ state: 'rejected', error: failure });
  expect(cluster.holder('cron')).toBeUndefined();

  cluster.occupy('cron');
  const controller = new AbortController();
  const cancelled = outcome(client.election('cron').run(() => {}, { signal: controller.signal }));
  const closed = outcome(client.election('cron').run(() => {}));
  await world.settle();
  controller.abort(failure);
  await world.settle();
  expect(cancelled).toEqual({ state: 'rejected', error: failure });
  void client.close();
  await world.advance(2000);
  expect(closed).toEqual({ state: 'fulfilled', value: undefined });
});

test('election.run rejects if it was given the signal of another lock, and that lock is lost', async () => {
  const { world, cluster, client } = await connected();
  const acquired = outcome(client.acquire('invoice:7'));
  await world.settle();
  const other = acquired.value as HeldLock;
  cluster.occupy('cron');
  const running = outcome(client.election('cron').run(() => {}, { signal: other.signal }));
  await world.settle();
  cluster.take('invoice:7', 'stolen');
  await world.advance(3000);
  expect(running).toEqual({ state: 'rejected', error: other.signal.reason });
});

test('a loop of election.run calls ends with LOCKD_CLOSED after close()', async () => {
  const { world, client } = await connected();
  let runs = 0;
  const stand = async (): Promise<void> => {
    for (; runs < 100; runs++) await client.election('cron').run(untilTold);
  };
  const loop = outcome(stand());
  await world.settle();
  void client.close();
  await world.advance(100);
  expect([runs, loop.error]).toMatchObject([1, { code: 'LOCKD_CLOSED', outcome: 'not-applied' }]);
});

test('a loop that retries election.run() after close() does not starve the event loop', async () => {
  const { world, client } = await connected();
  await soon(world, client.close());
  const loop = { hasTurned: false, runs: 0 };
  setImmediate(() => {
    loop.hasTurned = true;
  });
  for (; !loop.hasTurned && loop.runs < 100; loop.runs++)
    await client
      .election('cron')
      .run(untilTold)
      .catch(() => {});
  expect(loop.runs).toBe(1);
});

test('with the hot reloading example of the development guide, reloaded code leads only after the old code has stopped', async () => {
  const guide = readFileSync(new URL('../../../../docs/guides/development.md', import.meta.url), 'utf8');
  const [, recipe] = /## Hot reloading.*?```js\nimport .*?\n\n(.*?)```/s.exec(guide) ?? [];
  const { world, cluster } = await connected();
  const events: string[] = [];
  const application = createContext({ embed: () => connecting(world, cluster), process: { env: {} } });
  for (const version of [1, 2, 3]) {
    const sleep = async (_ms: number, _value: undefined, { signal }: { signal: AbortSignal }) => {
      events.push(`${version} leads`);
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      await new Promise<void>((resolve) => world.clock.after(500, resolve));
      events.push(`${version} stops`);
      signal.throwIfAborted();
    };
    const loading = outcome(runInContext(`async (sleep) => {${recipe}}`, application)(sleep));
    await world.advance(1000);
    expect(loading.state).toBe('fulfilled');
  }
  expect(events).toEqual(['1 leads', '1 stops', '2 leads', '2 stops', '3 leads']);
});

test.each(['once', 'again after a reconnect'])(
  'a candidate warns of a lasting overload, and keeps campaigning, if its request is sent %s',
  async (how) => {
    const { world, cluster, client } = await connected();
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const warnings = () => warn.mock.calls.map(([message, options]) => `${options?.code} ${String(message)}`);
    const overload = () => {
      cluster.intercept = (connection, message) => {
        if (message[0] === 'acquire') cluster.refuse(connection, message, 'LOCKD_OVERLOADED', true);
        return message[0] === 'acquire';
      };
    };
    if (how === 'once') overload();
    else cluster.intercept = (_, message) => message[0] === 'acquire';
    void client.election('cron').run(untilTold);
    await world.settle();
    overload();
    if (how !== 'once') cluster.breakConnections();

    await world.advance(9000);
    expect(warnings()).toEqual([]);
    await world.advance(60_000);
    expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_OVERLOADED refused by the test\. .* election "cron"/)]);
    cluster.intercept = undefined;
    await world.advance(3000);
    expect(client.election('cron').isLeader).toBe(true);

    overload();
    cluster.take('cron', 'stolen');
    await world.advance(9000);
    expect(warnings()).toHaveLength(1);
    await world.advance(5000);
    expect(warnings()).toHaveLength(2);
  },
);
