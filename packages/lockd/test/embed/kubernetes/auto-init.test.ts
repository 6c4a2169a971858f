import { describe, expect, it } from 'vitest';
import { familyOf, type InitRequest, initCluster } from '../../../src/embed/discovery/init.ts';
import type { Plan } from '../../../src/embed/kubernetes/conditions.ts';
import { watchOwnPod } from '../../../src/embed/kubernetes/own-pod.ts';
import type { Pod, PodApi } from '../../../src/embed/kubernetes/pod.ts';
import { clientOf, OLD, pod, report, SELF, voter, voterIn } from './examples.ts';
import { World } from './world.ts';

const CREATION: Plan = { lost: undefined, family: familyOf(SELF), missingVoters: [] };
const REPLACEMENT: Plan = { lost: OLD, family: OLD.family, missingVoters: ['b', 'c'].map(voterIn) };
/** 7/6 of the session TTL in the examples. */
const PAUSE_MS = 7000;

describe('an attempt to create or replace a cluster', () => {
  it('creates the cluster after 7/6 of the largest session TTL, in the family of the selector', async () => {
    const world = await new World(report('a'), report('b', {}, { sessionTtlMs: 12_000 })).start(CREATION).pass(15_000);
    expect(world.outcome).toBe('done');
    expect(world.bootstrap).toMatchObject({
      atMs: 14_000,
      args: { family: CREATION.family, origin: { kind: 'created' } },
    });
  });

  it('quarantines the survivors, waits as long as their logs require, and records the missing voters', async () => {
    const world = await new World(voter('a', 5000), report('d')).start(REPLACEMENT).pass(61_000);
    expect(world.requests.find(({ op }) => op === 'quarantine')?.atMs).toBe(0);
    const missingVoters = ['b', 'c'].map((name) => ({ client: clientOf(name), clusterId: OLD.id }));
    expect(world.bootstrap).toMatchObject({
      client: clientOf('a'),
      atMs: 60_000,
      args: { replaces: OLD.id, family: OLD.family, origin: { kind: 'replaced', recoveredIndex: 200, missingVoters } },
    });
  });

  it('stops no node while the cluster may still elect a leader', async () => {
    const world = await new World(voter('a', 29_000), voter('b', 29_000)).start(REPLACEMENT).pass(1000);
    expect([world.outcome, world.clientsOf('reserve')]).toEqual(['the cluster has changed', []]);
  });

  it('aborts if an unresponsive pod appears in the final pod list', async () => {
    const world = await new World(report('a')).start(CREATION).pass(PAUSE_MS - 250);
    let count = 0;
    world.onList = () => ++count === 3 && world.pods.set('silent', pod('silent'));
    await world.pass(40_000);
    expect([world.outcome, world.bootstrap]).toEqual([expect.stringContaining('silent does not respond'), undefined]);
  });

  it('reserves a pod that starts during the pause, and does not restart the pause', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.pods.set('b', pod('b'));
    await world.pass(PAUSE_MS - 2500);
    expect(world.bootstrap).toBeUndefined();
    world.add(report('b'));
    await world.pass(1000);
    expect([world.bootstrap?.atMs, world.clientsOf('reserve')]).toEqual([PAUSE_MS + 1000, ['a', 'b'].map(clientOf)]);
  });

  it('extends the pause for the longer TTL of a new pod', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.add(report('b', {}, { sessionTtlMs: 12_000 }));
    expect((await world.pass(12_000)).bootstrap?.atMs).toBe(14_000);
  });

  it.each<[string, (world: World) => void, string]>([
    ['its own reservation ends', (world) => world.sockets.get(clientOf('a'))?.emit('close'), 'reservation has ended'],
    ['a pod appears with a cluster', (world) => world.add(voter('x', 60_000)), 'has appeared with cluster old'],
    ['a pod with another label has a cluster', (world) => world.add(voter('x', 0), { labels: {} }), 'x does not match'],
    ['a missing voter responds', (world) => world.reports.set(clientOf('c'), voter('c', 0)), 'c:7101 does not match'],
  ])('aborts if %s during the pause', async (_, happen, outcome) => {
    const world = await new World(voter('a', 5000)).start(REPLACEMENT).pass(3000);
    happen(world);
    await world.pass(57_000);
    expect([world.outcome, world.bootstrap]).toEqual([expect.stringContaining(outcome), undefined]);
  });

  it('is blocked by an unresponsive voter whose pod has lost its label, but not by another pod at its address', async () => {
    const outcomeWith = async (other: Pod): Promise<string | undefined> => {
      const world = new World(voter('a', 5000));
      world.pods.set(other.name, other);
      return (await world.start(REPLACEMENT).pass(61_000)).outcome;
    };
    expect(await outcomeWith(pod('b', { labels: {} }))).toContain('b does not match the selector, but holds a vote');
    expect(await outcomeWith(pod('database', { labels: {}, ip: 'b' }))).toBe('done');
  });

  it('waits for the API to return if it is down at the end of the pause', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.onList = () => {
      if (world.clock.nowMs() < 12_000) throw new Error('the API is down');
    };
    expect((await world.pass(10_000)).bootstrap?.atMs).toBe(12_000);
  });
});

