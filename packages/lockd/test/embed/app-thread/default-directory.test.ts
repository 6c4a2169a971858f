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
import { ensureIdentity } from '../../../src/embed/app-thread/directory.ts';
import { parseOptions } from '../../../src/embed/app-thread/options.ts';
import { adoptDirectory } from '../../../src/embed/app-thread/several-machines/adoption.ts';
import { directoryOfPort } from '../../../src/embed/app-thread/this-machine/port-record.ts';
import { embed as embedFromSource } from '../../../src/embed/embed.ts';
import type { EmbedOptions, InstanceStatus } from '../../../src/index.ts';
import { lockdDirectoryIn } from '../../../src/storage/places.ts';
import { realClock } from '../../../src/support/clock.ts';
import { startWorker } from '../../support/embed-worker.ts';
import { builtPackage } from '../../support/embedded.ts';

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

  test("with peers: 'this-machine', all processes on a port use the first process's default data directory while it exists", () => {
    expect([start('shell'), start('cron'), start('other', 2)]).toEqual([at('shell'), at('shell'), at('other')]);
    expect(directoryOfPort(1, at('cron'), 'read')).toEqual({ dataDir: at('shell') });
    rmSync(at('shell'), { recursive: true });
    expect([start('cron'), start('shell')]).toEqual([at('cron'), at('cron')]);
    expect(readdirSync(join(records(), '1'))).toHaveLength(1);
  });

  test("with peers: 'this-machine', a default directory with data is in conflict with another one that the port uses", () => {
    for (const name of ['shell', 'cron']) fill(at(name));
    expect(directoryOfPort(1, at('shell'), 'update')).toEqual({ dataDir: at('shell') });
    expect(directoryOfPort(1, at('cron'), 'update')).toEqual({
      dataDir: at('cron'),
      conflict: expect.stringMatching(/cron for this process, and .*shell for those/),
    });
    expect(start('systemd')).toBe(at('shell'));
    symlinkSync(at('shell'), at('link'));
    expect(directoryOfPort(1, at('link'), 'update')).toEqual({ dataDir: at('link') });
  });

  test.each([
    ['no recorded directory', undefined],
    ['a recorded directory that was deleted', 'gone'],
    ["the second process's deleted directory", 'cron'],
    ["the first process's deleted directory", 'shell'],
  ])(
    "with peers: 'this-machine', two racing processes choose the same data directory in every interleaving (initial state: %s)",
    (_, deleted) => {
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
    },
  );

  test("with peers: 'this-machine', neither the CLI nor a process with a temporary data directory sets the directory that other processes on the port use", () => {
    directoryOfPort(1, at('shell'), 'read');
    vi.stubEnv('HOME', '/srv/account');
    expect([start('one'), start('two')]).toEqual([at('one'), at('two')]);
    expect(existsSync(records())).toBe(false);
  });

  test("with peers: 'this-machine', a process ignores the port's recorded data directory if another user owns it", () => {
    start('shell');
    vi.spyOn(process, 'geteuid').mockReturnValue(54_321);
    expect(start('cron')).toBe(at('cron'));
  });

  test('embed() rejects if the data directory that other processes use for its port is read-only, and explains that it is shared', async () => {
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

  test("with peers: 'this-machine', each process uses its own default directory if the port's directory cannot be recorded", () => {
    mkdirSync(lockdDirectoryIn(root), { recursive: true });
    writeFileSync(records(), '');
    expect([start('shell'), start('cron')]).toEqual([at('shell'), at('cron')]);
    vi.stubEnv('ACCOUNT_HOME', at('nonexistent'));
    expect([start('systemd'), existsSync(at('nonexistent'))]).toEqual([at('systemd'), false]);
  });

  test("with peers: 'this-machine', concurrent processes with different XDG_STATE_HOME and the CLI all use one data directory", {
    tags: 'thorough',
  }, async () => {
    const NODE_OPTIONS = `--import=${new URL('../account.mjs', import.meta.url).href}`;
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
    await workers[0]?.call('release', 'invoice');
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
      'is taken over from the only earlier directory of the port',
      ['80-10.0.0.1', '800-10.0.0.2', '8'],
      { host: '10.0.0.9' },
      '80-10.0.0.1',
    ],
    [
      'is taken over from an old host whose name starts with the new name',
      ['80-10.0.0.91'],
      { host: '10.0.0.9' },
      '80-10.0.0.91',
    ],
    ['is taken over from a directory that was used without `host`', ['80'], { host: 'fd00::1' }, '80'],
    ['is taken over if `host` was removed', ['80-fd00__1'], {}, '80-fd00__1'],
    ['is kept if it exists', ['80-a', '80-b'], { host: 'b' }, '80-b'],
    ['is not taken over from a host that `peers` lists', ['80-a', '80-b'], { host: 'c', peers: 'A,c' }, '80-b'],
    ['starts empty if an operator has renamed it to DIR.old', ['80-10.0.0.9.old'], { host: '10.0.0.9' }, undefined],
    [
      'starts empty if an operator has renamed the old one to DIR.old',
      ['80-10.0.0.1.old'],
      { host: '10.0.0.9' },
      undefined,
    ],
    [
      'is not taken over from a backup copy',
      ['80-10.0.0.1', '80-10.0.0.1-backup'],
      { host: '10.0.0.9' },
      '80-10.0.0.1',
    ],
    ['starts empty if `host` is unset and it was renamed to DIR-old', ['80-old'], {}, undefined],
  ])(
    'after a change of the `host` option, an embedded instance decides whether to reuse its old default data directory (case: it %s)',
    async (_, left, options, expected) => {
      leave(...left);
      expect(await start(options)).toBe(expected);
      expect(warnings).toEqual([]);
    },
  );

  test('after a change of `host`, an embedded instance warns and starts empty if several old data directories could be its own', async () => {
    leave('80-a', '80-b');
    expect(await start({ host: 'c' })).toBeUndefined();
    expect(warnings).toEqual([expect.stringContaining(`${at('80-a')}, ${at('80-b')}`)]);
  });

  test('after a change of `host`, an embedded instance does not reuse a data directory that is in use or has no data', async () => {
    leave('80-running', '80-stopped');
    mkdirSync(at('80-new'));
    onTestFinished(await lockDirectory(join(at('80-running'), 'lock')));
    expect(await start({ host: 'c' })).toBe('80-stopped');
  });

  test('after a change of `host`, an embedded instance does not reuse the data directory of an instance that is just starting', async () => {
    leave('80-starting');
    const clock = await import('../../../src/support/clock.ts');
    vi.spyOn(clock, 'pause').mockImplementation(async () =>
      onTestFinished(await lockDirectory(join(at('80-starting'), 'lock'))),
    );
    expect(await start({ host: 'c' })).toBeUndefined();
  });

  test('after a change of `host`, an embedded instance reuses its directory although a neighbour is restarting', async () => {
    leave('80-starting');
    leave('80-a');
    const clock = await import('../../../src/support/clock.ts');
    vi.spyOn(clock, 'pause').mockImplementation(async () =>
      onTestFinished(await lockDirectory(join(at('80-starting'), 'lock'))),
    );
    expect(await start({ host: 'c' })).toBe('80-a');
  });

  test('after a change of `host`, workers that start at the same time all reuse the same old data directory', async () => {
    leave('80-a');
    expect(await Promise.all([1, 2, 3, 4].map(() => start({ host: 'b' }, 20)))).toEqual(Array(4).fill('80-a'));
  });

  test('after a change of `host`, an embedded instance keeps its cluster and its completed once() jobs', async () => {
    const port = await neighbouringPorts(101);
    const { embed } = await builtPackage();
    const optionsAt = (host: string): EmbedOptions => ({ peers: host, host, port, secret, releaseTimeout: 200 });
    const before = await embed(optionsAt('127.0.0.1'));
    const { clusterId } = await before.cluster.init();
    await before.once('job', { key: 'today', keep: '1d' }, () => {});
    await before.close({ handover: 0 });

    const host = process.platform === 'linux' ? '127.0.0.2' : '::1';
    const moved = { ...optionsAt(host), peers: host === '::1' ? '[::1]' : host };
    const [worker, after] = await Promise.all([startWorker(moved), embed(moved)]);
    onTestFinished(() => after.close({ handover: 0 }));
    expect(await after.once('job', { key: 'today', keep: '1d' }, () => {})).toEqual({ ran: false });
    expect(await worker.call('settled')).toBe('ready');
    expect(await worker.call('status')).toMatchObject({ clusterId });
  });
});
