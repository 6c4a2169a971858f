// Programs that are compiled against the archive's declarations, as ES modules and as CommonJS, and then run.

const express = `
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import express from 'express';
import { LockdError } from 'lockd';
import { type CreateShutdownOptions, createShutdown } from 'lockd/shutdown';
import { testCluster } from 'lockd/testing';
import { pino } from 'pino';

void testCluster().then(async (cluster) => {
  const [app, client] = [express(), await cluster.embed()];
  // @ts-expect-error An application is not a server.
  assert.throws(() => createShutdown({ client, servers: [app] }), LockdError);
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const options: CreateShutdownOptions = { client, servers: [server, createSecureServer()], log: pino() };
  await createShutdown({ ...options, stopWorkers() { server.unref(); } })();
  await assert.rejects(client.withLock('a', () => {}), { code: 'LOCKD_CLOSED' });
  console.log('checked');
});`;

const fastify = `
import assert from 'node:assert/strict';
import Fastify from 'fastify';
import { LockdError } from 'lockd';
import defaultExport, { lockdPlugin } from 'lockd/fastify';
import { testCluster } from 'lockd/testing';

void testCluster().then(async (cluster) => {
  const app = Fastify();
  await app.register(lockdPlugin, { client: await cluster.embed(), requestDrain: '9s' });
  assert.equal(await app.locks.cluster?.settled(), 'ready');
  // @ts-expect-error The result is a number.
  const token: string = await app.locks.withLock('a', (lock) => lock.token);
  // @ts-expect-error The client must be awaited.
  await assert.rejects(async () => Fastify().register(lockdPlugin, { client: cluster.embed() }), LockdError);
  await app.close();
  assert.equal(defaultExport, lockdPlugin);
  const other = Fastify();
  await other.register(import('lockd/fastify'), { client: await cluster.embed() });
  assert.equal(await other.locks.withLock('a', () => 'held'), 'held');
  await other.close();
  console.log('checked');
});`;

const nestjs = `
import assert from 'node:assert/strict';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { LockdModule, Locks } from 'lockd/nestjs';
import { testCluster } from 'lockd/testing';

@Injectable()
export class Orders {
  constructor(readonly locks: Locks) {}
  client() { return this.locks; }
  // @ts-expect-error The result is a number.
  order(): Promise<string> { return this.locks.withLock('a', (lock) => lock.token); }
}

void testCluster().then(async (cluster) => {
  let opened = 0;
  const register = () => LockdModule.forRootAsync({ useFactory: () => { opened++; return cluster.embed(); } });
  const shared = register();
  const testing = () => Test.createTestingModule({ imports: [shared], providers: [Orders] });
  const overridden = (value: unknown) => testing().overrideProvider(Locks).useValue(value);

  // NestJS itself awaits the promise of the last one.
  for (const builder of [testing(), overridden(await cluster.embed()), overridden(cluster.embed())]) {
    const module = await builder.compile();
    const orders = (await module.createNestApplication().init()).get(Orders);
    assert.equal(await orders.locks.cluster?.settled(), 'ready');
    await module.close();
    await assert.rejects(orders.order(), { code: 'LOCKD_CLOSED' });
  }
  assert.equal(opened, 1);
  await (await overridden({ withLock() {} }).compile()).close();
  await assert.rejects(Test.createTestingModule({ imports: [register(), register()] }).compile(), /registered twice/);
  console.log('checked');
});`;

export const TYPED_PROGRAMS = { express, fastify, nestjs };
