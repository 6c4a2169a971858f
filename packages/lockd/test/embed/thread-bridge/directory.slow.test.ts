import { createHook } from 'node:async_hooks';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { LockdProcess, lockd } from '@lockd/testkit';
import { afterEach, describe, expect, test } from 'vitest';
import type { NodeConfiguration } from '../../../src/index.ts';
import { isOpenToAll } from '../../../src/storage/data-directory.ts';
import { builtPackage, configurations, PACKAGE } from '../../support/embedded.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

/** Starts a node, and returns the configuration of a second node with the same data directory. */
async function nodeAndRival(thread: 'own' | 'caller' = 'own'): Promise<NodeConfiguration> {
  const { createNode } = await builtPackage();
  const [own, other] = [await configurations(1), await configurations(1)];
  cleanups.push(own.remove, other.remove);
  const [member] = own.members as [NodeConfiguration];
  const node = await createNode(member, { thread });
  cleanups.push(() => node.stop());
  return { ...(other.members[0] as NodeConfiguration), dataDir: member.dataDir };
}

/** Runs `lockd start` on the directory. Returns its exit code, and whether the error mentions another process. */
async function exitCodeElsewhere({ dataDir, listenClient, listenPeer, name }: NodeConfiguration): Promise<unknown> {
  const address = ({ host, port }: { host: string; port: number }): string => `${host}:${port}`;
  const peer = address(listenPeer);
  const client = address(listenClient);
  const flags = ['--name', name, '--data-dir', dataDir, '--listen-client', client, '--listen-peer', peer];
  const { code, stderr } = await lockd('start', ...flags, '--initial-cluster', `${name}=${peer}`);
  return [code, /another process/.test(stderr)];
}

const refusal = {
  name: 'NodeStartError',
  code: 'data-directory',
  message: expect.stringMatching(/this process/) as string,
};

describe('the data directory of a node (built package)', { timeout: 240_000 }, () => {
  test.each(['own', 'caller'] as const)(
    'createNode() rejects a data directory that a node in the same process uses (thread: %s), and it stays locked for other processes',
    async (thread) => {
      const { createNode } = await builtPackage();
      const rival = await nodeAndRival(thread);
      const link = join(rival.dataDir, '..', 'link');
      symlinkSync(rival.dataDir, link);
      for (const dataDir of [rival.dataDir, link, `${rival.dataDir}/../link/.`])
        for (const other of ['own', 'caller'] as const)
          await expect(createNode({ ...rival, dataDir }, { thread: other })).rejects.toMatchObject(refusal);
      expect(await exitCodeElsewhere(rival)).toEqual([73, true]);
    },
  );

  test('createNode() in another worker thread rejects a data directory that a node in the same process uses', async () => {
    const rival = await nodeAndRival();
    const program = `
      const { parentPort, workerData } = require('node:worker_threads');
      import(workerData.lockd)
        .then(({ createNode }) => createNode(workerData.rival))
        .then(() => parentPort.postMessage('started'), (error) => parentPort.postMessage({ ...error, message: error.message }));`;
    const workerData = { rival, lockd: PACKAGE };
    const worker = new Worker(program, { eval: true, execArgv: [], workerData });
    cleanups.push(() => worker.terminate());
    const { name: _, ...expected } = refusal;
    expect(await new Promise((resolve) => worker.once('message', resolve))).toMatchObject(expected);
    expect(await exitCodeElsewhere(rival)).toEqual([73, true]);
  });

  test('only one of two concurrent createNode() calls gets a data directory, which is free again after that node stops', async () => {
    const { createNode } = await builtPackage();
    const { members, remove } = await configurations(1);
    cleanups.push(remove);
    const [member] = members as [NodeConfiguration];
    const starts = await Promise.allSettled([createNode(member), createNode(member)]);
    expect(starts.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect(starts.find(({ status }) => status === 'rejected')).toMatchObject({ reason: refusal });
    for (const start of starts) if (start.status === 'fulfilled') await start.value.stop();
    const next = await createNode(member);
    await next.stop();
  });

  test("a stopped node's shutdown timer does not release the data directory while the next node uses it", async () => {
    const { createNode } = await builtPackage();
    const { members, remove } = await configurations(1);
    cleanups.push(remove);
    const [member] = members as [NodeConfiguration];
    const node = await createNode(member);
    // Fake timers do not reach lockd, so collect its real ones. A cleared timer has no callback.
    const timers: { readonly _onTimeout?: (() => void) | null }[] = [];
    const hook = createHook({
      init(_id, type, _trigger, resource) {
        if (type === 'Timeout') timers.push(resource);
      },
    }).enable();
    const stopped = node.stop();
    hook.disable();
    await stopped;
    const next = await createNode(member);
    cleanups.push(() => next.stop());
    expect(timers).not.toEqual([]);
    for (const { _onTimeout: fire } of timers) fire?.();
    // On systems that cannot list a process's open files, only this set keeps a second node from using the directory.
    const claimed = Reflect.get(globalThis, Symbol.for('lockd.claimed-directories')) as ReadonlySet<string>;
    expect(claimed.size).toBe(1);
  });

  test('createNode() makes its data directory inaccessible to other users', async () => {
    const { dataDir } = await nodeAndRival();
    for (const directory of [dataDir, join(dataDir, 'raft'), join(dataDir, 'raft', 'log')])
      expect(rightsOf(directory)).toBe('700');
  });

  test.each([
    ['is new', undefined, 700],
    ['already exists with mode 755', 0o755, 755],
  ])(
    'lockd start creates only owner-accessible files in its data directory (a directory that %s)',
    async (_, made, own) => {
      const { members, remove } = await configurations(1);
      cleanups.push(remove);
      const [{ dataDir, name }] = members as [NodeConfiguration];
      if (made !== undefined) {
        mkdirSync(dataDir);
        chmodSync(dataDir, made);
      }
      const addresses = ['--listen-client', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0'];
      const initialCluster = `${name}=127.0.0.1:1`;
      const flags = ['--name', name, '--data-dir', dataDir, '--initial-cluster', initialCluster, '--output', 'json'];
      const node = new LockdProcess(['start', ...flags, ...addresses]);
      await node.event('ready');
      node.child.kill();
      await node.ended();
      expect(rightsOf(dataDir)).toBe(String(own));
      const parts = readdirSync(dataDir, { recursive: true, withFileTypes: true });
      expect(parts.length).toBeGreaterThan(8);
      for (const part of parts)
        expect(`${part.name} ${rightsOf(join(part.parentPath, part.name))}`).toBe(
          `${part.name} ${part.isDirectory() ? 700 : 600}`,
        );
    },
  );
});

test('a Raft log counts as accessible to all users only if both its folder and the data directory are', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-rights-'));
  cleanups.push(() => rmSync(dataDir, { recursive: true }));
  mkdirSync(join(dataDir, 'raft'));
  const answers: boolean[] = [];
  for (const [own, log] of [
    [0o755, 0o755],
    [0o755, 0o700],
    [0o750, 0o755],
  ] as const) {
    chmodSync(dataDir, own);
    chmodSync(join(dataDir, 'raft'), log);
    answers.push(await isOpenToAll(dataDir));
  }
  expect(answers).toEqual([true, false, false]);
});

function rightsOf(file: string): string {
  return (statSync(file).mode & 0o777).toString(8);
}
