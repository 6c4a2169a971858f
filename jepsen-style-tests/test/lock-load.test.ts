import type { HeldLock, LockClient } from '@lockd/client';
import { waitFor } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { sleep } from '../src/clock.ts';
import { LockLoad } from './support/lock-load.ts';

/** Fake clients that grant every request at once, even if the lock is held. */
function generousClients(count: number): LockClient[] {
  let token = 0;
  const acquire = async (): Promise<HeldLock> => {
    await sleep(1);
    return { token: ++token, release: () => sleep(1) } as Partial<HeldLock> as HeldLock;
  };
  return Array.from(
    { length: count },
    () => ({ acquire, close: () => Promise.resolve() }) as Partial<LockClient> as LockClient,
  );
}

test('the load generator of the acceptance tests reports a violation if a lock is granted to two holders', async () => {
  const load = new LockLoad(generousClients(2), { workers: 4, names: 2 });
  const { violations } = load.ledger;
  await waitFor(() => violations.length > 0, 20_000, 5);
  await load.stop();
  expect(violations[0]).toMatch(/was granted load:\d \(token \d+\) while w\S+ held it/);
});
