import fs, { readlinkSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ManualClock } from '@lockd/raft/testing';
import { WAIT_MS } from '@lockd/testkit';
import { beforeEach, expect, test, vi } from 'vitest';
import { HostElection } from '../../../src/embed/app-thread/host-election.ts';
import { startMarker } from '../../../src/embed/app-thread/start-marker.ts';
import { sleep } from '../../../src/support/clock.ts';
import { replaceBuiltin, stubContainer, temporaryDirectory } from '../helpers.ts';

let dataDir: string;
let marker: string;
let clock: ManualClock & { wallMs(): number };

beforeEach(() => {
  dataDir = temporaryDirectory();
  marker = join(dataDir, 'starting');
  clock = Object.assign(new ManualClock(), { wallMs: () => 0 });
  stubContainer(undefined);
});

const electionWith = (start = async () => 'server') =>
  new HostElection({ marker: startMarker(dataDir, { wallMs: () => clock.nowMs() }), clock, start });
const absent = () => vi.fn<() => Promise<boolean>>().mockResolvedValue(false);

function refuseSymbolicLinks(): void {
  replaceBuiltin(fs, 'symlinkSync', () => {
    throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  });
}

/** Runs an election whose probes find no node. Resolves to the time at which it has started one. */
async function hostsAtMs(election = electionWith()): Promise<number> {
  void election.findOrHost(absent());
  expect(await clock.advanceUntil(() => election.server !== undefined, 60_000)).toBe(true);
  return clock.nowMs();
}

test('the link that marks a process as starting the node is removed, although its target does not exist', async () => {
  await electionWith(async () => 'server').findOrHost(absent());
  expect(fs.readdirSync(dataDir)).toEqual([]);
});

test.each([
  ['processes', 'allowed', 9050],
  ['processes', 'refused', 9050],
  ['containers', 'allowed', 30_050],
  ['containers', 'refused', 30_050],
])(
  'one of several %s starts a slow node, and the others probe once a second (links are %s)',
  async (kind, links, startMs) => {
    if (kind === 'containers') stubContainer('');
    if (links === 'refused') refuseSymbolicLinks();
    const start = vi.fn<() => Promise<string>>(() => sleep(clock, startMs).then(() => 'server'));
    const elections = [electionWith(start), electionWith(start), electionWith(start)];
    const results = elections.map(async (election) => {
      const probe = vi.fn<() => Promise<boolean>>(async () => elections.some(({ server }) => server));
      await election.findOrHost(probe);
      return { probes: probe.mock.calls.length, endMs: clock.nowMs() };
    });
    await clock.advance(60_000);
    const waiter = { probes: Math.ceil(startMs / 1000) + 1, endMs: startMs + 50 };
    expect(await Promise.all(results)).toEqual([{ probes: 2, endMs: startMs }, waiter, waiter]);
    expect(start).toHaveBeenCalledOnce();
    expect(fs.readdirSync(dataDir)).toEqual([]);
  },
);

test('a process that is starting the embedded node announces that with a symbolic link to its PID', async () => {
  const election = electionWith(async () => readlinkSync(marker));
  await election.findOrHost(absent());
  expect(election.server).toBe(String(process.pid));
});

test.each<[string, () => void, number]>([
  ['a link of a running process', () => symlinkSync(String(process.ppid), marker), 10_000],
  ['a file of a running process', () => writeFileSync(marker, String(process.ppid)), 10_000],
  ['an empty file', () => writeFileSync(marker, ''), 500],
])('a leftover marker (%s) delays the start until a timeout', async (_, create, timeoutMs) => {
  create();
  expect(await hostsAtMs()).toBe(timeoutMs);
});

test.each(['1', '99999999'])(
  'in a container, an untouched marker is abandoned after 2 s, whatever its PID (%s)',
  async (pid) => {
    stubContainer('');
    symlinkSync(pid, marker);
    expect(await hostsAtMs()).toBe(2000);
  },
);

test('after the embedded node fails to start, further attempts within a second fail with the same error without retrying', async () => {
  const start = vi.fn<() => Promise<string>>().mockRejectedValueOnce(new Error('in use')).mockResolvedValue('server');
  const election = electionWith(start);
  await expect(election.findOrHost(absent())).rejects.toThrow('in use');
  await expect(election.findOrHost(absent())).rejects.toThrow('in use');
  expect(fs.readdirSync(dataDir)).toEqual([]);
  clock.stall(1000);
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
  await vi.waitUntil(() => stopped !== undefined, { interval: 0, timeout: WAIT_MS });
  await stopped;
  expect(election.resign()).toBe('server');
  clock.stall(1000);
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

test.each([
  ['ESRCH', 0],
  ['EPERM', 10_000],
])('only the marker of a dead process is removed at once (%s)', async (code, atMs) => {
  writeFileSync(marker, '4321');
  vi.spyOn(process, 'kill').mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
  expect(await hostsAtMs()).toBe(atMs);
});

test('a node is found beside a marker, and each start by another process gets its own timeout', async () => {
  const election = electionWith();
  writeFileSync(marker, String(process.ppid));
  const found = election.findOrHost(async () => clock.nowMs() > 0).then(() => clock.nowMs());
  await clock.advance(10_000);
  expect(await found).toBe(1000);
  clock.after(5000, () => writeFileSync(marker, String(process.pid)));
  expect(await hostsAtMs(election)).toBe(25_000);
});

test('a node that fails right after its start is not restarted within a second', async () => {
  const election = electionWith();
  await election.findOrHost(absent());
  election.resign();
  expect(await hostsAtMs(election)).toBe(1000);
});
