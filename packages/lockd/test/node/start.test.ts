import dns from 'node:dns';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import threads from 'node:worker_threads';
import { until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createNode, type NodeConfiguration } from '../../src/index.ts';
import { LockNode } from '../../src/node/lock-node.ts';
import { createLogger } from '../../src/support/log.ts';
import { replaceBuiltin } from '../embed/helpers.ts';

test('a node refuses the data directory of another member, and leaves it usable for that member', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-start-'));
  const configurationOf = (name: string): NodeConfiguration => ({
    name,
    dataDir,
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer: { host: '127.0.0.1', port: 0 },
    initialCluster: new Map([[name, '127.0.0.1:1']]),
  });
  const start = async (): Promise<LockNode> => {
    const node = await LockNode.start(configurationOf('n1'));
    await until('n1 to serve', () => node.isServing);
    return node;
  };
  try {
    const first = await start();
    // Wait until the log has recorded which member owns the directory, which happens within its first few entries. The
    // log begins at a multiple of 1,000, so the remainder counts the entries applied since.
    await until('n1 to be registered', () => first.status().appliedIndex % 1000 >= 3);
    await first.stop();
    await expect(LockNode.start(configurationOf('n2'))).rejects.toMatchObject({
      code: 'data-directory',
      message: expect.stringMatching(/belongs to member n1, not to n2/) as string,
    });
    await (await start()).stop();
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
});

test('a node warns if its advertised ws:// client URL points to port 80 while it listens on another port', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-start-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const lines: string[] = [];
  const log = createLogger({ level: 'warn', format: 'human', write: (line) => lines.push(line) });
  for (const advertiseClient of ['ws://10.0.0.1', 'ws://10.0.0.1:80', 'ws://10.0.0.1:7101', 'wss://lockd.example']) {
    const node = await LockNode.start(
      {
        ...{ name: 'n1', dataDir, advertiseClient, initialCluster: new Map([['n1', '127.0.0.1:1']]) },
        ...{ listenClient: { host: '127.0.0.1', port: 0 }, listenPeer: { host: '127.0.0.1', port: 0 } },
      },
      { log },
    );
    await node.stop();
  }
  const warning = expect.stringMatching(/advertising port 80 to clients: add a port/) as string;
  expect(lines.filter((line) => line.includes('advertise'))).toEqual([warning, warning]);
});

test('a node warns if its host name resolves to loopback, as a machine’s own name does on Debian', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-start-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const { lookup } = dns;
  const lookUp = vi.spyOn(dns, 'lookup').mockImplementation((_host, ...rest) => lookup('127.0.0.1', ...rest));
  onTestFinished(() => lookUp.mockRestore());
  const lines: string[] = [];
  const log = createLogger({ level: 'warn', format: 'human', write: (line) => lines.push(line) });
  const node = await LockNode.start(
    {
      ...{ name: 'n1', dataDir, initialCluster: new Map([['n1', '127.0.0.1:1']]), insecurePeerListen: true },
      ...{ listenClient: { host: 'localhost', port: 0 }, listenPeer: { host: 'server-1', port: 0 } },
    },
    { log },
  );
  await node.stop();
  expect(lines).toEqual([expect.stringMatching(/the peer port.*address=127\.0\.0\.1/)]);
});

test('createNode advises marking lockd as external in the bundler if its worker file is missing', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-start-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  // A bundler leaves the file behind.
  class WithoutFile extends threads.Worker {
    constructor(_file: unknown, options: threads.WorkerOptions) {
      super(join(dataDir, 'server-worker.js'), options);
    }
  }
  replaceBuiltin(threads, 'Worker', WithoutFile);
  const configuration = {
    name: 'n1',
    dataDir,
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer: { host: '127.0.0.1', port: 0 },
    initialCluster: new Map([['n1', '127.0.0.1:1']]),
  };
  await expect(createNode(configuration)).rejects.toMatchObject({
    code: 'configuration',
    message: expect.stringMatching(/mark lockd as external/) as string,
  });
});

test('createNode rejects options of the wrong type with an error that names the option', async () => {
  const good = {
    name: 'n1',
    dataDir: '/nonexistent/lockd',
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer: { host: '127.0.0.1', port: 0 },
    initialCluster: new Map([['n1', '127.0.0.1:1']]),
  };
  const wrong: readonly (readonly [object | undefined, RegExp])[] = [
    [undefined, /`name` must be a string/],
    [{ ...good, dataDir: undefined }, /`dataDir` must be a string/],
    [{ ...good, listenClient: '127.0.0.1:7101' }, /`listenClient` must be an address like \{ host/],
    [{ ...good, listenPeer: { host: '127.0.0.1', port: '7201' } }, /`listenPeer` must be an address like/],
    [{ ...good, initialCluster: { n1: '127.0.0.1:1' } }, /`initialCluster` must be a Map/],
    // Without validation, this option would cause an exception at every client connection.
    [{ ...good, clientToken: 42 }, /`clientToken` must be a string/],
  ];
  for (const [configuration, message] of wrong) {
    await expect(createNode(configuration as NodeConfiguration)).rejects.toMatchObject({
      code: 'configuration',
      message: expect.stringMatching(message) as string,
    });
  }
});

test('bootstrapping a cluster logs the assumption that no client holds a lock from an earlier cluster, and a restart does not', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-start-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const counts: number[] = [];
  for (let start = 0; start < 2; start++) {
    const lines: string[] = [];
    const log = createLogger({ level: 'info', format: 'human', write: (line) => lines.push(line) });
    const address = { host: '127.0.0.1', port: 0 };
    const initialCluster = new Map([['n1', '127.0.0.1:1']]);
    const node = await LockNode.start(
      { name: 'n1', dataDir, listenClient: address, listenPeer: address, initialCluster },
      { log },
    );
    await until('the node to serve', () => node.isServing);
    await node.stop();
    counts.push(lines.filter((line) => line.includes('assuming that no client holds a lock')).length);
  }
  expect(counts).toEqual([1, 0]);
});
