import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { budgetForRecovery, recoveredState } from '../../../src/backup/recovered-state.ts';
import { type Backup, piecesOf } from '../../../src/embed/discovery/restore.ts';
import { Controller } from '../../../src/embed/worker-thread/member/controller.ts';
import { InitHandler } from '../../../src/embed/worker-thread/member/init-handler.ts';
import { ORDINARY_BYTES } from '../../../src/lock-table/state/footprint.ts';
import { TableFixture } from '../../lock-table/table-fixture.ts';
import { including } from '../helpers.ts';
import { report } from '../kubernetes/examples.ts';
import { Fleet, type Instance } from '../worker-thread/member/fleet.ts';

const NOW = { pauseMs: 0 };

/** Returns the state of a cluster on a, b and c, which has stopped unless `isRunning`. */
async function backedUp(isRunning = false) {
  const fleet = new Fleet();
  const old = await fleet.cluster('a', 'b', 'c');
  const { cluster } = old[0].report();
  const copy = await fleet.start('copy', {}, { discover: async () => [] });
  copy.volume.member = fleet.copy(old[0].volume, 'files').member;
  const source = (await fleet.finish(copy.store.readLog())) ?? expect.unreachable('no log');
  for (const { kill } of isRunning ? [copy] : [copy, ...old]) kill();
  const backup: Backup = { path: 'locks.backup', source, neededBytes: 0 };
  return { fleet, old, cluster, backup };
}

const clusterOf = ({ report: read }: Instance) => read().cluster;

describe('lockd init --from', () => {
  test('it waits a minute, and creates a successor with higher fencing tokens (guarantee 2)', async () => {
    const { fleet, cluster, backup } = await backedUp();
    const all = [await fleet.start('d'), await fleet.start('e')];
    const startedUs = fleet.time.nowUs;
    await fleet.init({}, undefined, backup);
    expect(fleet.time.nowUs - startedUs).toBeGreaterThan(60_000_000);
    await fleet.ready(...all);
    expect(clusterOf(all[1] as Instance)).toMatchObject({ family: cluster?.family, replaces: cluster?.id });
    expect(clusterOf(all[1] as Instance)?.firstIndex).toBeGreaterThan(backup.source.index);
    expect(fleet.initLines).toEqual([
      including('Restoring locks.backup'),
      including('Kept: 0'),
      including('Assumption'),
      including('Waiting 60 s'),
    ]);
  });

  test("with autoInit, the cluster gets the list's family, which clients of an empty cluster know", async () => {
    const { fleet, backup } = await backedUp();
    const only = await fleet.startListed('a', ['a', 'b', 'd']);
    await expect(fleet.init(NOW, ['a', 'b', 'd'], backup)).rejects.toThrow('add --force. Do not start the other');
    await fleet.init({ ...NOW, force: true }, ['a', 'b', 'd'], backup);
    expect(clusterOf(only)?.family).toBe(only.report().list?.id);
  });

  test('it is refused beside a running cluster, whether or not discovery lists that, even with --force', async () => {
    const { fleet, backup } = await backedUp(true);
    const fresh = await fleet.start('d', {}, { discover: async () => [] });
    fleet.listed.delete('d');
    const forced = { ...NOW, force: true };
    await expect(fleet.init(forced, ['a'], backup)).rejects.toThrow(/has a leader.*first stop all instances/);
    await expect(fleet.init(forced, ['d'], backup)).rejects.toThrow(/is a member in the backup, and still runs/);
    expect(clusterOf(fresh)).toBeNull();
  });

  test('with --replaces, it names the surviving log that it does not use', async () => {
    const { fleet, old, cluster, backup } = await backedUp();
    const survivor = await fleet.start('a', old[0].volume);
    await fleet.time.pass(5000);
    await expect(fleet.init(NOW, undefined, backup)).rejects.toThrow(`--replaces ${cluster?.id}`);
    const request = { ...NOW, replaces: cluster?.id, force: true };
    await fleet.init(request, undefined, backup);
    expect(fleet.initLines).toContainEqual(including('Not used: the log of a:7101'));
    expect(fleet.initLines).not.toContainEqual(including('Recovering from'));
    expect(survivor.changes).toEqual(['create']);

    expect((await fleet.init(request, undefined, backup)).already).toBe(true);
    expect(fleet.initLines).toEqual([including('locks.backup was not used')]);
  });

  test('an upload that fails names the instance and the cause, and creates no cluster', async () => {
    const { fleet, backup } = await backedUp();
    const instance = await fleet.start('d');
    const upload = vi.spyOn(InitHandler.prototype, 'upload').mockImplementation(() => {
      throw new Error('no memory');
    });
    onTestFinished(() => upload.mockRestore());
    await expect(fleet.init(NOW, undefined, backup)).rejects.toThrow(/d:7101.*no memory/);
    expect(clusterOf(instance)).toBeNull();
  });

  test('pods are refused with the reason', async () => {
    const { fleet, backup } = await backedUp();
    const { pod } = report('d');
    const platform = {
      start() {},
      stop() {},
      isLeaving: false,
      accepts: () => true,
      amend: (own: ReturnType<typeof report>) => ({ ...own, pod }),
    };
    await fleet.start('d', {}, { platform });
    await expect(fleet.init(NOW, undefined, backup)).rejects.toThrow('a backup cannot be restored');
  });

  test('a repeated restore does not continue the upload of an interrupted one', async () => {
    const { fleet, cluster, backup } = await backedUp();
    const instance = await fleet.start('d');
    const interrupted = fleet.control('d');
    await fleet.finish(interrupted.request('reserve', {}));
    const [piece = ''] = piecesOf(backup);
    expect(await fleet.finish(interrupted.request('upload', { content: piece.slice(0, 24) }))).toMatchObject({
      ok: true,
    });
    interrupted.close();
    await fleet.time.pass(100);
    await fleet.init(NOW, undefined, backup);
    expect(clusterOf(instance)?.replaces).toBe(cluster?.id);
  });

  test('an upload that is incomplete, or from another connection, creates nothing', async () => {
    const fleet = new Fleet();
    const instance = await fleet.start('a');
    const connection = fleet.control('a');
    await fleet.finish(connection.request('reserve', {}));
    expect(await fleet.ask('a', 'upload', { content: '' })).toMatchObject({ reason: 'not-reserved' });
    await fleet.finish(connection.request('upload', { content: '' }));
    const backup = { index: 1, term: 1, clusterId: 'old', madeMs: undefined };
    const args = { replaces: undefined, family: undefined, above: 0, origin: undefined, backup };
    expect(await fleet.finish(connection.request('bootstrap', args))).toMatchObject({
      message: 'the snapshot is incomplete',
    });
    expect(instance.changes).toEqual([]);
  });
});

