import { jsonCodec } from '@lockd/client/protocol';
import { freePorts } from '@lockd/testkit';
import { afterEach, expect, test } from 'vitest';
import { type WebSocket, WebSocketServer } from 'ws';
import { askCluster } from '../../../src/cli/client/admin-client.ts';
import { Settings } from '../../../src/cli/common/settings.ts';

const servers: WebSocketServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/**
 * Starts a fake node that lists one other member in its `welcome` message, and calls `onRequest` for admin requests.
 */
async function fakeNode(
  port: number,
  other: string,
  onRequest: (socket: WebSocket, args: unknown) => void,
): Promise<void> {
  const server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
  servers.push(server);
  server.on('connection', (socket) => {
    socket.send(JSON.stringify([['welcome', { members: [{ name: 'n2', client: other, role: 'voter' }] }]]));
    socket.on('message', (data) => {
      for (const [kind, , , args] of JSON.parse((data as Buffer).toString()) as unknown[][])
        if (kind === 'admin') onRequest(socket, args);
    });
  });
  await new Promise((resolve) => server.on('listening', resolve));
}

test.each([
  ['disconnects before it responds', (socket: WebSocket) => socket.close(), { repeated: true }],
  [
    'has stopped serving',
    (socket: WebSocket) => socket.send(JSON.stringify([['result', 1, { ok: false, reason: 'no-leader' }]])),
    {},
  ],
])(
  'an admin command is retried on the other members if its only endpoint fails (it %s)',
  async (_what, onRequest, more) => {
    const [removed, left] = (await freePorts(2)) as [number, number];
    const other = `ws://127.0.0.1:${left}`;
    await fakeNode(removed, other, onRequest);
    await fakeNode(left, other, (socket, args) => socket.send(JSON.stringify([['result', 1, { ok: true, args }]])));
    const settings = new Settings({ endpoints: `ws://127.0.0.1:${removed}`, reason: 'broken' }, {});
    expect(await askCluster(settings, 'member-remove', { name: 'n1' })).toEqual({
      ok: true,
      args: { name: 'n1', by: expect.stringMatching(/.@./) as string, reason: 'broken', ...more },
    });
  },
);

test('an admin command advises an upgrade if the node does not support the operation', async () => {
  const [port] = (await freePorts(1)) as [number];
  const refusal = { ok: false, reason: 'unknown-operation', message: 'this node knows no operation "finish-upgrade"' };
  await fakeNode(port, `ws://127.0.0.1:${port}`, (socket) => socket.send(JSON.stringify([['result', 1, refusal]])));
  const settings = new Settings({ endpoints: `ws://127.0.0.1:${port}` }, {});
  const message = expect.stringContaining('upgrade all nodes first') as string;
  expect(await askCluster(settings, 'finish-upgrade')).toEqual({ ...refusal, message });
});
