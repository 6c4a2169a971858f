import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AdminAnswer } from '@lockd/client/protocol';
import { freePorts, until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterEach, expect, test } from 'vitest';
import { LockNode } from '../../src/node/lock-node.ts';
import { StoppableClock } from '../support/stoppable-clock.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockd-scaling-'));
const nodes: LockNode[] = [];
afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  rmSync(directory, { recursive: true, force: true });
});

/** Starts a node with `members` as its initial cluster. */
async function start(name: string, members: ReadonlyMap<string, string>): Promise<LockNode> {
  const port = Number(members.get(name)?.split(':')[1]);
  const node = await LockNode.start(
    {
      name,
      dataDir: join(directory, name),
      listenClient: { host: '127.0.0.1', port: 0 },
      listenPeer: { host: '127.0.0.1', port },
      initialCluster: members,
      electionTimeoutMs: 300,
      heartbeatMs: 50,
    },
    { clock: new StoppableClock() },
  );
  nodes.push(node);
  return node;
}

/** Sends an admin request, as `lockd member …` does. */
async function operate(node: LockNode, op: string, args: Readonly<Record<string, unknown>>): Promise<AdminAnswer> {
  const operator = await RawClient.connect(node.clientUrl);
  operator.send(['admin', 1, op, args]);
  const [, , answer] = await operator.next('result');
  operator.close();
  return answer as AdminAnswer;
}

test('two new nodes configured for a cluster of three do not bootstrap, but wait until the existing single-node cluster adds them', async () => {
  const ports = await freePorts(3);
  const all = new Map(ports.map((port, position) => [`n${position + 1}`, `127.0.0.1:${port}`]));
  const first = await start('n1', new Map([...all].slice(0, 1)));
  await until('n1 to serve', () => first.isServing);
  const others = [await start('n2', all), await start('n3', all)];
  for (const node of others) {
    const { name } = node;
    await until(`${name} to say what is missing`, () => node.status().reason?.includes(`lockd member add ${name}`));
    expect(await operate(first, 'member-add', { name, peer: all.get(name) })).toMatchObject({ ok: true });
  }
  const { clusterId } = first.status();
  await until('both to have the log', () => others.every((node) => node.status().clusterId === clusterId));
  expect(others.map((node) => node.status().role)).toEqual(['learner', 'learner']);
});

test('after all nodes restart at new addresses, their configuration overrides the old addresses stored by `lockd member add`', async () => {
  const ports = await freePorts(4);
  const [before, after] = [ports.slice(0, 2), ports.slice(2)].map(
    (pair) => new Map(pair.map((port, position) => [`n${position + 1}`, `127.0.0.1:${port}`])),
  ) as [Map<string, string>, Map<string, string>];
  const first = await start('n1', new Map([...before].slice(0, 1)));
  await until('n1 to serve', () => first.isServing);
  const second = { name: 'n2', peer: before.get('n2') };
  expect(await operate(first, 'member-add', second)).toMatchObject({ ok: true });
  // The only initial member could not give n2 a vote.
  await nodes.pop()?.stop();
  const restarted = await start('n1', before);
  await start('n2', before);
  await until('n2 to have a vote', async () => (await operate(restarted, 'member-promote', second)).ok);
  await Promise.all(nodes.splice(0).map((node) => node.stop()));

  for (const name of after.keys()) await start(name, after);
  await until('a leader', () => nodes.some((node) => node.isServing));
});

test('two nodes that changed their addresses one after the other elect a leader without the third node', async () => {
  const ports = await freePorts(5);
  const list = new Map(ports.slice(0, 3).map((port, position) => [`n${position + 1}`, `127.0.0.1:${port}`]));
  for (const name of list.keys()) await start(name, list);
  const [first, second, third] = [...nodes] as [LockNode, LockNode, LockNode];
  /** Waits until every node has applied the addresses that the leader has recorded. */
  const settled = async (): Promise<void> => {
    const indexes = (): readonly number[] =>
      nodes.map((node) => (node.status().leader === null ? 0 : node.status().appliedIndex));
    for (let before = ''; before !== indexes().join(); await new Promise((resolve) => setTimeout(resolve, 500))) {
      await until('all to have the same', () => Math.min(...indexes()) > 0 && new Set(indexes()).size === 1);
      before = indexes().join();
    }
  };
  await settled();
  // Restart two nodes at new ports. Each changes only its own address in its configured member list.
  for (const [node, port] of [
    [third, ports[3]],
    [first, ports[4]],
  ] as const) {
    // n2 must lead because it does not move: the others would not find a leader that has moved.
    await until('the second to lead', async () => (await operate(second, 'transfer-leader', { name: 'n2' })).ok);
    await node.stop();
    nodes.splice(nodes.indexOf(node), 1);
    await start(node.name, new Map([...list, [node.name, `127.0.0.1:${port}`]]));
    await settled();
  }
  await second.stop();
  nodes.splice(nodes.indexOf(second), 1);
  await until('a leader', () => nodes.some((node) => node.isServing));
});
