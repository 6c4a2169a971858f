/** Compares lockd's `withLock` with `redlock.using`, through the packages that applications install. */
import type { DriverSpec } from '../drivers/driver.ts';
import type { LoadGenerator } from '../load/load-generator.ts';
import { formatMillis } from '../report/format.ts';
import type { Findings, Table } from '../report/report.ts';
import { embedCluster, embedOnThisMachine } from '../systems/embedded-system.ts';
import { lockdSystem } from '../systems/lockd-system.ts';
import { defaultRedisSystem, redlockSystem } from '../systems/redis-system.ts';
import type { LockSystem, RunningSystem } from '../systems/system.ts';
import { type Context, freshPrefix, isLeftOut } from './context.ts';
import { measure } from './measure.ts';
import {
  type Cleanups,
  type Contender,
  connectLoad,
  measureInTurns,
  type PairedOptions,
  QUIET_CALLS_PER_SECOND,
  quietTable,
  type Row,
  throughputTable,
  withCleanups,
} from './paired.ts';

export interface WithLockOptions extends PairedOptions {
  /** How long a call is measured at a low request rate, in each round. 0 skips those measurements. */
  readonly quietMs: number;
  /** Measures only the locking APIs whose name contains one of these strings. */
  readonly only?: readonly string[];
}

/** A locking API to measure, and the lock service that it connects to. */
interface Call extends Omit<DriverSpec, 'endpoints'> {
  readonly name: string;
  readonly system: LockSystem;
  /** Whether the API is also measured at a low request rate, on newly started servers. */
  readonly isFreshToo?: true;
}

export const BASELINE = 'redlock.using on 3 synced Redis';
export const ONE_REDIS = 'redlock.using on 1 default Redis';
export const UNAWAITED_BASELINE = 'redlock on 3 Redis, release not awaited';
const UNAWAITED = 'withLock, awaitRelease: false';
const LOCKFILE = 'proper-lockfile';
const lockd = lockdSystem({ nodes: 3 });

const DESCRIPTIONS = new Map([
  [lockd, '3 nodes, every write synced on a majority'],
  [redlockSystem, '3 independent servers, appendfsync always; redlock 5 and ioredis with auto-pipelining'],
  [defaultRedisSystem, `${defaultRedisSystem.description}; redlock 5 and ioredis, also with their defaults`],
]);

const CALLS: readonly Call[] = [
  { name: BASELINE, system: redlockSystem, type: 'redlock-using', isFreshToo: true },
  { name: ONE_REDIS, system: defaultRedisSystem, type: 'redlock-using', redisOptions: {} },
  { name: 'withLock', system: lockd, type: 'with-lock', isFreshToo: true },
  { name: 'redlock.using on lockd', system: lockd, type: 'redlock-on-lockd' },
  { name: UNAWAITED_BASELINE, system: redlockSystem, type: 'redlock-unawaited' },
  { name: UNAWAITED, system: lockd, type: 'with-lock', clientOptions: { awaitRelease: false } },
];
export const EMBEDDED = {
  leader: 'withLock, embed() on the leader',
  follower: 'withLock, embed() on a follower',
  machine: "withLock, embed() with 'this-machine'",
} as const;
/** The calls that are compared when warm and quiet, which is how most applications use a lock. */
const WARM: readonly string[] = [ONE_REDIS, BASELINE, 'withLock', ...Object.values(EMBEDDED)];

/**
 * The baseline of each lock API that is not compared with the default baseline, `redlock.using`. That comparison would
 * be unfair, because `redlock.using` does more work than these APIs.
 */
const BASELINES: Readonly<Record<string, string>> = { [UNAWAITED]: UNAWAITED_BASELINE, [EMBEDDED.machine]: LOCKFILE };

function baselineOf(name: string): string {
  return Object.values(BASELINES).includes(name) ? name : (BASELINES[name] ?? BASELINE);
}

export async function runWithLock(context: Context, options: WithLockOptions): Promise<Findings> {
  const notes: string[] = [];
  const isChosen = (name: string): boolean => options.only?.some((text) => name.includes(text)) ?? true;
  const systems = [...DESCRIPTIONS.keys()].filter((system) => !isLeftOut(context, system, notes));
  const calls = CALLS.filter(({ name, system }) => systems.includes(system) && isChosen(name));
  const versions = new Map<LockSystem, string>();
  const { rows, warm } = await withCleanups(async (cleanups) => {
    const running = new Map<LockSystem, RunningSystem>();
    const contenders: Contender[] = [];
    for (const call of calls) {
      const system = running.get(call.system) ?? (await start(context, cleanups, call.system));
      running.set(call.system, system);
      versions.set(call.system, system.version);
      contenders.push(await connectCall(cleanups, call, system, options.workers));
    }
    contenders.push(...(await inProcessContenders(context, cleanups, options.workers, isChosen)));
    return {
      rows: await measureInTurns(context, contenders, options),
      warm: options.quietMs === 0 ? [] : await measureWarm(context, contenders, options),
    };
  });
  const freshCalls = options.quietMs === 0 ? [] : calls.filter(({ isFreshToo }) => isFreshToo);
  const fresh = await measureFresh(context, freshCalls, options);
  return {
    title: 'withLock beside redlock.using',
    systems: [...versions].map(([system, version]) => describeSystem(system, version)),
    tables: [
      warmTable(warm, options),
      freshTable(fresh, options),
      throughputTable('Critical sections with an empty body', '× baseline', rows, options),
    ].filter((table) => table.rows.length > 0),
    charts: [],
    notes: [
      ...notes,
      "The baseline of the throughput is redlock.using on 3 synced Redis, except that a release that is not awaited is compared with Redlock's that is not awaited, and 'this-machine' with proper-lockfile.",
      'All processes run on this machine, so a real network adds its round trips. proper-lockfile syncs nothing, and has no fencing tokens and no queue.',
      "Plain withLock calls standalone nodes. With embed(), the client's CPU time includes its own node. The leader and the follower are two of three instances, which use TLS. 'this-machine' has one node, so it is not replicated.",
    ],
    data: { rows, warm, fresh },
  };
}

