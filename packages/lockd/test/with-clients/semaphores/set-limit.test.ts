import type { PermitOptions } from '@lockd/client';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ignore, range } from '../each/each-fixture.ts';
import { setUp } from '../schedule/schedule-fixture.ts';

async function underLoad(limit: number) {
  const scene = await setUp();
  const { cluster, a } = scene;
  const semaphore = a.semaphore('exports', { limit });
  const running = new Set<{ readonly held: boolean }>();
  /** `most` counts the held permits at each start after the change. */
  const seen = { most: 0, isChanged: false };
  const ask = (count: number, options: PermitOptions = { wait: '1h' }) => {
    for (const _ of range(count))
      semaphore
        .withPermit(options, async (permit) => {
          running.add(permit);
          if (seen.isChanged) seen.most = Math.max(seen.most, [...running].filter(({ held }) => held).length);
          await cluster.sleep(100);
          running.delete(permit);
        })
        .catch(ignore);
  };
  const change = async (to: number) => {
    await semaphore.setLimit(to);
    // The functions of earlier grants in the same frame start first.
    await cluster.sleep(1);
    seen.isChanged = true;
  };
  return { ...scene, semaphore, seen, ask, change };
}

describe('once setLimit has lowered the limit, it holds for', () => {
  test('waiters that join the queue again in a new session (guarantee 1)', async () => {
    const { cluster, a, cutOff, seen, ask, change } = await underLoad(10);
    ask(100, { wait: Number.POSITIVE_INFINITY });
    await cluster.advance(50);
    await cluster.advanceUntil(change(2));
    const { session } = a;
    const reconnect = cutOff(a);
    await cluster.advance('6s');
    reconnect();
    await cluster.advance('5s');
    expect(a.session).not.toBe(session);
    expect(seen.most).toBe(2);
  });

  test('the requests that were not sent yet', async () => {
    const { cluster, seen, ask, change } = await underLoad(10);
    ask(40);
    await cluster.advanceUntil(change(2));
    await cluster.advance('3s');
    expect(seen.most).toBe(2);
  });

  test('the requests that are made during its round trip', async () => {
    const { cluster, a, lag, seen, ask, change } = await underLoad(10);
    ask(10);
    await cluster.advance(10);
    lag(a, 10);
    const changed = change(2);
    await cluster.advance(5);
    ask(30);
    await cluster.advanceUntil(changed);
    await cluster.advance('3s');
    expect(seen.most).toBe(2);
  });
});

test('a raised limit applies to the waiters, and to those that join the queue again', async () => {
  const { cluster, a, cutOff, seen, ask, change } = await underLoad(2);
  ask(100, { wait: Number.POSITIVE_INFINITY });
  await cluster.advance(50);
  await cluster.advanceUntil(change(5));
  await cluster.advance(200);
  expect(seen.most).toBe(5);
  const reconnect = cutOff(a);
  await cluster.advance('6s');
  seen.most = 0;
  reconnect();
  await cluster.advance('5s');
  expect(seen.most).toBe(5);
});

test('a raised limit applies to a request that is made during its round trip, and to the queue behind it', async () => {
  const { cluster, a, lag, semaphore } = await underLoad(2);
  await Promise.all([semaphore.acquire(), semaphore.acquire()]);
  lag(a, 10);
  const raised = semaphore.setLimit(10);
  await cluster.advance(5);
  const overlapping = semaphore.acquire({ wait: '1s' });
  await cluster.advanceUntil(raised);
  const later = range(5).map(() => semaphore.acquire({ wait: '1s' }));
  expect(await cluster.advanceUntil(Promise.all([overlapping, ...later]))).toHaveLength(6);
});

test('after a raise, the later requests of another object still have its own limit', async () => {
  const { cluster, b, semaphore, ask } = await underLoad(2);
  await Promise.all([semaphore.acquire(), semaphore.acquire()]);
  ask(1);
  await cluster.advanceUntil(semaphore.setLimit(10));
  const others = b.semaphore('exports', { limit: 2 });
  expect([(await others.tryPermit()) !== undefined, (await semaphore.tryPermit()) !== undefined]).toEqual([
    false,
    true,
  ]);
});

test('once setLimit has resolved, the cluster has its limit, whenever the requests of its object were made', async () => {
  const [limits, times] = [fc.integer({ min: 1, max: 6 }), fc.array(fc.nat(60), { minLength: 1, maxLength: 5 })];
  await fc.assert(
    fc.property(limits, limits, times, async (from, to, askedMs) => {
      const { cluster, a, lag, semaphore } = await underLoad(from);
      await semaphore.acquire();
      lag(a, 10);
      for (const ms of askedMs) void cluster.sleep(ms).then(() => semaphore.acquire({ wait: '1h' }).catch(ignore));
      await cluster.advance(20);
      await cluster.advanceUntil(semaphore.setLimit(to));
      expect((await cluster.advanceUntil(a.inspect('exports'))).limit).toBe(to);
    }),
    { numRuns: 15 },
  );
});

test('of overlapping calls of setLimit under load, the last one decides', async () => {
  const { cluster, semaphore, seen, ask, change } = await underLoad(10);
  ask(60);
  await cluster.advanceUntil(Promise.all([semaphore.setLimit(2), change(4)]));
  await cluster.advance('1s');
  expect([semaphore.limit, seen.most]).toEqual([4, 4]);
});

test.each([
  ['waits', false],
  ['joins the queue again', true],
])('a request that %s for more permits than setLimit has left gets LOCKD_LIMIT', async (_, isCut) => {
  const { cluster, a, b, cutOff, semaphore } = await underLoad(10);
  const others = b.semaphore('exports', { limit: 10 });
  const held = await others.acquire({ permits: 10 });
  // Only the first waiter is refused at once.
  void others.withPermit(ignore);
  await cluster.advance(10);
  const large = semaphore.acquire({ permits: 5, wait: Number.POSITIVE_INFINITY }).catch((error: unknown) => error);
  await cluster.advance(10);
  await semaphore.setLimit(2);
  if (isCut) {
    const reconnect = cutOff(a);
    await cluster.advance('6s');
    reconnect();
    await cluster.advance('3s');
  }
  await held.release();
  expect(await cluster.advanceUntil(large)).toMatchObject({
    code: 'LOCKD_LIMIT',
    lockName: 'exports',
    message: '"exports" has 2 permits now, fewer than the 5 asked for',
  });
});
