#!/usr/bin/env node
import { Command, Option } from 'commander';
import { count, counts, names, positiveNumber, wholeNumber, wholeNumbers } from './cli-options.ts';
import { type CompareOptions, compare } from './compare.ts';
import { type CommonOptions, runReport } from './run-report.ts';
import { runAgainst } from './scenarios/against.ts';
import { CALL_SYSTEMS, type CallsOptions, runCalls } from './scenarios/calls.ts';
import { type ContentionOptions, runContention } from './scenarios/contention.ts';
import type { Timing } from './scenarios/context.ts';
import { type CostOptions, runCost } from './scenarios/cost.ts';
import { type CrashOptions, runCrash } from './scenarios/crash.ts';
import { runCrashMachines } from './scenarios/crash-machines.ts';
import { type EachOptions, runEach } from './scenarios/each.ts';
import { type EmbeddedGapsOptions, runEmbeddedGaps } from './scenarios/embedded-gaps.ts';
import { runFailover } from './scenarios/failover.ts';
import { type FleetOptions, type LearnersOptions, runFleet, runLearners } from './scenarios/fleet.ts';
import { runHeldLocks } from './scenarios/held-locks.ts';
import { type LimiterOptions, runLimiter } from './scenarios/limiter.ts';
import { type LimitsOptions, runLimits } from './scenarios/limits.ts';
import { type MemoryOptions, runMemory } from './scenarios/memory.ts';
import { type NetworkLatencyOptions, runNetworkLatency } from './scenarios/network-latency.ts';
import { runSchedules, type SchedulesOptions } from './scenarios/schedules.ts';
import { runSpread, type SpreadOptions } from './scenarios/spread.ts';
import { runStability, type StabilityOptions } from './scenarios/stability.ts';
import { runWithLock } from './scenarios/with-lock.ts';
import { runWithLockInCloud } from './scenarios/with-lock-cloud.ts';
import { distantLockdSystem } from './systems/distant-lockd.ts';
import { etcdSystem } from './systems/etcd-system.ts';
import { instancesSystem } from './systems/instances-system.ts';
import { lockdSystem } from './systems/lockd-system.ts';
import { memorySystem } from './systems/memory-system.ts';
import { pipelineSystem } from './systems/pipeline-system.ts';
import { redisSystem, redlockSystem } from './systems/redis-system.ts';
import type { LockSystem } from './systems/system.ts';
import { zookeeperSystem } from './systems/zookeeper-system.ts';

const PEERS: readonly LockSystem[] = [etcdSystem, zookeeperSystem, redlockSystem, redisSystem, pipelineSystem];

interface TimingOptions {
  readonly repeats: number;
  readonly seconds: number;
  readonly warmUp: number;
  readonly nodes: number;
}

interface RoundsOptions extends CommonOptions, Omit<TimingOptions, 'nodes'> {
  readonly workers: readonly number[];
}

interface WithLockFlags extends RoundsOptions {
  readonly quietSeconds: number;
  readonly only?: readonly string[];
  readonly roundTrip?: number;
  readonly sync?: number;
}

interface LoadOptions extends CommonOptions, TimingOptions {
  readonly workers: readonly number[];
  readonly connections: number;
  readonly rate?: number;
  readonly compare?: boolean;
  readonly systems?: readonly string[];
  readonly kills: number;
  readonly waiters: number;
  readonly nodeOptions?: string;
  readonly loadNodeOptions?: string;
}

/** Adds the options that every benchmark command has. */
function withCommon(command: Command): Command {
  return command
    .addOption(
      new Option('-o, --output <format>', 'what is printed on stdout').choices(['text', 'json']).default('text'),
    )
    .option('--save <name>', 'also write bench/results/<name>.md, .json and .svg')
    .option(
      '--data-dir <dir>',
      'where the servers’ data goes: on the disk you want measured (default: the system’s temporary directory)',
    )
    .option('--keep', 'keep data and logs for inspection');
}

function withTiming(command: Command, seconds = 4): Command {
  return command
    .option('--repeats <n>', 'how often each figure is taken; the median is shown', wholeNumber, 3)
    .option('--seconds <s>', 'measured time of each repeat', positiveNumber, seconds)
    .option('--warm-up <s>', 'load before the measured time', positiveNumber, 1.5)
    .option('--nodes <n>', 'nodes of the lockd cluster', wholeNumber, 3);
}

