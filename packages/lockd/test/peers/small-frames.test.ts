import { once } from 'node:events';
import { Socket } from 'node:net';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { WebSocket } from 'ws';
import { Listener } from '../../src/gateway/listener.ts';
import { dialPeer } from '../../src/peers/dial.ts';

/** Returns both ends of a connection like one between two nodes. */
async function connect(): Promise<Record<'dialing' | 'listening', WebSocket>> {
  const accepted: WebSocket[] = [];
  const listener = await Listener.open({
    address: { host: '127.0.0.1', port: 0 },
    what: 'peers',
    maxPayloadBytes: 1 << 20,
    onSocket: (socket) => accepted.push(socket),
    onRequest: (_request, response) => response.end(),
  });
  onTestFinished(() => listener.close());
  const dialing = dialPeer(`127.0.0.1:${listener.address.port}`) as WebSocket;
  await once(dialing, 'open');
  return { dialing, listening: accepted[0] as WebSocket };
}

describe.each([
  ['dialing', 'listening'],
  ['listening', 'dialing'],
] as const)('frames from the %s side', (from, to) => {
  test('a WebSocket of a node delivers small, large and text frames unchanged and in order', async () => {
    const ends = await connect();
    const sent = [0, 1, 125, 126, 127, 255, 256, 70_000, 4000, 4001, 2].flatMap((length) => [
      Buffer.from(Array.from({ length }, (_, position) => (position * 7 + length) % 256)),
      `after ${length}`,
    ]);
    const received: unknown[] = [];
    ends[to].on('message', (data: Buffer, isBinary) => received.push(isBinary ? data : data.toString()));

    for (const frame of sent) ends[from].send(frame);

    await until('all frames', () => received.length === sent.length);
    expect(received).toEqual(sent);
  });

  test('a WebSocket of a node sends a small binary frame with one write, and then calls the callback', async () => {
    const ends = await connect();
    const write = vi.spyOn(Socket.prototype, 'write');
    onTestFinished(() => write.mockRestore());

    const written = new Promise((resolve) => ends[from].send(Uint8Array.of(1, 2, 3), resolve));

    expect(write).toHaveBeenCalledTimes(1);
    expect(await written).toBeFalsy();
  });

  test('a WebSocket of a node respects the option `binary: false` for a small frame', async () => {
    const ends = await connect();
    ends[from].send(Buffer.from('text'), { binary: false });
    expect(await once(ends[to], 'message')).toEqual([Buffer.from('text'), false]);
  });

  test('a WebSocket of a node reports an error for a frame that is sent after close()', async () => {
    const ends = await connect();
    ends[from].close();
    const error = await new Promise((resolve) => ends[from].send(Uint8Array.of(1), resolve));
    expect(String(error)).toContain('WebSocket is not open');
  });
});
