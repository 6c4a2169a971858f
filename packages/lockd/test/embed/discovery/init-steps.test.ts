/** Whole runs of `lockd init` against scripted instances, on a fake clock. */
import { describe, expect, test } from 'vitest';
import { type InitEnvironment, type InitRequest, initCluster } from '../../../src/embed/discovery/init.ts';
import type { LogSummary, Report } from '../../../src/embed/discovery/protocol.ts';
import type { Backup } from '../../../src/embed/discovery/restore.ts';
import { LockTable } from '../../../src/lock-table/lock-table.ts';
import { clientOf, OLD, report, voter } from '../kubernetes/examples.ts';
import { World } from '../kubernetes/world.ts';

const REPLACE: InitRequest = { replaces: OLD.id, force: true };
const AT_ONCE: InitRequest = { ...REPLACE, pauseMs: 0 };
const SUCCESSOR = { id: 'new', family: OLD.family, firstIndex: 300, replaces: OLD.id };
const UNRELATED = { id: 'other', family: 'other', firstIndex: 1, replaces: null };
const SOURCE = { header: undefined, clusterId: OLD.id, family: OLD.family, index: 1, term: 1 };
const BACKUP: Backup = {
  path: 'file',
  source: { ...SOURCE, table: new LockTable(), clientAddresses: new Map(), peerAddresses: new Map() },
  neededBytes: 0,
};

/** Returns the status report of an instance outside Kubernetes that has no data. */
const empty = (name: string, more: Partial<Report> = {}): Report => report(name, { pod: undefined, ...more });
/** Returns the status report of a voter of the lost cluster, outside Kubernetes. */
const survivor = (name: string, more: Partial<Report> = {}): Report => voter(name, 5000, { pod: undefined, ...more });

/** Starts `lockd init`, which discovers every pod of `world`. `outcome` becomes its result or its error. */
function start(world: World, request: InitRequest, more: Partial<InitEnvironment> = {}) {
  const run = { lines: [] as string[], outcome: undefined as unknown };
  const discover = async (): Promise<string[]> => [...world.pods.keys()].map(clientOf);
  const notify = (line: string): void => void run.lines.push(line);
  const settle = (outcome: unknown): void => void (run.outcome = outcome);
  initCluster(request, { clock: world.clock, dial: world.dial, discover, notify, ...more }).then(settle, settle);
  return run;
}

/** Runs `lockd init` for `ms` of fake time. */
async function init(world: World, request: InitRequest, ms = 0, more: Partial<InitEnvironment> = {}) {
  const run = start(world, request, more);
  await world.pass(ms);
  return run;
}

/** Runs `lockd init` for `ms` of fake time, and calls `happen` one second into its wait for old locks to expire. */
async function duringPause(world: World, request: InitRequest, happen: () => void, ms = 60_000) {
  const run = await init(world, request, 1000);
  happen();
  await world.pass(ms - 1000);
  return run;
}

const failure = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });
const quarantines = (world: World): string[] =>
  world.requests.flatMap(({ op, client }) => (op === 'quarantine' ? new URL(client).hostname : []));