export function describeSystem(system: LockSystem, version: string): Findings['systems'][number] {
  return { name: system.name, version, description: DESCRIPTIONS.get(system) ?? system.description };
}

async function start(context: Context, cleanups: Cleanups, system: LockSystem): Promise<RunningSystem> {
  const running = await system.start(context.scratch);
  cleanups.push(() => running.stop());
  return running;
}

async function connectCall(
  cleanups: Cleanups,
  { name, system: _system, isFreshToo: _isFreshToo, ...spec }: Call,
  system: RunningSystem,
  workers: readonly number[],
): Promise<Contender> {
  const load = await connectLoad(cleanups, { ...system.driver, ...spec }, workers);
  return { name, baseline: baselineOf(name), system, load };
}

async function inProcessContenders(
  { scratch }: Context,
  cleanups: Cleanups,
  workers: readonly number[],
  isChosen: (name: string) => boolean,
): Promise<readonly Contender[]> {
  const connect = (spec: DriverSpec): Promise<LoadGenerator> => connectLoad(cleanups, spec, workers);
  const contenders: Contender[] = [];
  const add = (name: string, load: LoadGenerator, all: readonly LoadGenerator[]): void => {
    const others = all
      .filter((other) => other !== load)
      .map(({ pid }) => ({ name: 'instance', role: 'server' as const, pid }));
    if (isChosen(name))
      contenders.push({ name, baseline: baselineOf(name), system: { processes: async () => others }, load });
  };
  if (isChosen(EMBEDDED.leader) || isChosen(EMBEDDED.follower)) {
    const loads = await (await embedCluster(scratch, connect)).leaderFirst();
    add(EMBEDDED.leader, loads[0], loads);
    add(EMBEDDED.follower, loads[1], loads);
  }
  if (isChosen(EMBEDDED.machine)) add(EMBEDDED.machine, await embedOnThisMachine(scratch, connect), []);
  if (isChosen(LOCKFILE))
    add(LOCKFILE, await connect({ type: 'proper-lockfile', endpoints: [scratch.make('lockfiles')] }), []);
  return contenders;
}

/** Measures latency at a low request rate, in the processes that have just run under load. */
function measureWarm(context: Context, all: readonly Contender[], options: WithLockOptions): Promise<readonly Row[]> {
  const contenders = all.filter(({ name }) => WARM.includes(name)).map((each) => ({ ...each, baseline: ONE_REDIS }));
  const timing = { ...options, workers: [1], measureMs: options.quietMs };
  return measureInTurns(context, contenders, timing, { intervalMs: 1000 / QUIET_CALLS_PER_SECOND });
}

/**
 * Measures latency at a low request rate. Each round starts new servers and a new client, so that V8 has compiled
 * little of their code.
 */
async function measureFresh(
  context: Context,
  calls: readonly Call[],
  options: WithLockOptions,
): Promise<readonly Row[]> {
  const cells = calls.map((call): readonly [Call, Row] => [
    call,
    { name: call.name, baseline: BASELINE, workers: 1, samples: [] },
  ]);
  for (let round = 1; round <= options.repeats; round++) {
    for (const [call, { samples }] of cells) {
      const sample = await withCleanups(async (cleanups) => {
        const { system, load } = await connectCall(cleanups, call, await start(context, cleanups, call.system), [1]);
        return measure(system, load, {
          type: 'cycles',
          prefix: freshPrefix('quiet'),
          workers: 1,
          warmUpMs: 0,
          measureMs: options.quietMs,
          intervalMs: 1000 / QUIET_CALLS_PER_SECOND,
        });
      });
      context.log(`${round}/${options.repeats} ${call.name}, quiet: p50 ${formatMillis(sample.acquire.p50)} ms`);
      samples.push(sample);
    }
  }
  return cells.map(([, row]) => row);
}

function warmTable(rows: readonly Row[], { repeats, quietMs }: WithLockOptions): Table {
  const method = `The time of a whole call with an empty body, after the throughput was measured. Medians of ${repeats} rounds of ${quietMs / 1000} s, in which the calls take turns.`;
  return quietTable('in warm processes', 'speed × 1 Redis', rows, method);
}

function freshTable(rows: readonly Row[], { repeats, quietMs }: WithLockOptions): Table {
  const method = `The time of a whole call, during the first ${quietMs / 1000} s of new servers and a new client. Medians of ${repeats} rounds.`;
  return quietTable('in fresh processes', 'speed × 3 Redis', rows, method);
}
