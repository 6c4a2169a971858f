import type * as Files from 'node:fs';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  promises,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import type * as System from 'node:os';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lockDirectory } from '@lockd/raft/node';
import { LockdProcess, neighbouringPorts } from '@lockd/testkit';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { adoptDirectory } from '../../src/embed/adoption.ts';
import { ensureIdentity, lockdDirectoryIn } from '../../src/embed/directory.ts';
import { embed as embedFromSource } from '../../src/embed/embed.ts';
import { parseOptions } from '../../src/embed/options.ts';
import { directoryOfPort } from '../../src/embed/port-record.ts';
import type { EmbedOptions, InstanceStatus } from '../../src/index.ts';
import { realClock } from '../../src/support/clock.ts';
import { startWorker } from '../support/embed-worker.ts';
import { builtPackage } from '../support/embedded.ts';

/** Simulates another process: `meanwhile` runs once, just before the file system call with the number `at`. */
const race = vi.hoisted(() => ({ calls: 0, at: -1, meanwhile: (): void => {} }));

vi.mock('node:os', async (original) => ({
  ...(await original<typeof System>()),
  userInfo: () => ({ homedir: process.env['ACCOUNT_HOME'] }),
}));

vi.mock('node:fs', async (original) => {
  const files = await original<typeof Files>();
  const names = ['existsSync', 'mkdirSync', 'readdirSync', 'readFileSync', 'statSync', 'linkSync', 'rmSync'] as const;
  const raced = names.map((name) => [
    name,
    (...args: unknown[]): unknown => {
      if (race.calls++ === race.at) race.meanwhile();
      return Reflect.apply(files[name], files, args);
    },
  ]);
  return { ...files, ...Object.fromEntries(raced) };
});

let root: string;
let warnings: string[];

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-default-')));
  for (const name of ['HOME', 'ACCOUNT_HOME']) vi.stubEnv(name, root);
  vi.stubEnv('XDG_STATE_HOME', join(root, 'state'));
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '');
  warnings = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));
  return () => rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});

