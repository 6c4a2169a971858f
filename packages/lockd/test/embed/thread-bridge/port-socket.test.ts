import { once } from 'node:events';
import type { ConnectionHandler } from '@lockd/client';
import { until } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { localTransport } from '../../../src/embed/thread-bridge/local-transport.ts';
import { PortSocket, portSocketEnds } from '../../../src/embed/thread-bridge/port-socket.ts';
import { GATEWAY_LIMITS } from '../../../src/requests/limits.ts';

/** Returns both ends of a connection, and a list that collects the events of the `far` end. */
function pair(ends = portSocketEnds()): {
  readonly near: PortSocket;
  readonly far: PortSocket;
  readonly events: string[];
} {
  const [near, far] = ends.map((end) => new PortSocket(end)) as [PortSocket, PortSocket];
  const events: string[] = [];
  far.on('message', (frame) => events.push(Buffer.from(frame).toString()));
  far.on('close', (reason) => events.push(`closed: ${reason}`));
  return { near, far, events };
}

test('a socket between threads delivers frames in order, and before the close that follows them', async () => {
  const { near, far, events } = pair();
  const buffer = Buffer.from('a buffer of which two frames are cut');
  near.send(buffer.subarray(2, 8));
  near.send(buffer.subarray(18, 21));
  near.close(1001, 'going away');
  near.send(buffer);
  await until('the close', () => events.length === 3);
  expect(events).toEqual(['buffer', 'two', 'closed: going away']);
  expect([near.readyState, far.readyState]).toEqual([3, 3]);
});

test('terminating one end of a socket between threads emits close on both ends', async () => {
  const { near, events } = pair();
  let hasHeard = false;
  near.on('close', () => {
    hasHeard = true;
  });
  near.terminate();
  await until('both to close', () => hasHeard && events.length > 0);
  expect(events).toEqual(['closed: ']);
});

test("a paused socket between threads buffers frames and the close, and the sender's bufferedAmount still includes them", async () => {
  const ends = portSocketEnds();
  const { near, far, events } = pair(ends);
  far.pause();
  near.send(Buffer.from('one'));
  near.send(Buffer.from('three'));
  near.close(1000, 'done');
  await once(ends[1].port, 'close');
  expect([near.bufferedAmount, events]).toEqual([8, []]);
  far.once('message', () => far.pause());
  far.resume();
  expect([near.bufferedAmount, events]).toEqual([5, ['one']]);
  far.resume();
  expect([near.bufferedAmount, events]).toEqual([0, ['one', 'three', 'closed: done']]);
});

test('localTransport() closes a connection that the node does not read, so that memory stays bounded', async () => {
  const [near] = portSocketEnds();
  const clientUrl = 'ws://127.0.0.1:1';
  const transport = localTransport({ clientUrl, configuration: {}, connect: () => near });
  const reason = await new Promise<string>((resolve) => {
    const frame = new Uint8Array(GATEWAY_LIMITS.maxBufferedBytes / 4);
    const handler: ConnectionHandler = {
      onOpen: () => {
        for (let frames = 0; frames < 5; frames++) connection.send(frame);
      },
      onFrame: () => undefined,
      onClose: resolve,
    };
    const connection = transport.open(clientUrl, handler);
  });
  expect(reason).toBe('the node is not reading its connection');
});
