import { beforeEach, expect, test, vi } from 'vitest';
import { ProcessSession } from '../../../src/cli/run/process-session.ts';
import { type ProcessStat, processesOfProc, processOfProc } from '../../../src/cli/run/procfs.ts';
import { realClock } from '../../../src/support/clock.ts';

vi.mock('../../../src/cli/run/procfs.ts');

function row(pid: number, parent: number, more: Partial<ProcessStat> = {}): ProcessStat {
  return { pid, parent, group: pid, session: 10, state: 'S', command: 'sh', startTime: 1, ...more };
}

const LEADER = row(10, process.pid);
let events: string[] = [];
let isIdTaken = false;

beforeEach(() => {
  events = [];
  isIdTaken = false;
  vi.spyOn(realClock, 'nowMs').mockReturnValue(0);
  vi.spyOn(process, 'platform', 'get').mockReturnValue('linux');
  vi.spyOn(process, 'kill').mockImplementation((target, signal) => {
    if (signal === 0 && target > 0 && !isIdTaken) throw new Error('kill ESRCH');
    if (signal !== 0) events.push(`${signal} ${-target}`);
    return true;
  });
});

/** Each search of /proc finds the next listing, or else the last. */
function sessionOf(leader: ProcessStat, ...listings: ProcessStat[][]): ProcessSession {
  let searches = 0;
  vi.mocked(processOfProc).mockReturnValue(leader);
  vi.mocked(processesOfProc).mockImplementation(async () => listings[searches++] ?? listings.at(-1) ?? []);
  return new ProcessSession(leader.pid);
}

test('kill reaches a group that was created during the search, but no other session', async () => {
  await sessionOf(LEADER, [LEADER, row(11, 10), row(20, 1, { session: 20 })], [row(12, 11)]).kill();
  expect(events).toEqual(['SIGSTOP 10', 'SIGSTOP 11', 'SIGSTOP 12', 'SIGKILL 12', 'SIGKILL 11', 'SIGKILL 10']);
});

test.each([
  ['is reached after the death of its parent', [row(20, 1, { session: 20 })], ['SIGTERM 20']],
  ['is reached after the exit of its first process', [row(21, 1, { session: 20 })], ['SIGTERM 21']],
  ['is not mistaken for a later one with its ID', [row(20, 1, { session: 20, startTime: 2 })], []],
])('the session of a child %s', async (_, later, expected) => {
  const session = sessionOf(LEADER, [LEADER, row(20, 10, { session: 20 })], later);
  await session.findOffshoots();
  await session.terminateOthers();
  expect(events).toEqual(expected);
});

test.each([
  ['the system is macOS', 'darwin', LEADER],
  ['/proc is that of another PID namespace', 'linux', row(10, 0)],
] as const)('no other group is signaled if %s', async (_, platform, leader) => {
  vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  const session = sessionOf(leader, [leader, row(11, 10)]);
  await session.suspend();
  await session.terminateOthers();
  await session.kill();
  expect(events.filter((event) => !event.endsWith(' 10'))).toEqual([]);
});

test('a parent stops before its child and resumes after it, and a job that was stopped stays so', async () => {
  const listing = (state: string) => [row(5, 11), row(11, 10, { state }), row(12, 10, { state: 'T' })];
  const session = sessionOf(LEADER, listing('S'), listing('R'), listing('T'));
  await session.suspend();
  // Each search begins with a signal to the command's group.
  expect(events.splice(0)).toEqual([10, 11, 10, 10, 5, 10].map((group) => `SIGSTOP ${group}`));
  session.resume();
  expect(events).toEqual(['SIGCONT 5', 'SIGCONT 11', 'SIGCONT 10']);
});

test("a later session with the command's ID gets no signal and keeps no lock, even after its leader has exited", async () => {
  const session = sessionOf(LEADER, [row(11, 1), row(12, 1, { group: 10 })]);
  session.commandExited();
  for (const hasLeader of [true, false]) {
    isIdTaken = hasLeader;
    await session.kill();
    session.group.signal('SIGTERM');
    await session.terminateOthers();
    await session.suspend();
    session.resume();
    expect([await session.members(), await session.group.members(), events]).toEqual([[], [], []]);
  }
});

test('kill reaches all groups after the command has exited', async () => {
  const session = sessionOf(LEADER, [row(11, 1)]);
  session.commandExited();
  await session.kill();
  expect(events).toEqual(['SIGSTOP 10', 'SIGSTOP 11', 'SIGKILL 11', 'SIGKILL 10']);
});
