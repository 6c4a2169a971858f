import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { EarlyPeers } from '../../../../src/embed/worker-thread/member/early-peers.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

/** Starts a server that offers each connection to `peers`. `dial` resolves after it has sent a hello. */
async function fixture() {
  const clock = new FakeClock();
  const peers = new EarlyPeers(clock);
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  const wasHeld: boolean[] = [];
  server.on('connection', (socket) => wasHeld.push(peers.hold(socket)));
  onTestFinished(() => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  });
  await once(server, 'listening');
  const dial = async (): Promise<WebSocket> => {
    const socket = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`).on('error', () => {});
    await once(socket, 'open');
    await new Promise((resolve) => socket.send('hello', resolve));
    return socket;
  };
  return { clock, peers, wasHeld, dial };
}

test('a peer connection that arrives before the node has started is passed on with its first message', async () => {
  const { clock, peers, dial } = await fixture();
  const dialer = await dial();
  // The second connection gives the server time to read the first hello, if it were reading.
  await dial();
  clock.advance(999);
  peers.release((socket) => socket.on('message', (data) => socket.send(`received ${String(data)}`)));
  clock.advance(10_000);
  expect(String((await once(dialer, 'message'))[0])).toBe('received hello');
});

test("a peer connection that arrives before an instance's node has started is closed if the node does not start within a second", async () => {
  const { clock, peers, dial } = await fixture();
  const dialer = await dial();
  clock.advance(1000);
  await new Promise((resolve) => dialer.on('close', resolve));
  const accept = vi.fn<() => void>();
  peers.release(accept);
  expect(accept).not.toHaveBeenCalled();
});

test('a joining instance keeps at most 16 peer connections waiting for its node to start', async () => {
  const { wasHeld, dial } = await fixture();
  for (let count = 0; count < 17; count++) await dial();
  expect(wasHeld.indexOf(false)).toBe(16);
});
