import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { freePorts, until } from '@lockd/testkit';
import { afterEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { Listener, type ListenerOptions } from '../../src/gateway/listener.ts';
import { connectionShares, rejectionLog } from '../../src/node/open-files.ts';
import { realClock } from '../../src/support/clock.ts';
import { createLogger } from '../../src/support/log.ts';

let listener: Listener | undefined;
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await listener?.close();
  listener = undefined;
});

async function listen(options: Partial<ListenerOptions>): Promise<void> {
  listener = await Listener.open({
    address: { host: '127.0.0.1', port: 0 },
    what: 'clients',
    maxPayloadBytes: 1024,
    onSocket: () => {},
    onRequest: (_request, response) => response.end(),
    ...options,
  });
}

/** Opens a TCP connection that sends nothing. */
async function dial(): Promise<Socket> {
  const { host, port } = (listener as Listener).address;
  const socket = connect(port, host);
  socket.on('error', () => {});
  sockets.push(socket);
  await new Promise((resolve) => socket.once('connect', resolve));
  // A socket emits `close` only if it is being read.
  return socket.resume();
}

test('a second node:cluster worker gets a port-in-use error instead of sharing the first worker’s listening port', {
  tags: 'thorough',
}, async () => {
  const [port] = await freePorts(1);
  const program = fileURLToPath(new URL('cluster-workers.mjs', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [program, `${port}`]);
  expect(stdout.trim().split('\n')).toEqual(['listening', expect.stringContaining('the port is in use')]);
});

describe('TCP connections that send no request', () => {
  test('a node closes a TCP connection that sends no request within the request timeout', async () => {
    await listen({ requestTimeoutMs: 100 });
    const socket = await dial();
    await until('the connection to end', () => socket.closed);
  });

  test('a node closes connections beyond its limit immediately, logs that once, and keeps the earlier ones open', async () => {
    const lines: string[] = [];
    const log = createLogger({ level: 'warn', format: 'human', write: (line) => lines.push(line) });
    await listen({ maxConnections: 2, onTurnedAway: rejectionLog(log, realClock, 2) });
    const [first, second, third] = [await dial(), await dial(), await dial()];
    await until('the third to end', () => third.closed);
    expect([first.closed, second.closed]).toEqual([false, false]);
    const fourth = await dial();
    await until('the fourth to end', () => fourth.closed);
    expect(lines).toEqual([expect.stringMatching(/rejecting connections.*ulimit -n.*connections=2/)]);
  });
});

describe('at the connection limit', () => {
  const ask = async (): Promise<unknown> => {
    const { host, port } = (listener as Listener).address;
    const response = await fetch(`http://${host}:${port}/livez`);
    return [response.status, response.headers.get('connection')];
  };

  test('a node at its connection limit still answers a liveness probe, and then closes that connection', async () => {
    await listen({ maxConnections: 1, maxOverflow: 2 });
    const client = await dial();
    for (let probe = 0; probe < 5; probe++) expect(await ask()).toEqual([200, 'close']);
    expect(client.closed).toBe(false);
    client.destroy();
    await until('the place of the client', async () => ((await ask()) as unknown[])[1] !== 'close');
  });

  test('a node at its connection limit closes the oldest excess connection to make room for a liveness probe', async () => {
    await listen({ maxConnections: 1, maxOverflow: 2 });
    const [client, first, second] = [await dial(), await dial(), await dial()];
    expect(await ask()).toEqual([200, 'close']);
    await until('the oldest to go', () => first.closed);
    expect([client.closed, second.closed]).toEqual([false, false]);
  });

  test('a WebSocket beyond the connection limit is accepted, and marked as an excess connection', async () => {
    const visits: boolean[] = [];
    await listen({ maxConnections: 1, maxOverflow: 2, onSocket: (_socket, { isOverflow }) => visits.push(isOverflow) });
    const { port } = (listener as Listener).address;
    const open = async (): Promise<void> => {
      const socket = new WebSocket(`ws://127.0.0.1:${port}`);
      await new Promise((resolve, reject) => socket.on('open', resolve).on('error', reject));
    };
    await open();
    await open();
    expect(visits).toEqual([false, true]);
  });

  test.skipIf(process.platform === 'win32')(
    'a node with few file descriptors left answers a liveness probe, and then closes that connection',
    async () => {
      await listen({ maxOverflow: 2, scarceFromHandle: 0 });
      expect(await ask()).toEqual([200, 'close']);
    },
  );
});

test.skipIf(process.platform !== 'linux')('TCP keepalive is enabled on client connections', async () => {
  await listen({});
  const socket = await dial();
  const port = (of: number): string => `:${of.toString(16).toUpperCase().padStart(4, '0')}`;
  const { address } = listener as Listener;
  // Finds the listener's end of the connection. Field 5 starts with the active timer, and 02 is keepalive.
  const timer = await until('the connection', () =>
    readFileSync('/proc/net/tcp', 'utf8')
      .split('\n')
      .map((line) => line.trim().split(/\s+/))
      .find(([, local, remote]) => local?.endsWith(port(address.port)) && remote?.endsWith(port(socket.localPort ?? 0)))
      ?.at(5),
  );
  expect(timer).toMatch(/^02:/);
});

test.each([120, 1024, 20_000])(
  'with a limit of %d open files, the connection limits leave file descriptors for the Raft log',
  (openFiles) => {
    const { clients, peers, overflow, scarceFromHandle } = connectionShares(openFiles);
    expect(clients).toBeGreaterThanOrEqual(openFiles / 2);
    expect(peers).toBeGreaterThan(0);
    expect(overflow).toBeGreaterThanOrEqual(8);
    expect(scarceFromHandle + overflow).toBe(openFiles);
    expect(openFiles - clients - peers - overflow).toBeGreaterThanOrEqual(Math.min(256, openFiles / 4));
  },
);