describe('the choice of the first voter', () => {
  type Candidate = Partial<Report> & { readonly end?: Partial<LogSummary> };
  const earlier = { ...OLD, id: 'earlier', firstIndex: 1 };

  test.each<[string, Candidate, Candidate]>([
    ['a later last term to a longer log', { end: { term: 3, index: 150 } }, { end: { term: 2, index: 900 } }],
    ['a later last term to a later current term', { term: 3, end: { term: 3 } }, { term: 9, end: { term: 2 } }],
    ['the longer of two logs of one term', { end: { index: 151 } }, { index: 900, end: { index: 150 } }],
    ['a log of the lost cluster to a later term of its predecessor', {}, { cluster: earlier, end: { term: 9 } }],
    [
      'a log of the lost cluster to an earlier one whose instance has not joined',
      {},
      { end: { term: 9, firstIndex: 1 } },
    ],
    ['a log of an earlier cluster to no log', { cluster: earlier }, { end: { term: 0, index: 0 } }],
    ['a longer log to free disk space', { isDiskFull: true, end: { index: 201 } }, {}],
    [
      'a member.left of the lost cluster to a shorter log',
      { cluster: null, end: { index: 201, left: { cluster: OLD, term: 1, index: 201, leftMs: 0 } } },
      {},
    ],
    ['free disk space to an instance that stays', { isLeaving: true }, { isDiskFull: true }],
    ['an instance that stays to a lower level', { level: 4 }, { isLeaving: true }],
    ['the lowest level among equal logs', { level: 3 }, { level: 4 }],
  ])(
    'lockd init --replaces recovers from the instance with the best surviving log (it prefers %s)',
    async (_, better, worse) => {
      for (const best of ['a', 'b', 'c']) {
        const world = new World();
        for (const name of ['a', 'b', 'c']) {
          const { end = {}, ...more } = name === best ? better : worse;
          world.add(survivor(name, more));
          world.summaries.set(clientOf(name), end);
        }
        await init(world, AT_ONCE);
        expect(world.clientsOf('bootstrap')).toEqual([clientOf(best)]);
      }
    },
  );
});

describe('values that depend on all instances', () => {
  test('in Kubernetes, lockd init waits for old locks to expire, for the longest session TTL of any pod', async () => {
    const world = new World(report('a'), report('b', {}, { sessionTtlMs: 12_000 }), report('c'));
    await init(world, {}, 14_000);
    expect(world.bootstrap?.atMs).toBe(14_000);
  });

  test.each([
    ['has seen', 900, 100],
    ['has in its log', 100, 900],
  ])(
    'lockd init --replaces starts the new log above the highest index known to any instance (an index that it %s)',
    async (_, seen, index) => {
      const world = new World(survivor('a'), survivor('b', { index: seen }), survivor('c'));
      world.summaries.set(clientOf('a'), { term: 2 }).set(clientOf('b'), { index });
      await init(world, AT_ONCE);
      expect(world.bootstrap).toMatchObject({ client: clientOf('a'), args: { above: 900 } });
    },
  );

  test.each<[string, Report, string]>([
    ['belongs to the lost cluster', survivor('b', { index: 0 }), OLD.family],
    ['has only seen the lost cluster', empty('b', { lastFound: OLD }), OLD.family],
    ['runs in a pod', report('b'), 'kubernetes-'],
    ['has only seen another cluster', empty('b', { lastFound: UNRELATED }), OLD.id],
  ])(
    "lockd init --replaces marks the new cluster as the old one's successor if it can, so that clients switch to it (one of three instances %s)",
    async (_, one, family) => {
      const world = new World(empty('a'), one, empty('c'));
      await init(world, AT_ONCE);
      expect(world.bootstrap?.args).toMatchObject({ replaces: OLD.id, family: expect.stringMatching(`^${family}`) });
    },
  );

  test('lockd init --replaces warns of the longest session TTL, and the longest lease of an HTTP or Redis lock, in any surviving log', async () => {
    const world = new World(survivor('a'), survivor('b'), survivor('c'));
    world.summaries.set(clientOf('b'), { longestTtlMs: 120_000, longestKeyedLeaseMs: 180_000, coveredTtlMs: 51_000 });
    expect((await init(world, REPLACE)).lines.join()).toMatch(/above 51 s.*session TTL of 2 min.*keyed lease of 3 min/);
  });

  test('lockd init --replaces determines the missing voters from the instance with the highest log index among those that have a member list', async () => {
    const members: Report['members'] = [
      { name: 'b-0f', role: 'voter', client: clientOf('b') },
      { name: 'x', role: 'voter', client: clientOf('x') },
      { name: 'y', role: 'voter', client: null },
      { name: 'z', role: 'learner', client: null },
    ];
    const logs = [{ cluster: OLD, term: 1, index: 201 }];
    const world = new World(survivor('a'), survivor('b', { members, index: 201, logs }), empty('d', { index: 900 }));
    const { lines, outcome } = await init(world, { replaces: OLD.id });
    expect(lines).toEqual(['Missing voters of cluster old: x (x:7101), y.', 'Likely source: the log of b:7101.']);
    expect(outcome).toMatchObject(failure('unconfirmed', '(x (x:7101), y). If a quorum'));
    expect(quarantines(world)).toEqual([]);
  });

  test.each<[string, Report, string]>([
    ['has a leader', survivor('b', { leader: clientOf('x'), leaderlessMs: 0 }), 'has-leader'],
    ['belongs to an unrelated cluster', survivor('b', { cluster: UNRELATED }), 'initialized'],
    ['belongs to a successor without a leader', survivor('b', { cluster: SUCCESSOR }), 'initialized'],
    ['remembers a successor', survivor('b', { cluster: SUCCESSOR, isRemembered: true }), 'initialized'],
  ])(
    'lockd init --replaces fails before it changes anything if recovery would be unsafe (one of three instances %s)',
    async (_, one, code) => {
      const world = new World(survivor('a'), one, survivor('c'));
      expect((await init(world, REPLACE)).outcome).toMatchObject(failure(code, 'b:7101 belongs to cluster'));
      expect(world.clientsOf('reserve')).toEqual([]);
    },
  );

  test.each([
    [OLD.id, 'b:7101 belongs to cluster other, which was created before cluster old'],
    [UNRELATED.id, 'a:7101 belongs to cluster old, which was created after cluster other'],
  ])('beside an unrelated cluster, --replaces %s names the later one, and advises a rename', async (replaces, text) => {
    const world = new World(survivor('a'), survivor('b', { cluster: UNRELATED }));
    const { outcome } = await init(world, { replaces, force: true });
    expect(outcome).toMatchObject(failure('initialized', text));
    expect((outcome as Error).message).toMatch(
      /^(?!.*delete).*rename its data directory by appending \.old.*#choose-between-two/,
    );
  });

  test('a plain lockd init does not recommend --replaces if any instance has a leader', async () => {
    const world = new World(survivor('a'), survivor('b', { leader: clientOf('x'), leaderlessMs: 0 }));
    expect((await init(world, {})).outcome).toMatchObject(failure('initialized', 'has a leader at x:7101'));
  });
});

