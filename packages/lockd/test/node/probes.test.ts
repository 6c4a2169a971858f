import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { expect, test } from 'vitest';
import { LockNode } from '../../src/node/lock-node.ts';
import { TestNodes } from '../support/nodes.ts';

async function probe(node: LockNode, path: string): Promise<[status: number, body: string]> {
  const response = await fetch(node.clientUrl.replace('ws', 'http') + path);
  return [response.status, await response.text()];
}

test('a node with corrupt data passes /livez and fails /readyz, so it is neither restarted nor sent clients', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-probes-'));
  mkdirSync(join(dataDir, 'raft'));
  writeFileSync(join(dataDir, 'raft', 'marker'), 'x'.repeat(8192));
  const node = await LockNode.start({
    name: 'n1',
    dataDir,
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer: { host: '127.0.0.1', port: 0 },
    initialCluster: new Map([['n1', '127.0.0.1:1']]),
  });
  try {
    expect(node.status().role).toBe('damaged');
    expect(await probe(node, '/livez')).toEqual([200, expect.stringMatching(/^damaged: .+\n$/)]);
    expect(await probe(node, '/readyz')).toEqual([503, expect.stringMatching(/^damaged: .+\n$/)]);
  } finally {
    await node.stop();
    rmSync(dataDir, { recursive: true });
  }
});

test('time metrics are exported in seconds, and in milliseconds under their old names', async () => {
  const cluster = await TestNodes.start(1);
  try {
    const [, page] = await probe(await cluster.leader(), '/metrics');
    const old = [...page.matchAll(/^(\w+)_milliseconds(_total)? /gm)];
    expect(old).toHaveLength(4);
    for (const [, name, total = ''] of old) expect(page).toMatch(new RegExp(`^${name}_seconds${total} `, 'm'));
  } finally {
    await cluster.stop();
  }
});

test('/metrics exports the size of the Raft log', async () => {
  const cluster = await TestNodes.start(1);
  try {
    const [, page] = await probe(await cluster.leader(), '/metrics');
    expect(Number(/^lockd_log_bytes (\d+)$/m.exec(page)?.[1])).toBeGreaterThan(0);
  } finally {
    await cluster.stop();
  }
});

test('a node that was removed from the cluster passes /livez and fails /readyz', { tags: 'thorough' }, async () => {
  const cluster = await TestNodes.start(3);
  try {
    const removed = await cluster.follower();
    const operator = await RawClient.connect((await cluster.leader()).clientUrl);
    operator.send(['admin', 1, 'member-remove', { name: removed.name }]);
    expect((await operator.next('result'))[2]).toMatchObject({ ok: true });
    await until('it to know', () => removed.status().role === 'removed');
    expect(await probe(removed, '/livez')).toEqual([200, expect.stringMatching(/^removed: /)]);
    expect(await probe(removed, '/readyz')).toEqual([503, expect.stringMatching(/^removed: /)]);
    operator.close();
  } finally {
    await cluster.stop();
  }
});
