import { describe, expect, it } from 'vitest';
import { familyOf, type InitRequest, initCluster } from '../../../../src/embed/discovery/init.ts';
import type { Report } from '../../../../src/embed/discovery/protocol.ts';
import { findOwnPod, watchOwnPod } from '../../../../src/embed/kubernetes/own-pod.ts';
import type { Pod, PodApi } from '../../../../src/embed/kubernetes/pod.ts';
import { describeObstacles } from '../../../../src/embed/worker-thread/pod/auto-init.ts';
import type { Plan } from '../../../../src/embed/worker-thread/pod/conditions.ts';
import { clientOf, OLD, pod, report, SELF, voter, voterIn } from '../../kubernetes/examples.ts';
import { World } from '../../kubernetes/world.ts';

const CREATION: Plan = { lost: undefined, family: familyOf(SELF), missingVoters: [] };
const REPLACEMENT: Plan = { lost: OLD, family: OLD.family, missingVoters: ['b', 'c'].map(voterIn) };
/** The wait before a new cluster is created: 7/6 of the 6 s session TTL in examples.ts. */
const PAUSE_MS = 7000;

describe('an attempt to create or replace a cluster', () => {
  it('before it creates a cluster automatically, a pod waits for old locks to expire, for 7/6 of the longest session TTL of any pod', async () => {
    const world = await new World(report('a'), report('b', {}, { sessionTtlMs: 12_000 })).start(CREATION).pass(15_000);
    expect(world.outcome).toBe('done');
    expect(world.bootstrap).toMatchObject({
      atMs: 14_000,
      args: { family: CREATION.family, origin: { kind: 'created' } },
    });
  });

  it('to replace a lost cluster, a pod stops the surviving nodes, waits for their locks to expire, and records the missing voters', async () => {
    const world = await new World(voter('a', 5000), report('d')).start(REPLACEMENT).pass(61_000);
    expect(world.requests.find(({ op }) => op === 'quarantine')?.atMs).toBe(0);
    const missingVoters = ['b', 'c'].map((name) => ({ client: clientOf(name), clusterId: OLD.id }));
    expect(world.bootstrap).toMatchObject({
      client: clientOf('a'),
      atMs: 60_000,
      args: { replaces: OLD.id, family: OLD.family, origin: { kind: 'replaced', recoveredIndex: 200, missingVoters } },
    });
  });

  it('an automatic cluster replacement waits for a founder whose thread is blocked while it reads its log', async () => {
    const world = new World(report('a'), voter('d', 5000));
    world.onRequest = (op, client) => void (op === 'bootstrap' && world.blockedUntilMs.set(client, 80_000));
    expect((await world.start(REPLACEMENT).pass(81_000)).outcome).toBe('done');
  });

  it('an automatic cluster replacement stops no node while the old cluster may still elect a leader', async () => {
    const world = await new World(voter('a', 29_000), voter('b', 29_000)).start(REPLACEMENT).pass(1000);
    expect([world.outcome, world.clientsOf('reserve')]).toEqual(['the cluster has changed', []]);
  });

  it('automatic cluster creation aborts if an unresponsive pod appears in the final pod list', async () => {
    const world = await new World(report('a')).start(CREATION).pass(PAUSE_MS - 250);
    let count = 0;
    world.onList = () => ++count === 3 && world.pods.set('silent', pod('silent'));
    await world.pass(40_000);
    expect([world.outcome, world.bootstrap]).toEqual([expect.stringContaining('silent does not respond'), undefined]);
  });

  it('automatic cluster creation includes a pod that starts while it waits for old locks to expire, without restarting the wait', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.pods.set('b', pod('b'));
    await world.pass(PAUSE_MS - 2500);
    expect(world.bootstrap).toBeUndefined();
    world.add(report('b'));
    await world.pass(1000);
    expect([world.bootstrap?.atMs, world.clientsOf('reserve')]).toEqual([PAUSE_MS + 1000, ['a', 'b'].map(clientOf)]);
  });

  it('automatic cluster creation waits longer for old locks to expire if a new pod reports a longer session TTL', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.add(report('b', {}, { sessionTtlMs: 12_000 }));
    expect((await world.pass(12_000)).bootstrap?.atMs).toBe(14_000);
  });

  it.each<[string, (world: World) => void, string]>([
    [
      'it loses its exclusive claim on its own instance',
      (world) => world.sockets.get(clientOf('a'))?.emit('close'),
      'reservation has ended',
    ],
    ['a pod appears with a cluster', (world) => world.add(voter('x', 60_000)), 'has appeared with cluster old'],
    ['a pod with another label has a cluster', (world) => world.add(voter('x', 0), { labels: {} }), 'x does not match'],
    ['a missing voter responds', (world) => world.reports.set(clientOf('c'), voter('c', 0)), 'c:7101 does not match'],
  ])(
    'pods abort the automatic replacement of a lost cluster if the situation changes while they wait for old locks to expire (change: %s)',
    async (_, happen, outcome) => {
      const world = await new World(voter('a', 5000)).start(REPLACEMENT).pass(3000);
      happen(world);
      await world.pass(57_000);
      expect([world.outcome, world.bootstrap]).toEqual([expect.stringContaining(outcome), undefined]);
    },
  );

  it('an automatic cluster replacement is blocked by an unresponsive voter whose pod lost its label, but not by another pod at its address', async () => {
    const outcomeWith = async (other: Pod): Promise<string | undefined> => {
      const world = new World(voter('a', 5000));
      world.pods.set(other.name, other);
      return (await world.start(REPLACEMENT).pass(61_000)).outcome;
    };
    expect(await outcomeWith(pod('b', { labels: {} }))).toContain('b does not match the selector, but holds a vote');
    expect(await outcomeWith(pod('database', { labels: {}, ip: 'b' }))).toBe('done');
  });

  it('automatic cluster creation waits for the Kubernetes API to return if it is down at the final check', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.onList = () => {
      if (world.clock.nowMs() < 12_000) throw new Error('the API is down');
    };
    expect((await world.pass(10_000)).bootstrap?.atMs).toBe(12_000);
  });
});

