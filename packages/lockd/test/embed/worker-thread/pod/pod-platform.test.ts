import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Origin, Report } from '../../../../src/embed/discovery/protocol.ts';
import type { Pod, PodApi, PodListener } from '../../../../src/embed/kubernetes/pod.ts';
import { Controller } from '../../../../src/embed/worker-thread/member/controller.ts';
import { declareInstanceMetrics } from '../../../../src/embed/worker-thread/member/instance-metrics.ts';
import { openPodController } from '../../../../src/embed/worker-thread/pod/pod-platform.ts';
import { MetricsRegistry } from '../../../../src/metrics/registry.ts';
import { silentLogger } from '../../../../src/support/log.ts';
import { including } from '../../helpers.ts';
import { clientOf, OLD, pod, report, SELF, voter } from '../../kubernetes/examples.ts';
import { World } from '../../kubernetes/world.ts';

/** Runs an instance without data in pod `a`. The returned `change` sends an event to the instance's pod watch. */
async function startInstance(world: World, more: Partial<PodApi> = {}) {
  const listeners: PodListener[] = [];
  const watch: PodApi['watch'] = (_, onPod, signal) => {
    listeners.push((own, isDeleted) => signal.aborted || onPod(own, isDeleted));
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
  };
  const warnings: string[] = [];
  const log = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const printed: string[] = [];
  const environment = world.environment(log);
  const api = { list: world.list, watch, ...more };
  const controller = await openPodController(environment, {
    api,
    identity: SELF,
    clientOf,
    sessionTtlMs: () => 6000,
    warn: (_, message) => printed.push(message),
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

describe('the turn to create a cluster', () => {
  /** Pod `a` is the third oldest. */
  function thirdInLine(): World {
    const world = new World(report('b'), report('c'));
    world.add(report('a'), { createdMs: 1 });
    return world;
  }

  it('comes 5 s later for each older pod, and the pod reports its attempt while that lasts', async () => {
    const world = thirdInLine();
    const { controller } = await startInstance(world);
    await world.pass(10_000);
    expect(world.clientsOf('reserve')).toEqual([]);
    expect(controller.report()).toMatchObject({
      state: 'uninitialized',
      reason: 'no cluster exists yet: the pods create one automatically',
    });
    await world.pass(3000);
    expect(controller.report().pod).toMatchObject({
      isInitializing: true,
      sessionTtlMs: 6000,
      finding: { type: 'initializing' },
    });
    await world.pass(7000);
    expect([world.bootstrap?.op, controller.report().pod?.isInitializing]).toEqual(['bootstrap', false]);
  });

  it("starts over after another pod's attempt", async () => {
    const world = thirdInLine();
    const { controller } = await startInstance(world);
    await world.pass(8000);
    world.add(report('c', {}, { isInitializing: true }));
    await world.pass(12_000);
    expect(controller.report().pod?.finding).toEqual({ type: 'initializing', reason: including('c is preparing') });
    world.add(report('c'));
    await world.pass(9000);
    expect(world.clientsOf('reserve')).toEqual([]);
  });

  it('does not come while the old cluster may elect a leader', async () => {
    const world = new World(report('a'), voter('b', 6000), voter('c', 6000));
    const { controller } = await startInstance(world);
    await world.pass(3000);
    expect(controller.report().reason).toContain('reaches no leader of cluster old: unless it elects one soon');
  });

  it('ends when the instance stops, which does not count as a deletion', async () => {
    const world = new World(report('a'));
    const { controller, printed } = await startInstance(world);
    await world.pass(3000);
    await controller.stop();
    await world.pass(15_000);
    expect([world.bootstrap, world.clock.timers.size, printed]).toEqual([undefined, 0, []]);
  });

  it('reserves nothing if the instance stops while its attempt lists the pods', async () => {
    const world = new World(report('a'));
    const { controller } = await startInstance(world);
    world.onList = () => void (controller.report().pod?.isInitializing && controller.stop());
    await world.pass(3000);
    expect(world.clientsOf('reserve')).toEqual([]);
  });

  it('names a pod that starts during the attempt and does not respond', async () => {
    const world = new World(report('a'));
    const { controller } = await startInstance(world);
    await world.pass(3000);
    world.pods.set('b', pod('b'));
    await world.pass(6000);
    expect(controller.report().pod?.finding).toEqual({
      type: 'initializing',
      reason: including('b does not respond'),
      blockers: expect.any(String),
    });
  });

  it('is taken again after an interruption, with the missing voters that the stopped nodes no longer report', async () => {
    const world = new World(report('a'), voter('b', 60_000));
    for (const name of 'ab') world.summaries.set(clientOf(name), { pauseMs: 1 });
    await startInstance(world);
    await world.pass(3000);
    world.add(voter('b', 60_000, { members: [] }));
    world.sockets.get(clientOf('a'))?.emit('close');
    await world.pass(12_000);
    expect(world.bootstrap?.args['origin']).toMatchObject({
      missingVoters: [{ client: clientOf('a') }, { client: clientOf('c') }],
    });
  });
});

it('a cluster outside the selector keeps a new pod unready and unreserved, so that it can join', async () => {
  const world = new World(report('a'));
  world.add(voter('x', 0), { labels: {} });
  const { controller } = await startInstance(world);
  await world.pass(2000);
  world.requests.length = 0;
  await world.pass(6000);
  expect(controller.report()).toMatchObject({ state: 'pending', reason: including('x does not match the selector') });
  world.add(voter('x', 0, { leader: clientOf('x') }), { labels: {} });
  await world.pass(1000);
  expect([world.clientsOf('reserve'), world.clientsOf('join')]).toEqual([[], [clientOf('x')]]);
});

it('a new pod is not ready before it has searched the namespace', async () => {
  const world = new World(report('a'));
  world.onList = (selector) => selector ?? expect.unreachable('no API');
  const { controller } = await startInstance(world);
  await world.pass(500);
  expect(controller.report().reason).toBe('no cluster exists yet: the pods create one automatically');
  await world.pass(5000);
  expect(controller.report()).toMatchObject({
    state: 'pending',
    pod: { finding: { type: 'failed', reason: including('no API') } },
  });
});

it('a pod does not join the cluster of another namespace at a reused address', async () => {
  const world = new World(report('a'), report('b', { cluster: OLD, leader: clientOf('b') }, { namespace: 'other' }));
  await startInstance(world);
  await world.pass(3000);
  expect(world.clientsOf('join')).toEqual([]);
});

it('a pod names both a blocking pod and a failing API', async () => {
  const world = new World(report('a'), voter('b', 60_000));
  world.pods.set('c', pod('c'));
  const { controller } = await startInstance(world);
  await world.pass(2000);
  expect(controller.report().pod?.finding).toMatchObject({
    type: 'blocked',
    reason: including('lockd init --replaces old --force'),
  });
  world.onList = () => expect.unreachable('no API');
  await world.pass(3000);
  expect(controller.report().pod?.finding).toMatchObject({
    type: 'failed',
    reason: expect.stringMatching(/c does not respond.*no API/),
  });
});

it('each outage warns anew, and the API is left alone with a leader and during a failover', async () => {
  const world = new World(report('a'));
  world.pods.set('b', pod('b'));
  world.onRequest = (op) => (op === 'join' ? { ok: true, seat: 'full', term: 1, index: 1, members: [] } : undefined);
  const { controller, printed } = await startInstance(world);
  await world.pass(6000);
  world.add(voter('b', 0, { leader: clientOf('b') }));
  await world.pass(2000);
  expect(controller.report()).toMatchObject({ reason: null, pod: { sessionTtlMs: 0, finding: undefined } });
  let lists = 0;
  world.onList = () => lists++;
  await world.pass(5000);
  world.reports.delete(clientOf('b'));
  await world.pass(2000);
  expect(lists).toBe(0);
  await world.pass(15_000);
  expect(printed).toEqual([including('no cluster exists yet'), including('reaches no leader of cluster old')]);
});

it('a pod that cannot watch itself logs that once, and has a warning in its status', async () => {
  const world = new World(report('a'));
  const { controller, warnings } = await startInstance(world, { watch: () => Promise.reject(new Error('403')) });
  await world.pass(3000);
  expect([...warnings, ...controller.report().warnings]).toEqual([
    'cannot watch the pod',
    including('deletion of its pod: 403'),
  ]);
});

it('a terminating pod leaves, and a deleted one also stops its node within 2 s', async () => {
  const world = new World(report('a'));
  const { controller, change } = await startInstance(world);
  const retire = vi.spyOn(controller, 'retire');
  change(pod('a', { isTerminating: true }));
  await world.pass(0);
  expect([controller.report().isLeaving, retire.mock.calls]).toEqual([true, []]);
  change(pod('a'), true);
  await world.pass(0);
  expect(retire).toHaveBeenCalledWith(including('deleted'), 2000);
});

it.each<[Partial<Origin>, string]>([
  [{ kind: 'created' }, 'was created automatically'],
  [{}, 'No log survived'],
  [{ recoveredIndex: 7 }, 'after log entry 7 may be gone'],
])('the status warns of lost data for 10 minutes after the automatic start %j', async (how, loss) => {
  const origin: Origin = { kind: 'replaced', atMs: 0, recoveredIndex: 0, missingVoters: [], ...how };
  const world = new World(report('a'), voter('b', 0, { cluster: { ...OLD, origin }, leader: clientOf('b') }));
  world.onRequest = (op) => (op === 'join' ? { ok: true, seat: 'full', term: 1, index: 1, members: [] } : undefined);
  const { controller } = await startInstance(world);
  await world.pass(1000);
  world.clock.suspend(598_999);
  expect(controller.report().warnings).toEqual([including(loss)]);
  world.clock.suspend(1);
  expect(controller.report().warnings).toEqual([]);
});

it.each([
  ['has not checked yet', { reason: 'theirs' }, {}, 'of the second'],
  ['is leaving', { isLeaving: true }, { finding: { type: 'blocked', reason: 'theirs' } }, 'of the second'],
  ['has lost its address', {}, { uid: 'other', finding: { type: 'blocked', reason: 'theirs' } }, 'of the second'],
] as const)('whose finding a pod in a large fleet adopts if the oldest %s', async (_, more, ofPod, reason) => {
  const world = new World(
    report('oldest', more, ofPod),
    report('second', {}, { finding: { type: 'blocked', reason: 'of the second' } }),
  );
  for (const name of 'abcdefghi') world.add(report(name), { createdMs: 1 });
  const { controller } = await startInstance(world);
  await world.pass(13_000);
  expect(controller.report().reason).toBe(reason);
});

describe('the platform of a scripted instance', () => {
  const LED = voter('a', 0, { leader: clientOf('a') });

  /**
   * Runs only the platform of pod `a`. `become` changes the instance's report, and announces it as a controller does.
   */
  async function startPlatform(world: World) {
    const open = vi.spyOn(Controller, 'open').mockResolvedValue({ run() {}, stop() {} } as never);
    const { printed } = await startInstance(world);
    const { platform = expect.unreachable(), discover } = open.mock.lastCall?.[0] ?? expect.unreachable();
    const own = () => world.reports.get(clientOf('a')) as Report;
    platform.start({ report: own, updateLeaving() {}, async retire() {} });
    await world.pass(0);
    const become = (next: Report, forMs: number) => {
      world.reports.set(clientOf('a'), next);
      platform.follow?.(next.leader === null ? undefined : next.cluster?.id);
      return world.pass(forMs);
    };
    return { printed, discover, become, amended: () => platform.amend(own()) };
  }

  it('rests without a timer while there is a leader, and resumes each time that it is lost', async () => {
    const world = new World(LED);
    world.pods.set('b', pod('b'));
    const { become, amended } = await startPlatform(world);
    for (let outage = 0; outage < 2; outage++) {
      await become(LED, 1000);
      expect(world.clock.timers.size).toBe(0);
      await become(voter('a', 0), 250);
      expect(amended().pod?.finding).toBeUndefined();
      await become(voter('a', 60_000), 250);
      expect(amended().pod?.finding?.type).toBe('blocked');
    }
  });

  it('warns if the cluster is replaced while it rests, and then rests again', async () => {
    const world = new World(LED);
    const { become, printed } = await startPlatform(world);
    const origin: Origin = { kind: 'replaced', atMs: 0, recoveredIndex: 0, missingVoters: [] };
    await become({ ...LED, cluster: { ...OLD, id: 'new', origin } }, 0);
    expect([printed, world.clock.timers.size]).toEqual([[including('No log survived')], 0]);
  });

  it('waits for the older pod again in a second outage', async () => {
    const world = new World(report('older'));
    world.add(voter('a', 60_000), { createdMs: 1 });
    const { become } = await startPlatform(world);
    await world.pass(4000);
    await become(LED, 3000);
    await become(voter('a', 60_000), 4000);
    expect(world.clientsOf('reserve')).toEqual([]);
    await world.pass(3000);
    expect(world.clientsOf('reserve')).toHaveLength(2);
  });

  it('forgets the pods outside the selector once there is a leader', async () => {
    const world = new World(report('a'));
    world.add(voter('x', 0), { labels: {} });
    const { become, discover } = await startPlatform(world);
    await world.pass(1000);
    expect(await discover()).toContain(clientOf('x'));
    await become(LED, 250);
    expect(await discover()).toEqual([clientOf('a')]);
  });

  it('in a large fleet, drops the attempt of a silent oldest pod, and asks that pod first in the next outage', async () => {
    const oldest = report('oldest', {}, { finding: { type: 'initializing', reason: 'of the oldest' } });
    const world = new World(oldest, report('second', {}, { finding: { type: 'blocked', reason: 'of the second' } }));
    for (const name of 'abcdefghi') world.add(voter(name, 60_000), { createdMs: 1 });
    const { become, discover, amended } = await startPlatform(world);
    const reasonAfter = (ms: number) => become(voter('a', 60_000), ms).then(() => amended().reason);
    await discover();
    expect(await reasonAfter(1000)).toBe('of the oldest');
    world.reports.delete(oldest.client);
    expect([await reasonAfter(5000), await reasonAfter(5000)]).toEqual([
      including('waiting for oldest'),
      'of the second',
    ]);
    world.add(oldest);
    await become(LED, 5000);
    expect(await reasonAfter(250)).toBe('of the oldest');
  });

  it.each([
    [false, 'blocked'],
    [true, 'initializing'],
  ])(
    'beside a pod that refuses connections (another is initializing: %s), its finding is "%s"',
    async (isInitializing, type) => {
      const world = new World(report('a'), report('c', {}, { isInitializing }));
      world.pods.set('b', pod('b'));
      const { amended } = await startPlatform(world);
      await world.pass(1000);
      expect(amended().pod?.finding?.type).toBe(type);
    },
  );

  it('finds no fault if another pod has a leader', async () => {
    const world = new World(report('a'), voter('b', 0, { leader: clientOf('b') }));
    const { amended } = await startPlatform(world);
    await world.pass(2000);
    expect(amended().pod?.finding).toBeUndefined();
  });

  it.each([
    ['has a leader', LED, 30_000],
    ['is a member without a leader', voter('a', 0), 2000],
    ['is a client that has had no leader for 3 s', voter('a', 3000, { name: null }), 2000],
    ['has no cluster', report('a'), 2000],
  ])('lists the pods again, and reports a failure while it lasts, if the instance %s', async (_, own, intervalMs) => {
    const world = new World(own);
    const { discover } = await startPlatform(world);
    const discoverAfter = async (ms: number) => {
      world.clock.freeze(ms);
      await Promise.allSettled([discover(), world.pass(0)]);
      return discover().catch(String);
    };
    await discover();
    world.onList = () => expect.unreachable('no API');
    expect([await discoverAfter(intervalMs - 1), await discoverAfter(1)]).toEqual([[own.client], including('no API')]);
    world.onList = () => {};
    expect(await discoverAfter(intervalMs)).toEqual([own.client]);
  });

  it('checks every second as the oldest pod, and reports a failing API although nothing else blocks it', async () => {
    const world = new World(voter('a', 6000), voter('b', 6000));
    const { amended } = await startPlatform(world);
    await world.pass(1000);
    expect((await world.rates(4)).queries).toBe(2);
    world.onList = () => expect.unreachable('no API');
    await world.pass(1000);
    expect(amended().pod?.finding).toMatchObject({
      type: 'failed',
      reason: including('no leader of cluster old: the pods cannot'),
    });
  });

  it.each([
    ['another pod has a cluster', voter('c', 60_000), {}],
    ['it is leaving', report('c'), { isLeaving: true }],
  ])('does not pass as uninitialized beside a stuck terminating pod if %s', async (_, other, more) => {
    const world = new World(report('a', { leaderlessMs: 60_000, ...more }), other);
    world.pods.set('b', pod('b', { isTerminating: true }));
    world.silent.add(clientOf('b'));
    const { amended } = await startPlatform(world);
    await world.pass(12_000);
    expect(amended()).toMatchObject({ state: 'pending', pod: { finding: { reason: including('b ') } } });
  });

  it('records the voters that are missing when it starts its attempt, not when the outage began', async () => {
    const world = new World(voter('a', 6000), voter('b', 6000));
    world.summaries.set(clientOf('a'), { pauseMs: 1 });
    await startPlatform(world);
    await world.pass(1000);
    world.remove('b');
    await world.pass(9000);
    expect(world.bootstrap?.args['origin']).toMatchObject({
      missingVoters: [{ client: clientOf('b') }, { client: clientOf('c') }],
    });
  });
});
