import { connectDriver } from '../drivers/connect.ts';
import type { DriverSpec, LockDriver } from '../drivers/driver.ts';
import { median } from '../measure/statistics.ts';
import { pause } from '../processes/children.ts';
import { Distance } from '../relay/distance.ts';
import { formatNumber } from '../report/format.ts';
import { ABSENT, type Findings, type Table } from '../report/report.ts';
import type { LockSystem, RunningSystem, ServerProcess } from '../systems/system.ts';
import { type Context, freshPrefix, isLeftOut, SESSION_TTL_MS } from './context.ts';
import { findLeader, REQUEST_TIMEOUT_MS } from './w3-leader-kill.ts';

export interface NetworkLatencyOptions {
  /** The network round-trip times between servers to simulate, in milliseconds. */
  readonly roundTrips: readonly number[];
  /** How often each operation is measured. */
  readonly operations: number;
  /** How often the leader gets SIGKILL, and how often it gets SIGTERM. */
  readonly faults: number;
}

/**
 * The measured operations, in column order. `needs` is the fewest network round trips possible with a replicated log.
 */
const STEPS = {
  acquireAtLeader: { column: 'acquire', needs: 1 },
  releaseAtLeader: { column: 'release', needs: 1 },
  acquireAtFollower: { column: 'acquire, beside a follower', needs: 2 },
  releaseAtFollower: { column: 'release, beside a follower', needs: 2 },
  handOff: { column: 'hand-off', needs: 1.5 },
  leaderKilled: { column: 'leader killed', needs: undefined },
  leaderStopped: { column: 'leader stopped', needs: undefined },
} as const;
type Step = keyof typeof STEPS;
const STEP_NAMES = Object.keys(STEPS) as readonly Step[];

interface NetworkLatencyCell {
  readonly system: string;
  readonly roundTripMs: number;
  /** The measured durations of each operation, in milliseconds. Operations that the lock service lacks are omitted. */
  readonly timesMs: Readonly<Partial<Record<Step, readonly number[]>>>;
}

/** How long the cluster is idle before its leader is killed or stopped. */
const RECOVERY_MS = 1500;
const RECOVERY_DEADLINE_MS = 60_000;

/**
 * Measures latency with three servers in three simulated locations. Relays delay all traffic between locations, so the
 * number of round trips dominates the results. The lock services are measured one at a time.
 */
export async function runNetworkLatency(
  context: Context,
  systems: readonly LockSystem[],
  options: NetworkLatencyOptions,
): Promise<Findings> {
  const cells: NetworkLatencyCell[] = [];
  const shown = new Map<string, Findings['systems'][number]>();
  const skipped: string[] = [];
  for (const system of systems) {
    if (isLeftOut(context, system, skipped)) continue;
    for (const roundTripMs of options.roundTrips) {
      const distance = new Distance(roundTripMs, context.scratch.make('relays'));
      try {
        const running = await system.start(context.scratch, distance);
        try {
          shown.set(running.name, { ...running, description: system.description });
          cells.push(await measureSystem(context, running, distance, options));
        } finally {
          await running.stop();
        }
      } finally {
        await distance.stop();
      }
    }
  }
  return {
    title: `Latency with servers ${options.roundTrips.join(', ')} ms from each other`,
    systems: [...shown.values()].map(({ name, version, description }) => ({ name, version, description })),
    tables: [networkLatencyTable(cells, options)],
    charts: [],
    notes: skipped,
    data: cells,
  };
}

async function measureSystem(
  context: Context,
  system: RunningSystem,
  distance: Distance,
  { operations, faults }: NetworkLatencyOptions,
): Promise<NetworkLatencyCell> {
  const { roundTripMs } = distance;
  const timesMs: Partial<Record<Step, number[]>> = {};
  const note = (step: Step, ms: number): void => {
    timesMs[step] ??= [];
    timesMs[step].push(ms);
  };
  const servers = await system.processes();
  const leader: ServerProcess = servers.find(({ role }) => role === 'leader') ?? (servers[0] as ServerProcess);
  const follower = servers.find(({ role }) => role === 'follower');
  const other: ServerProcess = follower ?? (servers[1] as ServerProcess);
  const connect = async (beside: ServerProcess, usage: 'uncontended' | 'contended'): Promise<LockDriver> =>
    connectDriver(await specBeside(system, servers, beside, distance), {
      connections: 1,
      workers: 1,
      usage,
      ttlMs: SESSION_TTL_MS,
    });

  await using(connect(leader, 'uncontended'), (driver) =>
    cycles(driver, operations, (acquireMs, releaseMs) => {
      note('acquireAtLeader', acquireMs);
      note('releaseAtLeader', releaseMs);
    }),
  );
  if (follower !== undefined)
    await using(connect(follower, 'uncontended'), (driver) =>
      cycles(driver, operations, (acquireMs, releaseMs) => {
        note('acquireAtFollower', acquireMs);
        note('releaseAtFollower', releaseMs);
      }),
    );
  await using(connect(leader, 'contended'), (one) =>
    using(connect(other, 'contended'), (two) =>
      handOffs([one, two], operations, 2 * roundTripMs + 20, (ms) => note('handOff', ms)),
    ),
  );
  context.log(`w8 ${system.name}, ${roundTripMs} ms: ${summary(timesMs, roundTripMs)}`);

  if (system.restart === undefined) return { system: system.name, roundTripMs, timesMs };
  for (const [step, signal] of [
    ['leaderKilled', 'SIGKILL'],
    ['leaderStopped', 'SIGTERM'],
  ] as const) {
    for (let fault = 1; fault <= faults; fault++) {
      const gone = await findLeader(system);
      const now = await system.processes();
      const survivor = now.find(({ name }) => name !== gone.name) as ServerProcess;
      await using(connect(survivor, 'uncontended'), async (driver) => {
        await cycles(driver, 3, () => {});
        await pause(RECOVERY_MS);
        await cycles(driver, 1, () => {});
        process.kill(gone.pid, signal);
        note(step, await firstGrant(driver));
      });
      await system.restart(gone.name);
    }
  }
  context.log(`w8 ${system.name}, ${roundTripMs} ms: ${summary(timesMs, roundTripMs)}`);
  return { system: system.name, roundTripMs, timesMs };
}

