import { logIndex } from '@lockd/raft';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { isVoter } from '../../../../src/embed/discovery/protocol.ts';
import { Controller } from '../../../../src/embed/worker-thread/member/controller.ts';
import { LeftLog, type LeftStore } from '../../../../src/embed/worker-thread/member/left-log.ts';
import type { NodeService } from '../../../../src/node/node-service.ts';
import { Fleet, type Instance } from './fleet.ts';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});

async function shutDown({ controller, kill }: Instance, withinMs?: number): Promise<void> {
  await fleet.finish(controller.leave(60_000), withinMs);
  await fleet.finish(controller.stop());
  kill();
}

test('a quiet cluster does not shrink onto a leader whose disk has stalled', async () => {
  fleet.minVoters = 1;
  const [a, b, c] = await fleet.cluster('a', 'b', 'c');
  await fleet.time.pass(3000);
  a.volume.member?.disk.holdSyncs();
  await shutDown(c);
  expect(b.report().members.filter(({ role }) => role === 'voter')).toMatchObject([{ name: b.report().name }]);
});

describe('minVoters: 3', () => {
  beforeEach(() => {
    fleet.minVoters = 3;
  });

  test('a serial shutdown waits for no timeout, and the first two machines resume without the last', async () => {
    const [a, b, c] = await fleet.cluster('a', 'b', 'c');
    for (const instance of [a, b]) await shutDown(instance, 1500);
    await shutDown(c, 5000);
    await fleet.ready(await fleet.start('a', a.volume), await fleet.start('b', b.volume));
    expect([a, b, c].flatMap(({ changes }) => changes)).toEqual(['create', 'create', 'create']);
  });

  test('a kept voter can stay after all, or hand its vote to an instance that starts later', async () => {
    const [, b] = await fleet.cluster('a', 'b', 'c');
    await fleet.finish(b.controller.leave(60_000));
    b.controller.setLeaving(false);
    await fleet.ready(b);
    await fleet.finish(b.controller.leave(60_000));
    expect(isVoter(b.report())).toBe(true);
    const d = await fleet.start('d');
    await fleet.until(() => b.controller.hasLeft && isVoter(d.report()));
  });

  test.each([
    [3, 1, 'b-\\d+ or c'],
    [1, 3, 'a'],
  ] as const)("the leader's value (%s) decides, and it warns of the others' (%s)", async (own, others, named) => {
    fleet.minVoters = own;
    const [a] = await fleet.cluster('a');
    fleet.minVoters = others;
    const [b, c] = [await fleet.start('b'), await fleet.start('c')];
    await fleet.until(() => isVoter(b.report()) && isVoter(c.report()));
    expect(a.report().warnings.join()).toMatch(new RegExp(`differ in .minVoters.* leader is ${named}-\\d+\\.`));
    expect(a.report().warnings).toContainEqual(expect.stringMatching(/Give all instances the same value$/));
    await fleet.finish(b.controller.leave(60_000));
    expect(b.controller.hasLeft).toBe(own === 1);
  });
});