describe("the directory of a port of 'this-machine'", () => {
  const at = (name: string): string => join(root, name);
  const records = (): string => join(lockdDirectoryIn(root), 'ports');

  function fill(dataDir: string): string {
    mkdirSync(dataDir, { recursive: true });
    ensureIdentity(dataDir);
    return dataDir;
  }

  /** Simulates the start of a process whose default directory has this name. Returns the directory that it uses. */
  const start = (own: string, port = 1): string => fill(directoryOfPort(port, at(own), 'update').dataDir);

  test('is that of the first process, for as long as it exists', () => {
    expect([start('shell'), start('cron'), start('other', 2)]).toEqual([at('shell'), at('shell'), at('other')]);
    expect(directoryOfPort(1, at('cron'), 'read')).toEqual({ dataDir: at('shell') });
    rmSync(at('shell'), { recursive: true });
    expect([start('cron'), start('shell')]).toEqual([at('cron'), at('cron')]);
    expect(readdirSync(join(records(), '1'))).toHaveLength(1);
  });

  test('is the process’s own default directory if that has data, with a warning that names both', () => {
    for (const name of ['shell', 'cron']) fill(at(name));
    expect(directoryOfPort(1, at('shell'), 'update')).toEqual({ dataDir: at('shell') });
    expect(directoryOfPort(1, at('cron'), 'update')).toEqual({
      dataDir: at('cron'),
      warning: expect.stringMatching(/uses .*cron, .* use .*shell/),
    });
    expect(start('systemd')).toBe(at('shell'));
    symlinkSync(at('shell'), at('link'));
    expect(directoryOfPort(1, at('link'), 'update')).toEqual({ dataDir: at('link') });
  });

  test.each([
    ['no record', undefined],
    ['a deleted directory', 'gone'],
    ["the second process's deleted directory", 'cron'],
    ["the first process's deleted directory", 'shell'],
  ])('is the same for two racing processes, at every interleaving, with %s', (_, deleted) => {
    for (let step = 0, isRaced = true; isRaced; step++) {
      for (const name of readdirSync(root)) rmSync(at(name), { recursive: true });
      if (deleted !== undefined) rmSync(start(deleted), { recursive: true });
      let other: string | undefined;
      const meanwhile = (): void => {
        // A third process has created its default directory, but has not recorded it yet.
        if (deleted === 'cron') mkdirSync(at('cron'), { recursive: true });
        other = start('cron');
      };
      Object.assign(race, { at: race.calls + step, meanwhile });
      const first = start('shell');
      race.at = -1;
      isRaced = other !== undefined;
      expect({ step, other: other ?? first, later: start('later') }).toEqual({ step, other: first, later: first });
    }
  });

  test('is not recorded by the CLI, or if it is temporary and the home directory is elsewhere', () => {
    directoryOfPort(1, at('shell'), 'read');
    vi.stubEnv('HOME', '/srv/account');
    expect([start('one'), start('two')]).toEqual([at('one'), at('two')]);
    expect(existsSync(records())).toBe(false);
  });

  test('is ignored if it belongs to another user', () => {
    start('shell');
    vi.spyOn(process, 'geteuid').mockReturnValue(54_321);
    expect(start('cron')).toBe(at('cron'));
  });

  test('causes an error if it is read-only, and the error states that other processes share it', async () => {
    start('shell');
    const probe = vi.spyOn(promises, 'mkdtemp').mockRejectedValue(new Error('EROFS'));
    syncBuiltinESMExports();
    onTestFinished(() => {
      probe.mockRestore();
      syncBuiltinESMExports();
    });
    await expect(embedFromSource({ peers: 'this-machine', port: 1 })).rejects.toThrow(
      `cannot write to ${at('shell')} (EROFS): other processes use this directory for port 1`,
    );
  });

  test('is each process’s default directory if the record cannot be written', () => {
    mkdirSync(lockdDirectoryIn(root), { recursive: true });
    writeFileSync(records(), '');
    expect([start('shell'), start('cron')]).toEqual([at('shell'), at('cron')]);
    vi.stubEnv('ACCOUNT_HOME', at('nonexistent'));
    expect([start('systemd'), existsSync(at('nonexistent'))]).toEqual([at('systemd'), false]);
  });

  test('is shared by processes that start concurrently in different environments, and by the CLI', async () => {
    const NODE_OPTIONS = `--import=${new URL('account.mjs', import.meta.url).href}`;
    const port = await neighbouringPorts(1);
    const explicit = await startWorker({ peers: 'this-machine', port, dataDir: at('explicit') }, NODE_OPTIONS);
    await explicit.call('close');
    expect(existsSync(records())).toBe(false);

    const workers = await Promise.all(
      [at('state'), ''].map((state) => {
        vi.stubEnv('XDG_STATE_HOME', state);
        return startWorker({ peers: 'this-machine', port }, NODE_OPTIONS);
      }),
    );
    await workers[0]?.call('acquire', 'invoice');
    expect(await workers[1]?.call('isFree', 'invoice')).toBe(false);
    const statuses = await Promise.all(workers.map((worker) => worker.call<InstanceStatus>('status')));
    expect(statuses[0]?.dataDir).toBe(statuses[1]?.dataDir);
    const environment = { NODE_OPTIONS, ACCOUNT_HOME: root, HOME: at('sudo') };
    const list = new LockdProcess(['ls', '--peers', 'this-machine', '--port', `${port}`], environment);
    expect([await list.ended(), list.stdout]).toEqual([0, expect.stringContaining('invoice')]);
    await Promise.all(workers.map((worker) => worker.call('close')));
  });
});

