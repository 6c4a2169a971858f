import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { connect } from '@lockd/client';
import { LockdProcess, neighbouringPorts } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type DnsServer, startDnsServer } from '../../support/dns-server.ts';
import { TestNodes } from '../../support/nodes.ts';

const secret = 's'.repeat(32);
const cleanups: (() => unknown)[] = [];
let server: DnsServer;
let nodes: TestNodes;
let port: number;

beforeEach(async () => {
  server = await startDnsServer();
  port = await neighbouringPorts(1);
  nodes = await TestNodes.start(1, { secret, listenClient: { host: '127.0.0.2', port } });
});

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  await nodes.stop();
  server.close();
});

// macOS has only one loopback address.
describe.runIf(process.platform === 'linux')('one DNS name for all nodes', () => {
  test('a client resolves a dns:NAME endpoint again when the node has moved, and keeps its session', async () => {
    server.records.set('locks.test', ['127.0.0.4', '127.0.0.2']);
    const client = await connect({ endpoints: [`dns:locks.test:${port}`], secret });
    cleanups.push(() => client.close({ force: true }));
    const lock = await client.acquire('name');
    await nodes.stopNode('n1');
    await nodes.startNode('n1', { listenClient: { host: '127.0.0.3', port } });
    server.records.set('locks.test', ['127.0.0.3']);
    expect((await client.inspect('name')).holders).toMatchObject([{ token: lock.token }]);
    expect(lock.held).toBe(true);
  });

  test('dns:NAME resolves as the system does, although the name servers of Node.js differ from the system’s', async () => {
    server.records.set('locks.test', ['127.0.0.2']);
    // Node.js keeps the list that it has read at its start.
    vi.spyOn(dns, 'getServers').mockReturnValue(['127.0.0.9']);
    vi.spyOn(dns.promises, 'resolve4').mockRejectedValue(new Error('a retired name server'));
    vi.spyOn(dns.promises, 'resolve6').mockRejectedValue(new Error('a retired name server'));
    const client = await connect({ endpoints: [`dns:locks.test:${port}`], secret });
    cleanups.push(() => client.close());
    expect(await client.withLock('name', () => 'ran')).toBe('ran');
  });

  test('the CLI accepts dns:NAME for --endpoints and --peers, and reports a name that does not resolve', {
    tags: 'thorough',
  }, async () => {
    server.records.set('locks.test', ['127.0.0.2']);
    const environment = { NODE_OPTIONS: server.nodeOptions, LOCKD_SECRET: secret };
    const runs = [
      new LockdProcess(['status', '--endpoints', `dns:locks.test:${port}`], environment),
      new LockdProcess(['ls', '--port', String(port)], { ...environment, LOCKD_PEERS: 'dns:locks.test' }),
      new LockdProcess(['status', '--peers', 'dns:unknown.test'], environment),
    ];
    expect(await Promise.all(runs.map((run) => run.ended()))).toEqual([0, 0, 69]);
    expect(runs[0]?.stdout).toContain('n1 is the leader');
    expect(runs[2]?.stderr).toMatch(/cannot resolve the endpoints: .*ENOTFOUND unknown.test/);
  });

  test('a client connects to the second address of a host name if the server at the first accepts the connection and hangs', {
    tags: 'thorough',
  }, async () => {
    const hanging = createServer((socket) => cleanups.push(() => socket.destroy())).listen(port, '127.0.0.3');
    cleanups.push(() => hanging.close());
    await once(hanging, 'listening');
    const found = ['127.0.0.3', '127.0.0.2'].map((address) => ({ address, family: 4 }));
    const lookup = (_name: string, _options: object, callback: (...answer: unknown[]) => void): void =>
      void setImmediate(callback, null, found);
    vi.spyOn(dns, 'lookup').mockImplementation(lookup as never);
    const client = await connect({ endpoints: [`locks.test:${port}`], secret });
    cleanups.push(() => client.close({ force: true }));
    expect(await client.tryLock('name')).toBeDefined();
  });
});