describe('changes while pods create or replace a cluster', () => {
  const SUCCESSOR = { ...OLD, id: 'new', firstIndex: 300, replaces: OLD.id };
  const change = (world: World, name: string, more: Partial<Report>): unknown =>
    world.reports.set(clientOf(name), { ...(world.reports.get(clientOf(name)) as Report), ...more });

  it.each<[string, (world: World) => unknown, string]>([
    ['an empty pod joins the old cluster', (world) => change(world, 'd', { cluster: OLD }), 'd:7101 has appeared'],
    [
      'a surviving voter joins a newer cluster',
      (world) => change(world, 'a', { cluster: SUCCESSOR }),
      'with cluster new',
    ],
    ['a pod finds a leader', (world) => change(world, 'd', { leader: clientOf('x') }), 'has a leader'],
    [
      'it loses its exclusive claim on its own instance',
      (world) => world.sockets.get(clientOf('a'))?.emit('close'),
      'reservation has ended',
    ],
  ])(
    'a pod aborts the automatic replacement of a lost cluster, and closes its connections, if that becomes unsafe while it waits for old locks to expire (case: %s)',
    async (_, happen, outcome) => {
      const world = await new World(report('d'), voter('a', 5000), report('e')).start(REPLACEMENT).pass(3000);
      happen(world);
      await world.pass(57_000);
      expect([world.outcome, world.bootstrap]).toEqual([expect.stringContaining(outcome), undefined]);
      expect([...world.closed]).toEqual(expect.arrayContaining(['d', 'e'].map(clientOf)));
    },
  );

  it('automatic cluster creation aborts without stopping a node if a pod turns out to belong to an existing cluster', async () => {
    const world = await new World(report('a'), voter('b', 60_000)).start(CREATION).pass(250);
    expect([world.outcome, world.clientsOf('reserve')]).toEqual(['the cluster has changed', []]);
  });

  it.each<[string, (world: World) => unknown]>([
    ['a pod starts', (world) => world.add(report('c'))],
    ['the connection to one pod closes', (world) => world.sockets.get(clientOf('b'))?.emit('close')],
  ])(
    'before it creates a cluster automatically, a pod lists the pods again if they changed just before its final check (case: %s)',
    async (_, happen) => {
      const world = await new World(report('a'), report('b')).start(CREATION).pass(PAUSE_MS - 250);
      let lists = 0;
      world.onList = (selector) => selector !== undefined && ++lists === 2 && happen(world);
      await world.pass(250);
      expect([world.outcome, lists]).toEqual(['done', 3]);
      expect(world.clientsOf('quarantine')).toEqual([...world.reports.keys()]);
    },
  );

  it('automatic cluster creation gives up if every pod list contains a new pod', async () => {
    const world = new World(report('a'));
    world.onList = () => world.add(report(`p${world.pods.size}`));
    expect((await world.start(CREATION).pass(250)).outcome).toBe('the pods keep changing');
  });

  it('before it creates a cluster, a pod waits for old locks to expire, and then up to 30 s more for a newly started pod to respond', async () => {
    const world = await new World(report('a')).start(CREATION).pass(3000);
    world.pods.set('b', pod('b'));
    expect((await world.pass(PAUSE_MS + 26_750)).outcome).toBeUndefined();
    expect((await world.pass(250)).outcome).toContain('b does not respond');
  });

  it('an automatic cluster replacement recovers from the log with the latest term, and waits as long as any log requires', async () => {
    const world = new World(voter('a', 30_000), voter('b', 30_000), voter('c', 30_000));
    world.summaries.set(clientOf('b'), { term: 2, index: 150 }).set(clientOf('c'), { pauseMs: 70_000 });
    await world.start({ ...REPLACEMENT, missingVoters: [] }).pass(70_000);
    const args = { above: 200, origin: { recoveredIndex: 150 } };
    expect(world.bootstrap).toMatchObject({ client: clientOf('b'), atMs: 70_000, args });
  });

  it.each<[string, (world: World) => void, string, number]>([
    ['waits while its container restarts', (world) => world.add(voter('b', 0, { id: 'restarted' })), 'b', 200],
    ['proceeds once it is deleted with its disk', (world) => world.remove('b'), 'a', 0],
  ])(
    'if the pod with the only log stops during the pause, an automatic cluster replacement %s',
    async (_, happen, founder, recoveredIndex) => {
      const world = await new World(report('a'), voter('b', 5000)).start(REPLACEMENT).pass(59_000);
      world.remove('b');
      world.pods.set('b', pod('b'));
      expect((await world.pass(20_000)).bootstrap).toBeUndefined();
      happen(world);
      await world.pass(1000);
      expect(world.bootstrap).toMatchObject({ client: clientOf(founder), args: { origin: { recoveredIndex } } });
    },
  );

  it('an automatic cluster replacement ignores an ended pod, and an instance without data outside the selector', async () => {
    const world = new World(voter('a', 5000));
    world.add(voter('x', 0), { labels: {}, hasEnded: true });
    world.add(report('b'), { labels: {} });
    expect((await world.start(REPLACEMENT).pass(60_000)).outcome).toBe('done');
  });

  it('an automatic cluster replacement records at most 12 missing voters, those of the lost cluster first', async () => {
    const earlier = Array.from({ length: 12 }, (_, at) => ({ client: clientOf(`p${at}`), clusterId: 'earlier' }));
    const lost = { ...OLD, origin: { kind: 'replaced' as const, atMs: 0, recoveredIndex: 0, missingVoters: earlier } };
    const world = await new World(voter('a', 5000)).start({ ...REPLACEMENT, lost }).pass(60_000);
    const missingVoters = [{ clusterId: OLD.id }, { clusterId: OLD.id }, ...earlier.slice(0, 10)];
    expect(world.bootstrap?.args).toMatchObject({ origin: { missingVoters } });
  });

  it.each([
    [5, 'p4 is silent'],
    [7, 'p4 is silent; and 2 more'],
  ])(
    'the message that lists the pods that block a new cluster stays short (%i pods, message ends with "%s")',
    (length, end) => {
      const obstacles = Array.from({ length }, (_, at) => ({ name: `p${at}`, reason: 'is silent' }));
      expect(describeObstacles(obstacles).slice(-end.length)).toBe(end);
    },
  );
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
  ])(
    'in Kubernetes, lockd init waits for old locks to expire, and creates a cluster that old clients switch to (options %o, wait %i ms)',
    async (request, atMs, replaces) => {
      const world = new World(report('a'));
      await Promise.all([init(world, request), world.pass(atMs)]);
      expect(world.bootstrap).toMatchObject({ atMs, args: { family, replaces } });
    },
  );

  it('in pods, lockd init --replaces waits for the session TTL that a pod reports, even if no surviving log has such a session', async () => {
    const world = new World(voter('a', 5000), report('d', {}, { sessionTtlMs: 120_000 }));
    await Promise.all([init(world, { force: true, replaces: OLD.id }), world.pass(140_000)]);
    expect(world.bootstrap).toMatchObject({ atMs: 140_000, args: { family: OLD.family } });
  });

  it('lockd init fails with an explanation if a pod is already creating the cluster automatically', async () => {
    const world = new World(report('a', {}, { isInitializing: true }));
    world.reserved.add(clientOf('a'));
    const message = expect.stringContaining('a:7101 is already creating a cluster');
    await expect(init(world, {})).rejects.toMatchObject({ code: 'reserved', message });
  });
});