describe('changes during the pause', () => {
  test("lockd init --replaces stops a voter that returns while it waits for old locks to expire, and recovers from that voter's newer log", async () => {
    const world = new World(survivor('a'));
    const returned = survivor('b', { index: 201 });
    const { lines } = await duringPause(world, REPLACE, () => world.add(returned), 120_000);
    expect(quarantines(world)).toEqual(['a', 'b']);
    expect(world.bootstrap).toMatchObject({ client: clientOf('b'), atMs: 120_000, args: { above: 201 } });
    const others = lines.filter((line) => !line.startsWith('Waiting'));
    expect([lines.length - others.length, others]).toEqual([2, [...new Set(others)]]);
  });

  test('lockd init --replaces waits longer for old locks to expire if a voter returns with a longer session TTL in its log', async () => {
    const world = new World(survivor('a'));
    world.summaries.set(clientOf('b'), { pauseMs: 70_000, coveredTtlMs: 60_000 });
    const { lines } = await duringPause(world, REPLACE, () => world.add(survivor('b')), 70_000);
    expect(world.bootstrap?.atMs).toBe(70_000);
    expect(lines.join()).toMatch(/Waiting 60 s.*TTL above 60 s.*Waiting 10 s/);
  });

  test('lockd init waits longer for old locks to expire if a pod with a longer session TTL starts meanwhile', async () => {
    const world = new World(report('a'));
    await duringPause(world, {}, () => world.add(report('b', {}, { sessionTtlMs: 12_000 })), 14_000);
    expect([world.bootstrap?.atMs, quarantines(world)]).toEqual([14_000, []]);
  });

  test('lockd init --replaces keeps an explicit --pause, but warns if a returning voter knows a longer TTL', async () => {
    const world = new World(survivor('a'));
    world.summaries.set(clientOf('b'), { longestTtlMs: 120_000 });
    const { lines } = await duringPause(world, { ...REPLACE, pauseMs: 2100 }, () => world.add(survivor('b')), 2250);
    expect(world.bootstrap?.atMs).toBe(2250);
    expect(lines).toContainEqual(expect.stringContaining('--pause 140s'));
  });

  test('lockd init --replaces starts the new log above the last index of an instance that has stopped in the meantime', async () => {
    const world = new World(survivor('a'), survivor('b', { index: 900 }));
    world.summaries.set(clientOf('a'), { term: 2 });
    await duringPause(world, REPLACE, () => world.remove('b'));
    expect(world.bootstrap).toMatchObject({ client: clientOf('a'), args: { above: 900 } });
  });

  test("lockd init --replaces stops an instance's node again if their connection was lost while it waited for old locks to expire", async () => {
    const world = new World(survivor('a'), survivor('b'));
    await duringPause(world, REPLACE, () => world.sockets.get(clientOf('b'))?.emit('close'));
    expect(quarantines(world)).toEqual(['a', 'b', 'b']);
  });

  test.each<[string, InitRequest, Report, object]>([
    ['a cluster', { pauseMs: 2000 }, survivor('b'), { code: 'initialized' }],
    ['a leader of the old cluster', AT_ONCE, survivor('b', { leader: clientOf('x') }), { code: 'has-leader' }],
    [
      'the replacement cluster',
      AT_ONCE,
      survivor('b', { cluster: SUCCESSOR, leader: clientOf('x') }),
      { already: true },
    ],
  ])(
    'lockd init creates no cluster if, while it waits for old locks to expire, an instance appears that knows of an existing cluster (it knows %s)',
    async (_, request, late, outcome) => {
      const world = new World(empty('a'));
      const run = await duringPause(world, { ...request, pauseMs: 2000 }, () => world.add(late), 2000);
      expect([run.outcome, world.bootstrap]).toMatchObject([outcome, undefined]);
    },
  );

  test('lockd init --replaces fails if an instance becomes unreachable after the operator has confirmed', async () => {
    const world = new World(survivor('a'), survivor('b'), survivor('c'), empty('d'));
    for (const name of ['c', 'd']) world.reports.delete(clientOf(name));
    const run = await init(world, { replaces: OLD.id, pauseMs: 2000 }, 1000, { confirm: async () => true });
    world.remove('b');
    await world.pass(1000);
    expect(run.outcome).toMatchObject({ code: 'unreachable', message: expect.not.stringMatching(/[cd]:7101/) });
  });

  test('lockd init renews the reservation that keeps other lockd init commands off each instance while it waits, and releases them all at the end', async () => {
    const world = new World(empty('a'), empty('b'));
    await init(world, { pauseMs: 10_000 }, 9000);
    const renewals = world.requests.filter(({ op, client }) => op === 'reserve' && client === clientOf('b'));
    expect(renewals.map(({ atMs }) => atMs)).toEqual([0, 2500, 5000, 7500]);
    await world.pass(1000);
    expect([world.closed.size, world.clock.waitMs]).toEqual([2, Number.POSITIVE_INFINITY]);
  });
});