describe('lockd init in pods', () => {
  function init(world: World, request: InitRequest): Promise<unknown> {
    const { clock, dial, reports } = world;
    return initCluster(request, { clock, dial, discover: async () => [...reports.keys()], notify: () => {} });
  }

  const { family } = CREATION;
  it.each<[InitRequest, number, string]>([
    [{ force: true }, PAUSE_MS, family],
    [{ pauseMs: 0 }, 0, family],
    [{ force: true, replaces: 'forgotten' }, 60_000, 'forgotten'],
  ])('with %o pauses for %i ms, and continues the family of the selector', async (request, atMs, replaces) => {
    const world = new World(report('a'));
    await Promise.all([init(world, request), world.pass(atMs)]);
    expect(world.bootstrap).toMatchObject({ atMs, args: { family, replaces } });
  });

  it('--replaces pauses for a session TTL that no surviving log has', async () => {
    const world = new World(voter('a', 5000), report('d', {}, { sessionTtlMs: 120_000 }));
    await Promise.all([init(world, { force: true, replaces: OLD.id }), world.pass(140_000)]);
    expect(world.bootstrap).toMatchObject({ atMs: 140_000, args: { family: OLD.family } });
  });

  it('explains that an instance is already creating the cluster', async () => {
    const world = new World(report('a', {}, { isInitializing: true }));
    world.reserved.add(clientOf('a'));
    const message = expect.stringContaining('a:7101 is already creating a cluster');
    await expect(init(world, {})).rejects.toMatchObject({ code: 'reserved', message });
  });
});

it('the pod watch survives API failures and a missing pod, and ends when the pod is being deleted', async () => {
  const world = new World();
  const states = [pod('a'), undefined, pod('a', { uid: 'other' }), pod('a'), pod('a', { isTerminating: true })];
  let failures = 3;
  const watch: PodApi['watch'] = async (_, onPod) => {
    if (failures-- > 0) throw new Error('status 401');
    onPod(states.shift());
  };
  const reasons: (string | undefined)[] = [];
  const callbacks = { onProblem: () => {}, onRead: (reason: string | undefined) => void reasons.push(reason) };
  const dependencies = { api: { watch, list: world.list }, self: SELF, clock: world.clock, random: () => 1 };
  await Promise.all([watchOwnPod({ ...dependencies, ...callbacks }, new AbortController().signal), world.pass(3000)]);
  const gone = expect.stringContaining('is gone');
  expect(reasons).toEqual([undefined, gone, gone, undefined, 'its pod is being deleted']);
});

it('the pod watch reports a failure until a later watch has stayed open', async () => {
  const world = new World();
  const problems: (string | undefined)[] = [];
  const watch: PodApi['watch'] = async (_, onPod) => {
    onPod(pod('a'));
    if (problems.length === 0) throw new Error('status 403');
    await new Promise(() => {});
  };
  const onProblem = (problem: string | undefined): void => void problems.push(problem);
  const dependencies = {
    api: { watch, list: async () => [] },
    self: SELF,
    clock: world.clock,
    random: () => 1,
    onProblem,
    onRead: () => {},
  };
  void watchOwnPod(dependencies, new AbortController().signal);
  await world.pass(4000);
  expect(problems).toEqual(['status 403']);
  await world.pass(2000);
  expect(problems).toEqual(['status 403', undefined]);
});
