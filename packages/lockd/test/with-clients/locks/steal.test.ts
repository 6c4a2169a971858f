import { type ConnectionHandler, connect, type Transport, webSocketTransport } from '@lockd/client';
import { testCluster } from 'lockd/testing';
import { expect, test } from 'vitest';
import { TestNodes } from '../../support/nodes.ts';

/** Returns a transport that silently drops all traffic while `cut` is set. */
function cuttable(): { readonly transport: Transport; cut: boolean } {
  const inner = webSocketTransport();
  const line: { readonly transport: Transport; cut: boolean } = {
    cut: false,
    transport: {
      open(endpoint: string, handler: ConnectionHandler) {
        const connection = inner.open(endpoint, {
          onOpen: (subprotocol) => {
            if (!line.cut) handler.onOpen(subprotocol);
          },
          onFrame: (frame) => {
            if (!line.cut) handler.onFrame(frame);
          },
          onClose: (reason) => {
            if (!line.cut) handler.onClose(reason);
          },
        });
        return {
          send: (frame) => {
            if (!line.cut) connection.send(frame);
          },
          close: () => connection.close(),
        };
      },
    },
  };
  return line;
}

test('if one lock of a partitioned client’s acquireAll() is stolen, its other locks stay unavailable until that client’s session TTL has passed (guarantee 6)', {
  tags: 'thorough',
}, async () => {
  const cluster = await TestNodes.start(1);
  const endpoints = [(await cluster.leader()).clientUrl];
  const line = cuttable();
  const holder = await connect({ endpoints, transport: line.transport, sessionTtl: '2s' });
  const [waiter, thief] = [await connect({ endpoints }), await connect({ endpoints })];
  try {
    const both = await holder.acquireAll(['x', 'y']);
    const next = waiter.acquire('y');
    line.cut = true;
    await thief.acquire('x', { steal: true });
    await next;
    expect(both.held).toBe(false);
  } finally {
    line.cut = false;
    await Promise.all([holder, waiter, thief].map((client) => client.close({ force: true })));
    await cluster.stop();
  }
});

test('if one lock of an acquireAll() is stolen, its other locks are freed as soon as the holder is notified', async () => {
  await using cluster = await testCluster();
  const [holder, thief] = [await cluster.connect(), await cluster.connect()];
  const both = await holder.acquireAll(['x', 'y']);
  await thief.acquire('x', { steal: true });
  await cluster.advance(1);
  expect(both.signal.aborted).toBe(true);
  expect(await thief.tryLock('y')).toBeDefined();
});

test('a steal with a notice period aborts the holder’s `wanted` signal first, and takes the lock later, also across a leader change', async () => {
  await using cluster = await testCluster();
  const [holder, thief] = [await cluster.connect(), await cluster.connect()];
  const lock = await holder.acquire('x');
  const taken = thief.acquire('x', { steal: '30s' });
  await cluster.advance('10s');
  expect([lock.wanted.aborted, lock.held]).toEqual([true, true]);
  await cluster.killLeader();
  await cluster.advance('10s');
  expect(lock.held).toBe(true);
  await cluster.advanceUntil(taken);
  expect(lock.signal.reason).toMatchObject({ reason: 'stolen' });
});

test('a steal with a notice period and `wait: 0`, and a steal in acquireAll, are refused', async () => {
  await using cluster = await testCluster();
  const [holder, thief] = [await cluster.connect(), await cluster.connect()];
  const lock = await holder.acquire('x');
  await expect(thief.tryLock('x', { steal: '30s', wait: 0 })).rejects.toThrow(/remove `wait: 0`/);
  await expect(thief.acquireAll(['x', 'y'], { steal: true })).rejects.toThrow(/acquireAll does not support `steal`/);
  expect([lock.held, lock.wanted.aborted]).toEqual([true, false]);
});