describe('a log that vanishes during lockd init --replaces', () => {
  const BOTH_WAYS = /b:7101.*run the command again\. Only if it is gone for good, run the command again without it/;
  const refusal = (code: string) => [{ code, message: expect.stringMatching(BOTH_WAYS) }, undefined];
  const previewed = (index: number) => ({ logs: [{ cluster: OLD, term: 1, index }] });

  test.each<[string, Report, Partial<LogSummary>, string]>([
    ['no log', empty('a'), {}, 'all `once` records will be lost'],
    ['a shorter log', survivor('a', { index: 199 }), {}, 'use the log of a:7101, and `once` jobs'],
    ['a longer log of an earlier term', survivor('a', { index: 900 }), { term: 0 }, 'after its entry 900'],
    [
      'a log of an earlier cluster',
      survivor('a', { cluster: { ...OLD, id: 'e', firstIndex: 1 } }),
      { term: 9 },
      'without it, and with --replaces e:',
    ],
    [
      'the memory of an earlier cluster',
      empty('a', { cluster: { ...OLD, id: 'e', firstIndex: 1 }, isRemembered: true }),
      {},
      'without it, and with --replaces e:',
    ],
  ])('fails the command after the pause, if %s remains', async (_, remaining, summary, loss) => {
    const world = new World(remaining, survivor('b'));
    world.summaries.set(clientOf('a'), summary);
    const { outcome } = await duringPause(world, REPLACE, () => world.remove('b'));
    expect([outcome, world.bootstrap]).toMatchObject(refusal('unreachable'));
    expect(outcome).toMatchObject(failure('unreachable', 'up to entry 200. b:7101 has stopped responding'));
    expect(outcome).toMatchObject(failure('unreachable', loss));
  });

  test('fails the command with the true cause if its last entries were only in memory', async () => {
    const world = new World(survivor('b', previewed(207)));
    const { outcome } = await init(world, AT_ONCE);
    expect(outcome).toMatchObject(failure('unreachable', 'had not written its last entries to disk'));
  });

  test('fails the command if its instance returns with an empty disk', async () => {
    const world = new World(empty('a'), survivor('b'));
    const { outcome } = await duringPause(world, REPLACE, () => {
      world.remove('b');
      world.add(empty('b', { id: 'restarted' }));
    });
    expect([outcome, world.bootstrap]).toMatchObject(refusal('unreachable'));
    expect(outcome).toMatchObject(failure('unreachable', 'b:7101 responds, but that log is missing or damaged'));
  });

  test('fails the command if it has appeared in the pause, and vanishes in the extended one', async () => {
    const world = new World(survivor('a'));
    world.summaries.set(clientOf('b'), { pauseMs: 70_000 });
    const returned = survivor('b', { index: 201 });
    const run = await duringPause(world, REPLACE, () => world.add(returned), 61_000);
    world.remove('b');
    await world.pass(69_000);
    expect([run.outcome, world.bootstrap]).toMatchObject(refusal('unreachable'));
  });

  test('fails the command before the pause, if only the preview could read it', async () => {
    const world = new World(survivor('a', previewed(200)), survivor('b', previewed(900)));
    world.summaries.set(clientOf('b'), { term: 0, index: 0 });
    expect([(await init(world, REPLACE)).outcome, world.bootstrap]).toMatchObject(refusal('unreachable'));
  });

  test('fails the command if its instance has responded only while the others were starting', async () => {
    const world = new World();
    const discover = async () => ['a', 'b', 'c'].map(clientOf);
    const run = await init(world, AT_ONCE, 1000, { startupMs: 10_000, discover });
    const log = { index: 200, isCopy: false, isSoleVoter: false, hasLeader: false, isServing: false };
    world.add(survivor('b', { log }));
    await world.pass(1000);
    world.remove('b');
    world.add(empty('a'));
    await world.pass(9000);
    expect([run.outcome, world.bootstrap]).toMatchObject(refusal('unreachable'));
  });

  test.each([
    ['the reservation', 1],
    ['the preview', 2],
    ['the quarantine', 3],
  ])('fails the command if its instance stops in %s', async (_, answered) => {
    const world = new World(empty('a'), survivor('b'));
    world.onRequest = () => {
      if (world.requests.filter(({ client }) => client === clientOf('b')).length === answered)
        world.reports.delete(clientOf('b'));
      return undefined;
    };
    expect([(await init(world, REPLACE, 120_000)).outcome, world.bootstrap]).toMatchObject(refusal('failed'));
  });

  test('fails a command that was confirmed without --force', async () => {
    const world = new World(empty('a'), survivor('b'));
    const run = await init(world, { replaces: OLD.id }, 1000, { confirm: async () => true });
    world.remove('b');
    await world.pass(59_000);
    expect([run.outcome, world.bootstrap]).toMatchObject(refusal('unreachable'));
  });

  test.each<[string, (world: World) => void, Partial<InitEnvironment>]>([
    ['another instance has an equal log', (world) => world.add(survivor('c', { isLeaving: true })), {}],
    ['its instance returns at another address', (world) => world.add(survivor('x', { name: 'b-0f' })), {}],
    ['a backup is restored', () => {}, { backup: BACKUP }],
  ])('does not fail the command if %s', async (_, happen, more) => {
    const world = new World(empty('a'), survivor('b', previewed(200)));
    const run = await init(world, REPLACE, 1000, more);
    world.remove('b');
    happen(world);
    await world.pass(59_000);
    expect(run.outcome).toMatchObject({ already: false });
  });
});

