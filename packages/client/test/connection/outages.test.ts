import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ConnectOptions, LockClient, LockdError, WaitedMessage } from '@lockd/client';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connected, connecting, outcome, type Scene, soon } from '../support/setup.ts';
import { World } from '../support/world.ts';

function cutOff(cluster: ScriptedCluster): void {
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  cluster.breakConnections();
}

function recordOutcomes(): readonly string[] {
  const outcomes: string[] = [];
  const listener = (message: unknown): void => void outcomes.push((message as WaitedMessage).outcome);
  subscribe('lockd:waited', listener);
  onTestFinished(() => void unsubscribe('lockd:waited', listener));
  return outcomes;
}

describe('a client that connects in the background', () => {
  async function startedWhileDown(options: ConnectOptions = {}): Promise<Scene> {
    const world = new World();
    const cluster = new ScriptedCluster(world);
    cutOff(cluster);
    return { world, cluster, client: await connecting(world, cluster, { background: true, ...options }) };
  }

  /** One call of each kind. */
  const callsOf = (client: LockClient): readonly Promise<unknown>[] => [
    client.latch('l', { count: 1 }).countDown('key'),
    client.unreserve('r'),
    client.semaphore('s', { limit: 3 }).acquire({ permits: 2, wait: '10s' }),
    client.acquire('stolen', { steal: '1s', wait: '10s' }),
    client.withLock('a', { wait: '10s' }, () => {}),
    client.tryLock('b'),
    client.inspect('a'),
    client.status(),
    client.semaphore('t', { limit: 3 }).setLimit(2),
  ];
  const codesOf = (calls: readonly ReturnType<typeof outcome>[]): unknown[] =>
    calls.map(({ state, error }) => (error as LockdError | undefined)?.code ?? state);

  test('with `background: true` and the cluster down, calls time out without being sent, and later calls work once it is back', async () => {
    const { world, cluster, client } = await startedWhileDown();
    const calls = callsOf(client).map(outcome);
    const short = outcome(client.inspect('a', { timeout: '1s' }));
    await world.advance(9000);
    expect(new Set(codesOf(calls))).toEqual(new Set(['pending']));
    expect(short.error).toMatchObject({ code: 'LOCKD_NO_QUORUM', message: expect.stringContaining('ECONNREFUSED') });
    await world.advance(60_000);
    expect(new Set(codesOf(calls))).toEqual(new Set(['LOCKD_NO_QUORUM', 'LOCKD_WAIT_TIMEOUT']));
    for (const { error } of calls) expect(error).toMatchObject({ outcome: 'not-applied', retryable: true });
    cluster.unreachable.clear();
    await world.advance(3000);
    expect(
      await soon(
        world,
        client.withLock('c', () => 'ran'),
      ),
    ).toBe('ran');
    expect((['count-down', 'unreserve', 'set-limit'] as const).flatMap((type) => cluster.sent(type))).toEqual([]);
    expect(cluster.sent('acquire')).toHaveLength(1);
  });

  test('its calls wait until it has connected', async () => {
    const { world, cluster, client } = await startedWhileDown();
    const calls = callsOf(client).map(outcome);
    await world.advance(1000);
    cluster.unreachable.clear();
    await world.advance(4000);
    expect(codesOf(calls)).toEqual(calls.map(() => 'fulfilled'));
  });

  test('a client with `background: true` sends no request if its endpoints belong to two clusters', async () => {
    const world = new World();
    const [one, other] = [
      new ScriptedCluster(world, ['fake://n1']),
      new ScriptedCluster(world, ['fake://m1'], 'other'),
    ];
    cutOff(one);
    cutOff(other);
    const client = await connecting(world, one, {
      background: true,
      endpoints: ['fake://n1', 'fake://m1'],
      transport: { open: (at, handler) => (at === 'fake://n1' ? one : other).transport.open(at, handler) },
    });
    const calls = callsOf(client).map(outcome);
    for (const cluster of [one, other]) cluster.unreachable.clear();
    await world.advance(4000);
    const later = callsOf(client).map(outcome);
    await world.settle();
    expect(new Set(codesOf([...calls, ...later]))).toEqual(new Set(['LOCKD_PROTOCOL']));
    expect([one, other].flatMap((cluster) => [...cluster.sent('acquire'), ...cluster.sent('count-down')])).toEqual([]);
  });

  test('closing a client that is still connecting in the background rejects its pending calls, and stops dialing', async () => {
    const { world, client } = await startedWhileDown();
    const calls = callsOf(client).map(outcome);
    await soon(world, client.close());
    expect(new Set(codesOf(calls))).toEqual(new Set(['LOCKD_CLOSED']));
    expect(world.clock.timers.size).toBe(0);
  });

  test('a client that is still connecting in the background rejects calls beyond `maxPending`', async () => {
    const { world, client } = await startedWhileDown({ maxPending: 1 });
    const calls = [client.status(), client.status()].map(outcome);
    await world.settle();
    expect(codesOf(calls)).toEqual(['pending', 'LOCKD_OVERLOADED']);
  });
});