describe('the size of a backup', () => {
  /** Returns a backup with records, reservations and held locks, and the smallest budget with which a session opens. */
  async function sized() {
    const { backup, ...rest } = await backedUp();
    const fixture = new TableFixture();
    const client = fixture.open('client');
    for (let count = 0; count < 20; count++) {
      client.acquire(`job-${count}`, 0, { onceKey: 'key', lockDelayMs: 1000 });
      client.complete(client.seq, 'key');
      client.acquire(`held-${count}`, 0, { lockDelayMs: count % 2 });
    }
    const { table } = fixture;
    const neededBytes = recoveredState(table, table.index + 1, 1).estimatedBytes + ORDINARY_BYTES;
    const start = (host: string, tableBudgetBytes: number | undefined, volume = {}) =>
      rest.fleet.start(host, volume, {}, (environment) =>
        Controller.open({ ...environment, node: { ...environment.node, tableBudgetBytes } }),
      );
    expect(table.counters().completions).toBe(20);
    const large: Backup = { ...backup, source: { ...backup.source, table }, neededBytes: budgetForRecovery(table) };
    return { ...rest, backup: large, neededBytes, start };
  }

  test('one instance without room refuses it before the pause, and before a surviving log is quarantined', async () => {
    const { fleet, old, cluster, backup, neededBytes, start } = await sized();
    const survivor = await start('a', neededBytes, old[0].volume);
    await start('d', neededBytes - 1);
    await fleet.time.pass(5000);
    await expect(fleet.init({ replaces: cluster?.id, force: true }, undefined, backup)).rejects.toThrow(
      /was not restored.* but d:7101 has .*--max-old-space-size=64 /,
    );
    expect([fleet.initLines, survivor.changes]).toEqual([[], []]);
    expect(survivor.controller.service?.driver.condition()).toBe('serving');
  });

  test('sessions, held locks, a leaving instance and one that reports no budget do not count', async () => {
    const { fleet, backup, neededBytes, start } = await sized();
    const staying = [await start('d', neededBytes), await start('e', undefined)];
    (await start('f', 1)).controller.setLeaving(true);
    await fleet.init(NOW, undefined, backup);
    await fleet.ready(...staying);
    expect(staying[0]?.controller.status().conditions?.map(({ code }) => code)).not.toContain('table-full');
  });

  test('the instance itself refuses it if the command does not check', async () => {
    const { fleet, backup, neededBytes, start } = await sized();
    const instance = await start('d', neededBytes - 1);
    await expect(fleet.init(NOW, undefined, { ...backup, neededBytes: 0 })).rejects.toThrow('--max-old-space-size');
    expect(instance.changes).toEqual([]);
  });
});