describe('repeated and concurrent commands', () => {
  test.each<[InitRequest, object]>([
    [{ replaces: OLD.id }, { clusterId: SUCCESSOR.id, leader: 'x:7101', already: true }],
    [{ ...REPLACE, replaces: 'mistyped' }, { code: 'initialized' }],
    [{ ...REPLACE, replaces: SUCCESSOR.id }, { code: 'has-leader' }],
    [{ force: true }, { code: 'initialized' }],
  ])(
    'once a lost cluster has been replaced, running lockd init again changes nothing (options %j, outcome %j)',
    async (request, outcome) => {
      const world = new World(empty('a'), survivor('b', { cluster: SUCCESSOR, leader: clientOf('x') }));
      expect((await init(world, request)).outcome).toMatchObject(outcome);
      expect(world.clientsOf('reserve')).toEqual([]);
    },
  );

  test('lockd init fails if an instance joins a cluster just after its first status check', async () => {
    const world = new World(empty('a'), empty('b'));
    world.onRequest = (op, client) =>
      op === 'reserve' && client === clientOf('b') ? { ok: true, ...survivor('b') } : undefined;
    expect([(await init(world, {})).outcome, world.bootstrap]).toMatchObject([{ code: 'initialized' }, undefined]);
  });

  test('lockd init reserves the embedded instances in the order of their IDs, so that of two concurrent commands, one reserves them all', async () => {
    const world = new World(empty('b'), empty('c'), empty('a'));
    await init(world, {});
    expect(world.clientsOf('reserve')).toEqual(['a', 'b', 'c'].map(clientOf));
  });
});

