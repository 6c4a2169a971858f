import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Test } from '@nestjs/testing';
import { Locks } from 'lockd/nestjs';
import { testCluster } from 'lockd/testing';
import { AppModule } from './app.module.js';
import { OrdersController } from './orders.controller.js';

test('each order gets a higher fencing token', async () => {
  const cluster = await testCluster();
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(Locks)
    .useValue(await cluster.embed())
    .compile();
  const orders = app.get(OrdersController);
  const [first, second] = [await orders.order(), await orders.order()];
  assert.ok(second.token > first.token);
  await app.close();
  await cluster.close();
});