describe('member.left', () => {
  /** Returns a restarted leaver whose cluster has lost its only voter. */
  async function survivor(isInPod = false) {
    const [a, old] = await fleet.cluster('a', 'b');
    const replaces = a.report().cluster?.id;
    await shutDown(old);
    a.kill();
    const b = await fleet.start('b', old.volume, {}, (environment) =>
      Controller.open({ ...environment, node: { ...environment.node, isInPod } }),
    );
    const preview = async (): Promise<string> => {
      await expect(fleet.init({ replaces })).rejects.toMatchObject({ code: 'unconfirmed' });
      return fleet.initLines.join('\n');
    };
    return {
      ...b,
      left: b.store.left as LeftStore,
      preview,
      replace: (pauseMs = 0) => fleet.init({ replaces, force: true, pauseMs }),
    };
  }

  test('is named with its age and risk before the confirmation, runs no node, and is deleted after the recovery', async () => {
    const b = await survivor();
    expect(await b.preview()).toMatch(
      /Likely source: \/data\/member.left of b:7101, which left the cluster 3 days ago.\n.*release --force.*rename/,
    );
    expect(b.controller.service).toBeUndefined();
    await b.replace();
    expect(fleet.initLines.join()).toContain('Recovering from /data/member.left');
    await fleet.until(() => b.volume.left === undefined);
  });

  test('is skipped with the reason if it cannot be read', async () => {
    const b = await survivor();
    vi.spyOn(b.left, 'readLog').mockRejectedValue(new Error('EIO'));
    expect(await b.preview()).toMatch(/Skipping .*member.left.*EIO.\nNo log has survived/);
    expect(await b.replace()).toMatchObject({ already: false });
  });

  test('is not read for another cluster', async () => {
    const b = await survivor();
    expect(await new LeftLog(b.left, b.environment.node).read('other')).toEqual({ logs: [] });
  });

  test('fails the recovery if it is deleted during the pause, and the next run goes without it', async () => {
    const b = await survivor();
    b.process.clock.after(500, () => void b.left.discard());
    await expect(b.replace(1000)).rejects.toThrow('deleted or changed');
    expect(await b.preview()).toContain('No log has survived');
    expect(await b.replace()).toMatchObject({ already: false });
  });

  test('fails the recovery if it cannot be read after the preview has named it', async () => {
    const b = await survivor();
    const readLog = vi.spyOn(b.left, 'readLog');
    fleet.onInitLine = (line) => line.startsWith('Likely') && readLog.mockRejectedValue(new Error('EIO'));
    await expect(b.replace()).rejects.toThrow(/member.left of b:7101.*b:7101 responds, but that log is missing/);
    fleet.onInitLine = undefined;
    readLog.mockRestore();
    await b.replace();
    expect(fleet.initLines.join()).toContain('Recovering from /data/member.left');
  });

  test('is not replaced by the shorter log of a member that leaves before it has caught up', async () => {
    const b = await survivor();
    const left = new LeftLog(b.left, b.environment.node);
    const [end = expect.unreachable()] = (await fleet.finish(left.read(b.report().cluster?.id))).logs;
    expect(await fleet.finish(left.keep({ ...end, index: end.index - 1, leftMs: undefined }))).toBe(false);
  });

  test('is deleted when the disk lacks room', async () => {
    const b = await survivor();
    b.kill();
    b.volume.freeBytes = 1;
    await fleet.start('b', b.volume);
    await fleet.until(() => b.volume.left === undefined);
  });

  test('is deleted when the cluster has no seat for the instance', async () => {
    const [a] = await fleet.cluster('a', 'b', 'c', 'd', 'e', 'f', 'g', 'i', 'j', 'k');
    const { volume, process } = await fleet.start('h', { left: fleet.copy(a.volume, 'files').member });
    process.stall(3_000_000);
    for (const newer of ['x', 'y', 'z']) await fleet.start(newer);
    await fleet.until(() => volume.left === undefined);
    expect(volume.member).toBeUndefined();
  });

  test('is neither read nor kept in a pod', async () => {
    const b = await survivor(true);
    expect(await b.preview()).toContain('No log has survived');
    await b.replace();
    await fleet.ready(await fleet.start('c'));
    await shutDown(b);
    expect(b.changes.at(-1)).toBe('discard');
  });
});

test('the loser of a fork drops its history', async () => {
  const [a] = await fleet.cluster('a');
  const copy = await fleet.start('copy', fleet.copy(a.volume, 'files'));
  const prepare = vi.spyOn(copy.store, 'prepareHistory');
  await fleet.ready(copy);
  expect(prepare.mock.calls.slice(-2)).toEqual([[undefined], [a.report().cluster?.family]]);
});

test('a member that has stored the log is ready, and serves clients, only when it has applied it too', async () => {
  await fleet.cluster('a');
  const b = await fleet.start('b');
  while (b.controller.service === undefined) await fleet.time.pass(1);
  const { driver } = b.controller.service;
  const status = driver.status.bind(driver);
  const lag = vi.spyOn(driver, 'status').mockImplementation(() => ({ ...status(), appliedIndex: logIndex(0) }));
  await fleet.time.pass(3000);
  expect(b.report()).toMatchObject({ state: 'pending', reason: expect.stringContaining('still copying') });
  const accept = vi.spyOn(b.controller.service, 'acceptClient');
  await fleet.send('b');
  expect(accept).not.toHaveBeenCalled();
  lag.mockRestore();
  await fleet.ready(b);
});

describe('a full cluster', () => {
  test('a learner stays ready while a newer instance takes its seat', async () => {
    const all = await fleet.cluster(...'abcdefghij'.split(''));
    await fleet.start('k');
    for (let passedMs = 0; passedMs < 1500; passedMs += 2) {
      await fleet.time.pass(2);
      expect(all.flatMap(({ report }) => report().reason ?? [])).toEqual([]);
    }
    expect(all.filter(({ volume }) => volume.member === undefined)).toHaveLength(1);
  });

  test('a voter waits for other leavers, unless its pod was deleted', async () => {
    const all = await fleet.cluster(...'abcdefg'.split(''));
    const { controller } = all.findLast(({ report }) => isVoter(report())) as Instance;
    controller.setLeaving(true);
    await fleet.time.pass(400);
    expect(isVoter(controller.report())).toBe(true);
    void controller.retire('deleted', 2000);
    await fleet.until(() => controller.hasLeft, 500);
  });
});