describe('the default directory of an instance whose host has changed', () => {
  const secret = 's'.repeat(32);
  const at = (name: string): string => join(root, 'state', 'lockd', `cluster-${name}`);

  function leave(...names: readonly string[]): void {
    for (const name of names) {
      for (const part of ['member', 'lock']) mkdirSync(join(at(name), part), { recursive: true });
      writeFileSync(join(at(name), 'member', name), '');
    }
  }

  /** Resolves to the original name of the directory that the instance has adopted, if any. */
  async function start(options: Partial<EmbedOptions>, unlockedMs = 0): Promise<string | undefined> {
    const { settings } = parseOptions({ peers: 'dns:shop', secret, port: 80, ...options });
    await adoptDirectory(settings, realClock, unlockedMs);
    const member = join(settings.dataDir, 'member');
    return existsSync(member) ? readdirSync(member)[0] : undefined;
  }

  test.each<[string, string[], Partial<EmbedOptions>, string | undefined]>([
    [
      'is adopted from the only earlier directory of the port',
      ['80-10.0.0.1', '800-10.0.0.2', '8'],
      { host: '10.0.0.9' },
      '80-10.0.0.1',
    ],
    [
      'is adopted from a host whose name starts with the new one',
      ['80-10.0.0.91'],
      { host: '10.0.0.9' },
      '80-10.0.0.91',
    ],
    ['is adopted from a directory without a host', ['80'], { host: 'fd00::1' }, '80'],
    ['is adopted if `host` was removed', ['80-fd00__1'], {}, '80-fd00__1'],
    ['is kept if it exists', ['80-a', '80-b'], { host: 'b' }, '80-b'],
    ['is not adopted from a host that `peers` lists', ['80-a', '80-b'], { host: 'c', peers: 'A,c' }, '80-b'],
    ['is empty after it was moved away', ['80-10.0.0.9.old'], { host: '10.0.0.9' }, undefined],
    ['is empty after it was moved away at the earlier host', ['80-10.0.0.1.old'], { host: '10.0.0.9' }, undefined],
    ['is not adopted from a backup copy', ['80-10.0.0.1', '80-10.0.0.1-backup'], { host: '10.0.0.9' }, '80-10.0.0.1'],
    ['is empty after it was moved away, without a host', ['80-old'], {}, undefined],
  ])('%s', async (_, left, options, expected) => {
    leave(...left);
    expect(await start(options)).toBe(expected);
    expect(warnings).toEqual([]);
  });

  test('is empty, with a warning, if there are several candidates', async () => {
    leave('80-a', '80-b');
    expect(await start({ host: 'c' })).toBeUndefined();
    expect(warnings).toEqual([expect.stringContaining(`${at('80-a')}, ${at('80-b')}`)]);
  });

  test('is not adopted from an instance that is running, or has no data yet', async () => {
    leave('80-running', '80-stopped');
    mkdirSync(at('80-new'));
    onTestFinished(await lockDirectory(join(at('80-running'), 'lock')));
    expect(await start({ host: 'c' })).toBe('80-stopped');
  });

  test('is not adopted from an instance that starts concurrently', async () => {
    leave('80-starting');
    const clock = await import('../../src/support/clock.ts');
    vi.spyOn(clock, 'pause').mockImplementation(async () =>
      onTestFinished(await lockDirectory(join(at('80-starting'), 'lock'))),
    );
    expect(await start({ host: 'c' })).toBeUndefined();
  });

  test('is the same for workers that start at once', async () => {
    leave('80-a');
    expect(await Promise.all([1, 2, 3, 4].map(() => start({ host: 'b' }, 20)))).toEqual(Array(4).fill('80-a'));
  });

  test('keeps the cluster and its completions', async () => {
    const port = await neighbouringPorts(101);
    const { embed } = await builtPackage();
    const optionsAt = (host: string): EmbedOptions => ({ peers: host, host, port, secret, releaseTimeout: 200 });
    const before = await embed(optionsAt('127.0.0.1'));
    const { clusterId } = await before.cluster.init();
    await before.once('job', { key: 'today' }, () => {});
    await before.close({ handover: 0 });

    const host = process.platform === 'linux' ? '127.0.0.2' : '::1';
    const moved = { ...optionsAt(host), peers: host === '::1' ? '[::1]' : host };
    const [worker, after] = await Promise.all([startWorker(moved), embed(moved)]);
    onTestFinished(() => after.close({ handover: 0 }));
    expect(await after.once('job', { key: 'today' }, () => {})).toEqual({ ran: false });
    expect(await worker.call('settled')).toBe('ready');
    expect(await worker.call('status')).toMatchObject({ clusterId });
  });
});
