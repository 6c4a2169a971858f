/**
 * Options of the benchmark that counts the function calls, system calls and thread-pool jobs of one `withLock` on a
 * lightly loaded cluster. Unlike timings, these counts depend little on the machine's load.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { LoadGenerator } from '../load/load-generator.ts';
import { pause, startChild, tailOf, waitUntil } from '../processes/children.ts';
import { formatCount } from '../report/format.ts';
import type { Findings, Table } from '../report/report.ts';
import { startLockd } from '../systems/lockd-system.ts';
import { nodeFlagForCounter, type ProcessCounts, takeCounts } from '../systems/node-probe-client.ts';
import { type Context, freshPrefix } from './context.ts';
import { connectLoad, withCleanups } from './paired.ts';
import { QUIET_CALLS_PER_SECOND } from './with-lock.ts';

export interface CountsOptions {
  /** The length of each period in which `withLock` is called, and of the idle period that it is compared with. */
  readonly seconds: number;
  /** How many of the most-called functions are listed. */
  readonly top: number;
  /** The directory of another built checkout, to measure instead of this one. */
  readonly checkout?: string;
}

const ROLES = ['client', 'leader', 'followers'] as const;
type Role = (typeof ROLES)[number];

/** Call counts, keyed by the name of a function or system call. */
type Tally = Readonly<Record<string, number>>;
type Tallies = Readonly<Record<Role, Tally>>;

/** Starts counting in the process `pid`. Resolves to a function that stops counting and returns the counts. */
type Counter = (pid: number) => Promise<() => Promise<Tally>>;

const WARM_UP_MS = 1000;
/** How long to wait for background work after a call, such as a node's recording of its last synced write. */
const SETTLE_MS = 100;
const ATTACH_DEADLINE_MS = 10_000;

export async function runCounts(context: Context, { seconds, top, checkout }: CountsOptions): Promise<Findings> {
  const directory = context.scratch.make('counts');
  const flag = nodeFlagForCounter(directory);
  const probe =
    (select: (counts: ProcessCounts) => Tally): Counter =>
    async (pid) => {
      await takeCounts(directory, pid);
      return async () => select(await takeCounts(directory, pid));
    };
  const notes: string[] = [];
  const data = await withCleanups(async (cleanups) => {
    const other = checkout === undefined ? {} : { checkout: resolve(checkout) };
    const system = await startLockd(context.scratch, { nodes: 3, nodeOptions: flag, ...other });
    cleanups.push(() => system.stop());
    const load = await connectLoad(cleanups, { ...system.driver, type: 'with-lock' }, [1], [flag]);
    const roles = new Map<number, Role>([[load.pid, 'client']]);
    for (const { pid, role } of await system.processes()) roles.set(pid, role === 'leader' ? role : 'followers');
    const count = (what: string, counter: Counter): Promise<Tallies> => {
      context.log(`counting ${what} …`);
      return countPerCall(roles, counter, () => callQuietly(load, seconds * 1000));
    };
    await callQuietly(load, WARM_UP_MS);
    await pause(SETTLE_MS);

    const functions = await count(
      'JavaScript calls',
      probe(({ calls }) => calls),
    );
    for (const pid of roles.keys()) process.kill(pid, 'SIGURG');
    const jobs = await count(
      'thread-pool jobs',
      probe(({ jobs }) => ({ jobs })),
    );
    const hasStrace = spawnSync('strace', ['-V']).status === 0;
    if (!hasStrace) notes.push('System calls left out: strace is not installed.');
    const systemCalls = hasStrace ? await count('system calls', (pid) => trace(directory, pid)) : undefined;
    return { functions, jobs, systemCalls };
  });
  const { functions, jobs, systemCalls } = data;
  const mostCalled = rank(functions).slice(0, top);
  const totals = {
    'JavaScript calls': totalOf(functions),
    ...(systemCalls && { 'system calls': totalOf(systemCalls) }),
    'thread-pool jobs': totalOf(jobs),
  };
  return {
    title: 'The work of one quiet withLock',
    systems: [
      { name: 'lockd', version: `${checkout === undefined ? 'this' : 'other'} checkout`, description: '3 nodes' },
    ],
    tables: [
      tableOf('Totals', 'count', Object.entries(totals)),
      tableOf('Most-called functions', 'file and function', mostCalled),
      ...(systemCalls ? [tableOf('Most frequent system calls', 'system call', rank(systemCalls).slice(0, 8))] : []),
    ],
    charts: [],
    notes: [
      ...notes,
      `Counts for each call, over ${seconds} s with up to ${QUIET_CALLS_PER_SECOND} calls a second, less those of an idle period of the same length. The two followers are added up. JavaScript calls include those in Node.js and in dependencies.`,
    ],
    data: { totals, mostCalled: Object.fromEntries(mostCalled) },
  };
}

