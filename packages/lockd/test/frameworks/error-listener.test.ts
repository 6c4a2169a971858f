import { setTimeout as sleep } from 'node:timers/promises';
import type { LockClient } from '@lockd/client';
import { NestFactory } from '@nestjs/core';
import Fastify from 'fastify';
import { lockdPlugin } from 'lockd/fastify';
import { LockdModule } from 'lockd/nestjs';
import { createShutdown } from 'lockd/shutdown';
import { testCluster } from 'lockd/testing';
import { expect, test, vi } from 'vitest';

test.each<[string, (client: LockClient) => Promise<() => Promise<unknown>>]>([
  ['createShutdown', async (client) => createShutdown({ client, servers: [] })],
  [
    'the Fastify plugin',
    async (client) => {
      const app = Fastify();
      await app.register(lockdPlugin, { client });
      return () => app.close();
    },
  ],
  [
    'the NestJS module',
    async (client) => {
      const root = LockdModule.forRootAsync({ useFactory: () => client });
      const app = await NestFactory.createApplicationContext(root, { logger: false });
      return () => app.close();
    },
  ],
])('%s waits for a job in whose async context the shutdown starts, as from an error listener', async (_, setUp) => {
  await using cluster = await testCluster();
  const client = await cluster.connect();
  const closeClient = vi.spyOn(client, 'close');
  const shutDown = await setUp(client);
  const events: string[] = [];
  let stopped: Promise<unknown> | undefined;
  const job = client.once('invoice', { key: '7', keep: '1d' }, async () => {
    stopped = shutDown().then(() => events.push('stopped'));
    await vi.waitUntil(() => closeClient.mock.calls.length > 0, 60_000);
    // This gives a shutdown that does not wait the time to end.
    await sleep(50);
    events.push('booked');
  });
  expect(await job).toMatchObject({ ran: true });
  await stopped;
  expect(events).toEqual(['booked', 'stopped']);
});
