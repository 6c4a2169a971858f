import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

describe('the send window', () => {
  test('a client has at most 1,024 unacknowledged operations in flight, and buffers the rest', async () => {
    const { world, cluster, client } = await connected();
    cluster.isMute = true;
    const all = Array.from({ length: 3000 }, (_, index) => outcome(client.acquire(`k${index}`)));
    await world.settle();
    expect(cluster.sent('acquire')).toHaveLength(1024);
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    // `ScriptedCluster` also fails the test if the client exceeds that limit or skips a sequence number.
    expect(all.every((one) => one.state === 'fulfilled')).toBe(true);
    expect(cluster.grants).toHaveLength(3000);
  });

  test('waiting acquires do not count towards the limit of 1,024 operations in flight, so 3,000 can wait', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    for (let index = 0; index < 3000; index++) void outcome(client.acquire('a'));
    await world.settle();
    expect(cluster.waiters('a')).toBe(3000);
  });

  test('a client sends at most 1,023 operations past one unanswered operation, and the rest when its response arrives', async () => {
    const { world, cluster, client } = await connected();
    let release: (() => void) | undefined;
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'acquire' || message[4] !== 'slow' || release !== undefined) return false;
      release = () => connection.push(['granted', message[1], message[2], 1, null]);
      return true;
    };
    const slow = outcome(client.acquire('slow'));
    await world.settle();
    const rest = Array.from({ length: 2000 }, (_, index) => outcome(client.acquire(`k${index}`)));
    await world.settle();
    expect(rest.filter((one) => one.state === 'fulfilled')).toHaveLength(1023);
    release?.();
    await world.settle();
    expect(slow.state).toBe('fulfilled');
    expect(rest.every((one) => one.state === 'fulfilled')).toBe(true);
  });

  test('a client rejects unsent acquires beyond `maxPending` with LOCKD_OVERLOADED', async () => {
    const { world, cluster, client } = await connected({ maxPending: 10 });
    cluster.isDeaf = true;
    const all = Array.from({ length: 11 }, (_, index) => outcome(client.acquire(`k${index}`)));
    await new Promise((resolve) => setImmediate(resolve));
    expect(all.at(-1)?.error).toMatchObject({ code: 'LOCKD_OVERLOADED', retryable: true, outcome: 'not-applied' });
    expect(all.slice(0, 10).every((one) => one.state === 'pending')).toBe(true);
    await world.settle();
  });

  test('acquires that time out before they are sent no longer count towards `maxPending`', async () => {
    const { world, cluster, client } = await connected({ maxPending: 3000 });
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    for (let round = 0; round < 2; round++) {
      const all = Array.from({ length: 3000 }, () => outcome(client.acquire('a', { wait: '1s' })));
      await world.advance(1100);
      expect(all.every((one) => (one.error as { code: string }).code === 'LOCKD_WAIT_TIMEOUT')).toBe(true);
    }
    const last = outcome(client.acquire('a'));
    for (const endpoint of cluster.endpoints) cluster.start(endpoint);
    cluster.elect('fake://n1');
    await world.advance(5000);
    expect(last.value?.held).toBe(true);
    expect(cluster.sent('acquire')).toHaveLength(1);
  });

  test('under random faults, every operation takes effect exactly once and every lock is released (guarantee 4)', {
    tags: 'thorough',
  }, async () => {
    const step = fc.constantFrom(
      'acquire',
      'acquire',
      'release',
      'cancel',
      'break',
      'mute',
      'deaf',
      'reattach',
      'elect',
      'pass',
    );
    await fc.assert(
      fc.property(fc.array(fc.tuple(step, fc.nat(3)), { minLength: 1, maxLength: 60 }), async (steps) => {
        const { world, cluster, client } = await connected();
        const held: { release(): Promise<void> }[] = [];
        const waiting: AbortController[] = [];
        for (const [action, number] of steps) {
          if (action === 'acquire') {
            const controller = new AbortController();
            waiting.push(controller);
            client.acquire(`k${number}`, { signal: controller.signal, wait: '10m' }).then(
              (lock) => held.push(lock),
              () => {},
            );
          } else if (action === 'release') {
            held
              .shift()
              ?.release()
              .catch(() => {});
          } else if (action === 'cancel') {
            waiting.shift()?.abort();
          } else if (action === 'break') {
            cluster.breakConnections();
          } else if (action === 'mute') {
            cluster.isMute = true;
          } else if (action === 'deaf') {
            cluster.isDeaf = true;
          } else if (action === 'reattach') {
            cluster.session.connection?.push(['reattach', cluster.session.id]);
          } else if (action === 'elect') {
            cluster.elect(cluster.endpoints[number % 3]);
          } else {
            await world.advance(number * 100);
          }
          if (number === 0) await world.settle();
        }
        cluster.isMute = false;
        cluster.isDeaf = false;
        cluster.breakConnections();
        await world.advance(5000);
        for (const controller of waiting) controller.abort();
        await world.advance(1000);
        for (const lock of held.splice(0)) lock.release().catch(() => {});
        await world.advance(5000);
        // `ScriptedCluster` has checked the sequence numbers: none was skipped, reused for another operation, or sent
        // too early.
        const info = client.list('');
        await world.settle();
        expect(await info).toEqual([]);
      }),
      { numRuns: 150 },
    );
  });
});