describe('results and errors', () => {
  test('lockd init without options creates the cluster without waiting, and returns its ID and leader', async () => {
    const world = new World(empty('a'));
    expect(await init(world, {})).toEqual({
      outcome: { clusterId: OLD.id, leader: 'a:7101', already: false },
      lines: [expect.stringContaining('Creating a new cluster')],
    });
    expect(world.bootstrap?.args).toEqual({ above: 0 });
  });

  test('lockd init --replaces reports that completed jobs may run again if no log has survived', async () => {
    expect((await init(new World(empty('a')), AT_ONCE)).lines).toContainEqual(expect.stringContaining('No log has'));
  });

  test.each([
    [1, 'until you run: lockd release x --force'],
    [3, '2 more locks had no expiry'],
  ])(
    'lockd init --replaces reports the recovered locks that never expire, and counts those that it cannot name (%i locks, last line: "%s")',
    async (count, last) => {
      const world = new World(survivor('a'));
      world.summaries.set(clientOf('a'), { withoutExpiry: ['x'], withoutExpiryCount: count });
      expect((await init(world, AT_ONCE)).lines.at(-1)).toContain(last);
    },
  );

  test('lockd init fails after 30 s, and does not bootstrap again, if the new cluster gets no leader', async () => {
    const world = new World(empty('a'), empty('b'));
    world.onRequest = (op, client) =>
      op === 'reserve' ? { ok: true, ...world.reports.get(client), leader: null, reason: 'disk error' } : undefined;
    const run = await init(world, {}, 29_750);
    expect(run.outcome).toBeUndefined();
    await world.pass(250);
    expect(run.outcome).toMatchObject(failure('failed', 'does not serve: disk error'));
    expect(world.requests.filter(({ op }) => op === 'bootstrap')).toHaveLength(1);
  });

  test.each<[string, InitEnvironment['discover'], string]>([
    ['fails', () => Promise.reject(new Error('no such name')), 'discovery failed: no such name'],
    ['hangs', () => new Promise(() => {}), 'discovery timed out'],
    ['finds nothing', async () => [], 'discovery returned no address'],
    ['finds only stopped instances', async () => [clientOf('x')], 'no instance responds'],
  ])(
    'lockd init --force fails as unreachable if peer discovery finds no usable instance (discovery %s)',
    async (_, discover, text) => {
      const { outcome } = await init(new World(), { force: true }, 10_000, { discover });
      expect(outcome).toMatchObject(failure('unreachable', text));
    },
  );

  test.each([
    ['reserve', { ok: true }, 'failed'],
    ['quarantine', { ok: true }, 'failed'],
    ['bootstrap', { ok: true }, 'failed'],
    ['bootstrap', {}, 'failed'],
    ['reserve', { ok: false, reason: 'reserved' }, 'reserved'],
    ['quarantine', { ok: false, reason: 'has-leader' }, 'has-leader'],
    ['bootstrap', { ok: false, reason: 'initialized' }, 'initialized'],
    ['bootstrap', { ok: false, reason: 'not-reserved' }, 'failed'],
  ])(
    'lockd init fails with a matching error code if an instance refuses one of its requests (request %s, response %j, code %s)',
    async (failing, answer, code) => {
      const world = new World(survivor('a'));
      world.onRequest = (op) => (op === failing ? answer : undefined);
      expect((await init(world, AT_ONCE)).outcome).toMatchObject(failure(code, 'a:7101'));
    },
  );
});

