import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { LockdError, WaitedMessage } from '@lockd/client';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { ScriptedCluster } from './support/scripted-cluster.ts';
import { connected, outcome, soon } from './support/setup.ts';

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

describe('a wait that times out', () => {
  const outages = {
    'is unreachable': cutOff,
    'does not respond': (cluster: ScriptedCluster) => {
      cluster.isMute = true;
    },
  };

  test('has no cause and counts as busy if the lock is held', async () => {
    const { world, cluster, client } = await connected();
    const outcomes = recordOutcomes();
    cluster.occupy('a');
    const waiting = outcome(client.acquire('a', { wait: '1s' }));
    await world.advance(2500);
    expect(waiting.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
    expect(waiting.error).not.toHaveProperty('cause');
    expect(outcomes).toEqual(['busy']);
  });

  test.each(Object.entries(outages))('has a cause and counts as failed if the cluster %s', async (_, begin) => {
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
  });
});

describe('the error of an expired lock', () => {
  const messageOf = (signal: AbortSignal): string => (signal.reason as LockdError).message;

  test.each([
    ['`sessionTtl`', {}],
    ['`lease`', { lease: '2s' }],
    ['`maxHold`', { maxHold: '2s' }],
  ] as const)('states how long the event loop was blocked, and names %s', async (option, options) => {
    const { world, client } = await connected({ sessionTtl: option === '`sessionTtl`' ? '3s' : '60s' });
    const { signal } = await soon(world, client.acquire('a', options));
    await world.advance(500);
    world.clock.freeze(6000);
    await world.advance(0);
    // The block is measured from the next timer, which is due within 75 ms.
    expect(messageOf(signal)).toMatch(/event loop was blocked.* for (59[2-9]\d|6000) ms/);
    expect(messageOf(signal)).toContain(`Raise ${option}`);
    expect(messageOf(signal)).toContain('lockd run');
  });

  test('names a jump of the clock, and lockd/testing', async () => {
    const { world, client } = await connected();
    const { signal } = await soon(world, client.acquire('a'));
    world.clock.suspend(86_400_000);
    await world.advance(100);
    expect(messageOf(signal)).toMatch(/clock jumped forward.* 86400000 ms.*lockd\/testing/);
  });

  test('does not blame a block that the session survived for a later outage', async () => {
    const { world, cluster, client } = await connected();
    const { signal } = await soon(world, client.acquire('a'));
    world.clock.freeze(6000);
    await world.advance(100);
    cutOff(cluster);
    await world.advance(16_000);
    expect(messageOf(signal)).toContain('unreachable');
  });
});