/**
 * Returns the connection settings for a client in the same simulated location as the server `beside`. The client
 * reaches that server directly, and the other servers through delaying relays.
 */
async function specBeside(
  system: RunningSystem,
  servers: readonly ServerProcess[],
  beside: ServerProcess,
  distance: Distance,
): Promise<DriverSpec> {
  const near = servers.map(({ endpoint }) => endpoint as string);
  const far = await Promise.all(
    near.map(async (endpoint) => {
      const { port } = new URL(endpoint);
      return endpoint.replace(port, String((await distance.to([Number(port)]))[0]));
    }),
  );
  const place = servers.findIndex(({ name }) => name === beside.name);
  const nearest = near[place] as string;
  if (system.driver.type === 'lockd')
    return { ...system.driver, endpoints: far, shortcuts: { [far[place] as string]: nearest } };
  return { ...system.driver, endpoints: [nearest, ...far.filter((_, index) => index !== place)] };
}

async function using(opening: Promise<LockDriver>, use: (driver: LockDriver) => Promise<void>): Promise<void> {
  const driver = await opening;
  try {
    await use(driver);
  } finally {
    await driver.close();
  }
}

async function cycles(
  driver: LockDriver,
  count: number,
  note: (acquireMs: number, releaseMs: number) => void,
): Promise<void> {
  const prefix = freshPrefix('w8');
  // The first cycle is not measured, because it opens connections.
  for (let cycle = 0; cycle <= count; cycle++) {
    const begun = performance.now();
    const handle = await driver.acquire(0, `${prefix}/${cycle}`);
    const granted = performance.now();
    await driver.release(0, handle);
    if (cycle > 0) note(granted - begun, performance.now() - granted);
  }
}

/**
 * Passes one lock back and forth between two clients, and reports the time from each release to the next grant. The
 * waiter is queued for `queueMs` before the holder releases.
 */
async function handOffs(
  drivers: readonly [LockDriver, LockDriver],
  count: number,
  queueMs: number,
  note: (ms: number) => void,
): Promise<void> {
  const name = freshPrefix('w8');
  let handle = await drivers[0].acquire(0, name);
  for (let turn = 0; turn <= count; turn++) {
    const [holder, waiter] = turn % 2 === 0 ? drivers : [drivers[1], drivers[0]];
    const next = waiter.acquire(0, name);
    await pause(queueMs);
    const begun = performance.now();
    const released = holder.release(0, handle);
    handle = await next;
    if (turn > 0) note(performance.now() - begun);
    await released;
  }
  await drivers[(count + 1) % 2 === 0 ? 0 : 1].release(0, handle);
}

/**
 * Requests new locks until one is granted, and returns the elapsed milliseconds. If a request fails or gets no response
 * for a while, another request is started.
 */
async function firstGrant(driver: LockDriver): Promise<number> {
  const begun = performance.now();
  const prefix = freshPrefix('w8');
  let grantedMs: number | undefined;
  for (let attempt = 1; grantedMs === undefined; attempt++) {
    if (performance.now() - begun > RECOVERY_DEADLINE_MS) throw new Error('no grant within a minute of the fault');
    const granted = driver.acquire(0, `${prefix}/${attempt}`).then(
      () => {
        grantedMs ??= performance.now() - begun;
      },
      () => pause(10),
    );
    await Promise.race([granted, pause(REQUEST_TIMEOUT_MS)]);
  }
  return grantedMs;
}

function summary(timesMs: NetworkLatencyCell['timesMs'], roundTripMs: number): string {
  return STEP_NAMES.filter((step) => timesMs[step] !== undefined)
    .map((step) => `${STEPS[step].column} ${cellText(timesMs[step], roundTripMs)}`)
    .join(', ');
}

/**
 * Formats durations as a table cell: the median in milliseconds, and the minimum in network round trips. Machine load
 * can only add time, so the minimum is the best estimate of the number of round trips.
 */
function cellText(timesMs: readonly number[] | undefined, roundTripMs: number): string {
  if (timesMs === undefined) return ABSENT;
  return `${formatNumber(median(timesMs))} (${formatNumber(Math.min(...timesMs) / roundTripMs, 2)})`;
}

export function networkLatencyTable(
  cells: readonly NetworkLatencyCell[],
  { operations, faults }: NetworkLatencyOptions,
): Table {
  const needed = STEP_NAMES.map((step) => STEPS[step].needs?.toFixed(1) ?? ABSENT);
  return {
    title: 'Median latency in milliseconds (in brackets: the fastest, in round trips between the servers)',
    columns: ['system', 'round trip ms', ...STEP_NAMES.map((step) => STEPS[step].column)],
    rows: [
      ...cells.map(({ system, roundTripMs, timesMs }) => [
        system,
        String(roundTripMs),
        ...STEP_NAMES.map((step) => cellText(timesMs[step], roundTripMs)),
      ]),
      ['a replicated log needs', '', ...needed],
    ],
    notes: [
      `${operations} operations and ${faults} faults of each kind. A client is in the place of one server: the leader unless the column says otherwise. A hand-off is the time from the call of release in one place to the grant in another. The last two columns are the time from the signal (SIGKILL, SIGTERM) to the first grant of a client beside another server. Redlock has no leader and no queue: a waiter tries again.`,
    ],
  };
}
