import { writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import threads, { type WorkerOptions } from 'node:worker_threads';
import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { EmbeddedNode, NodeConfiguration } from '../../../src/index.ts';
import { builtPackage, configurations } from '../../support/embedded.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

describe.each(['own', 'caller'] as const)(
  'three nodes in one process with thread: %s (built package)',
  { timeout: 240_000 },
  (thread) => {
    let nodes: EmbeddedNode[];
    let remove: () => void;
    beforeAll(async () => {
      const { createNode } = await builtPackage();
      const cluster = await configurations(3, { clientToken: 'correct horse', peerSecret: 's'.repeat(32) });
      remove = cluster.remove;
      nodes = await Promise.all(cluster.members.map((member) => createNode(member, { thread })));
    }, 240_000);
    afterAll(async () => {
      await Promise.all(nodes.map((node) => node.stop()));
      remove();
    }, 240_000);

    test("clients that use localTransport() of different embedded nodes see each other's acquires and releases", async () => {
      const clients = await Promise.all(nodes.map((node) => connect({ transport: node.localTransport() })));
      cleanups.push(() => Promise.all(clients.map((client) => client.close())));
      let token = 0;
      for (const client of clients) {
        const lock = await client.acquire('name');
        expect(lock.token).toBeGreaterThan(token);
        token = lock.token;
        for (const other of clients) expect(await other.tryLock('name')).toBeUndefined();
        await lock.release();
      }
      const roles = async () => (await Promise.all(nodes.map((node) => node.status()))).map(({ role }) => role).sort();
      await expect.poll(roles).toEqual(['follower', 'follower', 'leader']);
    });

    test('a client on localTransport() keeps its locks when its node stops, and fails over to the other nodes', async () => {
      const [node] = nodes.splice(0, 1) as [EmbeddedNode];
      const client = await connect({ transport: node.localTransport() });
      cleanups.push(() => client.close());
      const lock = await client.acquire('kept');
      await Promise.all([node.stop(), node.stop()]);
      await expect(node.status()).rejects.toMatchObject({ code: 'stopped' });
      await client.withLock('another', () => undefined);
      expect(lock.held).toBe(true);
      await lock.release();
    });
  },
);

describe('a node in a worker thread (built package)', { timeout: 240_000 }, () => {
  async function alone(more: Partial<NodeConfiguration> = {}): Promise<NodeConfiguration> {
    const { members, remove } = await configurations(1, more);
    cleanups.push(remove);
    return members[0] as NodeConfiguration;
  }

  test('localTransport() reaches a node in a worker thread even if its advertised address is unreachable', async () => {
    const { createNode } = await builtPackage();
    // Nothing listens at this address. It simulates one that is routable only from outside.
    const node = await createNode(await alone({ advertiseClient: 'ws://127.0.0.1:1' }));
    cleanups.push(() => node.stop());
    const client = await connect({ transport: node.localTransport() });
    await client.withLock('name', () => undefined);
    await client.close();
  });

  test('createNode() rejects with the cause if the port or directory is in use, or the configuration is invalid', async () => {
    const { createNode } = await builtPackage();
    const configuration = await alone();
    const node = await createNode(configuration);
    cleanups.push(() => node.stop());
    const other = await alone();
    const attempts: readonly (readonly [object, string, RegExp])[] = [
      [{ ...other, listenClient: configuration.listenClient }, 'listen', /in use/],
      [{ ...other, dataDir: configuration.dataDir }, 'data-directory', /another node in this process/],
      [{ ...other, name: 'n2' }, 'configuration', /n2 is not one of n1/],
      [{ ...other, listenPeer: new Proxy(other.listenPeer, {}) }, 'configuration', /could not be cloned/],
    ];
    for (const [attempt, code, message] of attempts) {
      await expect(createNode(attempt as NodeConfiguration)).rejects.toMatchObject({
        name: 'NodeStartError',
        code,
        message: expect.stringMatching(message) as string,
      });
    }
  });

  test.each([
    ['an uncaught error', 'throw new Error("planted")', /planted/],
    ['running out of memory', 'for (const all = []; ; ) all.push(new Array(1e6).fill(0.5))', /memory limit/],
  ])(
    "createNode() calls onFatal once if the node's thread crashes (cause: %s), and the other nodes keep running",
    async (_, planted, reason) => {
      const { createNode } = await builtPackage();
      const { members, remove } = await configurations(3);
      cleanups.push(remove);
      const fatal: string[] = [];
      const [own, ...others] = members as [NodeConfiguration, ...NodeConfiguration[]];
      // The thread gets a preload that crashes it on request, and a small heap.
      const plant = join(own.dataDir, '..', 'plant.cjs');
      const channel = `die ${process.pid}`;
      writeFileSync(plant, `new BroadcastChannel(${JSON.stringify(channel)}).onmessage = () => { ${planted} };`);
      const { Worker } = threads;
      threads.Worker = class extends Worker {
        constructor(file: URL, options: WorkerOptions) {
          super(file, { ...options, execArgv: ['--require', plant] });
        }
      };
      syncBuiltinESMExports();
      setFlagsFromString('--max-old-space-size=100');
      const doomed = await createNode(own, { onFatal: (words) => fatal.push(words) }).finally(() => {
        threads.Worker = Worker;
        syncBuiltinESMExports();
        setFlagsFromString('--max-old-space-size=0');
      });
      const nodes = await Promise.all(others.map((member) => createNode(member)));
      cleanups.push(() => Promise.all([doomed, ...nodes].map((node) => node.stop())));
      const client = await connect({ transport: doomed.localTransport() });
      cleanups.push(() => client.close());
      const lock = await client.acquire('kept');

      const killer = new BroadcastChannel(channel);
      killer.postMessage('now');
      killer.close();
      await until('word of it', () => fatal.length > 0);
      await expect(doomed.status()).rejects.toMatchObject({ code: 'stopped' });
      await client.withLock('another', () => undefined);
      expect(lock.held).toBe(true);
      await doomed.stop();
      expect(fatal).toEqual([expect.stringMatching(reason)]);
    },
  );
});

test("a log message without fields is passed from the node's thread to the logger as a single argument (built package)", {
  timeout: 240_000,
}, async () => {
  const { members, remove } = await configurations(1);
  cleanups.push(remove);
  const calls: unknown[][] = [];
  const record = (...call: unknown[]): void => void calls.push(call);
  const log = { debug: record, info: record, warn: record, error: record };
  const node = await (await builtPackage()).createNode(members[0] as NodeConfiguration, { log });
  await node.stop();
  expect(calls).toContainEqual(['stopped']);
});