/** Adds the options of benchmarks that compare several locking APIs in interleaved rounds. */
function withRounds(command: Command, workers: string, { repeats = 5, seconds = 2, warmUp = 0.75 } = {}): Command {
  return withCommon(command)
    .option('--repeats <n>', 'rounds; the median is shown', wholeNumber, repeats)
    .option('--seconds <s>', 'measured time of each call in each round', positiveNumber, seconds)
    .option('--warm-up <s>', 'load before the measured time', positiveNumber, warmUp)
    .option('--workers <list>', 'concurrent workers', wholeNumbers, wholeNumbers(workers));
}

function timingOf(options: Omit<TimingOptions, 'nodes'>): Timing {
  return { repeats: options.repeats, warmUpMs: options.warmUp * 1000, measureMs: options.seconds * 1000 };
}

/** Adds the options of the throughput, contention and failover benchmarks. */
function withLoad(command: Command, workers: string): Command {
  return withTiming(withCommon(command), 5)
    .option('--workers <list>', 'concurrent workers of the uncontended load', wholeNumbers, wholeNumbers(workers))
    .option('--connections <n>', 'connections the workers share', wholeNumber, 8)
    .option(
      '--rate <n>',
      'run the uncontended load in an open loop, at this many cycles per second (latency counts from when each was due)',
      positiveNumber,
    )
    .option('--kills <n>', 'how often the failover benchmark kills the leader', count, 5)
    .option('--waiters <n>', 'waiters for the contended lock', wholeNumber, 64)
    .option(
      '--compare',
      'the same for etcd, ZooKeeper, Redlock and Redis where they are installed, and for the bare pipeline',
    )
    .option(
      '--systems <list>',
      'which systems: lockd, embedded, etcd, zookeeper, redlock, redis, pipeline (what this machine allows), memory (the load generator alone)',
      names,
    )
    .option('--node-options <flags>', 'flags for the nodes’ node, such as "--cpu-prof --cpu-prof-dir=/tmp/prof"')
    .option('--load-node-options <flags>', 'flags for the load generator’s node');
}

function chooseSystems(options: LoadOptions, withRestart: boolean): readonly LockSystem[] {
  const lockd = lockdSystem({
    nodes: options.nodes,
    restart: withRestart,
    ...(options.nodeOptions === undefined ? {} : { nodeOptions: options.nodeOptions }),
  });
  const all = [lockd, instancesSystem, ...PEERS, memorySystem];
  if (options.systems !== undefined) {
    return options.systems.map((name) => {
      const system = all.find((candidate) => candidate.name.toLowerCase() === name);
      if (system !== undefined) return system;
      return program.error(
        `no system named ${name}; there are ${all.map((each) => each.name.toLowerCase()).join(', ')}`,
      );
    });
  }
  return options.compare === true ? [lockd, ...PEERS] : [lockd];
}

async function runWorkloads(
  options: LoadOptions,
  title: string,
  workloads: readonly ('w1' | 'w2' | 'w3')[],
): Promise<void> {
  const timing = timingOf(options);
  const chosen: CompareOptions = {
    title,
    ...(workloads.includes('w1')
      ? {
          w1: {
            ...timing,
            workers: options.workers,
            connections: options.connections,
            ...(options.rate === undefined ? {} : { ratePerSecond: options.rate }),
            ...(options.loadNodeOptions === undefined ? {} : { loadNodeOptions: options.loadNodeOptions.split(' ') }),
          },
        }
      : {}),
    ...(workloads.includes('w2') ? { w2: { ...timing, waiters: options.waiters } } : {}),
    ...(workloads.includes('w3')
      ? { w3: { kills: options.kills, workers: 16, warmUpMs: Math.max(1000, timing.warmUpMs) } }
      : {}),
  };
  await runReport(options, (context) => compare(context, chooseSystems(options, workloads.includes('w3')), chosen));
}

const program = new Command('bench')
  .description(
    'Benchmarks of lockd, on real processes with fsync on. Without a command, it measures uncontended throughput at ' +
      '1 and 256 workers. --compare adds one contended lock and leader failover, and runs all three for the other ' +
      'systems too. Progress goes to stderr, the report to stdout.',
  )
  .enablePositionalOptions()
  .showHelpAfterError()
  .addHelpText(
    'after',
    `
Examples:
  npm run bench                                          the two figures to watch, in under a minute
  npm run bench -- --compare --save comparison           one table with etcd, ZooKeeper, Redlock and Redis, saved with a chart
  npm run bench -- --against HEAD~1                      this checkout beside another commit, in turns
  npm run bench -- w1 --workers 64 --rate 5000           latency at a fixed rate, without coordinated omission
  npm run bench -- w1 --workers 256 --node-options "--cpu-prof --cpu-prof-dir=/tmp/prof"
  npm run bench -- network-latency --compare --data-dir /dev/shm    round trips with servers in three places
  npm run bench -- stability --seconds 60 --kills 5 --stops 2

Peers come from Debian's packages: apt-get install etcd-server zookeeper redis-server. How to read the
figures: bench/README.md.`,
  );

