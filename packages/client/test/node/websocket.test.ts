import { spawn } from 'node:child_process';
import dns from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, createConnection, type Socket } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { type ConnectionHandler, connect, webSocketTransport } from '@lockd/client';
import {
  type ClientMessage,
  codecFor,
  parseClientMessage,
  type ServerMessage,
  SUBPROTOCOL_JSON,
} from '@lockd/client/protocol';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';

const servers: WebSocketServer[] = [];

/**
 * The source of a WebSocket server with a backlog of 1, which prints its port. While it is stopped, further connections
 * hang.
 */
const SLOW_NODE = `
  import { WebSocketServer } from 'ws';
  const server = new WebSocketServer({ port: 0, host: '127.0.0.1', backlog: 1 });
  server.on('listening', () => console.log(server.address().port));
`;

type Told = (error: null, addresses: readonly { readonly address: string; readonly family: number }[]) => void;

afterEach(() => {
  for (const server of servers.splice(0)) {
    for (const socket of server.clients) socket.terminate();
    server.close();
  }
});

/** Starts a fake node on a real WebSocket server, which grants every lock. */
async function listen(
  accepts: (offered: string[]) => string | false = (offered) => offered[0] ?? false,
): Promise<{ endpoint: string; subprotocols: string[]; received: ClientMessage[] }> {
  const subprotocols: string[] = [];
  const received: ClientMessage[] = [];
  const server = new WebSocketServer({
    port: 0,
    host: '127.0.0.1',
    handleProtocols: (offered) => accepts([...offered]),
  });
  servers.push(server);
  await new Promise((resolve) => server.once('listening', resolve));
  server.on('connection', (socket) => {
    subprotocols.push(socket.protocol);
    const codec = codecFor(socket.protocol);
    socket.on('message', (data: Buffer, isBinary) => {
      const messages =
        codec?.decode(isBinary ? data : data.toString()).map((raw) => parseClientMessage(raw) as ClientMessage) ?? [];
      received.push(...messages);
      const answers = messages.flatMap(answer);
      if (answers.length > 0) socket.send(codec?.encode(answers) ?? '');
    });
  });
  return { endpoint: `ws://127.0.0.1:${(server.address() as AddressInfo).port}`, subprotocols, received };
}

function answer(message: ClientMessage): ServerMessage[] {
  switch (message[0]) {
    case 'hello':
      return [
        [
          'welcome',
          {
            version: 1,
            clusterId: 'c',
            node: 'n1',
            leader: { name: 'n1', client: null },
            isLeader: true,
            members: [],
            index: 1,
            attaching: true,
            limits: { maxFrameBytes: 4_194_304, maxNameBytes: 512, window: 1024 },
          },
        ],
      ];
    case 'open':
      return [['opened', message[1], 7, message[3]]];
    case 'acquire':
      return [['granted', message[1], message[2], 41, null]];
    case 'release':
    case 'close':
      return [['ok', message[1], message[2], null]];
    default:
      return [];
  }
}

