import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Member, type MemberEnvironment } from '../../../../src/embed/worker-thread/member/member.ts';
import { MemberDirectory } from '../../../../src/embed/worker-thread/member/member-directory.ts';
import { NodeService } from '../../../../src/node/node-service.ts';
import { realClock as clock } from '../../../../src/support/clock.ts';
import { silentLogger as log } from '../../../../src/support/log.ts';
import { including } from '../../helpers.ts';
import { Fleet } from './fleet.ts';

test("a request to stop the old cluster's node does not stop the new cluster's node if the instance has switched in the meantime", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-member-'));
  const dialPeer = (): never => expect.unreachable('the node has no peers');
  const node = { log, clock, random: () => 0, dialPeer, newClusterId: () => 'unused', pid: 1 };
  const store = new MemberDirectory(directory, clock);
  const member = new Member({ client: 'wss://127.0.0.1:1', store, node }, undefined);
  onTestFinished(async () => {
    await member.stop('the test has ended');
    rmSync(directory, { recursive: true, force: true });
  });
  await member.join({ name: 'a', cluster: { id: 'old', family: 'old', firstIndex: 1, replaces: null } });
  await member.quarantine('old', 'it was replaced');
  expect(member.outage).toMatchObject({ role: 'quarantined' });

  const successor = { id: 'new', family: 'old', firstIndex: 2, replaces: 'old' };
  await Promise.all([member.join({ name: 'b', cluster: successor }), member.quarantine('old', 'it was replaced')]);

  expect(member.outage).toBeUndefined();
  expect(member.service?.name).toBe('b');
});

/** Returns the first voter of a cluster after a restart, with no controller to start its node. */
async function restarted(hosts = ['a']) {
  const fleet = new Fleet();
  const [a = expect.unreachable()] = await fleet.cluster(...hosts);
  await fleet.finish(a.controller.stop());
  const { record, disk } = a.volume.member ?? expect.unreachable();
  const beforeStart = vi.fn<NonNullable<MemberEnvironment['beforeStart']>>();
  const reopen = () => new Member({ ...a.environment, beforeStart }, record);
  return { ...a, ...record, fleet, disk, beforeStart, reopen, member: reopen() };
}

test('a node that is quarantined while it is not running never starts again', async () => {
  const { fleet, member, cluster, reopen } = await restarted();
  await fleet.finish(member.quarantine(cluster.id, 'it was replaced'));
  const next = reopen();
  await fleet.finish(next.maintain());
  expect(next.service).toBeUndefined();
  expect(next.outage).toMatchObject({ role: 'quarantined', cause: 'replaced', reason: including('it was replaced') });
});

test('a quarantine that cannot be written fails, and can be repeated', async () => {
  const { fleet, member, cluster, disk } = await restarted();
  await fleet.finish(member.maintain());
  const writes = (['batch', 'putFile', 'writeSlot'] as const).map((write) =>
    vi.spyOn(disk, write).mockRejectedValue(new Error('EIO')),
  );
  await expect(fleet.finish(member.quarantine(cluster.id, 'why'))).rejects.toThrow('cannot be quarantined');
  for (const write of writes) write.mockRestore();
  await fleet.finish(member.quarantine(cluster.id, 'why'));
  expect(member.outage?.role).toBe('quarantined');
});

test('a copy stops for good even if its directory cannot be set aside, and only under its own name', async () => {
  const { fleet, member, name, cluster, store, changes } = await restarted();
  await fleet.finish(member.maintain());
  await fleet.finish(member.abandon('another name', 'copied'));
  expect(member.service?.name).toBe(name);
  vi.spyOn(store, 'setAside').mockRejectedValueOnce(new Error('EIO'));
  await expect(fleet.finish(member.abandon(name, 'copied'))).rejects.toThrow('EIO');
  expect([member.service, member.outage?.cause]).toEqual([undefined, 'fork']);
  await fleet.finish(member.vacate(cluster, 'removed'));
  expect([member.record, member.outage, changes]).toEqual([undefined, undefined, ['create', 'remember', 'set aside']]);
});

