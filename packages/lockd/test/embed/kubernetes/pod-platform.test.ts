import { describe, expect, it, onTestFinished } from 'vitest';
import type { Origin } from '../../../src/embed/discovery/protocol.ts';
import type { Pod, PodApi, PodListener } from '../../../src/embed/kubernetes/pod.ts';
import { declareInstanceMetrics } from '../../../src/embed/worker-thread/member/instance-metrics.ts';
import { openPodController } from '../../../src/embed/worker-thread/pod/pod-platform.ts';
import { MetricsRegistry } from '../../../src/metrics/registry.ts';
import { silentLogger } from '../../../src/support/log.ts';
import { clientOf, OLD, pod, report, SELF, voter } from './examples.ts';
import { World } from './world.ts';

/** Runs an instance without data in pod `a`. The returned `change` sends an event to the instance's pod watch. */
async function startInstance(world: World) {
  const listeners: PodListener[] = [];
  const watch: PodApi['watch'] = (_, onPod, signal) => {
    listeners.push((own, isDeleted) => signal.aborted || onPod(own, isDeleted));
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
  };
  const warnings: string[] = [];
  const log = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const printed: string[] = [];
  const environment = world.environment(log);
  const api = { list: world.list, watch };
  const controller = await openPodController(environment, {
    api,
    identity: SELF,
    clientOf,
    sessionTtlMs: () => 6000,
    warn: (message) => printed.push(message),
  });
  void controller.run();
  onTestFinished(() => controller.stop());
  return {
    controller,
    warnings,
    printed,
    change: (own: Pod | undefined, isDeleted = false) => listeners.at(-1)?.(own, isDeleted),
  };
}

describe('an instance whose pod loses its label and gets it back', () => {
  it('an instance leaves the cluster when its pod loses its label, and rejoins when the label returns', async () => {
    const { controller, change } = await startInstance(new World(report('a')));
    change(pod('a', { labels: {} }));
    expect(controller.report().isLeaving).toBe(true);
    change(pod('a'));
    expect(controller.report().isLeaving).toBe(false);
  });

  it("an instance that has called leave() does not rejoin the cluster when its pod's label returns", async () => {
    const { controller, change } = await startInstance(new World(report('a')));
    change(pod('a', { labels: {} }));
    controller.setLeaving(true);
    change(pod('a'));
    expect(controller.report().isLeaving).toBe(true);
  });
});

it.each([
  ['lets settled() resolve after 30 s if that pod is terminating', true, 'uninitialized'],
  ['stays pending if that pod is not terminating', false, 'pending'],
])(
  'if an unresponsive pod blocks cluster creation, a new embedded instance’s state depends on whether that pod is terminating (the instance %s)',
  async (_, isTerminating, state) => {
    const world = new World(report('a'));
    world.pods.set('b', pod('b', { isTerminating }));
    world.silent.add(clientOf('b'));
    const { controller } = await startInstance(world);
    await world.pass(29_000);
    expect(controller.report().state).toBe('pending');
    await world.pass(2000);
    expect(controller.report()).toMatchObject({ state, reason: expect.stringMatching(/b .*lockd init --force$/) });
    expect(world.clientsOf('reserve')).toEqual([]);
  },
);

it('a new instance logs one warning if it finds a cluster in pods that do not match its selector', async () => {
  const world = new World(report('a'));
  world.add(voter('x', 0), { labels: {} });
  const { warnings } = await startInstance(world);
  await world.pass(10_000);
  expect(warnings.filter((text) => text.includes('give each application its own secret'))).toHaveLength(1);
});

it('while a cluster in pods outside the label selector prevents a new one, all pods but the oldest search the namespace only every 10 s', async () => {
  const world = new World(report('b'));
  world.add(report('a'), { createdMs: 1 });
  world.add(voter('x', 60_000), { labels: {} });
  let searches = 0;
  world.onList = (selector) => selector === undefined && searches++;
  await startInstance(world);
  await world.pass(30_000);
  expect(searches).toBe(3);
});

