import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import type { NodeConfiguration } from '../../src/index.ts';
import { LockNode } from '../../src/node/lock-node.ts';
import { dialPeer } from '../../src/peers/dial.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';

const clientToken = 'Zk3vQ8mW1xT7bN5cR2yH9dL4sF6gJ0pA';

async function singleNode(more: Partial<NodeConfiguration>): Promise<{ nodes: TestNodes; node: LockNode }> {
  const nodes = await TestNodes.start(1, more);
  onTestFinished(() => nodes.stop());
  return { nodes, node: await nodes.leader() };
}

test.each([
  [{ clientToken }, 'closed'],
  [{ clientToken, insecurePeerListen: true }, 'open'],
  [{}, 'open'],
])('the peer port of a single node with %j is %s to a peer without credentials', async (settings, expected) => {
  const { node } = await singleNode(settings);
  const socket = dialPeer(node.peerAddress, undefined);
  onTestFinished(() => socket.terminate());
  const outcome = await new Promise((resolve) => {
    socket.on('open', () => resolve('open'));
    socket.on('error', () => resolve('closed'));
  });
  expect(outcome).toBe(expected);
});

test.each([
  ['has its secret', {}, 'n1 already runs'],
  ['is older than its secret', {}, 'other peer credentials runs'],
  ['has a secret, unlike it', { insecurePeerListen: true }, 'other peer credentials runs'],
])('a copy of the data directory finds the running original, if it %s', async (how, original, evidence) => {
  const { nodes, node } = await singleNode({ clientToken, ...original });
  // By then, the log has the node's address.
  await expect.poll(() => node.status().level).toBe(node.status().latestLevel);
  await nodes.stopNode('n1');
  cpSync(nodes.dataDirOf('n1'), nodes.dataDirOf('copy'), { recursive: true });
  if (how === 'is older than its secret') rmSync(join(nodes.dataDirOf('copy'), 'peer-secret'));
  await nodes.startNode('n1');
  const anyPort = { host: '127.0.0.1', port: 0 };
  const settings = { name: 'n1', clientToken, listenClient: anyPort, listenPeer: anyPort };
  const initialCluster = new Map([['n1', '127.0.0.1:0']]);
  const start = (moved: boolean) =>
    LockNode.start({ ...settings, initialCluster, moved, dataDir: nodes.dataDirOf('copy') });
  const copy = await start(false);
  nodes.nodes.set('copy', copy);
  await expect.poll(() => copy.status().reason).toContain(`${evidence} at ${node.peerAddress}`);
  await nodes.stopNode('copy');
  const moved = await start(true);
  nodes.nodes.set('copy', moved);
  await expect.poll(() => moved.status().role).toBe('leader');
});

test('a node with a closed peer port names the setting that a second member needs', async () => {
  const { node } = await singleNode({ clientToken });
  expect(node.status().reason).toBeNull();
  const [port] = await freePorts(1);
  const flags = ['--endpoints', node.clientUrl, '--credentials', clientToken];
  expect(await runMain('member', 'add', 'n2', '--peer', `127.0.0.1:${port}`, ...flags)).toMatchObject({ code: 0 });
  expect(node.status().reason).toContain('LOCKD_PEER_SECRET');
});