/** Calls `withLock` at a low rate for `measureMs`, and resolves to the number of calls. */
async function callQuietly(load: LoadGenerator, measureMs: number): Promise<number> {
  const { cycles, errors } = await load.run({
    type: 'cycles',
    prefix: freshPrefix('counts'),
    workers: 1,
    warmUpMs: 0,
    measureMs,
    intervalMs: 1000 / QUIET_CALLS_PER_SECOND,
  });
  if (cycles === 0 || Object.keys(errors).length > 0)
    throw new Error(`${cycles} calls succeeded, and these failed: ${JSON.stringify(errors)}`);
  return cycles;
}

/**
 * Runs `counter` during `makeCalls`, and then for an equally long idle period. Returns the difference divided by the
 * number of calls, for each process role.
 */
async function countPerCall(
  roles: ReadonlyMap<number, Role>,
  counter: Counter,
  makeCalls: () => Promise<number>,
): Promise<Tallies> {
  const result: Record<Role, Record<string, number>> = { client: {}, leader: {}, followers: {} };
  const start = (): Promise<(() => Promise<Tally>)[]> => Promise.all([...roles.keys()].map(counter));
  const add = async (ends: readonly (() => Promise<Tally>)[], weight: number): Promise<void> => {
    const tallies = await Promise.all(ends.map((end) => end()));
    for (const [position, role] of [...roles.values()].entries())
      for (const [name, count] of Object.entries(tallies[position] ?? {}))
        result[role][name] = (result[role][name] ?? 0) + count * weight;
  };
  const busy = await start();
  const begunMs = performance.now();
  const calls = await makeCalls();
  await pause(SETTLE_MS);
  const lengthMs = performance.now() - begunMs;
  await add(busy, 1 / calls);
  const idle = await start();
  await pause(lengthMs);
  await add(idle, -1 / calls);
  return result;
}

/** Counts the system calls of all threads of a process. */
async function trace(directory: string, pid: number): ReturnType<Counter> {
  const name = join(directory, `${pid}-${performance.now()}`);
  const summary = `${name}.summary`;
  const strace = startChild('strace', ['-f', '-c', '-U', 'name,calls', '-o', summary, '-p', String(pid)], {
    logFile: `${name}.log`,
  });
  const isAttached = (): boolean => {
    if (!strace.isRunning) throw new Error(`strace could not attach to a process: ${tailOf(strace.logFile)}`);
    return tailOf(strace.logFile).includes('attached');
  };
  await waitUntil('strace attached', isAttached, ATTACH_DEADLINE_MS);
  return async () => {
    await strace.stop();
    const rows = readFileSync(summary, 'utf8').matchAll(/^(?!total)(\w+) +(\d+)$/gm);
    return Object.fromEntries([...rows].map(([, call, count]) => [call, Number(count)]));
  };
}

type ByRole = Readonly<Record<Role | 'all', number>>;

function byRole(count: (role: Role) => number): ByRole {
  const [client, leader, followers] = [count('client'), count('leader'), count('followers')];
  return { client, leader, followers, all: client + leader + followers };
}

function totalOf(tallies: Tallies): ByRole {
  return byRole((role) => Object.values(tallies[role]).reduce((sum, count) => sum + count, 0));
}

/** Returns each function or system call with its counts, the most frequent first. */
function rank(tallies: Tallies): [string, ByRole][] {
  return [...new Set(ROLES.flatMap((role) => Object.keys(tallies[role])))]
    .map((name): [string, ByRole] => [name, byRole((role) => tallies[role][name] ?? 0)])
    .toSorted(([, a], [, b]) => b.all - a.all);
}

function tableOf(title: string, heading: string, rows: readonly [string, ByRole][]): Table {
  const columns = [...ROLES, 'all'] as const;
  const format = (count: number): string => (count >= 100 ? formatCount(count) : String(Math.round(count * 10) / 10));
  return {
    title,
    columns: [heading, ...columns],
    rows: rows.map(([name, counts]) => [name, ...columns.map((column) => format(counts[column]))]),
  };
}
