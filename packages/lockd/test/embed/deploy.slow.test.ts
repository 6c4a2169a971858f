import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, type LockClient } from '@lockd/client';
import { jsonLines, LAST_RELEASE, LockdProcess, neighbouringPorts, Release, until, within } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { InstanceStatus } from '../../src/index.ts';
import { LAST_RELEASE_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { VERSION } from '../../src/support/version.ts';
import { type DnsServer, startDnsServer } from '../support/dns-server.ts';
import { startWorker, type Worker } from '../support/embed-worker.ts';
import { unpack } from '../support/kept-state.ts';

const NAME = 'shop.test';
const SECRET = 's'.repeat(32);
const OTHER_SECRET = 't'.repeat(32);

interface Pod extends Worker {
  readonly host: string;
  readonly dataDir: string;
}

let directory: string;
let port: number;
let dns: DnsServer;
let hosts: number;
let lastToken: number;
let started: Pod[];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-deploy-'));
  const own = directory;
  onTestFinished(() => rmSync(own, { recursive: true, force: true, maxRetries: 5 }));
  port = await neighbouringPorts(101);
  dns = await startDnsServer();
  hosts = 1;
  lastToken = 0;
  started = [];
});

afterEach(() => dns.close());

/** Adds a new address to DNS, and returns it. It stays there until `unpublish`, even if its instance has stopped. */
function publish(): string {
  const host = `127.0.0.${++hosts}`;
  dns.records.set(NAME, [...(dns.records.get(NAME) ?? []), host]);
  return host;
}

function unpublish(...gone: readonly string[]): void {
  dns.records.set(NAME, dns.records.get(NAME)?.filter((host) => !gone.includes(host)) ?? []);
}

type StartOptions = {
  readonly secret?: string;
  readonly dataDir?: string;
  readonly lockd?: string;
  readonly minVoters?: number;
};

async function start(options: StartOptions = {}): Promise<Pod> {
  const host = publish();
  const { secret = SECRET, dataDir = join(directory, host) } = options;
  const worker = await startWorker(
    { peers: `dns:${NAME}`, secret, host, port, dataDir, minVoters: options.minVoters },
    dns.nodeOptions,
    options.lockd,
  );
  const pod = { ...worker, host, dataDir };
  started.push(pod);
  return pod;
}

async function close(pod: Pod): Promise<void> {
  await Promise.all([pod.call('close'), once(pod.child, 'exit')]);
}

async function kill({ child }: Pod): Promise<void> {
  child.kill('SIGKILL');
  await once(child, 'exit');
}

function beginInit(...args: readonly string[]): LockdProcess {
  const environment = { LOCKD_PEERS: `dns:${NAME}`, LOCKD_SECRET: SECRET, NODE_OPTIONS: dns.nodeOptions };
  const run = new LockdProcess(['init', '--port', String(port), ...args], environment);
  onTestFinished(() => void run.child.kill('SIGKILL'));
  return run;
}

async function init(...args: readonly string[]) {
  const run = beginInit(...args);
  return { code: await run.ended(), output: run.stdout + run.stderr };
}

const statusOf = (pod: Pod): Promise<InstanceStatus> => pod.call('status');

/**
 * Expects that `settled()` resolves with 'ready'. If it does not, the error has the state and log of every instance.
 */
async function expectReady(pod: Pod): Promise<void> {
  const state = await pod.call<string>('settled');
  if (state === 'ready') return;
  const reports = await Promise.all(started.map(describePod));
  throw new Error([`${pod.host} has settled as '${state}'`, ...reports].join('\n'));
}

async function describePod(pod: Pod): Promise<string> {
  const { host, child } = pod;
  if (!child.connected) return `${host} has ended with ${child.exitCode ?? child.signalCode}`;
  const status = await within(statusOf(pod), 5000);
  const log = status === undefined ? [] : await pod.call<string[]>('log');
  return [`${host}: ${JSON.stringify(status) ?? 'no response'}`, ...log.slice(-12)].join('\n  ');
}