describe.for([undefined, 3] as const)('the problem of a handover, with minVoters: %s', (minVoters) => {
  beforeEach(() => {
    fleet.minVoters = minVoters;
  });

  async function leaveWithFrozenLearner(): Promise<[Instance, Instance, Instance]> {
    const voters = await fleet.cluster('a', 'b', 'c');
    const d = await fleet.start('d');
    await fleet.ready(d);
    d.process.stall(60_000_000);
    await fleet.time.pass(1000);
    await fleet.finish(Promise.all(voters.map(({ controller }) => controller.leave(8000))));
    return [...voters];
  }

  test('names a successor that does not respond, and then the lack of a leader', async () => {
    const [a, b, c] = await leaveWithFrozenLearner();
    for (const { controller } of [a, b, c]) expect(controller.handoverProblem).toMatch(/that stay \(d-\d+\)/);
    for (const { kill } of [a, b]) kill();
    await fleet.time.pass(2000);
    expect(c.controller.handoverProblem).toBe('it reaches no leader');
  });

  test('is absent in a stop of all, also under a leader that has not seen the first one leave', async () => {
    const all = await fleet.cluster('a', 'b', 'c');
    for (const { controller } of all) controller.setLeaving(true);
    for (const { controller, kill } of all) {
      await fleet.time.pass(3000);
      expect(controller.handoverProblem).toBeUndefined();
      kill();
    }
  });

  test('is absent in a stop of all soon after a voter has restarted with an empty disk', async () => {
    const [a, b, lost] = await fleet.cluster('a', 'b', 'c');
    lost.kill();
    const c = await fleet.start('c');
    await fleet.ready(c);
    await fleet.time.pass(7000);
    expect(a.controller.service?.peers()).toHaveLength(3);
    await fleet.finish(Promise.all([a, b, c].map(({ controller }) => controller.leave(8000))));
    for (const { controller } of [a, b, c]) expect(controller.handoverProblem).toBeUndefined();
  });

  test('is absent in a stop of all without a leader, unless a learner stays after all', async () => {
    const [a, b, c] = await fleet.cluster('a', 'b', 'c');
    const d = await fleet.start('d');
    await fleet.ready(d);
    for (const { controller } of [a, b, c, d])
      vi.spyOn(controller.service as NodeService, 'seats', 'get').mockReturnValue(undefined);
    for (const { controller } of [d, c, b, a]) controller.setLeaving(true);
    await fleet.time.pass(20);
    for (const { kill } of [a, b]) kill();
    await fleet.time.pass(4000);
    expect(c.controller.handoverProblem).toBeUndefined();
    d.controller.setLeaving(false);
    await fleet.until(() => c.controller.handoverProblem === 'it reaches no leader');
  });

  test('is absent in a stop of all if a learner has just restarted and probed the voters', async () => {
    const voters = await fleet.cluster('a', 'b', 'c');
    const earlier = await fleet.start('d');
    await fleet.ready(earlier);
    earlier.kill();
    const d = await fleet.start('d', earlier.volume);
    await fleet.ready(d);
    await fleet.time.pass(200);
    d.controller.setLeaving(true);
    await fleet.time.pass(1);
    for (const { controller } of voters) controller.setLeaving(true);
    await fleet.time.pass(1200);
    expect(d.controller.hasLeft).toBe(true);
    for (const { controller } of voters) expect(controller.handoverProblem).toBeUndefined();
  });

  test('without a leader, depends on whether a spare instance reports that it leaves', {
    tags: 'thorough',
  }, async () => {
    const all = await fleet.cluster(...'abcdefghijk'.split(''));
    await fleet.time.pass(1000);
    const spare = all.find(({ volume }) => volume.member === undefined) as Instance;
    const voters = all.filter(({ report }) => isVoter(report()));
    const { controller: last } = voters.pop() as Instance;
    for (const { controller } of all) controller.setLeaving(true);
    await fleet.time.pass(2);
    for (const { kill } of voters) kill();
    await fleet.time.pass(5000);
    expect([last.handoverProblem, last.isKept]).toEqual([undefined, minVoters === 3]);
    spare.controller.setLeaving(false);
    await fleet.until(() => last.handoverProblem === 'it reaches no leader');
    expect(last.isKept).toBe(false);
  });

  test('is absent in a serial shutdown', async () => {
    for (const { controller, kill } of await fleet.cluster('a', 'b', 'c', 'd')) {
      await fleet.finish(controller.leave(8000));
      expect(controller.handoverProblem).toBeUndefined();
      kill();
    }
  });
});