test('a plain lockd init is refused, also with --force, if an instance is being called by a cluster with a leader', async () => {
  const world = new World(empty('a'), empty('b', { calledBy: clientOf('x') }));
  expect((await init(world, { force: true })).outcome).toMatchObject(failure('initialized', 'x:7101 belongs to'));
});

test('lockd init does not recommend --force beside an instance with another secret', async () => {
  const world = new World(empty('a'), empty('b'));
  world.withOtherSecret.add(clientOf('b'));
  expect((await init(world, {})).outcome).toMatchObject({
    message: expect.stringMatching(/^another secret(?!.*force)/),
  });
});

test('lockd init --replaces starts above the worse log of an instance that has two', async () => {
  const world = new World(survivor('a'));
  world.summaries.set(clientOf('a'), { highestIndex: 900 });
  await init(world, AT_ONCE);
  expect(world.bootstrap?.args).toMatchObject({ above: 900 });
});

test('without a log, cluster.init() names the source in the error that asks for force', async () => {
  const { outcome } = await init(new World(empty('a')), { replaces: OLD.id }, 0, { isSilent: true });
  expect(outcome).toMatchObject(failure('unconfirmed', 'No log has survived'));
});

describe('lockd init directly after the start of the instances', () => {
  const waiting = { startupMs: 10_000, discover: async () => ['a', 'b'].map(clientOf) };

  test.each([{}, { force: true }])('waits until all listen (%o)', async (request) => {
    const world = new World();
    const run = await init(world, request, 1000, waiting);
    for (const name of ['a', 'b']) {
      expect(run.outcome).toBeUndefined();
      world.add(empty(name));
      await world.pass(1000);
    }
    expect(run.outcome).toMatchObject({ already: false });
    expect(run.lines.filter((line) => line.startsWith('Waiting up to 10 s'))).toHaveLength(1);
  });

  test('fails if an instance does not start in time', async () => {
    const { outcome } = await init(new World(empty('a')), {}, 10_000, waiting);
    expect(outcome).toMatchObject(failure('unreachable', 'b:7101'));
  });

  test('does not wait if that cannot change the outcome', async () => {
    const outcomeOf = async (world: World, request = {}) => (await init(world, request, 0, waiting)).outcome;
    expect(await outcomeOf(new World(survivor('a')))).toMatchObject({ code: 'initialized' });
    expect(await outcomeOf(new World(survivor('a')), AT_ONCE)).toMatchObject({ already: false });
    const world = new World(empty('a'));
    world.withOtherSecret.add(clientOf('b'));
    expect(await outcomeOf(world)).toMatchObject(failure('unreachable', 'another secret'));
  });
});