withLoad(program, '1,256')
  .option(
    '--against <commit>',
    'compare with another commit, or with the directory of a checkout that is set up, in turns',
  )
  .action(async (options: LoadOptions & { against?: string }) => {
    const { against } = options;
    if (against !== undefined) {
      await runReport(options, (context) => runAgainst(context, against, { ...options, ...timingOf(options) }));
      return;
    }
    const comparing = options.compare === true;
    const workers =
      comparing && program.getOptionValueSource('workers') === 'default' ? [1, 16, 64, 256] : options.workers;
    await runWorkloads(
      { ...options, workers },
      comparing ? 'lockd and its peers' : 'lockd',
      comparing ? ['w1', 'w2', 'w3'] : ['w1'],
    );
  });

withLoad(program.command('w1'), '1,16,64,256')
  .description('uncontended acquire + release: cycles/s, latency, CPU of each process')
  .action((options: LoadOptions) => runWorkloads(options, 'Uncontended throughput', ['w1']));

withLoad(program.command('w2'), '64')
  .description('one contended name: hand-offs/s, time of a hand-off, fairness')
  .action((options: LoadOptions) => runWorkloads(options, 'One contended lock', ['w2']));

withLoad(program.command('w3'), '16')
  .description('kill -9 of the leader: longest time without any grant')
  .action((options: LoadOptions) => runWorkloads(options, 'Leader failover', ['w3']));

withCommon(program.command('failover'))
  .description("the pause in three embedded instances' own calls, after the leader is killed or goes silent")
  .option('--faults <n>', 'how often the leader is killed, and how often it goes silent', wholeNumber, 9)
  .option('--warm-up <s>', 'load before each fault', positiveNumber, 5)
  .action(async (options: CommonOptions & { faults: number; warmUp: number }) => {
    await runReport(options, (context) => runFailover(context, { ...options, warmUpMs: options.warmUp * 1000 }));
  });

withRounds(program.command('with-lock'), '1,16,256')
  .description(
    'withLock beside redlock.using: standalone, embedded, with the release in the background, and when quiet',
  )
  .option('--quiet-seconds <s>', 'measured time of each call at 20 calls a second; 0 skips this', count, 3)
  .option('--only <list>', 'calls whose name contains one of these texts', (text: string) => text.split(','))
  .option(
    '--round-trip <ms>',
    'with --sync: measure only quiet calls, with this delay between machines',
    positiveNumber,
  )
  .option('--sync <ms>', 'with --round-trip: the least time of a sync. Needs Linux and a C compiler', positiveNumber)
  .action(async ({ roundTrip: roundTripMs, sync: syncMs, ...options }: WithLockFlags) => {
    const chosen = { ...options, ...timingOf(options), quietMs: options.quietSeconds * 1000 };
    if ((roundTripMs ?? syncMs) === undefined) return runReport(options, (context) => runWithLock(context, chosen));
    if (roundTripMs === undefined || syncMs === undefined || chosen.quietMs === 0)
      return program.error('--round-trip and --sync need each other, and --quiet-seconds above 0');
    return runReport(options, (context) => runWithLockInCloud(context, { ...chosen, roundTripMs, syncMs }));
  });

withRounds(program.command('calls'), '1,64', { repeats: 3, seconds: 0.3, warmUp: 0.05 })
  .description('every call through the SDK, the Redis adapter, HTTP, the fence and the CLI, as a share of withLock')
  .option('--only <list>', 'withLock, and the calls whose name contains one of these texts', (text: string) =>
    text.split(','),
  )
  .option('--systems <list>', 'which clusters', names, CALL_SYSTEMS)
  .option('--held <list>', 'sizes of the lock table, in locks that are held meanwhile', counts, [0, 100_000])
  .option('--node-options <flags>', 'Node.js flags for the standalone nodes, such as "--cpu-prof --cpu-prof-dir=DIR"')
  .option('--load-node-options <flags>', 'Node.js flags for the calling process and for embedded instances')
  .action(async (options: RoundsOptions & Omit<CallsOptions, keyof Timing>) => {
    if (!options.systems.every((name) => CALL_SYSTEMS.includes(name)))
      program.error(`--systems takes ${CALL_SYSTEMS.join(' and ')}`);
    await runReport(options, (context) => runCalls(context, { ...options, ...timingOf(options) }));
  });