test('a damaged log is not opened again, and does not prevent lockd init --replaces', async () => {
  const { fleet, member, cluster, disk } = await restarted();
  disk.remove('database');
  await fleet.finish(member.quarantine(cluster.id, 'why'));
  expect(member.outage).toMatchObject({ role: 'damaged', retryAtMs: Number.POSITIVE_INFINITY });
});

test('only a damaged log counts as lost: one that cannot be read now is not replaced', async () => {
  const { member, cluster, store, changes } = await restarted();
  vi.spyOn(store, 'readLog').mockRejectedValueOnce({ code: 'STORAGE_DAMAGED' }).mockRejectedValue(new Error('EMFILE'));
  expect(await member.readLogs(cluster.id)).toEqual([]);
  await expect(member.bootstrap('new', cluster, 0)).rejects.toThrow('EMFILE');
  expect(changes).toEqual(['create']);
});

test.each([
  [4e15, 0],
  [1, 4e15],
])("a successor's tokens start above its log (%d) and above what others have seen (%d)", async (index, above) => {
  const { fleet, member, cluster, store } = await restarted();
  const read = (await fleet.finish(store.readLog())) ?? expect.unreachable();
  vi.spyOn(store, 'readLog').mockResolvedValue({ ...read, index });
  await fleet.finish(member.bootstrap('new', cluster, above));
  expect(member.record?.cluster.firstIndex).toBeGreaterThan(4e15);
  await expect(fleet.finish(member.bootstrap('again', cluster, 0))).rejects.toThrow('its node is running');
});

test('a stopped member closes its log, and starts no node', async () => {
  const { fleet, member, reopen } = await restarted();
  await fleet.finish(member.maintain());
  await fleet.finish(member.stop('done'));
  const next = reopen();
  await fleet.finish(Promise.all([member.maintain(), next.maintain()]));
  expect([member.service, member.logReport(), next.outage]).toEqual([undefined, undefined, undefined]);
});

test('a voter that could not start loses its outage when it does, and one of three is no only voter', async () => {
  const { fleet, member, store, beforeStart } = await restarted(['a', 'b', 'c']);
  vi.spyOn(store, 'openLog').mockImplementationOnce(() => expect.unreachable('EMFILE'));
  await fleet.finish(member.maintain());
  await fleet.time.pass(5000);
  await fleet.finish(member.maintain());
  await fleet.until(() => member.logReport() !== undefined);
  expect([member.outage, member.logReport()?.isSoleVoter]).toEqual([undefined, false]);
  expect(beforeStart.mock.calls).toEqual([[undefined]]);
});

test('a quarantine that arrives while the node starts waits for it, and then stops it', async () => {
  const { fleet, member, cluster, store } = await restarted();
  const openLog = vi.spyOn(store, 'openLog');
  await fleet.finish(Promise.all([member.maintain(), member.quarantine(cluster.id, 'why')]));
  expect([member.service, member.outage?.role, member.term]).toEqual([undefined, 'quarantined', undefined]);
  expect(openLog).toHaveBeenCalledOnce();
});

test("a node learns the members' addresses that were discovered before and after its start", async () => {
  const { fleet, member } = await restarted();
  const learn = vi.spyOn(NodeService.prototype, 'onDiscovered');
  member.onDiscovered([
    { name: 'b', client: 'wss://old:7101' },
    { name: 'c', client: null },
  ]);
  await fleet.finish(member.maintain());
  member.onDiscovered([
    { name: 'b', client: 'wss://new:7101' },
    { name: null, client: 'wss://x:7101' },
  ]);
  expect(learn.mock.calls.map(([found]) => Object.fromEntries(found))).toEqual([{ b: 'old:7201' }, { b: 'new:7201' }]);
});
