/** Applications set NODE_TLS_REJECT_UNAUTHORIZED=0 for other services, and lockd runs in their processes. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { webSocketTransport } from '@lockd/client';
import { secretTls } from '@lockd/client/node';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { dialControl } from '../../src/embed/discovery/dial.ts';
import { dialPeer } from '../../src/peers/dial.ts';
import type { FrameSocket } from '../../src/support/frame-socket.ts';

const [SECRET, OTHER_SECRET] = ['a'.repeat(32), 'b'.repeat(32)];

function outcomeOf(socket: FrameSocket): Promise<string> {
  return new Promise((resolve) => {
    socket.on('open', () => resolve('open'));
    socket.on('error', (error) => resolve(error.message));
  });
}

test.each<[string, (address: string) => Promise<string>]>([
  ['an instance', (address) => outcomeOf(dialControl(`wss://${address}`, secretTls([SECRET])))],
  ['a node', (address) => outcomeOf(dialPeer(address, secretTls([SECRET])))],
  [
    'a client',
    (address) =>
      new Promise((resolve) => {
        const handler = { onOpen: () => resolve('open'), onFrame() {}, onClose: resolve };
        webSocketTransport({ secret: SECRET }).open(`wss://${address}`, handler);
      }),
  ],
])('%s refuses a server without the secret, even if the process has turned certificate checks off', async (_, dial) => {
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
  const server = createServer(secretTls([OTHER_SECRET])).listen(0, '127.0.0.1');
  const sockets = new WebSocketServer({ server }).on('connection', (socket) => socket.close());
  onTestFinished(() => sockets.close(() => server.close()));
  await once(server, 'listening');
  expect(await dial(`127.0.0.1:${(server.address() as AddressInfo).port}`)).toContain('the node has another secret');
});