/** Waits until the voters are exactly these instances. */
async function untilVoters(pods: readonly Pod[]): Promise<void> {
  const expected = pods.map(({ host }) => `wss://${host}:${port}`).sort();
  const areVoters = async (): Promise<boolean> => {
    const members = (await statusOf(pods[0]!)).node?.members ?? [];
    const voters = members.filter(({ role }) => role === 'voter').map(({ client }) => client ?? '');
    return voters.sort().join() === expected.join();
  };
  await until(`the voters ${expected.join()}`, areVoters);
}

async function createCluster(options: StartOptions = {}): Promise<[Pod, Pod, Pod]> {
  const pods = await Promise.all([start(options), start(options), start(options)]);
  expect(await init()).toEqual({ code: 0, output: expect.stringContaining('was created') });
  await untilVoters(pods);
  await expectGrant(pods[0]);
  return pods;
}

/** Replaces each instance by one with a new address and an empty disk. */
async function deploy(old: readonly Pod[], options: StartOptions = {}): Promise<Pod[]> {
  const fresh: Pod[] = [];
  for (const pod of old) {
    const next = await start(options);
    await expectReady(next);
    await close(pod);
    await expectGrant(next);
    fresh.push(next);
  }
  return fresh;
}

/** Expects that the instance gets a lock, with a higher fencing token than all earlier ones. */
async function expectGrant(pod: Pod): Promise<void> {
  const token = await pod.call<number>('cycle', 'counter');
  expect(token).toBeGreaterThan(lastToken);
  lastToken = token;
}

/**
 * Takes a lock with a client outside the instances. The returned function expects that it is still held, and releases
 * it.
 */
async function hold(name = 'held throughout', secret = SECRET): Promise<() => Promise<void>> {
  const witness: LockClient = await connect({ endpoints: [`dns:${NAME}:${port}`], secret, sessionTtl: '60s' });
  onTestFinished(() => witness.close());
  const lock = await witness.acquire(name);
  return async () => {
    expect((await witness.inspect(name)).holders).toMatchObject([{ token: lock.token }]);
    expect(lock.held).toBe(true);
    await witness.close();
  };
}

