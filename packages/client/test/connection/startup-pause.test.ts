import type { ConnectOptions, LockClient } from '@lockd/client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connecting, outcome } from '../support/setup.ts';
import { World } from '../support/world.ts';

/** Connects to a cluster that is down, through an instance whose pods pause for the first `pauseMs`. */
function startInPod(pauseMs: number, options: ConnectOptions) {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  const startMs = world.clock.now().monotonicMs;
  const pausedMs = (): number => Math.min(pauseMs, world.clock.now().monotonicMs - startMs);
  const call = { name: 'embed', embedding: { pausedMs } };
  return { world, cluster, opening: connecting(world, cluster, options, call) };
}

async function secondsUntilFailure(world: World, call: Promise<unknown>): Promise<number> {
  const result = outcome(call);
  let seconds = 0;
  for (; result.state !== 'rejected' && seconds < 200; seconds++) await world.advance(1000);
  return seconds;
}

test.each([
  [undefined, 50],
  ['10s', 10],
] as const)(
  'with a pause of 40 s and the connectTimeout %s, connecting fails after %i s',
  async (connectTimeout, seconds) => {
    const { world, opening } = startInPod(40_000, { connectTimeout });
    expect(await secondsUntilFailure(world, opening)).toBe(seconds);
  },
);

test.each<[string, number, (client: LockClient) => Promise<unknown>]>([
  ['withLock', 70, (client) => client.withLock('a', () => {})],
  ['once', 70, (client) => client.once('a', { key: 'k', keep: '1d' }, () => {})],
  ['a semaphore', 70, (client) => client.semaphore('a', { limit: 2 }).acquire()],
  ['a latch', 70, (client) => client.latch('a', { count: 1 }).wait()],
  ['keyed.acquire', 71, (client) => client.keyed.acquire('a', { lease: '1m' })],
  ['a set wait', 30, (client) => client.acquire('a', { wait: '30s' })],
  ['a set timeout', 5, (client) => client.acquire('a', { timeout: '5s' })],
  ['tryLock', 10, (client) => client.tryLock('a')],
])('with a pause of 40 s, %s fails after %i s', async (_, seconds, call) => {
  const { world, opening } = startInPod(40_000, { background: true });
  expect(await secondsUntilFailure(world, call(await opening))).toBe(seconds);
});

test('after the first session, a pause extends no wait', async () => {
  const { world, cluster, opening } = startInPod(Number.POSITIVE_INFINITY, { background: true, sessionTtl: '5m' });
  const client = await opening;
  cluster.unreachable.clear();
  await world.advance(3000);
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  cluster.breakConnections();
  expect(await secondsUntilFailure(world, client.acquire('a'))).toBe(30);
});

test.each([
  ['no part', undefined, 10],
  ['18 s', 18_000, 28],
])('if %s of a long pause needs no person (%s), the client warns after %i s', async (_, quietForMs, seconds) => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const world = new World();
  const cluster = new ScriptedCluster(world);
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  const startMs = world.clock.now().monotonicMs;
  const pausedMs = (): number => world.clock.now().monotonicMs - startMs;
  const quietMs = quietForMs === undefined ? undefined : () => Math.min(quietForMs, pausedMs());
  const call = { name: 'embed', realClock: world.clock, embedding: { pausedMs, warnsWhilePaused: true, quietMs } };
  await connecting(world, cluster, { background: true, clock: undefined }, call);
  await world.advance(1000 * seconds - 100);
  expect(emitWarning.mock.calls).toEqual([]);
  await world.advance(200);
  expect(emitWarning.mock.calls).toMatchObject([[expect.any(String), { code: 'LOCKD_NO_QUORUM' }]]);
});
