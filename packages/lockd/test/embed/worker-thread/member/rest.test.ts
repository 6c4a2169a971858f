import type { ManualDriver } from '@lockd/raft/node';
import { describe, expect, test, vi } from 'vitest';
import { Controller } from '../../../../src/embed/worker-thread/member/controller.ts';
import { Member } from '../../../../src/embed/worker-thread/member/member.ts';
import { Pause } from '../../../../src/embed/worker-thread/member/pause.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { clientOf, report } from '../../kubernetes/examples.ts';
import { Fleet } from './fleet.ts';

function fakePlatform() {
  const follow = vi.fn<(id: string | undefined) => void>();
  return { start() {}, stop() {}, follow, isLeaving: false, amend: <T>(own: T) => own, accepts: () => true };
}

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
    await fleet.start(host, {}, { client, clusterLevel: 3 });
    await fleet.time.pass(12_000);
    const dial = vi.spyOn(fleet.internet, 'dial');
    await fleet.time.pass(20_000);
    const probes = () => dial.mock.calls.filter(([, , address]) => address === `${host}:7101`).length;
    expect(probes()).toBe(dials);
    await fleet.until(() => probes() > 0, 110_000);
  });

  test.each([
    ['do not dial each other at their own IP addresses', '10.0.0.', { hasFixedPeers: true }, 0],
    ['do not dial each other without a fixed list', 'name', { isRelayed: true }, 0],
    ['dial the names of a fixed list for each probe', 'name', { hasFixedPeers: true }, 4],
    ['dial the relays of a fixed list for each probe', '10.0.0.', { hasFixedPeers: true, isRelayed: true }, 4],
  ])('%s', async (_, prefix, environment, dials) => {
    const fleet = new Fleet();
    await fleet.start(`${prefix}1`, {}, environment);
    await fleet.init();
    await fleet.ready(await fleet.start(`${prefix}2`, {}, environment));
    await fleet.time.pass(12_000);
    const dial = vi.spyOn(fleet.internet, 'dial');
    await fleet.time.pass(20_000);
    expect(dial).toHaveBeenCalledTimes(dials);
  });

  test('count an outage from the loss of the leader, and tell the platform, however long they had rested', async () => {
    const fleet = new Fleet();
    const platform = fakePlatform();
    const { follow } = platform;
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

describe('a resting member reacts within 250 ms', () => {
  async function resting() {
    const [fleet, platform] = [new Fleet(), fakePlatform()];
    const a = await fleet.start('a', {}, { platform });
    await fleet.init();
    await fleet.ready(a);
    await fleet.time.pass(1500);
    platform.follow.mockClear();
    await fleet.time.pass(600);
    expect(platform.follow).not.toHaveBeenCalled();
    return { fleet, a, follow: platform.follow };
  }

  test('to a caller whose cluster has replaced its own', async () => {
    const { fleet, a, follow } = await resting();
    const old = a.report().cluster ?? expect.unreachable();
    const cluster = { ...old, id: 'new', replaces: old.id, firstIndex: old.firstIndex + 1000 };
    const successor = report('x', { cluster, leader: clientOf('x') });
    for (const caller of [report('x'), { ...successor, client: 'x' }, { ...successor, id: undefined }])
      await fleet.ask('a', 'report', { caller });
    await fleet.time.pass(300);
    expect(follow).not.toHaveBeenCalled();
    await fleet.ask('a', 'report', { caller: successor });
    await fleet.until(() => a.controller.status().role === 'quarantined', 250);
  });

  test('to a caller that runs as the same member, with a longer log', async () => {
    const { fleet, a } = await resting();
    const own = a.report();
    const caller = { ...own, id: 'twin', client: clientOf('x'), log: { ...own.log, index: own.index + 1 } };
    await fleet.ask('a', 'report', { caller });
    await fleet.until(() => a.changes.includes('set aside'), 250);
    expect(a.report()).toMatchObject({ leader: null, name: null, cluster: own.cluster, isRemembered: false });
  });

  test('to the end of a reservation by lockd init', async () => {
    const { fleet, follow } = await resting();
    const init = fleet.control('a');
    await fleet.finish(init.request('reserve', {}));
    init.close();
    await fleet.time.pass(250);
    expect(follow).toHaveBeenCalled();
  });

  test('to the end of a stall', async () => {
    const { fleet, a, follow } = await resting();
    a.process.stall(3_000_000);
    await fleet.time.pass(3250);
    expect(follow).toHaveBeenCalled();
  });

  test('to the failure of its node, which it starts again on the same data after 5 s', async () => {
    const { fleet, a, follow } = await resting();
    a.volume.member?.disk.failNext('batch');
    const request = { name: 'x', client: clientOf('x'), level: 4, startedMs: 0 };
    await fleet.ask('a', 'join', { clusterId: a.report().cluster?.id, ...request });
    await fleet.until(() => a.controller.service === undefined, 250);
    await fleet.time.pass(4700);
    expect([a.controller.status().role, follow.mock.lastCall]).toEqual(['damaged', [undefined]]);
    await fleet.until(() => a.report().state === 'ready', 3000);
    expect(a.changes).toEqual(['create']);
  });

  test('to leave() and stop()', async () => {
    const fleet = new Fleet();
    const run = vi.spyOn(Controller.prototype, 'run');
    const [a, b] = await fleet.cluster('a', 'b');
    await fleet.time.pass(2000);
    await fleet.finish(b.controller.leave(10_000), 250);
    await fleet.time.pass(2000);
    await fleet.finish(Promise.all([a.controller.stop(), run.mock.results[0]?.value]), 250);
  });
});

test.each<[string, number]>([
  ['wait', 10_000],
  ['wait 300 wake', 300],
  ['wait 300 shorten', 500],
  ['wait 300 shorten 100 shorten', 500],
  ['wait 300 shorten 100 wake shorten', 400],
  ['shorten wait', 250],
  ['wake shorten wait', 20],
  ['wake wait 20 wait', 10_020],
  ['wait 10000 wake wait', 10_020],
])('a rest of 10 s misses no wake-up: after "%s", it ends at %i ms', async (steps, endMs) => {
  const clock = new FakeClock(70);
  const pause = new Pause(clock);
  for (const step of steps.split(' ')) {
    if (step === 'wait') void pause.wait(10_000);
    else if (step === 'wake' || step === 'shorten') pause[step]();
    else clock.advance(Number(step));
    await new Promise(setImmediate);
  }
  expect([...clock.timers].map(({ dueMs }) => dueMs - 70)).toEqual([endMs]);
});

test('rechecks of a missing member do not postpone the search for other clusters', async () => {
  const fleet = new Fleet();
  const [, b] = await fleet.cluster('a', 'b');
  b.kill();
  await fleet.time.pass(4000);
  fleet.listed.add('rival');
  const dial = vi.spyOn(fleet.internet, 'dial');
  await fleet.time.pass(8000);
  expect(dial.mock.calls.map(([, , address]) => address)).toContain('rival:7101');
});