// macOS has only one loopback address.
describe.runIf(process.platform === 'linux')('instances that find each other through DNS', { timeout: 300_000 }, () => {
  test('an embedded cluster keeps a lock through a rolling deploy and kill -9 of the leader, and refuses a second lockd init', async () => {
    const old = await createCluster();
    const expectHeld = await hold();
    const pods = [...(await deploy(old)), await start()];
    await expectReady(pods[3]!);
    const { leader, members } = (await statusOf(pods[3]!)).node!;
    const leaderUrl = members.find(({ name }) => name === leader)?.client;
    const survivors = pods.filter(({ host }) => `wss://${host}:${port}` !== leaderUrl);
    await kill(pods.find((pod) => !survivors.includes(pod))!);
    await expectGrant(survivors[0]!);
    await untilVoters(survivors);
    await expectHeld();
    expect(await init()).toEqual({ code: 1, output: expect.stringContaining('which has a leader') });
  });

  test('the first rolling deploy of embed() is not blocked by old instances without lockd, and only one of two concurrent lockd init runs succeeds', {
    tags: 'full',
  }, async () => {
    const pods: Pod[] = [];
    for (const withoutLockd of [publish(), publish(), publish()]) {
      pods.push(await start());
      expect(await pods.at(-1)!.call('settled')).toBe('uninitialized');
      if (pods.length < 3) unpublish(withoutLockd);
    }
    const [last = ''] = dns.records.get(NAME) ?? [];
    expect(await init()).toEqual({ code: 69, output: expect.stringContaining(`${last}:${port}`) });
    unpublish(last);
    // The --pause makes the two commands overlap.
    const results = await Promise.all([init('--pause', '2s'), init('--pause', '2s')]);
    expect(results.filter(({ code }) => code === 0)).toHaveLength(1);
    await untilVoters(pods);
    const statuses = await Promise.all(pods.map(statusOf));
    expect(new Set(statuses.map(({ clusterId }) => clusterId)).size).toBe(1);
  });

  test('an embedded cluster keeps a lock if all instances close at once, and restart with their disks at new addresses', {
    tags: 'full',
  }, async () => {
    const old = await createCluster();
    const expectHeld = await hold();
    await Promise.all(old.map(close));
    unpublish(...old.map(({ host }) => host));
    const pods = await Promise.all(old.map(({ dataDir }) => start({ dataDir })));
    await untilVoters(pods);
    await expectGrant(pods[0]!);
    await expectHeld();
  });

  test('an embedded cluster keeps a lock if one voter shuts down while another has crashed', {
    tags: 'full',
  }, async () => {
    const [dead, leaving, last] = await createCluster();
    const expectHeld = await hold();
    await kill(dead);
    await close(leaving);
    await untilVoters([last]);
    await expectGrant(last);
    await expectHeld();
  });

  test('lockd init --replaces creates a new cluster after a lost quorum, even if an earlier run of it was killed', async () => {
    const [survivor, ...lost] = await createCluster();
    const { clusterId } = await statusOf(survivor);
    await Promise.all(lost.map(kill));
    unpublish(...lost.map(({ host }) => host));
    const pods = [survivor, ...(await Promise.all([start(), start()]))];
    await until('the loss of the leader', async () => (await statusOf(survivor)).reason?.includes('reaches no leader'));
    const replace = ['--replaces', clusterId!, '--force', '--pause'];
    const interrupted = beginInit(...replace, '1h');
    await interrupted.until(
      'the pause',
      () => `${interrupted.stdout}${interrupted.stderr}`.match(/Waiting/) ?? undefined,
    );
    interrupted.child.kill('SIGKILL');
    await interrupted.ended();
    expect((await statusOf(survivor)).reason).toContain(`no leader of cluster ${clusterId}`);

    expect(await init(...replace, '1s')).toEqual({
      code: 0,
      output: expect.stringContaining(`log of ${survivor.host}`),
    });
    await untilVoters([pods[1]!, pods[2]!, survivor]);
    await until('a new session', async () => (await statusOf(survivor)).state === 'ready');
    expect((await statusOf(survivor)).clusterId).not.toBe(clusterId);
    await expectGrant(survivor);
  });

  test.each([0, 1])(
    'an instance reports the new cluster as soon as its cluster.init({ replaces }) resolves, whichever survivor has created it (caller: %i)',
    { tags: 'full' },
    async (caller) => {
      const [voter, ...lost] = await createCluster();
      const survivors = [voter, await start()];
      await expectReady(survivors[1]!);
      const { clusterId } = await statusOf(voter);
      await Promise.all(lost.map(kill));
      unpublish(...lost.map(({ host }) => host));
      for (const pod of survivors)
        await until('the loss of the leader', async () => (await statusOf(pod)).reason?.includes('reaches no leader'));
      const created = await survivors[caller]!.call<{ clusterId: string }>('replace', clusterId!);
      expect((await statusOf(survivors[caller]!)).clusterId).toBe(created.clusterId);
    },
  );

  test('an embedded cluster keeps its locks while the secret is rotated in three rolling deploys', {
    tags: 'full',
  }, async () => {
    const [oldFirst, newFirst] = [`${SECRET},${OTHER_SECRET}`, `${OTHER_SECRET},${SECRET}`];
    let pods: Pod[] = await createCluster();
    const expectFirstHeld = await hold('first', oldFirst);
    pods = await deploy(pods, { secret: oldFirst });
    const expectSecondHeld = await hold('second', newFirst);
    pods = await deploy(pods, { secret: newFirst });
    await expectFirstHeld();
    await untilVoters(await deploy(pods, { secret: OTHER_SECRET }));
    await expectSecondHeld();
  });

  test('an embedded cluster keeps a lock through an upgrade from the last release and a rollback, both with new disks and with kept disks', async () => {
    const earlier = LAST_RELEASE.version;
    const release = new Release();
    onTestFinished(() => release.remove());
    const released = { lockd: release.urlOf('lockd/dist/esm/index.js') };
    let pods: Pod[] = await createCluster(released);
    const { clusterId } = await statusOf(pods[0]!);
    const expectHeld = await hold();
    const expectVersion = async (version: string): Promise<void> => {
      await untilVoters(pods);
      for (const pod of pods) expect(await statusOf(pod)).toMatchObject({ clusterId, node: { version } });
    };
    for (const [version, options] of [
      [VERSION, {}],
      [earlier, released],
    ] as const) {
      pods = await deploy(pods, options);
      await expectVersion(version);
    }
    for (const [version, options] of [
      [VERSION, {}],
      [earlier, released],
    ] as const) {
      for (const [at, pod] of pods.entries()) {
        // The second instance crashes, so that the other version opens its log.
        await (at === 1 ? kill(pod) : close(pod));
        unpublish(pod.host);
        pods[at] = await start({ ...options, dataDir: pod.dataDir });
        await expectReady(pods[at]);
        await untilVoters(pods);
        await expectGrant(pods[at]);
      }
      await expectVersion(version);
    }
    await expectHeld();
  });

  test('three busy instances go from the last release to this one and back, repeat no job, issue no lower fencing token, keep a spread running, and finish each other’s failed ticks', async () => {
    const release = new Release();
    onTestFinished(() => release.remove());
    const released = { lockd: release.urlOf('lockd/dist/esm/index.js') };
    const journal = join(directory, 'journal');
    const entries = () => (existsSync(journal) ? jsonLines(readFileSync(journal, 'utf8')) : []);
    const valuesOf = (field: string) => entries().flatMap((entry) => entry[field] ?? []);
    const boot = async (options: StartOptions): Promise<Pod> => {
      const pod = await start(options);
      await expectReady(pod);
      await pod.call('startWork', journal);
      await pod.call('serveTenants', journal);
      const jobs = valuesOf('job').length;
      await until('new jobs', () => valuesOf('job').length > jobs + 20);
      await until('a lock', () => entries().some(({ pid, token }) => pid === pod.child.pid && token !== undefined));
      return pod;
    };
    const { folder } = unpack(new URL('data/member/1.0.0-rc.1.tar.gz', import.meta.url));
    const pods = [
      await boot({ ...released, dataDir: join(folder, 'data') }),
      await boot(released),
      await boot(released),
    ];
    const eventsByTenant = () =>
      ['a', 'b', 'c', 'd', 'e', 'f'].map((tenant) =>
        entries().flatMap((entry) => (entry['tenant'] === tenant ? entry['event'] : [])),
      );
    const expectAll = async (version: string): Promise<void> => {
      await untilVoters(pods);
      for (const pod of pods)
        await expect.poll(async () => (await statusOf(pod)).node).toMatchObject({ version, level: LAST_RELEASE_LEVEL });
      await until('an owner for each tenant', () => eventsByTenant().every((events) => events.at(-1) === 'start'));
    };
    const failTick = async (): Promise<number> => {
      const before = await pods[0]!.call<number[]>('unfinished');
      writeFileSync(`${journal}.down`, '');
      const failed = await until('a failed tick', async () =>
        (await pods[0]!.call<number[]>('unfinished')).find((tick) => !before.includes(tick)),
      );
      rmSync(`${journal}.down`);
      return failed;
    };
    await expectAll(LAST_RELEASE.version);
    for (const [version, options] of [
      [VERSION, {}],
      [LAST_RELEASE.version, released],
    ] as const) {
      const failed = await failTick();
      for (const [at, pod] of pods.entries()) {
        await pod.call('stopWork');
        await close(pod);
        unpublish(pod.host);
        pods[at] = await boot({ ...options, dataDir: pod.dataDir });
        await untilVoters(pods);
      }
      await expectAll(version);
      expect(await pods[0]!.call('rerun', new Date(failed).toISOString())).toBe('succeeded');
      expect(entries().flatMap(({ tick, item }) => (tick === failed ? item : []))).toEqual([0, 2, 1]);
    }
    for (const events of eventsByTenant()) expect(events.join(' ')).toMatch(/^(start stop )+start( stop)?$/);
    await Promise.all(pods.map((pod) => pod.call('stopWork')));
    const [jobs, tokens] = [valuesOf('job'), valuesOf('token') as number[]];
    expect(jobs).toEqual(jobs.map((_, at) => `${at}`));
    expect(tokens.filter((token, at) => token <= (tokens[at - 1] ?? 0))).toEqual([]);
  });

  test('a deploy from the last release to minVoters: 3 and back keeps a lock, and in between any two of three instances grant', {
    tags: 'full',
  }, async () => {
    const release = new Release();
    onTestFinished(() => release.remove());
    const released = { lockd: release.urlOf('lockd/dist/esm/index.js') };
    const pods: Pod[] = await createCluster(released);
    const expectHeld = await hold();
    const boot = async (at: number, options: StartOptions): Promise<void> => {
      unpublish(pods[at]!.host);
      pods[at] = await start({ ...options, dataDir: pods[at]!.dataDir });
      await expectReady(pods[at]);
      await expectGrant(pods[at]);
    };
    const restartAll = async (options: StartOptions): Promise<void> => {
      for (const [at, pod] of pods.entries()) {
        await close(pod);
        await boot(at, options);
        await untilVoters(pods);
      }
    };
    await restartAll({ minVoters: 3 });
    await close(pods[0]!);
    const { leader, members } = (await statusOf(pods[1]!)).node!;
    const failing = pods.findIndex(({ host }) =>
      members.some(({ name, client }) => name === leader && client === `wss://${host}:${port}`),
    );
    await kill(pods[failing]!);
    for (const at of [0, failing]) await boot(at, { minVoters: 3 });
    await restartAll(released);
    await expectHeld();
  });

  test('after a serial shutdown and the loss of the last disk, lockd init --replaces keeps the once records and the history', {
    tags: 'full',
  }, async () => {
    const [first, second, last] = await createCluster();
    const { clusterId } = await statusOf(first);
    expect(await first.call('once', 'charge')).toBe(true);
    await first.call('lose', 'report');
    for (const pod of [first, second]) await close(pod);
    await kill(last);
    unpublish(first.host, second.host, last.host);
    const pods = await Promise.all([first, second].map(({ dataDir }) => start({ dataDir })));
    expect(await init('--replaces', clusterId!)).toEqual({
      code: 1,
      output: expect.stringMatching(/Likely source: \S+member\.left of/),
    });
    expect(await init('--replaces', clusterId!, '--force', '--pause', '0s')).toMatchObject({ code: 0 });
    await expectGrant(pods[0]!);
    expect(await pods[0]!.call('once', 'charge')).toBe(false);
    await until('the deletion of member.left', () =>
      pods.every(({ dataDir }) => !existsSync(join(dataDir, 'member.left'))),
    );
    const history = new LockdProcess(['history', 'report', '--peers', `${pods[0]!.host}:${port}`, '-o', 'json'], {
      LOCKD_SECRET: SECRET,
    });
    await history.ended();
    expect(history.stdout + history.stderr).toContain('lease-expired');
  });

  test("an instance that runs on a copy of the only voter's directory moves it aside and joins the original, even if the copy's log is longer", {
    tags: 'full',
  }, async () => {
    const first = await start();
    expect(await init()).toMatchObject({ code: 0 });
    await expectGrant(first);
    await kill(first);
    unpublish(first.host);
    const dataDir = join(directory, 'copy');
    cpSync(first.dataDir, dataDir, { recursive: true });
    const alone = await start({ dataDir });
    await alone.call('cycle', 'makes the log longer than the original');
    await kill(alone);
    unpublish(alone.host);

    const original = await start({ dataDir: first.dataDir });
    await original.call('acquire', 'job');
    const copy = await start({ dataDir });
    await expectReady(copy);
    expect(await copy.call('isFree', 'job')).toBe(false);
    expect([first, copy].map((pod) => existsSync(join(pod.dataDir, 'member.previous')))).toEqual([false, true]);
    await expectGrant(copy);
  });

  test('a restored only voter does not start beside a learner of the last release with a newer log, and its advice recovers from that log', {
    tags: 'full',
  }, async () => {
    const release = new Release();
    onTestFinished(() => release.remove());
    const released = { lockd: release.urlOf('lockd/dist/esm/index.js') };
    const first = await start();
    await first.call('init');
    await expectGrant(first);
    await kill(first);
    const dataDir = join(directory, 'backup');
    cpSync(first.dataDir, dataDir, { recursive: true });
    const voter = await start({ dataDir: first.dataDir });
    const learner = await start(released);
    await expectReady(learner);
    await expectGrant(learner);
    await kill(voter);
    unpublish(first.host, voter.host);
    const restored = await start({ dataDir });
    const id = await until(
      'the advice',
      async () => /restored.*--replaces (\S+)$/.exec((await statusOf(restored)).reason ?? '')?.[1],
    );
    const { output } = await init('--replaces', id, '--force', '--pause', '0s');
    expect(output).toContain(`Recovering from the log of ${learner.host}`);
    await expectGrant(restored);
  });

  test('an instance whose guessed address changes moves there, and both processes of its machine keep their locks', async () => {
    const first = publish();
    const options = { peers: `dns:${NAME}`, secret: SECRET, port, dataDir: join(directory, 'shared') };
    const workers = [await startWorker(options, dns.nodeOptions), await startWorker(options, dns.nodeOptions)];
    await workers[0]!.call('init');
    for (const [at, worker] of workers.entries()) await worker.call('acquire', `held ${at}`);
    unpublish(first);
    const host = publish();
    for (const [at, worker] of workers.entries()) {
      await untilVoters([{ ...worker, ...options, host }]);
      expect([await worker.call('isHeld', `held ${at}`), await worker.call('isFree', `held ${at}`)]).toEqual([
        true,
        false,
      ]);
    }
  });

  test('embedded instances that left one by one remember their cluster after a restart, and refuse lockd init without --replaces', {
    tags: 'full',
  }, async () => {
    const [first, second, last] = await createCluster();
    const { clusterId } = await statusOf(first);
    for (const pod of [first, second]) await close(pod);
    await kill(last);
    unpublish(first.host, second.host);
    const pods = await Promise.all([first, second].map(({ dataDir }) => start({ dataDir })));
    const advice = `--replaces ${clusterId}`;
    await until('the outage', async () =>
      (await statusOf(pods[0]!)).reason?.includes(`no leader of cluster ${clusterId}`),
    );
    expect(await init('--force')).toEqual({ code: 1, output: expect.stringContaining(advice) });
    await untilVoters([await start({ dataDir: last.dataDir }), ...pods]);
    await expectGrant(pods[0]!);
  });

  test('a new instance with a wrong secret stays pending, which stalls the rollout, while the existing cluster keeps serving', {
    tags: 'full',
  }, async () => {
    const pods = await createCluster();
    const wrong = await start({ secret: OTHER_SECRET });
    // Wait longer than an instance needs to conclude that no cluster exists.
    await pause(5000);
    expect(await statusOf(wrong)).toMatchObject({ state: 'pending', reason: expect.stringContaining('secret') });
    expect((await statusOf(pods[0])).node?.members).toHaveLength(3);
    await expectGrant(pods[0]);
  });
});
