/** Several processes compete for one lock, through the packages that applications install. */
import type { DriverSpec } from '../drivers/driver.ts';
import { bundleLibrary } from '../embedded/application.ts';
import { sharedNowMs } from '../embedded/history.ts';
import type { LoadGenerator } from '../load/load-generator.ts';
import { figuresOf, type RoundFigures } from '../load/sections.ts';
import { versionOf } from '../measure/machine.ts';
import { median } from '../measure/statistics.ts';
import { formatCount, formatNumber } from '../report/format.ts';
import type { Findings, Table } from '../report/report.ts';
import { LOCKFILE_DEFAULT, lockfile, thisMachine } from '../systems/local-systems.ts';
import { lockdSystem } from '../systems/lockd-system.ts';
import { postgresqlSystem } from '../systems/postgresql-system.ts';
import { redlockSystem, volatileRedisSystem } from '../systems/redis-system.ts';
import type { LockSystem } from '../systems/system.ts';
import { type Context, freshPrefix, isLeftOut, selectRows, type Timing } from './context.ts';
import { connectLoad, withCleanups } from './paired.ts';

export interface ContentionOptions {
  readonly short?: boolean;
  /** Measures only the rows whose name contains one of these strings. */
  readonly only?: readonly string[];
}

const PROCESSES = 4;
const BODY_MS = 5;
/** The time for a request to reach all processes, so that they start a round together. */
const LEAD_MS = 50;
const FULL: Timing = { repeats: 5, warmUpMs: 4000, measureMs: 3000 };
const SHORT: Timing = { repeats: 1, warmUpMs: 300, measureMs: 2000 };

const cluster = { ...lockdSystem({ nodes: 3 }), description: '3 nodes, every write synced on a majority' };
const threeRedis = { ...redlockSystem, description: '3 independent servers, every write synced (appendfsync always)' };

const LOCKFILE_TUNED = { forever: true, factor: 1, minTimeout: 2 };
const REDLOCK_TUNED = { retryDelay: 2, retryJitter: 1 };

interface Call {
  readonly name: string;
  readonly system: LockSystem;
  readonly spec?: Partial<DriverSpec>;
}

export const CALLS: readonly Call[] = [
  { name: thisMachine.name, system: thisMachine },
  { name: 'lockd, 3 nodes', system: cluster, spec: { type: 'with-lock' } },
  { name: 'proper-lockfile, default retry', system: lockfile, spec: { retry: LOCKFILE_DEFAULT } },
  { name: 'proper-lockfile, tuned retry', system: lockfile, spec: { retry: LOCKFILE_TUNED } },
  ...redlockCalls('redlock, 1 Redis in memory', volatileRedisSystem),
  ...redlockCalls('redlock, 3 synced Redis', threeRedis),
  { name: 'PostgreSQL advisory lock', system: postgresqlSystem },
];

interface Row {
  readonly name: string;
  readonly loads: readonly LoadGenerator[];
  readonly rounds: RoundFigures[];
}

export function runContention(context: Context, { short, only }: ContentionOptions): Promise<Findings> {
  return withCleanups(async (cleanups) => {
    const timing = short === true ? SHORT : FULL;
    const calls = selectRows(CALLS, only);
    const library = await bundleLibrary();
    const skipped: string[] = [];
    const systems: Findings['systems'][number][] = [];
    const rows: Row[] = [];
    for (const system of new Set(calls.map((call) => call.system))) {
      if (isLeftOut(context, system, skipped)) continue;
      context.log(`starting ${system.name} …`);
      const running = await system.start(context.scratch);
      cleanups.push(() => running.stop());
      systems.push({ name: system.name, version: running.version, description: system.description });
      for (const { name, spec } of calls.filter((call) => call.system === system)) {
        const loads: LoadGenerator[] = [];
        while (loads.length < PROCESSES)
          loads.push(await connectLoad(cleanups, { ...running.driver, library, ...spec }, [1]));
        rows.push({ name, loads, rounds: [] });
      }
    }
    await measureRows(context, rows, timing);
    return {
      title: 'Contention for one lock',
      systems,
      tables: [tableOf(rows, timing)],
      charts: [],
      notes: [...skipped, ...configuration()],
      data: { rows: rows.map(({ name, rounds }) => ({ name, rounds })) },
    };
  });
}