describe('a wait that times out', () => {
  const outages = {
    'is unreachable': cutOff,
    'does not respond': (cluster: ScriptedCluster) => {
      cluster.isMute = true;
    },
  };

  test('a wait timeout on a held lock has no `cause`, and the diagnostics channel reports it as busy', async () => {
    const { world, cluster, client } = await connected();
    const outcomes = recordOutcomes();
    cluster.occupy('a');
    const waiting = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(2500);
    expect(waiting.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
    expect(waiting.error).not.toHaveProperty('cause');
    expect(outcomes).toEqual(['busy']);
  });

  test.each(Object.entries(outages))(
    'a wait timeout has a LOCKD_NO_QUORUM `cause`, and the diagnostics channel reports a failure, if the cluster is unavailable (it %s)',
    async (_, begin) => {
      const { world, cluster, client } = await connected();
      const outcomes = recordOutcomes();
      cluster.occupy('a');
      const queued = outcome(client.acquire('a', { wait: '1s' }));
      await world.settle();
      begin(cluster);
      const calls = [
        queued,
        outcome(client.acquire('free', { wait: '1s' })),
        outcome(client.tryLock('free', { wait: '1s' })),
        outcome(client.latch('l', { count: 1 }).wait({ wait: '1s' })),
      ];
      await world.advance(2500);
      for (const { error } of calls)
        expect(error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', cause: { code: 'LOCKD_NO_QUORUM' } });
      expect(outcomes).toEqual(['failed', 'failed', 'failed', 'failed']);
    },
  );
});

describe('the error of an expired lock', () => {
  const messageOf = (signal: AbortSignal): string => (signal.reason as LockdError).message;

  test.each([
    ['`sessionTtl`', {}],
    ['`lease`', { lease: '2s' }],
    ['`maxHold`', { maxHold: '2s' }],
  ] as const)(
    'the error of a lock that expired while the event loop was blocked states for how long, and suggests raising the option %s',
    async (option, options) => {
      const { world, client } = await connected({ sessionTtl: option === '`sessionTtl`' ? '3s' : '60s' });
      const { signal } = await soon(world, client.acquire('a', options));
      await world.advance(500);
      world.clock.freeze(6000);
      await world.advance(0);
      // The blocked time is measured from when the next timer was due, which is up to 75 ms after the block began.
      expect(messageOf(signal)).toMatch(/event loop was blocked.* for (59[2-9]\d|6000) ms/);
      expect(messageOf(signal)).toContain(`Raise ${option}`);
      expect(messageOf(signal)).toContain('lockd run');
    },
  );

  test('the error of a lock that expired because the clock jumped forward says so, and suggests lockd/testing', async () => {
    const { world, client } = await connected();
    const { signal } = await soon(world, client.acquire('a'));
    world.clock.suspend(86_400_000);
    await world.advance(100);
    expect(messageOf(signal)).toMatch(/clock jumped forward.* 86400000 ms.*lockd\/testing/);
  });

  test('the error of a lock that expired in an outage does not blame an earlier event loop stall', async () => {
    const { world, cluster, client } = await connected();
    const { signal } = await soon(world, client.acquire('a'));
    world.clock.freeze(6000);
    await world.advance(100);
    cutOff(cluster);
    await world.advance(16_000);
    expect(messageOf(signal)).toContain('unreachable');
  });
});
