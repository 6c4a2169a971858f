import { freePorts } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { LockNode } from '../../src/node/lock-node.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';

/** Starts the initial members, and adds learners with the next names. */
async function withLearners(founders: number, learners: number) {
  const nodes = await TestNodes.start(founders);
  onTestFinished(() => nodes.stop());
  const members = new Map([...nodes.nodes].map(([name, { peerAddress }]) => [name, peerAddress]));
  const member = (...words: string[]) =>
    runMain('member', ...words, '--endpoints', [...nodes.nodes.values()].map(({ clientUrl }) => clientUrl).join());
  for (const [at, port] of (await freePorts(learners)).entries()) {
    const name = `n${founders + at + 1}`;
    expect(await member('add', name, '--peer', `127.0.0.1:${port}`)).toMatchObject({ code: 0 });
    const listen = { listenClient: { host: '127.0.0.1', port: 0 }, listenPeer: { host: '127.0.0.1', port } };
    const settings = { name, dataDir: nodes.dataDirOf(name), initialCluster: new Map(), join: members };
    nodes.nodes.set(name, await LockNode.start({ ...settings, ...listen, electionTimeoutMs: 1000 }));
  }
  const followAdvice = async (message: string): Promise<void> => {
    const [, names = '', list = ''] = /Restart (.+) with --join (\S+) instead/.exec(message) ?? [];
    const join = new Map(list.split(',').map((entry) => entry.split('=') as [string, string]));
    for (const name of names.split(', ')) {
      await nodes.stopNode(name);
      await nodes.startNode(name, { initialCluster: new Map(), join });
    }
  };
  return { member, followAdvice };
}

test('no change of members leaves one that would bootstrap again after a wipe (guarantee 1)', async () => {
  const { member, followAdvice } = await withLearners(3, 3);
  for (const name of ['n4', 'n5']) expect(await member('promote', name, '--wait')).toMatchObject({ code: 0 });
  const promotion = await member('promote', 'n6', '--wait');
  expect(promotion.stderr).toContain('Restart n1, n2, n3 with --join');
  expect(await member('remove', 'n3')).toMatchObject({ code: 0 });
  const removal = await member('remove', 'n2');
  expect([removal.code, promotion.code]).not.toContain(0);
  expect(removal.stderr).toMatch(/without n2, .*Restart n1 with --join n4=127\S+,n5=127/);

  await followAdvice(removal.stderr);
  await expect.poll(async () => (await member('remove', 'n2')).code).toBe(0);
  await expect.poll(async () => (await member('promote', 'n6', '--wait')).code).toBe(0);
});

test('a single node must restart with --join before its first promotion', async () => {
  const { member, followAdvice } = await withLearners(1, 1);
  const promotion = await member('promote', 'n2', '--wait');
  expect(promotion.code).not.toBe(0);
  expect(promotion.stderr).toContain('Restart n1 with --join n2=127');
  await followAdvice(promotion.stderr);
  await expect.poll(async () => (await member('promote', 'n2', '--wait')).code).toBe(0);
});