it('a metric reports when the cluster was replaced automatically, and is absent for a cluster created by lockd init', () => {
  const samples = (origin?: Origin): string[] => {
    const metrics = new MetricsRegistry();
    declareInstanceMetrics(metrics, () => report('a', { cluster: { ...OLD, origin } }));
    return metrics.render().match(/^lockd_auto_init.*/gm) ?? [];
  };
  expect(samples({ kind: 'replaced', atMs: 1_800_000_000_500, recoveredIndex: 0, missingVoters: [] })).toEqual([
    'lockd_auto_init_timestamp_seconds{kind="replaced"} 1800000000.5',
  ]);
  expect(samples()).toEqual([]);
});

it('an instance whose pod is deleted warns, and gives that as its reason', async () => {
  const world = new World(report('a'));
  const { controller, printed, change } = await startInstance(world);
  change(pod('a'), true);
  await world.pass(3000);
  expect(printed).toEqual([expect.stringContaining('its pod was deleted')]);
  expect(controller.report()).toMatchObject({ isLeaving: true, reason: expect.stringContaining('was deleted') });
  expect(world.clientsOf('reserve')).toEqual([]);
});

it('each set of pods that blocks a new cluster for 3 s causes one process warning', async () => {
  const world = new World(report('a'));
  const { printed } = await startInstance(world);
  for (const [name, ms] of [
    ['b', 8000],
    ['c', 2000],
    ['d', 8000],
    ['b', 8000],
  ] as const) {
    world.pods.set(name, pod(name));
    await world.pass(ms);
    world.pods.delete(name);
  }
  expect(printed.map((text) => /because (\w) does not respond/.exec(text)?.[1])).toEqual(['b', 'd']);
});

it('an instance prints one process warning when it joins a cluster that was just replaced automatically', async () => {
  const origin: Origin = { kind: 'replaced', atMs: 0, recoveredIndex: 0, missingVoters: [] };
  const world = new World(report('a'), voter('b', 0, { cluster: { ...OLD, origin }, leader: clientOf('b') }));
  world.onRequest = (op) => (op === 'join' ? { ok: true, seat: 'full', term: 1, index: 1, members: [] } : undefined);
  const { printed } = await startInstance(world);
  await world.pass(5000);
  expect(printed).toEqual([expect.stringContaining('No log survived')]);
});

it('a new pod beside one with another secret leads with that cause at all times, and offers no init', async () => {
  const world = new World(report('a'), voter('b', 0));
  world.withOtherSecret.add(clientOf('b'));
  const { controller, printed } = await startInstance(world);
  const cause = expect.stringMatching(/^another secret is in use at b:7101(?!.*init)/);
  for (const ms of [250, 2000, 40_000]) {
    await world.pass(ms);
    expect(controller.report()).toMatchObject({ state: 'pending', reason: cause });
  }
  expect(printed).toEqual([cause]);
});

describe('a younger pod among 300 without a leader', () => {
  const finding = { type: 'blocked', reason: 'x does not respond', blockers: 'x' } as const;

  function fleetWith(oldest: Partial<NonNullable<Parameters<typeof report>[2]>>): World {
    const world = new World(report('oldest', {}, oldest));
    world.add(report('a'), { createdMs: 1 });
    for (let count = 0; count < 298; count++) world.add(report(`p${count}`), { createdMs: 2 });
    return world;
  }

  it("makes at most 5 queries and 1 handshake a second, and reports the oldest pod's finding", async () => {
    const world = fleetWith({ finding });
    const { controller, printed } = await startInstance(world);
    await world.pass(10_500);
    const { queries, dials } = await world.rates(70);
    expect(queries).toBeLessThanOrEqual(5);
    expect(dials).toBeLessThanOrEqual(1);
    expect([controller.report().reason, ...printed]).toEqual([finding.reason, finding.reason]);
  });

  it('creates the cluster if the oldest pod cannot use the API', async () => {
    const world = fleetWith({ finding: { type: 'failed', reason: 'no API' } });
    await startInstance(world);
    await world.pass(25_000);
    expect(world.bootstrap).toBeDefined();
  });
});
