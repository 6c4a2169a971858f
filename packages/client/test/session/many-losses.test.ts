import { LockLost } from '@lockd/client';
import { expect, test } from 'vitest';
import { withGrace } from '../../src/protocol/index.ts';
import { LeaseRenewer } from '../../src/session/lease-renewer.ts';
import { connected } from '../support/setup.ts';

/** The minimum time that aborting one lock signal takes, and the time that a session sets aside for each signal. */
const ABORT_MS = 0.01;
const ALLOWED_MS = 0.05;

test.each([10_000, 15_000, 60_000, 3_600_000])(
  'when a session with 100,000 locks expires, all lock signals abort before the server can grant the locks again (TTL %i ms, maximum clock drift) (guarantee 7)',
  (ttlMs) => {
    const renewer = new LeaseRenewer(ttlMs, { monotonicMs: 0, wallMs: 0 });
    renewer.listenerCount = 100_000;
    const lastAbortMs = renewer.remainingMs({ monotonicMs: 0, wallMs: 0 }) + renewer.listenerCount * ABORT_MS;
    // While the leader's clock shows 13 seconds, the client's shows 11.
    expect(lastAbortMs).toBeLessThan((withGrace(ttlMs) * 11) / 13);
  },
);

test('the client gives up its session slightly earlier for each held lock whose `signal` was read, to leave time to abort it', {
  tags: 'thorough',
}, async () => {
  const { world, client } = await connected();
  const acquiring = Promise.all(Array.from({ length: 1000 }, (_, number) => client.acquire(`lock ${number}`)));
  await world.settle();
  const locks = await acquiring;
  const { remaining } = locks[0]!;
  for (const { signal } of locks) expect(signal.aborted).toBe(false);
  expect(locks[0]?.remaining).toBeCloseTo(remaining - 1000 * ALLOWED_MS);
  const releasing = Promise.all(locks.slice(1).map((lock) => lock.release()));
  await world.settle();
  await releasing;
  expect(locks[0]?.remaining).toBeCloseTo(remaining - ALLOWED_MS);
});

test('the abort reason of lock.signal has no stack trace, and errors created afterwards still have one', async () => {
  const { world, client } = await connected();
  const acquiring = client.acquire('a');
  await world.settle();
  const lock = await acquiring;
  const { signal } = lock;
  world.clock.freeze(20_000);
  expect(() => lock.assertHeld()).toThrow(LockLost);
  expect((signal.reason as LockLost).stack).not.toContain('\n    at ');
  expect(new Error('another').stack).toContain('\n    at ');
});
