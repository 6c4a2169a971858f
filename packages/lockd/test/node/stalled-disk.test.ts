import type { NodeId } from '@lockd/raft';
import { expect, test } from 'vitest';
import { DistantNodes } from '../support/distant-nodes.ts';

/** Starts three nodes, hangs the disk of the leader or of a follower, and makes the cluster write. */
async function stalled(role: 'leader' | 'follower') {
  const nodes = await DistantNodes.start(1);
  const client = await nodes.connect();
  const name = ['n1', 'n2', 'n3'].find((each) => (each === nodes.leader) === (role === 'leader')) as NodeId;
  const node = nodes.node(name);
  node.lines.length = 0;
  node.disk.holdSyncs();
  const lock = await nodes.result(client.acquire('payroll'));
  const { driver } = nodes.node(nodes.leader as string).service;
  const stalledMs = () => (role === 'leader' ? driver.pendingWriteMs : driver.progressOf(name)?.stalledMs);
  return { nodes, client, name, lock, stalledMs, ...node };
}

test.each(['leader', 'follower'] as const)(
  'a node with a hung disk (role: %s) reports that in its status, metrics and log until the disk works again',
  async (role) => {
    const { nodes, service, disk, lines, lock, stalledMs } = await stalled(role);
    await nodes.pass(1500);
    expect(lines.join('')).not.toContain('stalled');
    await nodes.pass(8500);
    expect(service.status()).toMatchObject({
      isReady: false,
      reason: expect.stringMatching(/^disk stalled: .* 1[01] s/),
    });
    expect([service.whyNotReady(), service.whyNotLive()]).toEqual([expect.stringMatching(/^disk stalled/), undefined]);
    expect(service.metrics()).toMatch(/^lockd_raft_is_serving 0$[^]*^lockd_log_write_pending_seconds 10\b/m);
    expect(lines.filter((line) => line.includes('the disk is stalled'))).toHaveLength(1);
    expect(service.status().role).toBe(role);
    expect(stalledMs()).toBeGreaterThan(8000);
    expect(lock.held).toBe(true);

    disk.releaseSyncs();
    await nodes.pass(1000);
    expect(service.status()).toMatchObject({ isReady: true, reason: null });
    expect(service.metrics()).toMatch(/^lockd_raft_is_serving 1$/m);
    expect(lines.join('')).toContain('the disk has recovered');
    expect(stalledMs()).toBe(0);
  },
);

test('a leader with a hung disk grants locks for two minutes, and then hands over', { tags: 'thorough' }, async () => {
  const { nodes, client, name, lines, lock } = await stalled('leader');
  await nodes.pass(115_000);
  expect(await nodes.hopsOf(client.acquire('late'))).toBe(4);
  expect(nodes.leader).toBe(name);
  await nodes.pass(6000);
  expect(nodes.leader).not.toBe(name);
  expect(lines.join('')).toContain('a disk write on this node is overdue');
  await nodes.pass(20_000);
  expect(lock.held).toBe(true);
});

test('a node with a hung disk does not start an election until its pending write finishes', async () => {
  const { nodes, name, service, disk, lines } = await stalled('follower');
  await nodes.pass(1000);
  for (const other of ['n1', 'n2', 'n3']) if (other !== name) nodes.kill(other);
  await nodes.pass(10_000);
  expect(lines.join('')).not.toContain('candidate');
  disk.releaseSyncs();
  await nodes.pass(2000);
  expect(service.status().role).toBe('candidate');
});

test('the leader does not report a stalled disk for a member that is down', async () => {
  const { nodes, name, stalledMs } = await stalled('follower');
  nodes.kill(name);
  await nodes.pass(10_000);
  expect(stalledMs()).toBeLessThan(200);
});

test("a stalled leader's list of members shows its lag, and it refuses a backup with the true cause", async () => {
  const { nodes, name, service } = await stalled('leader');
  await nodes.pass(8000);
  const { lastIndex, stableIndex } = service.driver.status();
  expect(lastIndex).toBeGreaterThan(stableIndex);
  expect(await nodes.admin(name, 'member-list', {})).toMatchObject({
    members: expect.arrayContaining([expect.objectContaining({ name, lag: lastIndex - stableIndex })]),
  });
  expect(await nodes.admin(name, 'backup-open', { atLeast: lastIndex })).toMatchObject({
    message: expect.stringContaining('does not complete writes'),
  });
});
