import { join } from 'node:path';
import { reservePorts, runCli, until } from '@lockd/testkit';
import { startChild, tailOf, waitUntil } from '../processes/children.ts';
import { bundledCommand } from '../processes/javascript.ts';
import type { Scratch } from '../processes/scratch.ts';
import { nodeFlagForProbe } from './node-probe-client.ts';
import type { LockSystem, RunningSystem, ServerProcess } from './system.ts';

/** How long to wait for a node to start. Restoring millions of locks takes minutes on a busy machine. */
const START_DEADLINE_MS = 300_000;
const STATUS_DEADLINE_MS = 60_000;
const LEADER_DEADLINE_MS = 60_000;
const SETTLED_DEADLINE_MS = 60_000;

export interface LockdOptions {
  readonly nodes: number;
  /** Whether nodes that exit are restarted, with `lockd cluster --restart`. Default false. */
  readonly restart?: boolean;
  /** Whether the nodes preload the script that `readNodeMemory` needs. It has no cost until used. Default false. */
  readonly probe?: boolean;
  /** Whether the nodes log long event loop iterations, for `readLongestTurnMs`. Default false. */
  readonly timesTurns?: boolean;
  /**
   * How many megabytes of short-lived objects each node allocates per second, to keep the garbage collector busy.
   * Default 0.
   */
  readonly garbageMbPerSecond?: number;
  /** Node.js flags for every lockd node process, such as `--cpu-prof`. */
  readonly nodeOptions?: string;
  /** The directory of a checkout of lockd, whose nodes and SDK are used. */
  readonly checkout?: string;
  /** A stopped cluster to restart: the new cluster reuses its data directory and ports. */
  readonly again?: RunningLockd;
}

/** A node, as `lockd status` shows it. */
export interface LockdNodeStatus {
  readonly name: string;
  readonly pid: number;
  /** The node's client address, or `null` if it is unknown. */
  readonly client: string | null;
  readonly reachable: boolean;
  readonly role: string;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
}

export interface LockdStatus {
  readonly leader: string | null;
  readonly term: number;
  readonly nodes: readonly LockdNodeStatus[];
}

export interface RunningLockd extends RunningSystem {
  readonly dataDirectory: string;
  /** The first of the cluster's consecutive ports. The client ports come first, then the peer ports. */
  readonly firstPort: number;
  /** The time from starting `lockd cluster` until it reported a working leader. */
  readonly startMs: number;
  /** The directory to which the nodes write memory and event loop measurements. */
  readonly probeDirectory: string;
  readonly endpoints: readonly string[];
  /** The output of `lockd status -o json`, with all members. */
  status(): Promise<LockdStatus>;
  /** Waits for a leader, and returns its entry in `lockd status`. */
  leader(): Promise<LockdNodeStatus>;
  /** Waits until there is a leader, and all nodes have applied the entries that it had committed. */
  settled(): Promise<void>;
}

interface ReadyLine {
  readonly nodes: readonly { readonly name: string; readonly pid: number; readonly client: string }[];
}