withCommon(program.command('contention'))
  .description('four processes and one lock, beside proper-lockfile, redlock and PostgreSQL: waits and fairness')
  .option('--short', 'one brief round instead of five')
  .option('--only <list>', 'rows whose name contains one of these texts', (text: string) => text.split(','))
  .action(async (options: CommonOptions & ContentionOptions) => {
    await runReport(options, (context) => runContention(context, options));
  });

withCommon(program.command('crash'))
  .description(
    'the time from kill -9 of a holder to the next grant, beside flock, PostgreSQL, proper-lockfile and redlock',
  )
  .option('--kills <n>', 'kills for each row. A row that waits for a timeout has at most 5', wholeNumber, 50)
  .option('--only <list>', 'rows whose name contains one of these texts', (text: string) => text.split(','))
  .action(async (options: CommonOptions & CrashOptions) => {
    await runReport(options, (context) => runCrash(context, options));
  });

withCommon(program.command('crash-machines'))
  .description("the time from kill -9 of a holder to the next grant, with onCrash: 'release' on three machines")
  .option('--kills <n>', 'holders for each row', wholeNumber, 5)
  .option('--only <list>', 'rows whose name contains one of these texts', (text: string) => text.split(','))
  .action(async (options: CommonOptions & CrashOptions) => {
    await runReport(options, (context) => runCrashMachines(context, options));
  });

withCommon(program.command('held-locks').alias('w4'))
  .description('many held locks: time, memory per lock and node, snapshot, restart')
  .option('--held <n>', 'locks to hold', wholeNumber, 100_000)
  .option('--million', 'the same as --held 1000000')
  .option('--nodes <n>', 'nodes of the cluster', wholeNumber, 3)
  .action(async (options: CommonOptions & { held: number; million?: boolean; nodes: number }) => {
    const held = options.million === true ? 1_000_000 : options.held;
    await runReport(options, (context) => runHeldLocks(context, { held, nodes: options.nodes }));
  });

withCommon(program.command('network-latency').alias('w8'))
  .description('servers in three places: round trips of each operation, and after the leader has gone')
  .option('--round-trips <list>', 'milliseconds between two servers and back', wholeNumbers, [1, 5, 30])
  .option('--operations <n>', 'how often each operation is measured', wholeNumber, 40)
  .option('--faults <n>', 'how often the leader is killed, and how often it is stopped', count, 5)
  .option('--compare', 'the same for etcd and Redlock, where they are installed')
  .action(async (options: CommonOptions & NetworkLatencyOptions & { compare?: boolean }) => {
    const systems = [distantLockdSystem, ...(options.compare === true ? [etcdSystem, redlockSystem] : [])];
    await runReport(options, (context) => runNetworkLatency(context, systems, options));
  });

withCommon(program.command('stability'))
  .description('full load with GC pressure: no leader may change; then kill -9 and SIGSTOP of the leader')
  .option('--seconds <s>', 'full load without faults', positiveNumber, 600)
  .option('--kills <n>', 'kill -9 of the leader', count, 50)
  .option('--stops <n>', 'SIGSTOP of the leader', count, 20)
  .option('--workers <n>', 'workers of the full load', wholeNumber, 256)
  .option('--held <n>', 'locks held all the time', count, 100_000)
  .option('--garbage <mb>', 'megabytes a second of short-lived objects in every node', count, 20)
  .option('--nodes <n>', 'nodes of the cluster', wholeNumber, 3)
  .action(async (options: CommonOptions & Omit<StabilityOptions, 'garbageMbPerSecond'> & { garbage: number }) => {
    await runReport(options, (context) => runStability(context, { ...options, garbageMbPerSecond: options.garbage }));
  });

withCommon(program.command('limits'))
  .description(
    'each limit of docs/reference/limits.md up to its maximum or the memory refusal: longest turn, heap, restart',
  )
  .option('--heap <mib>', 'heap of the node (--max-old-space-size)', wholeNumber, 1024)
  .option('--only <list>', 'limits whose name contains one of these texts', (text: string) => text.split(','))
  .action(async (options: CommonOptions & LimitsOptions) => {
    await runReport(options, (context) => runLimits(context, options));
  });

withCommon(program.command('embedded-gaps'))
  .description('embed() through deploys, scaling, kill -9 and PM2: longest gap in grants')
  .option('--short', 'one deploy of each kind instead of 20')
  .option('--only <list>', 'rows whose name contains one of these texts', (text: string) => text.split(','))
  .action(async (options: CommonOptions & EmbeddedGapsOptions) => {
    await runReport(options, (context) => runEmbeddedGaps(context, options));
  });

