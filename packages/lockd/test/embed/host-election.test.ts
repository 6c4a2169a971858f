import fs, { existsSync, mkdtempSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '@lockd/testkit';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { HostElection } from '../../src/embed/app-thread/host-election.ts';

let dataDir: string;
let marker: string;
let nowMs: number;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'lockd-election-'));
  marker = join(dataDir, 'starting');
  nowMs = 0;
  return () => rmSync(dataDir, { recursive: true });
});

const electionWith = (start: () => Promise<string>) =>
  new HostElection({ dataDir, clock: { nowMs: () => nowMs }, start });
const absent = () => vi.fn<() => Promise<boolean>>().mockResolvedValue(false);

function replace(name: 'symlinkSync' | 'rmSync', implementation: () => void): void {
  const spy = vi.spyOn(fs, name).mockImplementation(implementation);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

function refuseSymbolicLinks(): void {
  replace('symlinkSync', () => {
    throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  });
}

test('the file that marks a process as starting the node is removed even if rmSync() ignores dangling links, as in Node.js 24.9', async () => {
  replace('rmSync', () => {});
  await electionWith(async () => 'server').findOrHost(absent());
  expect(fs.readdirSync(dataDir)).toEqual([]);
  // Restore `rmSync` now, because the directory is removed before this test's `onTestFinished` hooks run.
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

test.each(['allowed', 'refused'])(
  'only one of several competing processes starts the embedded node, with or without symbolic links (they are %s)',
  async (links) => {
    if (links === 'refused') refuseSymbolicLinks();
    let isRunning = false;
    const probe = vi.fn<() => Promise<boolean>>(async () => isRunning);
    const start = vi.fn<() => Promise<string>>(async () => {
      await until('the others to poll', () => probe.mock.calls.length > 10);
      isRunning = true;
      return 'server';
    });
    const elections = [electionWith(start), electionWith(start), electionWith(start)];
    await Promise.all(elections.map((election) => election.findOrHost(probe)));
    expect(start).toHaveBeenCalledOnce();
    expect(elections.map(({ server }) => server)).toEqual(['server', undefined, undefined]);
    expect(fs.readdirSync(dataDir)).toEqual([]);
  },
);

test('a process that is starting the embedded node announces that with a symbolic link to its PID, as lockd 0.3 expects', async () => {
  const election = electionWith(async () => readlinkSync(marker));
  await election.findOrHost(absent());
  expect(election.server).toBe(String(process.pid));
});

test.each<[string, () => void, number]>([
  ['a link of a running process', () => symlinkSync(String(process.ppid), marker), 10_000],
  ['a file of a running process', () => writeFileSync(marker, String(process.ppid)), 10_000],
  ['an empty file', () => writeFileSync(marker, ''), 500],
])(
  'a leftover startup lock file (%s) keeps other processes from starting the embedded node until a timeout',
  async (_, create, timeoutMs) => {
    create();
    const probe = absent();
    const election = electionWith(async () => 'server');
    const found = election.findOrHost(probe);
    await until('the first attempt', () => probe.mock.calls.length > 1);
    nowMs = timeoutMs - 1;
    probe.mockClear();
    await until('more attempts', () => probe.mock.calls.length > 2);
    expect(election.server).toBeUndefined();
    nowMs = timeoutMs;
    await found;
    expect(election.server).toBe('server');
  },
);

test('after the embedded node fails to start, further attempts within a second fail with the same error without retrying', async () => {
  const start = vi.fn<() => Promise<string>>().mockRejectedValueOnce(new Error('in use')).mockResolvedValue('server');
  const election = electionWith(start);
  await expect(election.findOrHost(absent())).rejects.toThrow('in use');
  await expect(election.findOrHost(absent())).rejects.toThrow('in use');
  expect(existsSync(marker)).toBe(false);
  nowMs = 1000;
  await election.findOrHost(absent());
  expect(election).toMatchObject({ server: 'server', failure: undefined });
});

test("stopping a process's attempts to host the embedded node waits for a start in progress, and prevents later starts", async () => {
  let stopped: Promise<void> | undefined;
  const election = electionWith(async () => {
    await Promise.resolve();
    stopped = election.stop();
    return new Promise((resolve) => setImmediate(resolve, 'server'));
  });
  void election.findOrHost(absent());
  await vi.waitUntil(() => stopped !== undefined, { interval: 0 });
  await stopped;
  expect(election.resign()).toBe('server');
  nowMs = 1000;
  await election.findOrHost(absent());
  expect(election.server).toBeUndefined();
});

test.each(['another process has just started one', 'it has just been stopped'])(
  'the winner starts no node if %s',
  async (why) => {
    const election = electionWith(async () => 'server');
    const probe = absent()
      .mockResolvedValueOnce(false)
      .mockImplementationOnce(async () => {
        if (why.startsWith('another')) return true;
        await election.stop();
        return false;
      });
    await election.findOrHost(probe);
    expect([election.server, fs.readdirSync(dataDir)]).toEqual([undefined, []]);
  },
);

/** Runs an election whose probes find no node at these times, and one afterwards. Returns the server that it started. */
async function attemptsAt(election: HostElection<string>, timesMs: number[], onProbe = () => {}) {
  await election.findOrHost(async () => {
    const [atMs] = timesMs.splice(0, 1);
    nowMs = atMs ?? nowMs;
    onProbe();
    return atMs === undefined;
  });
  return election.server;
}

test.each([
  ['ESRCH', 'server'],
  ['EPERM', undefined],
])('only the marker of a dead process is removed at once (%s)', async (code, server) => {
  writeFileSync(marker, '4321');
  vi.spyOn(process, 'kill').mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
  expect(
    await attemptsAt(
      electionWith(async () => 'server'),
      [0, 0, 0],
    ),
  ).toBe(server);
});

test('each start by another process gets its own timeout', async () => {
  const election = electionWith(async () => 'server');
  await attemptsAt(election, [0], () => writeFileSync(marker, String(process.ppid)));
  await attemptsAt(election, [10_000]);
  expect(existsSync(marker)).toBe(true);
  await attemptsAt(election, [20_000, 30_000], () => {
    if (nowMs === 30_000 && existsSync(marker)) writeFileSync(marker, String(process.pid));
  });
  expect(existsSync(marker)).toBe(true);
});

test('a node that fails right after its start is not restarted within a second', async () => {
  const election = electionWith(async () => 'server');
  await election.findOrHost(absent());
  election.resign();
  expect(await attemptsAt(election, [999, 999])).toBeUndefined();
  expect(await attemptsAt(election, [1000, 1000])).toBe('server');
});
