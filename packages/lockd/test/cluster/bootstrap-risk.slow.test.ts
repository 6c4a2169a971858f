import { freePorts } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { LockNode } from '../../src/node/lock-node.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';

test('no change of members leaves one that would bootstrap again after a wipe (guarantee 1)', async () => {
  const nodes = await TestNodes.start(2);
  onTestFinished(() => nodes.stop());
  const members = new Map([...nodes.nodes].map(([name, { peerAddress }]) => [name, peerAddress]));
  const member = (...words: string[]) =>
    runMain('member', ...words, '--endpoints', [...nodes.nodes.values()].map(({ clientUrl }) => clientUrl).join());
  for (const [at, port] of (await freePorts(3)).entries()) {
    const name = `n${at + 3}`;
    expect(await member('add', name, '--peer', `127.0.0.1:${port}`)).toMatchObject({ code: 0 });
    const listen = { listenClient: { host: '127.0.0.1', port: 0 }, listenPeer: { host: '127.0.0.1', port } };
    const settings = { name, dataDir: nodes.dataDirOf(name), initialCluster: new Map(), join: members };
    nodes.nodes.set(name, await LockNode.start({ ...settings, ...listen, electionTimeoutMs: 1000 }));
  }
  for (const name of ['n3', 'n4']) expect(await member('promote', name, '--wait')).toMatchObject({ code: 0 });

  const [removal, promotion] = [await member('remove', 'n2'), await member('promote', 'n5', '--wait')];
  expect([removal.code, promotion.code]).not.toContain(0);
  expect(removal.stderr).toMatch(/without n2, .*Restart n1 with --join n3=127\S+,n4=127/);
  const [, list = ''] = /Restart n1, n2 with --join (\S+) instead/.exec(promotion.stderr) ?? [];
  const join = new Map(list.split(',').map((entry) => entry.split('=') as [string, string]));
  for (const name of ['n1', 'n2']) {
    await nodes.stopNode(name);
    await nodes.startNode(name, { initialCluster: new Map(), join });
  }
  await expect.poll(async () => (await member('promote', 'n5', '--wait')).code).toBe(0);
  await expect.poll(async () => (await member('remove', 'n2')).code).toBe(0);
});