async function measureRows(context: Context, rows: readonly Row[], timing: Timing): Promise<void> {
  for (const row of rows) {
    context.log(`warming up ${row.name} …`);
    await runRound(row, timing.warmUpMs, 0);
  }
  for (let round = 1; round <= timing.repeats; round++) {
    for (const row of round % 2 === 1 ? rows : rows.toReversed()) {
      const figures = await runRound(row, timing.measureMs, BODY_MS);
      context.log(`${round}/${timing.repeats} ${row.name}: ${figures.grantsByProcess.join(' + ')} grants`);
      row.rounds.push(figures);
    }
  }
}

async function runRound({ name, loads }: Row, durationMs: number, bodyMs: number): Promise<RoundFigures> {
  const startMs = sharedNowMs() + LEAD_MS;
  const round = { name: freshPrefix('contention'), startMs, endMs: startMs + durationMs, bodyMs };
  try {
    return figuresOf(await Promise.all(loads.map((load) => load.compete(round))), round);
  } catch (error) {
    throw new Error(`${name} failed: ${String(error)}`, { cause: error });
  }
}

function tableOf(rows: readonly Row[], { repeats, warmUpMs, measureMs }: Timing): Table {
  const columns = [
    ['calls/s', 'callsPerSecond', formatCount],
    ['p99 wait, ms', 'p99WaitMs', (ms: number) => formatNumber(ms, 2)],
    ['longest wait, ms', 'longestWaitMs', formatCount],
    ['fairness', 'fairness', (share: number) => share.toFixed(2)],
  ] as const;
  return {
    title: `${PROCESSES} processes, one name, a body of ${BODY_MS} ms`,
    columns: ['lock', ...columns.map(([heading]) => heading)],
    rows: rows.map(({ name, rounds }) => [
      name,
      ...columns.map(([, figure, format]) => {
        const values = rounds.map((round) => round[figure]);
        return `${format(median(values))} (${format(Math.min(...values))} to ${format(Math.max(...values))})`;
      }),
    ]),
    notes: [
      `Medians and ranges of ${repeats} × ${measureMs / 1000} s. The rows take turns, after ${warmUpMs / 1000} s of warm-up each with an empty body. Each process calls again as soon as it has released the lock. The body is a timer, so the limit is about ${1000 / BODY_MS} calls/s. No two bodies overlapped.`,
      `A wait lasts from the call to the start of the body. A wait that is pending at the end of a round counts up to that end, so a longest wait near ${formatCount(measureMs)} ms means that a process starved for the whole round. A starved process adds only one wait, which p99 can miss. Fairness is the number of grants of the least served process, divided by that of the most served one.`,
    ],
  };
}

function configuration(): readonly string[] {
  return [
    'lockd: `withLock` and the 3 nodes are those of the bundled package. Waiters queue.',
    `proper-lockfile does not retry unless it is configured to. "Default retry" sets \`retries\` to \`${JSON.stringify(LOCKFILE_DEFAULT)}\`, which keeps the default delays: 1 s, doubled after each attempt. "Tuned retry" sets it to \`${JSON.stringify(LOCKFILE_TUNED)}\`. Both set \`realpath: false\`.`,
    `redlock ${versionOf('redlock')} with ioredis ${versionOf('ioredis')} and auto-pipelining: \`using\`. "Default retry" waits 200 ± 100 ms. "Tuned retry" sets \`${JSON.stringify(REDLOCK_TUNED)}\`. Both give up after the default of 10 retries. The process then calls again at once, and all attempts count as one wait. With 3 servers, a split vote blocks all processes until one gives up.`,
    `PostgreSQL with pg ${versionOf('pg')}: \`pg_advisory_lock\` and \`pg_advisory_unlock\`, on one connection for each process. Waiters queue.`,
  ];
}

function redlockCalls(name: string, system: LockSystem): readonly Call[] {
  return [
    { name: `${name}, default retry`, system, spec: { type: 'redlock-using', retry: {} } },
    { name: `${name}, tuned retry`, system, spec: { type: 'redlock-using', retry: REDLOCK_TUNED } },
  ];
}
