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

  test('keep their connections to an instance that is not a member, which rarely measures its disk', async () => {
    const fleet = new Fleet();
    await fleet.cluster('a');
    const { store } = await fleet.start('old', {}, { clusterLevel: 1 });
    await fleet.time.pass(12_000);
    const [dial, freeBytes] = [vi.spyOn(fleet.internet, 'dial'), vi.spyOn(store, 'freeBytes')];
    await fleet.time.pass(20_000);
    expect(dial).not.toHaveBeenCalled();
    expect(freeBytes).toHaveBeenCalledTimes(2);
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
