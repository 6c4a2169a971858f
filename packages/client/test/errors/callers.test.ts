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

test('the error of an outage names the silent node once', async () => {
  const { world, cluster, client } = await connected();
  for (const node of cluster.endpoints) cluster.stop(node);
  const reading = outcome(client.inspect('a', { timeout: 2600 }));
  await world.advance(2600);
  expect((reading.error as Error).message).toBe(
    'no response within 2600 ms: fake://n1 has not responded for 2500 ms (in a call for "a")',
  );
});
