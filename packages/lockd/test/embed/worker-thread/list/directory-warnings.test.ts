import { describe, expect, test } from 'vitest';
import { NO_QUORUM_AFTER_MS } from '../../../../src/cluster/timing.ts';
import type { InitRequest } from '../../../../src/embed/discovery/init.ts';
import { isSuccessor, isVoter } from '../../../../src/embed/discovery/protocol.ts';
import { DirectoryWarnings, type Note, type Use } from '../../../../src/embed/worker-thread/list/directory-warnings.ts';
import { EXPECTED_AT_FIRST } from '../../../../src/explain/first-deploy.ts';
import { including } from '../../helpers.ts';
import { Fleet, type Instance, type Volume } from '../member/fleet.ts';

const ABC = ['a', 'b', 'c'];

/** Three machines with notes. A path and a disk together identify a data directory. */
class Machines {
  readonly fleet = new Fleet();
  readonly #volumes = new Map<string, Volume>();
  readonly #notes = new Map<string, readonly Use[]>();
  readonly #running = new Map<string, Instance & { readonly warnings: string[] }>();

  static async founded() {
    const machines = new Machines();
    await machines.restart(ABC, '/1');
    return { machines, fleet: machines.fleet, first: await machines.healthy() };
  }

  get reports() {
    return [...this.#running.values()].map(({ report }) => report());
  }

  kill(host: string): void {
    this.#running.get(host)?.kill();
    this.#running.delete(host);
  }

  async restart(
    hosts: readonly string[],
    dataDir: string,
    disk = 'mounted',
    noteRead = Promise.resolve(),
  ): Promise<void> {
    for (const host of hosts) this.kill(host);
    for (const host of hosts) {
      const key = `${host} ${dataDir} ${disk}`;
      this.#volumes.set(key, this.#volumes.get(key) ?? {});
      const uses = this.#notes.get(host) ?? [];
      const hasDataElsewhere = dataDir !== (uses[0]?.dataDir ?? dataDir);
      const note: Note = { dataDir, uses, hasDataElsewhere, write: async (next) => void this.#notes.set(host, next) };
      const warnings: string[] = [];
      const warn = (code: string, message: string): void => void warnings.push(`${code}: ${message}`);
      const instance = await this.fleet.startListed(host, ABC, this.#volumes.get(key), {
        note: noteRead.then(() => note),
        warn,
      });
      this.#running.set(host, { ...instance, warnings });
    }
  }

  loseNotes(hosts = ABC): void {
    for (const host of hosts) this.#notes.delete(host);
  }

  /** Starts without data and without notes, as in new containers. */
  async startWithoutNotes() {
    this.loseNotes();
    await this.restart(ABC, '/1', 'unmounted');
  }

  /** Resolves to the cluster that the instances then create. */
  async replace() {
    await this.startWithoutNotes();
    return this.healthy();
  }

  /** Follows the advice for a cluster that is lost for good. */
  async initAgain(request: InitRequest = { pauseMs: 0 }) {
    await this.fleet.until(
      () => this.reports.every(({ reason }) => reason?.includes('no instance has that data')),
      5000,
    );
    await this.fleet.init(request);
    return this.healthy();
  }

  /** Resolves to the cluster in which all are voters. */
  async healthy() {
    await this.fleet.until(
      () =>
        this.reports.every(
          (each, _, [one]) => each.state === 'ready' && isVoter(each) && each.cluster?.id === one?.cluster?.id,
        ),
      60_000,
    );
    await this.fleet.time.pass(500);
    return this.reports[0]?.cluster ?? expect.unreachable();
  }

  /** Returns each instance's warnings since the last call. */
  takeWarnings(): string[][] {
    return [...this.#running.values()].map(({ warnings }) => warnings.splice(0));
  }
}

function expectWarnings(machines: Machines, ...patterns: string[]): void {
  expect(machines.takeWarnings()).toEqual(ABC.map(() => patterns.map((pattern) => expect.stringMatching(pattern))));
}

test('a first start has two warnings, and a restart has none', async () => {
  const { machines } = await Machines.founded();
  expectWarnings(
    machines,
    '^LOCKD_CREATING_CLUSTER: no cluster exists yet',
    `^LOCKD_NEW_CLUSTER: .*${EXPECTED_AT_FIRST} If this is the first deploy, you need to do nothing`,
  );
  await machines.restart(ABC, '/1');
  await machines.healthy();
  expectWarnings(machines);
});

test('in a rolling deploy into a new folder, and in its rollback, each instance names both directories', {
  tags: 'thorough',
}, async () => {
  const { machines, first } = await Machines.founded();
  for (const [from, to] of [
    ['/1', '/2'],
    ['/2', '/1'],
  ] as const) {
    for (const host of ABC) {
      await machines.restart([host], to);
      await machines.healthy();
    }
    expectWarnings(
      machines,
      `^LOCKD_SEVERAL_DATA_DIRS: this instance starts in ${to}.* last ran in ${from}`,
      `${first.id} has survived, so keep the present directory, ${to}, and do not go back to ${from}`,
    );
  }
});

test('instances without their volumes warn at once, create no cluster, and resume with the volumes', {
  tags: 'thorough',
}, async () => {
  const { machines, fleet, first } = await Machines.founded();
  await machines.restart(ABC, '/1', 'unmounted');
  expectWarnings(machines, `starts in /1 without data, but last ran there with cluster ${first.id}$`);
  await fleet.time.pass(60_000);
  for (const { cluster, reason } of machines.reports) {
    expect(cluster).toBeNull();
    expect(reason).toMatch(
      new RegExp(`a:7101 last ran with cluster ${first.id} in /1.*--from FILE.*init --pause 18s\`$`),
    );
  }
  await machines.restart(ABC, '/1');
  expect(await machines.healthy()).toEqual(first);
  expectWarnings(machines);
});

test('lockd init after a noted loss waits for the old locks, and creates a successor', async () => {
  const { machines, fleet, first } = await Machines.founded();
  await machines.restart(ABC, '/2');
  expect(isSuccessor(await machines.initAgain({}), first)).toBe(true);
  expect(fleet.initLines.slice(-2)).toEqual([
    including('no session TTL and no lease of a keyed lock was above 15 s'),
    including('Waiting 18 s for the locks'),
  ]);
});

test('lockd init creates a successor although the notes are lost during its pause', async () => {
  const { machines, fleet, first } = await Machines.founded();
  await machines.restart(ABC, '/2');
  await fleet.time.pass(1000);
  const init = fleet.beginInit({}, ABC);
  await fleet.time.pass(10_000);
  await machines.startWithoutNotes();
  const { clusterId } = await fleet.finish(init, 60_000);
  const second = await machines.healthy();
  expect(second.id).toBe(clusterId);
  expect(isSuccessor(second, first)).toBe(true);
});

describe('old directories that return after a later cluster', () => {
  async function withLaterCluster() {
    const { machines, fleet, first } = await Machines.founded();
    await machines.restart(ABC, '/2');
    const second = await machines.initAgain();
    expectWarnings(machines, 'starts in /2 without data');
    return { machines, fleet, first, second };
  }

  test.each(['the later directories', 'lockd init'])(
    'have no leader, and the advice to use %s works (guarantee 2)',
    async (way) => {
      const { machines, fleet, first, second } = await withLaterCluster();
      const lastIndex = Math.max(...machines.reports.map(({ index }) => index));
      await machines.restart(ABC, '/1');
      await fleet.time.pass(30_000);
      expectWarnings(machines, `starts in /1 with cluster ${first.id}, but last ran in /2 with cluster ${second.id}$`);
      const advice = `later cluster ${second.id} in /2\\. Start the instances .* --replaces ${first.id}$`;
      expect(machines.reports).toMatchObject(ABC.map(() => ({ leader: null, reason: expect.stringMatching(advice) })));
      if (way === 'lockd init') await fleet.init({ replaces: first.id, force: true, pauseMs: 0 });
      else await machines.restart(ABC, '/2');
      const { id, replaces, firstIndex } = await machines.healthy();
      const outcome = way === 'lockd init' ? replaces === first.id && firstIndex > lastIndex : id === second.id;
      expect(outcome).toBe(true);
    },
  );

  test('offer lockd init only late, and after the check for a partition, while an instance is unreachable', async () => {
    const { machines, fleet } = await withLaterCluster();
    machines.kill('c');
    await machines.restart(['a', 'b'], '/1');
    await fleet.time.pass(5000);
    expect(machines.reports[0]?.reason).toMatch(/must not resume.*c:7101.*run lockd status on their machines$/);
    await fleet.time.pass(NO_QUORUM_AFTER_MS);
    expect(machines.reports[0]?.reason).toMatch(/run lockd status on their machines.*--replaces/);
  });

  test.each([
    [2000, false],
    [20_000, true],
  ])('whose notes take %i ms to read resume: %s', { tags: 'thorough' }, async (delayMs, resumes) => {
    const { machines, fleet } = await withLaterCluster();
    let arrive = (): void => {};
    await machines.restart(ABC, '/1', 'mounted', new Promise((resolve) => (arrive = resolve)));
    await fleet.time.pass(delayMs);
    arrive();
    await fleet.time.pass(10_000);
    expect(machines.reports[0]?.leader !== null).toBe(resumes);
  });

  test('resume if a quorum has no note, and the instance with a note joins them, and advises a restore', async () => {
    const { machines, first } = await withLaterCluster();
    machines.loseNotes(['a', 'b']);
    await machines.restart(ABC, '/1');
    expect(await machines.healthy()).toEqual(first);
    expect(machines.takeWarnings()[2]?.at(-1)).toMatch(/has resumed in \/1.*lower fencing tokens.*Restore/);
    await machines.restart(ABC, '/1');
    expect(await machines.healthy()).toEqual(first);
  });
});

test('no cluster is created before the notes have been read', { tags: 'thorough' }, async () => {
  const { machines, fleet } = await Machines.founded();
  let arrive = (): void => {};
  await machines.restart(ABC, '/2', 'mounted', new Promise((resolve) => (arrive = resolve)));
  await fleet.time.pass(30_000);
  expect(machines.reports[0]).toMatchObject({ cluster: null, reason: including('has not read yet') });
  arrive();
  await machines.initAgain();
  expectWarnings(machines, 'starts in /2 without data');
});

test('if two instances without data take the quorum away, their old directories bring it back', {
  tags: 'thorough',
}, async () => {
  const { machines, fleet, first } = await Machines.founded();
  const names = machines.reports.map(({ name }) => name);
  await machines.restart(['b', 'c'], '/2');
  await fleet.time.pass(20_000);
  expect(machines.reports.map(({ leader }) => leader)).toEqual([null, null, null]);
  await machines.restart(['b', 'c'], '/1');
  expect(await machines.healthy()).toEqual(first);
  expect(machines.reports.map(({ name }) => name)).toEqual(names);
});

test.each([
  ['was moved', 0, { dataDir: '/2' }],
  ['was moved after its member had left', 0, { dataDir: '/2', name: null }],
  ['has joined a later cluster without `autoInit`', 0, { id: 'unnoted', firstIndex: 9 }],
  ['was copied', 1, { dataDir: '/2', hasDataElsewhere: true }],
  ['belongs to the release before a deleted one', 1, { dataDir: '/2', name: 'a-0' }],
  ['has an earlier cluster', 1, { id: 'unnoted', firstIndex: 1 }],
  ['has a later cluster that was given up', 1, { id: 'stale', firstIndex: 7 }],
])('a directory that %s causes %i warnings at the start', async (_, count, change) => {
  const last = { id: 'last', firstIndex: 5, dataDir: '/1', name: 'a-1' };
  const { id, firstIndex, name, ...found } = { ...last, hasDataElsewhere: false, ...change };
  const note = { ...found, uses: [last, { ...last, id: 'stale', firstIndex: 7 }], write: async () => {} };
  const codes: string[] = [];
  const warnings = new DirectoryWarnings({ wallMs: () => 0, after: () => () => {} }, (code) => void codes.push(code));
  await warnings.onStart({ name, cluster: { id, firstIndex, family: 'list', replaces: null } }, Promise.resolve(note));
  expect(codes).toHaveLength(count);
});

describe('directories of two clusters', { tags: 'thorough' }, () => {
  async function stoppedBy(event: string) {
    const { machines, fleet, first: earlier } = await Machines.founded();
    const later = await machines.replace();
    if (event === 'one stale directory') {
      machines.loseNotes();
      await machines.restart(ABC, '/1');
      await machines.healthy();
      await machines.restart(['c'], '/1', 'unmounted');
    } else {
      for (const host of ['a', 'b']) machines.kill(host);
      await machines.restart(['a', 'b'], '/1');
    }
    // LOCKD_NOT_READY quotes the reason only once, after 10 s.
    await fleet.time.pass(9000);
    return { machines, fleet, earlier: earlier.id, later: later.id };
  }

  test.each([
    ['one stale directory', 'earlier', /^Recovering from the log of [ab]:7101/],
    ['two returning directories', 'later', /^Recovering from the log of c:7101/],
  ] as const)('after %s, the advice recovers the %s cluster (guarantee 2)', async (event, choice, source) => {
    const { machines, fleet, ...ids } = await stoppedBy(event);
    const { earlier, later } = ids;
    for (const { reason } of machines.reports) {
      expect(reason).toContain(`${later} at c:7101, and the earlier ${earlier} at a:7101 and b:7101`);
      expect(reason).toContain(`To keep those of ${later}, run: lockd init --replaces ${later}.`);
      expect(reason).toMatch(new RegExp(`of ${earlier}, stop the application at c:7101, .* --replaces ${earlier}$`));
    }
    const lastIndex = Math.max(...machines.reports.map(({ index }) => index));
    await expect(fleet.init({ replaces: later })).rejects.toMatchObject({ code: 'unconfirmed' });
    for (const host of ['a', 'b'])
      expect(fleet.initLines).toContainEqual(
        expect.stringMatching(`^Not used: the log of ${host}:7101.*${earlier}.*/data/member.previous`),
      );
    expect(fleet.initLines.at(-1)).toMatch(new RegExp(`--replaces ${earlier}.*--from`));

    if (choice === 'earlier') await machines.restart(['c'], '/1', 'emptied');
    await fleet.init({ replaces: ids[choice], force: true, pauseMs: 0 });
    expect(fleet.initLines).toContainEqual(expect.stringMatching(source));
    expect((await machines.healthy()).firstIndex).toBeGreaterThan(lastIndex);
  });

  test('while an instance is unreachable, the commands come late, and after the check for a partition', async () => {
    const { machines, fleet } = await stoppedBy('two returning directories');
    machines.kill('b');
    await fleet.time.pass(2000);
    expect(machines.reports[0]?.reason).toEqual(including('different clusters'));
    expect(machines.reports[0]?.reason).not.toContain('--replaces');
    await fleet.time.pass(25_000);
    expect(machines.reports[0]?.reason).toMatch(/run lockd status.*lost for good.*--replaces.*--replaces/);
  });
});