it('an instance keeps watching its pod through API failures and a missing pod, and stops when the watch reports the deletion of its UID', async () => {
  const world = new World();
  const other = pod('a', { uid: 'other' });
  const states = [pod('a'), undefined, other, pod('a', { labels: {} }), pod('a', { isTerminating: true }), pod('a')];
  let failures = 3;
  const watch: PodApi['watch'] = async (_, onPod) => {
    if (failures-- > 0) throw new Error('status 401');
    const state = states.shift();
    onPod(state, state === other || states.length === 0);
  };
  const reasons: (string | undefined)[] = [];
  const callbacks = { onProblem: () => {}, onRead: (reason: string | undefined) => void reasons.push(reason) };
  const dependencies = { api: { watch, list: world.list }, self: SELF, clock: world.clock, random: () => 1 };
  const [isDeleted] = await Promise.all([
    watchOwnPod({ ...dependencies, ...callbacks }, new AbortController().signal),
    world.pass(3000),
  ]);
  const gone = expect.stringContaining('is not listed');
  expect([isDeleted, states]).toEqual([true, []]);
  expect(reasons).toEqual([
    undefined,
    gone,
    gone,
    'its pod no longer matches the selector',
    'its pod is being deleted',
  ]);
});

it('an instance reports a failed watch of its pod until a later watch has stayed open', async () => {
  const world = new World();
  const problems: (string | undefined)[] = [];
  const watch: PodApi['watch'] = async (_, onPod) => {
    onPod(pod('a'), false);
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

it('the automatic replacement of a lost cluster continues if the only surviving voter stops while the pods wait for old locks to expire', async () => {
  const world = await new World(report('a'), voter('b', 5000)).start(REPLACEMENT).pass(3000);
  world.remove('b');
  await world.pass(57_000);
  expect(world.bootstrap).toMatchObject({ client: clientOf('a'), args: { above: 200, origin: { recoveredIndex: 0 } } });
});

it.each<[Partial<Pod>, string]>([
  [{ uid: 'other' }, 'no longer lists'],
  [{ hasEnded: true }, 'no longer lists'],
  [{ labels: { app: 'blog' } }, 'its labels: app=blog'],
  [{ labels: {} }, 'its labels: none'],
  [{ hasStarted: false }, 'as started yet'],
  [{ ip: undefined }, 'as started yet'],
])('an instance does not start in a pod that the others would overlook (%o)', async (more, message) => {
  const world = new World();
  world.add(report('a'), more);
  await expect(findOwnPod({ list: world.list, watch: async () => {} }, SELF)).rejects.toThrow(message);
});

it('the watch of a pod backs off up to 8 s until one has lasted, and its end by stop() is no deletion', async () => {
  const [world, stopping] = [new World(), new AbortController()];
  const delays: number[] = [];
  const reasons: unknown[] = [];
  const watch: PodApi['watch'] = async (_, onPod) => {
    if (delays.length < 6) return;
    if (delays.length === 7) stopping.abort();
    onPod(pod('a', { hasEnded: true }), false);
    await new Promise<void>((end) => world.clock.after(5000, end));
  };
  const isDeleted = watchOwnPod(
    {
      api: { watch, list: world.list },
      self: SELF,
      clock: world.clock,
      random: (boundMs) => delays.push(boundMs),
      onProblem() {},
      onRead: (reason) => reasons.push(reason),
    },
    stopping.signal,
  );
  await world.pass(13_000);
  expect(delays).toEqual([500, 1000, 2000, 4000, 8000, 8000, 500]);
  expect([await isDeleted, reasons]).toEqual([false, ['its pod is being deleted']]);
});

it('pods stop no node if one of them finds a leader just as its reservation is confirmed', async () => {
  const world = new World(voter('a', 5000));
  let reservations = 0;
  world.onRequest = (op) =>
    op === 'reserve' && ++reservations === 2 ? { ok: true, ...voter('a', 0, { leader: clientOf('x') }) } : undefined;
  await world.start(REPLACEMENT).pass(250);
  expect([world.outcome, world.clientsOf('quarantine')]).toEqual(['the cluster has a leader', []]);
});

it('a pod creates no cluster if its own reservation ends during the last step', async () => {
  const world = await new World(report('a')).start(CREATION).pass(3000);
  world.add(report('b', { index: 1 }));
  world.onRequest = (op) => {
    if (op === 'quarantine') world.sockets.get(clientOf('a'))?.emit('close');
  };
  await world.pass(PAUSE_MS);
  expect([world.outcome, world.bootstrap]).toEqual([expect.stringContaining('reservation has ended'), undefined]);
});

it('a pod that has not started does not delay a new cluster, and connections to other pods are closed', async () => {
  const world = new World(report('a'));
  world.pods.set('b', pod('b', { hasStarted: false, ip: undefined }));
  world.add(report('x'), { labels: {} });
  expect((await world.start(CREATION).pass(PAUSE_MS)).outcome).toBe('done');
  expect(world.closed).toContain(clientOf('x'));
});