withCommon(program.command('memory'))
  .description('resident memory of an idle process in each role, above that of Node.js alone')
  .option('--rest <s>', 'long by default, because V8 compiles an idle node’s code for its first minutes', count, 120)
  .action(async (options: CommonOptions & MemoryOptions) => {
    await runReport(options, (context) => runMemory(context, options));
  });

withCommon(program.command('fleet'))
  .description('many embedded instances through blue-green deploys and a scale-in, and the cost of a tick')
  .option('--instances <n>', 'size of the fleet, at least 3. A deploy runs twice as many processes', wholeNumber, 30)
  .option('--records <n>', 'once records that must survive', count, 100_000)
  .option('--deploys <n>', 'blue-green deploys', count, 1)
  .option('--min-voters <n>', 'the option minVoters: 1 or 3', wholeNumber, 1)
  .option('--session-ttl <s>', 'long by default, because 60 processes can saturate a small machine', wholeNumber, 60)
  .action(async (options: CommonOptions & FleetOptions) => {
    if (options.instances < 3) program.error('--instances is at least 3');
    if (![1, 3].includes(options.minVoters)) program.error('--min-voters is 1 or 3');
    await runReport(options, (context) => runFleet(context, options));
  });

withCommon(program.command('learners'))
  .description("an embedded leader's CPU time for a call, with six and nine followers")
  .option('--repeats <n>', 'rounds; the median is shown', wholeNumber, 7)
  .action(async (options: CommonOptions & LearnersOptions) => {
    await runReport(options, (context) => runLearners(context, options));
  });

withCommon(program.command('cost'))
  .description('CPU time and memory of embed() at a start, in use and when idle, beside the newest release')
  .option('--node <path>', "another Node.js, on which 'this-machine' is measured too")
  .option('--short', 'fewer calls and repeats, and a brief idle measurement')
  .option('--calls <n>', 'calls that age the directory (default: 350000, or 20000 with --short)', wholeNumber)
  .action(async (options: CommonOptions & CostOptions) => {
    await runReport(options, (context) => runCost(context, options));
  });

withCommon(program.command('schedules'))
  .description('records of daily schedules over months on a small heap, and CPU time of many beside the newest release')
  .option('--daily <n>', 'daily schedules', wholeNumber, 500)
  .option('--days <n>', 'simulated days', wholeNumber, 150)
  .option('--count <n>', 'schedules whose start and tick are measured', wholeNumber, 10_000)
  .action(async (options: CommonOptions & SchedulesOptions) => {
    await runReport(options, (context) => runSchedules(context, options));
  });

withCommon(program.command('each'))
  .description('items a second of a batch, and its memory when every item fails, beside the newest release')
  .option('--repeats <n>', 'rounds', wholeNumber, 9)
  .option('--seconds <n>', 'measured time of each batch', positiveNumber, 5)
  .option('--failing <n>', 'items of the batch that fails', wholeNumber, 100_000)
  .action(async (options: CommonOptions & EachOptions) => {
    await runReport(options, (context) => runEach(context, options));
  });

withCommon(program.command('limiter'))
  .description('a limiter beside Bottleneck on Redis: use of the rate, excess, time of a call, pause after a crash')
  .option('--repeats <n>', 'rounds', wholeNumber, 3)
  .option('--seconds <n>', 'time of the backlog, at least 5', positiveNumber, 8)
  .action(async (options: CommonOptions & LimiterOptions) => {
    if (options.seconds < 5) program.error('--seconds is at least 5');
    await runReport(options, (context) => runLimiter(context, options));
  });

withCommon(program.command('spread'))
  .description('spread through deploys and a crash: moves, the time without an owner, and traffic')
  .option('--items <list>', 'numbers of items', wholeNumbers, [200, 5000])
  .option('--instances <list>', 'numbers of instances, each at least 2', wholeNumbers, [3, 10])
  .option('--step <s>', 'time between two steps of a deploy', positiveNumber, 5)
  .action(async (options: CommonOptions & SpreadOptions) => {
    if (options.instances.some((count) => count < 2)) program.error('--instances is at least 2');
    await runReport(options, (context) => runSpread(context, options));
  });

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  // Exit explicitly on a signal, so that the `exit` handlers stop the servers and remove their data.
  process.once(signal, () => process.exit(signal === 'SIGINT' ? 130 : 143));
}

try {
  await program.parseAsync();
} catch (error) {
  process.stderr.write(`${Error.isError(error) ? (error.stack ?? error.message) : String(error)}\n`);
  process.exitCode = 1;
}
