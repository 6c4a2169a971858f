import type { ManualDriver } from '@lockd/raft/node';
import { describe, expect, test, vi } from 'vitest';
import { Member } from '../../../src/embed/worker-thread/member/member.ts';
import { Fleet } from './fleet.ts';

describe('the members of a healthy embedded cluster', () => {
  test('run their controllers only for the probe every ten seconds', async () => {
    const fleet = new Fleet();
    await fleet.cluster('a', 'b', 'c');
    await fleet.time.pass(2000);
    const rounds = vi.spyOn(Member.prototype, 'maintain');
    await fleet.time.pass(10_000);
    expect(rounds.mock.calls.length).toBeGreaterThanOrEqual(3);
    expect(rounds.mock.calls.length).toBeLessThanOrEqual(9);
  });

  test.each([
    ['keep their connection to a non-member at its own IP address', '10.0.0.9', 'wss://10.0.0.9:7101', 0],
    ['dial a host name for each probe', 'old', 'wss://old:7101', 2],
    ['dial a relay for each probe', '10.0.0.9', 'wss://10.0.0.8:7101', 2],
  ])('%s', async (_, host, client, dials) => {
    const fleet = new Fleet();
    await fleet.cluster('a');
    await fleet.start(host, {}, { client, clusterLevel: 1 });
    await fleet.time.pass(12_000);
    const dial = vi.spyOn(fleet.internet, 'dial');
    await fleet.time.pass(20_000);
    const probes = () => dial.mock.calls.filter(([, , address]) => address === `${host}:7101`).length;
    expect(probes()).toBe(dials);
    await fleet.until(() => probes() > 0, 110_000);
  });

  test('count an outage from the loss of the leader, and tell the platform, however long they had rested', async () => {
    const fleet = new Fleet();
    const follow = vi.fn<(id: string | undefined) => void>();
    const platform = {
      start() {},
      stop() {},
      follow,
      isLeaving: false,
      amend: <T>(own: T) => own,
      accepts: () => true,
    };
    const [a] = await fleet.cluster('a');
    const b = await fleet.start('b', {}, { platform });
    await fleet.ready(b);
    await fleet.time.pass(6000);
    expect(follow).toHaveBeenLastCalledWith(a.report().cluster?.id);
    fleet.partition(['a'], ['b']);
    await fleet.until(() => b.report().leader === null, 1100);
    expect(b.report().leaderlessMs).toBeLessThanOrEqual(50);
    await fleet.time.pass(1300);
    expect(b.report().leaderlessMs).toBeGreaterThanOrEqual(1000);
    expect(b.report().leaderlessMs).toBeLessThanOrEqual(1350);
    expect(follow).toHaveBeenLastCalledWith(undefined);
  });

  test('probe a member three seconds after its link has closed', async () => {
    const fleet = new Fleet();
    const [, b] = await fleet.cluster('a', 'b');
    await fleet.time.pass(1000);
    const dial = vi.spyOn(fleet.internet, 'dial');
    b.kill();
    await fleet.time.pass(3600);
    expect(dial.mock.calls.map(([, , address]) => address)).toContain('b:7101');
  });
});

test('an instance without a node measures a large disk every ten seconds', async () => {
  const fleet = new Fleet();
  const freeBytes = vi.spyOn((await fleet.start('a')).store, 'freeBytes');
  await fleet.time.pass(25_000);
  expect(freeBytes).toHaveBeenCalledTimes(2);
});

test('the only instance rests, and still adds a second one at once', async () => {
  const fleet = new Fleet();
  const [a] = await fleet.cluster('a');
  const turns = vi.spyOn(a.controller.service!.driver as ManualDriver, 'turn');
  await fleet.time.pass(21_000);
  expect(turns.mock.calls.length).toBeLessThan(10);
  const b = await fleet.start('b');
  await fleet.until(() => b.report().state === 'ready', 1000);
});