describe('over real WebSockets', () => {
  test.each(['msgpack', 'json'] as const)(
    'a lock is acquired and released over a real WebSocket with the %s codec',
    async (codec) => {
      const { endpoint, subprotocols } = await listen();
      const client = await connect({ endpoints: [endpoint], transport: webSocketTransport({ codec }) });
      const value = await client.withLock('ä', (lock) => lock.token);
      expect(value).toBe(41);
      expect(subprotocols).toEqual([`lockd.v1.${codec}`]);
      await client.close();
    },
  );

  test('a client falls back to JSON if the node does not accept MessagePack', async () => {
    const { endpoint } = await listen(() => SUBPROTOCOL_JSON);
    const client = await connect({ endpoints: [endpoint] });
    expect((await client.acquire('a')).held).toBe(true);
    await client.close({ force: true });
  });

  test('connect() fails with the cause for a WebSocket server that is not lockd, a closed port, a node without TLS, and an invalid address', {
    tags: 'thorough',
  }, async () => {
    const { endpoint } = await listen(() => false);
    const expectFailure = (address: string, reason: RegExp): Promise<void> =>
      expect(connect({ endpoints: [address], connectTimeout: '4s' })).rejects.toMatchObject({
        code: 'LOCKD_NO_QUORUM',
        message: expect.stringMatching(reason),
      });
    await Promise.all([
      expectFailure(endpoint, /subprotocol/i),
      expectFailure('ws://127.0.0.1:1', /ECONNREFUSED/),
      expectFailure(endpoint.replace('ws:', 'wss:'), /does not use TLS/),
    ]);
    await expect(connect({ endpoints: ['ftp://x'] })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await expect(connect({ endpoints: [] })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  });

  test('closing a WebSocket transport connection while it is connecting calls onClose once, and never onOpen', async () => {
    const { endpoint } = await listen();
    const told: string[] = [];
    await new Promise<void>((resolve) => {
      const handler: ConnectionHandler = {
        onOpen: () => told.push('open'),
        onFrame: () => told.push('frame'),
        onClose: () => {
          told.push('close');
          resolve();
        },
      };
      webSocketTransport().open(endpoint, handler).close();
    });
    expect(told).toEqual(['close']);
  });

  // Linux only: on other systems, 127.0.0.2 is not a loopback address.
  test.skipIf(process.platform !== 'linux').each(['before', 'after'])(
    "a client reaches a host name's second address if the node at the first one hangs %s the WebSocket upgrade",
    { tags: 'thorough' },
    async (when) => {
      const port = Number(new URL((await listen()).endpoint).port);
      const verifyClient = (_: unknown, accept: (isAccepted: boolean) => void): void => {
        hung++;
        if (when === 'after') accept(true);
      };
      let hung = 0;
      const hanging = new WebSocketServer({ port, host: '127.0.0.2', verifyClient });
      servers.push(hanging);
      await once(hanging, 'listening');
      const addresses = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }));
      vi.spyOn(dns, 'lookup').mockImplementation(((_name: string, _options: unknown, tell: Told) =>
        tell(null, addresses)) as never);
      const client = await connect({ endpoints: [`ws://nodes.test:${port}`], connectTimeout: '25s' });
      expect([await client.withLock('name', (lock) => lock.token), hung > 0]).toEqual([41, true]);
      await client.close();
    },
  );

  // Only Linux makes a connection wait while the accept queue is full.
  test.skipIf(process.platform !== 'linux')(
    "a host name with several addresses is reached even if connecting takes longer than Node's per-address timeout",
    { tags: 'thorough' },
    async () => {
      const node = spawn(process.execPath, ['--input-type=module', '-e', SLOW_NODE], { cwd: import.meta.dirname });
      const fillers: Socket[] = [];
      const lookup = vi.spyOn(dns, 'lookup').mockImplementation(((_name: string, _options: unknown, tell: Told) => {
        // Nothing listens at the second address.
        tell(null, [
          { address: '127.0.0.1', family: 4 },
          { address: '::1', family: 6 },
        ]);
      }) as never);
      try {
        const [port] = (await once(node.stdout, 'data')).map(Number) as [number];
        node.kill('SIGSTOP');
        for (let isFull = false; !isFull;) {
          const filler = createConnection({ port, host: '127.0.0.1' });
          filler.on('error', () => {});
          fillers.push(filler);
          isFull = await Promise.race([once(filler, 'connect').then(() => false), setTimeout(200, true)]);
        }
        const transport = webSocketTransport();
        const dial = (): Promise<string> =>
          new Promise((resolve) => {
            const connection = transport.open(`ws://slow.test:${port}`, {
              onOpen() {
                resolve('open');
                connection.close();
              },
              onFrame() {},
              onClose: resolve,
            });
          });
        expect(await dial()).toMatch(/ETIMEDOUT/);
        // Linux retransmits the SYN after a second.
        const second = dial();
        await setTimeout(500);
        node.kill('SIGCONT');
        expect(await second).toBe('open');
      } finally {
        lookup.mockRestore();
        for (const filler of fillers) filler.destroy();
        node.kill('SIGKILL');
      }
    },
  );

  test('a connection closes even if the node never answers the close frame', { tags: 'thorough' }, async () => {
    const { endpoint } = await listen();
    const closed = new Promise<void>((resolve) => {
      const connection = webSocketTransport().open(endpoint, {
        onOpen() {
          // Simulate a paused or partitioned node.
          for (const server of servers) for (const socket of server.clients) socket.pause();
          connection.close();
        },
        onFrame() {},
        onClose: () => resolve(),
      });
    });
    await closed;
  });
});

test("with onDisconnect: 'release', the process can exit after close() leaves the connection open for an unfinished callback", {
  tags: 'thorough',
}, async () => {
  const { endpoint, received } = await listen();
  const program = `
    import { connect } from '@lockd/client';
    const client = await connect({ endpoints: ['${endpoint}'], onDisconnect: 'release', sessionTtl: '1h', releaseTimeout: 1 });
    await new Promise((started) => client.withLock('a', () => new Promise(started)));
    await client.close();
  `;
  const cwd = new URL('../..', import.meta.url);
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { cwd });
  onTestFinished(() => void child.kill());
  expect(await once(child, 'exit')).toEqual([0, null]);
  expect(received.map(([type]) => type)).not.toContain('goodbye');
});