/** Starts a cluster of real processes with `lockd cluster`, on free ports and with fsync enabled. */
export async function startLockd(scratch: Scratch, options: LockdOptions): Promise<RunningLockd> {
  const directory = scratch.make('lockd');
  const dataDirectory = options.again?.dataDirectory ?? join(directory, 'data');
  const firstPort = options.again?.firstPort ?? (await reservePorts(options.nodes * 2));
  const { checkout } = options;
  const command = checkout === undefined ? await bundledCommand() : join(checkout, 'packages/lockd/bin/lockd.js');
  const begun = performance.now();
  const hasProbe = options.probe === true || options.garbageMbPerSecond !== undefined;
  // `lockd cluster` passes its own Node.js flags on to its nodes. NODE_OPTIONS is no alternative: it rejects
  // --cpu-prof.
  const nodeFlags = [
    ...(options.nodeOptions?.split(' ') ?? []),
    ...(hasProbe ? [nodeFlagForProbe('node-probe-process')] : []),
    ...(options.timesTurns === true ? [nodeFlagForProbe('turn-timer-process')] : []),
  ];
  const child = startChild(
    process.execPath,
    [
      ...nodeFlags,
      command,
      'cluster',
      '--nodes',
      String(options.nodes),
      '--data-dir',
      dataDirectory,
      '--client-port',
      String(firstPort),
      '--peer-port',
      String(firstPort + options.nodes),
      '-o',
      'json',
      ...(options.restart === true ? ['--restart'] : []),
    ],
    {
      logFile: join(directory, 'cluster.log'),
      readStdout: true,
      cwd: directory,
      env: {
        // These variables have no LOCKD_ prefix, because `lockd cluster` does not pass LOCKD_ variables to its nodes.
        BENCH_PROBE_DIR: directory,
        BENCH_GARBAGE_MB: String(options.garbageMbPerSecond ?? 0),
      },
    },
  );
  const ready = await child.event<ReadyLine>('ready', START_DEADLINE_MS).catch(async (error: Error) => {
    await child.stop(1000);
    throw new Error(`lockd cluster: ${error.message}The end of its log:\n${tailOf(child.logFile)}`);
  });
  const endpoints = ready.nodes.map((node) => node.client);
  const status = (): Promise<LockdStatus> => readStatus(endpoints);

  return {
    name: 'lockd',
    version: 'this checkout',
    driver: { type: 'lockd', endpoints, ...(checkout !== undefined && { checkout }) },
    dataDirectory,
    firstPort,
    startMs: performance.now() - begun,
    probeDirectory: directory,
    endpoints,
    status,
    async processes() {
      const { leader, nodes } = await status();
      return nodes
        .filter((node) => node.reachable)
        .map(
          (node): ServerProcess => ({
            name: node.name,
            role: node.name === leader ? 'leader' : 'follower',
            pid: node.pid,
          }),
        );
    },
    leader() {
      const find = async (): Promise<LockdNodeStatus | undefined> => {
        const { leader, nodes } = await status();
        return nodes.find((node) => node.name === leader && node.reachable);
      };
      return until('a leader of lockd', find, LEADER_DEADLINE_MS, 50);
    },
    settled: () => awaitSettled(endpoints),
    // `lockd cluster --restart` restarts a killed node automatically, so `restart` only waits for it to catch up.
    ...(options.restart === true ? { restart: () => awaitSettled(endpoints) } : {}),
    stop: async () => {
      await child.stop(20_000);
    },
  };
}

/**
 * Resolves when all nodes are reachable, one of them leads, and each has applied what the leader had committed at the
 * time of the call. `endpoints` has one for each node.
 */
export async function awaitSettled(endpoints: readonly string[]): Promise<void> {
  let target: number | undefined;
  await waitUntil(
    'all nodes of lockd caught up',
    async () => {
      const { leader, nodes } = await readStatus(endpoints);
      const committed = nodes.find(({ name }) => name === leader)?.commitIndex;
      if (committed === undefined) return false;
      target ??= committed;
      const wanted = target;
      return (
        nodes.length === endpoints.length &&
        nodes.every(({ reachable, appliedIndex }) => reachable && appliedIndex >= wanted)
      );
    },
    SETTLED_DEADLINE_MS,
    100,
  );
}

/** lockd as one of the systems to compare. */
export function lockdSystem(options: LockdOptions): LockSystem {
  return {
    name: 'lockd',
    description: `${options.nodes} nodes, every write synced on a majority; acquire and release through the SDK`,
    unavailable: () => undefined,
    start: (scratch) => startLockd(scratch, options),
  };
}

/** The output of `lockd status -o json`. Rejects if the command prints none. */
export async function readStatus(
  endpoints: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<LockdStatus> {
  const args = ['status', '--endpoints', endpoints.join(','), '-o', 'json'];
  // Without a leader the command may fail, but its output still counts.
  const { stdout, stderr } = await runCli(args, env, { bin: await bundledCommand(), timeoutMs: STATUS_DEADLINE_MS });
  if (!stdout.startsWith('{')) throw new Error(`lockd status printed no JSON: ${stdout.slice(0, 200)}${stderr}`);
  return JSON.parse(stdout) as LockdStatus;
}