describe('an instance whose thread is blocked by a large lock table', () => {
  const backup = BACKUP;
  const RESTORE: InitRequest = { pauseMs: 1000 };

  /** `step` is an operation, `preview`, or `start` for the first request after the bootstrap. */
  function blockedIn(step: string, forMs: number): World {
    const world = new World(empty('a'));
    world.onRequest = (op, client) => {
      const isPreview = op === 'report' && world.requests.at(-1)?.args['replaces'] !== undefined;
      const current = isPreview ? 'preview' : op === 'reserve' && world.bootstrap !== undefined ? 'start' : op;
      if (current === step && world.blockedUntilMs.size === 0)
        world.blockedUntilMs.set(client, world.clock.nowMs() + forMs);
      return undefined;
    };
    return world;
  }

  test.each([
    ['preview', AT_ONCE, {}],
    ['quarantine', AT_ONCE, {}],
    ['bootstrap', RESTORE, { backup }],
    ['start', RESTORE, { backup }],
  ])('is awaited in the %s, and renewals do not pile up', async (step, request, more) => {
    const world = blockedIn(step, 100_000);
    expect((await init(world, request, 102_000, more)).outcome).toMatchObject({ leader: 'a:7101' });
    expect(world.requests.filter(({ atMs }) => atMs > 1000 && atMs < 100_000)).toMatchObject([{ op: 'reserve' }]);
  });

  test('may take over 30 s to elect itself', async () => {
    const world = new World(empty('a'));
    world.onRequest = (op) =>
      op === 'reserve' && world.clock.nowMs() < 60_000 ? { ok: true, ...empty('a') } : undefined;
    expect((await init(world, RESTORE, 61_000, { backup })).outcome).toMatchObject({ leader: 'a:7101' });
  });

  test.each([
    ['bootstrap', 'It may still create the cluster'],
    ['start', 'It has created cluster old. Check that instance'],
  ])('fails the command after two minutes in the %s, with what is known of the cluster', async (step, text) => {
    const { outcome } = await init(blockedIn(step, 200_000), RESTORE, 122_000, { backup });
    expect(outcome).toMatchObject(failure('failed', text));
    expect(outcome).toMatchObject(failure('failed', 'gone for good, run the command again with --force'));
  });

  test('is not assumed without a log or a backup', async () => {
    const { outcome } = await init(blockedIn('bootstrap', 200_000), {}, 13_000);
    expect(outcome).toMatchObject(failure('failed', 'stopped responding'));
  });

  test('is not assumed in the pause, where a silent connection is replaced', async () => {
    const world = new World(survivor('a'));
    const { outcome } = await duringPause(world, REPLACE, () => world.sockets.get(clientOf('a'))?.removeAllListeners());
    expect([outcome, quarantines(world)]).toMatchObject([{ leader: 'a:7101' }, ['a', 'a']]);
  });

  test('does not cost the best log, whose connection has gone silent meanwhile', async () => {
    const world = new World(survivor('a'), survivor('b'));
    world.summaries.set(clientOf('a'), { index: 100 }).set(clientOf('b'), { index: 900 });
    world.onRequest = (op) => void (op === 'quarantine' && world.blockedUntilMs.set(clientOf('a'), 6000));
    world.clock.after(1000, () => world.sockets.get(clientOf('b'))?.removeAllListeners());
    expect((await init(world, REPLACE, 70_000)).outcome).toMatchObject({ leader: 'b:7101' });
  });

  test('is not assumed while the operator is asked', async () => {
    const world = new World(survivor('a'), survivor('b'));
    world.clock.after(1000, () => world.sockets.get(clientOf('b'))?.removeAllListeners());
    const confirm = () => new Promise<boolean>((resolve) => world.clock.after(30_000, () => resolve(true)));
    const { outcome } = await init(world, { replaces: OLD.id }, 31_000, { confirm });
    expect(outcome).toMatchObject(failure('failed', 'b:7101 stopped responding'));
  });
});
