import type { LockClient } from '@lockd/client';
import { expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

test('the stack trace of a failed acquire contains the application functions that awaited it', async () => {
  const { world, cluster, client } = await connected();
  cluster.occupy('a');
  const limits = { wait: 100 };
  const acquireTicket = async (from: LockClient): Promise<unknown> => await from.acquire('a', limits);
  const sellTicket = async (from: LockClient): Promise<unknown> => await from.withLock('a', limits, () => 1);
  const sellInside = async (): Promise<unknown> => await client.withLock('b', async () => await sellTicket(client));
  const selling = [acquireTicket(client), sellTicket(client), sellInside()].map(outcome);
  await world.advance(200);
  expect(selling.map(({ error }) => (error as Error).stack)).toEqual([
    expect.stringMatching(/^LockdError: "a" was not granted .*[^]* at (async )?acquireTicket /),
    expect.stringMatching(/ at (async )?sellTicket /),
    expect.stringMatching(/ at (async )?sellTicket [^]* at (async )?sellInside /),
  ]);
});
