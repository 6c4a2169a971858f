import { describe, expect, it, onTestFinished } from 'vitest';
import type { Origin } from '../../../src/embed/discovery/protocol.ts';
import type { Pod, PodApi } from '../../../src/embed/kubernetes/pod.ts';
import { openPodController } from '../../../src/embed/kubernetes/pod-platform.ts';
import type { ControllerEnvironment } from '../../../src/embed/member/controller.ts';
import { declareInstanceMetrics } from '../../../src/embed/member/instance-metrics.ts';
import { MetricsRegistry } from '../../../src/metrics/registry.ts';
import { silentLogger } from '../../../src/support/log.ts';
import { clientOf, OLD, pod, report, SELF, voter } from './examples.ts';
import { World } from './world.ts';

/** Runs an instance without data in pod `a`. The returned `change` sends an event to the instance's pod watch. */
async function startInstance(world: World) {
  const listeners: ((own: Pod | undefined) => void)[] = [];
  const watch: PodApi['watch'] = (_, onPod, signal) => {
    listeners.push((own) => signal.aborted || onPod(own));
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
  };
  const warnings: string[] = [];
  const log = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const environment = {
    client: clientOf('a'),
    store: { path: '/data/member', read: async () => undefined },
    dial: world.dial,
    newName: () => 'start-a',
    initCommand: 'lockd init',
    node: { clock: world.clock, log, random: () => 0 },
  } as unknown as ControllerEnvironment;
  const api = { list: world.list, watch };
  const controller = await openPodController(environment, { api, identity: SELF, clientOf, sessionTtlMs: () => 6000 });
  void controller.run();
  onTestFinished(() => controller.stop());
  return { controller, warnings, change: (own: Pod | undefined) => listeners.at(-1)?.(own) };
}

describe('an instance whose pod loses its label and gets it back', () => {
  it('an instance leaves the cluster when its pod loses its label, and rejoins when the label returns', async () => {
    const { controller, change } = await startInstance(new World(report('a')));
    change(undefined);
    expect(controller.report().isLeaving).toBe(true);
    change(pod('a'));
    expect(controller.report().isLeaving).toBe(false);
  });

  it("an instance that has called leave() does not rejoin the cluster when its pod's label returns", async () => {
    const { controller, change } = await startInstance(new World(report('a')));
    change(undefined);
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
  expect(warnings).toEqual([expect.stringContaining('give each application its own secret')]);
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
