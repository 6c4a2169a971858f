import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { secretTls } from '@lockd/client/node';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocketServer } from 'ws';
import { HANDSHAKE_FAILED, OTHER_SECRET } from '../../../src/embed/discovery/control-connection.ts';
import { dialControl } from '../../../src/embed/discovery/dial.ts';

const SECRET = 'a'.repeat(32);

test.each([
  ['it is a standalone node', SECRET, HANDSHAKE_FAILED],
  ['the node has another secret', 'b'.repeat(32), OTHER_SECRET],
])('a failed control connection reports that %s', async (message, secret, code) => {
  const server = createServer(secretTls([SECRET])).listen(0, '127.0.0.1');
  const sockets = new WebSocketServer({ server, handleProtocols: () => false });
  onTestFinished(() => sockets.close(() => server.close()));
  await once(server, 'listening');
  const url = `wss://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const [error] = await once(dialControl(url, secretTls([secret])), 'error');
  expect(error).toMatchObject({ code, message: expect.stringContaining(message) });
});
