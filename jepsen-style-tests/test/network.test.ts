import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { waitFor } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { monotonicNs, sleep } from '../src/clock.ts';
import { Network } from '../src/cluster/network.ts';
import { Random } from '../src/random.ts';

let network: Network;
let target: Server;
let port: number;
let accepted: Socket[];

beforeEach(async () => {
  accepted = [];
  target = createServer((socket) => {
    accepted.push(socket);
    socket.on('error', () => {});
  });
  target.listen(0, '127.0.0.1');
  await once(target, 'listening');
  network = new Network(new Random(1));
  port = await network.listen('a', 'b', { host: '127.0.0.1', port: (target.address() as { port: number }).port });
});

afterEach(async () => {
  await network.close();
  for (const socket of accepted) socket.destroy();
  target.close();
});

class End {
  readonly socket: Socket;
  text = '';
  over: string | undefined;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk) => (this.text += chunk.toString()));
    socket.on('error', (error) => (this.over = (error as NodeJS.ErrnoException).code ?? 'error'));
    socket.on('close', () => (this.over ??= 'closed'));
  }
}

async function pair(): Promise<{ readonly near: End; readonly far: End }> {
  const before = accepted.length;
  const socket = connect(port, '127.0.0.1');
  const near = new End(socket);
  await waitFor(() => accepted.length > before, 20_000, 5);
  return { near, far: new End(accepted[before] as Socket) };
}

const soon = (condition: () => boolean): Promise<true | undefined> => waitFor(condition, 20_000, 5);

describe('a proxied TCP link', () => {
  test('the fault-injection proxy forwards bytes in both directions if no fault is active', async () => {
    const { near, far } = await pair();
    near.socket.write('ping');
    await soon(() => far.text === 'ping');
    far.socket.write('pong');
    expect(await soon(() => near.text === 'pong')).toBe(true);
    expect(network.counters('a', 'b').passedBytes).toBe(4);
  });

  test('the fault-injection proxy buffers the bytes of a blocked direction, and delivers them when the link heals', async () => {
    const { near, far } = await pair();
    network.set('a', 'b', { mode: 'silence' });
    near.socket.write('late');
    far.socket.write('early');
    expect(await soon(() => near.text === 'early')).toBe(true);
    await soon(() => network.counters('a', 'b').withheldBytes > 0);
    expect(far.text).toBe('');
    expect(network.counters('a', 'b').withheldBytes).toBe(4);
    network.heal();
    expect(await soon(() => far.text === 'late')).toBe(true);
  });

  test('the fault-injection proxy discards its buffered bytes if a blocked link heals with a connection reset', async () => {
    const { near, far } = await pair();
    network.set('a', 'b', { mode: 'silence' });
    near.socket.write('lost');
    expect(await soon(() => network.counters('a', 'b').withheldBytes > 0)).toBe(true);
    network.heal({ reset: true });
    expect(await soon(() => near.over !== undefined && far.over !== undefined)).toBe(true);
    expect(far.text).toBe('');
  });

  test('the fault-injection proxy in reset mode resets both ends of a connection, and refuses new connections', async () => {
    const { near, far } = await pair();
    network.set('a', 'b', { mode: 'reset' });
    network.set('b', 'a', { mode: 'reset' });
    expect(await soon(() => near.over === 'ECONNRESET' && far.over === 'ECONNRESET')).toBe(true);
    const refused = new End(connect(port, '127.0.0.1'));
    expect(await soon(() => refused.over === 'ECONNRESET')).toBe(true);
    network.heal();
    expect((await pair()).near.over).toBeUndefined();
  });

  test('the fault-injection proxy preserves the order of bytes when it adds delay and jitter', async () => {
    const { near, far } = await pair();
    network.set('a', 'b', { delayMs: 40, jitterMs: 40 });
    const start = monotonicNs();
    for (let i = 0; i < 10; i++) {
      near.socket.write(`${i}`);
      await sleep(2);
    }
    await soon(() => far.text.length === 10);
    expect(far.text).toBe('0123456789');
    expect((monotonicNs() - start) / 1e6).toBeGreaterThan(40);
  });

  test('the fault-injection proxy can cut a connection mid-frame, so that only the frame’s first bytes arrive', async () => {
    const { near, far } = await pair();
    expect(network.cutWithinFrame('a', 'b', 3)).toBe(1);
    near.socket.write('frame');
    expect(await soon(() => far.over !== undefined && near.over !== undefined)).toBe(true);
    expect(far.text).toBe('fra');
  });

  test('the fault-injection proxy simulates a half-open connection by resetting one end, and leaving the other open until the link heals', async () => {
    const { near, far } = await pair();
    network.halfOpen('a', 'b');
    expect(await soon(() => near.over === 'ECONNRESET')).toBe(true);
    far.socket.write('anybody there?');
    await sleep(50);
    expect(far.over).toBeUndefined();
    network.heal();
    expect(await soon(() => far.over !== undefined)).toBe(true);
  });

  test('the fault-injection proxy forwards no new connection across a blocked link until the link heals', async () => {
    network.set('b', 'a', { mode: 'silence' });
    const lookups = vi.spyOn(network, 'state');
    const near = new End(connect(port, '127.0.0.1'));
    // The proxy reads the state of the link when it accepts the connection.
    await soon(() => lookups.mock.calls.length > 0);
    await sleep(50);
    expect(accepted).toHaveLength(0);
    network.heal();
    expect(await soon(() => near.over !== undefined)).toBe(true);
    expect((await pair()).near.over).toBeUndefined();
  });

  test('the fault-injection proxy resets a connection if the target server is not listening', async () => {
    target.close();
    const near = new End(connect(port, '127.0.0.1'));
    expect(await soon(() => near.over === 'ECONNRESET')).toBe(true);
  });
});
