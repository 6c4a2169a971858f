import { chooseFaults } from '../nemesis/nemesis.ts';
import { SETUP_FAULTS, SETUPS, type Setup } from '../soak/faults.ts';
import { readArguments, UsageError, wholeNumber } from '../usage.ts';
import { PROCESS_WORKLOADS, type ProcessWorkload, WORKLOADS } from '../workload/messages.ts';
import { PLANTED_IN_NODES } from './planted-bugs.ts';

export interface JepsenOptions {
  /** Set if applications both embed lockd and use it, without separate clients. */
  readonly setup?: Setup | undefined;
  readonly seconds: number;
  readonly nodes: number;
  /** Whether the nodes are applications that call `embed()`. */
  readonly isEmbedded: boolean;
  readonly seed: number;
  readonly out: string | undefined;
  readonly workloads: readonly ProcessWorkload[];
  readonly faults: readonly string[];
  readonly ttlMs: number;
  readonly electionTimeoutMs: number;
  readonly clients: number;
  /** The name of a bug to inject into the nodes, to test that the harness detects it. */
  readonly planted: string | undefined;
}

export const USAGE: string = `npm run jepsen -- [options]

  --setup NAME      standalone (default): nodes and separate clients
                    machines, this-machine: applications that call embed(), with locks, jobs and schedules
  --seconds N       how long faults and clients run (default 60); longer if too little has happened by then
  --nodes N         3 to 9 (default 3, or 4 processes on this-machine)
  --embedded        the separate clients use embedded instances, whose members the autopilot manages
  --seed N          schedule of faults and workload (default: random, printed first)
  --out DIR         histories, logs and report.html: missing or empty (default: a new one in ./jepsen-out)
  --workload A,B    ${PROCESS_WORKLOADS.join(', ')} (default: all)
  --faults A,B      all, none, kill, pause, partition, network, disk, members, clock, client, or single kinds (default: all)
  --clients N       client processes that mix all workloads, beside two for the protected sets (default 4)
  --ttl MS          session TTL, at least four election time-outs (default 2500, or 15000 in applications)
  --election-timeout MS   (default 500)
  --check FILE...   only judge these histories, of this harness or of another program; a directory for all in it
  --control etcd    the harness's own test: the protected sets under etcd's locks, where it must see what they lose
  --planted NAME    a bug in lockd, with the settings that show it unless others are chosen; --planted list
  --list            only list faults and workloads

exit code: 0 clean, 1 a verdict failed, 2 too little happened to judge, or it could not be run`;

export type Command =
  | { readonly type: 'run'; readonly options: JepsenOptions }
  | { readonly type: 'check'; readonly files: readonly string[] }
  | {
      readonly type: 'control';
      readonly seconds: number;
      readonly seed: number;
      readonly out: string | undefined;
    }
  | { readonly type: 'list' | 'list-planted' | 'help' };

/** Returns the workloads that can run. Embedded instances serve no HTTP API, so they get no HTTP workload. */
export function workloadsOf(isEmbedded: boolean): readonly ProcessWorkload[] {
  return isEmbedded ? WORKLOADS : PROCESS_WORKLOADS;
}

export function defaultTtlMs(setup: Setup | undefined): number {
  return setup === undefined ? 2500 : 15_000;
}

/** Parses the command line. Throws UsageError if it is wrong. `seed` is used if the command has none. */
export function parseCommand(args: readonly string[], seed: number): Command {
  const { values, words } = readArguments(args, {
    setup: { type: 'string' },
    seconds: { type: 'string' },
    nodes: { type: 'string' },
    embedded: { type: 'boolean' },
    seed: { type: 'string' },
    out: { type: 'string' },
    workload: { type: 'string' },
    faults: { type: 'string' },
    clients: { type: 'string' },
    ttl: { type: 'string' },
    'election-timeout': { type: 'string' },
    check: { type: 'boolean' },
    control: { type: 'string' },
    planted: { type: 'string' },
    list: { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
  });
  if (values['help'] === true) return { type: 'help' };
  if (values['list'] === true) return { type: 'list' };
  if (values['check'] === true) {
    if (words.length === 0) throw new UsageError('--check needs at least one history file');
    return { type: 'check', files: words };
  }
  if (words.length > 0) throw new UsageError(`unexpected argument ${words[0]}`);
  const whole = (name: string, fallback: number, low: number, high: number): number =>
    wholeNumber(`--${name}`, values[name], fallback, low, high);
  if (values['control'] !== undefined) {
    if (values['control'] !== 'etcd') throw new UsageError('--control knows etcd');
    return {
      type: 'control',
      seconds: whole('seconds', 40, 5, 3600),
      seed: whole('seed', seed, 0, Number.MAX_SAFE_INTEGER),
      out: typeof values['out'] === 'string' ? values['out'] : undefined,
    };
  }
  const names = (name: string): string[] | undefined => {
    const text = values[name];
    if (typeof text !== 'string') return undefined;
    const parts = text
      .split(',')
      .map((part) => part.trim())
      .filter((part) => part !== '');
    if (parts.length === 0) throw new UsageError(`--${name} needs at least one name`);
    return parts;
  };
  if (values['planted'] === 'list') return { type: 'list-planted' };
  const planted = PLANTED_IN_NODES.find(({ name }) => name === values['planted']);
  if (values['planted'] !== undefined && planted === undefined)
    throw new UsageError(`unknown bug ${values['planted']}: see --planted list`);
  const setupName = values['setup'] ?? planted?.setup ?? 'standalone';
  const setup = SETUPS.find((name) => name === setupName);
  if (setup === undefined && setupName !== 'standalone')
    throw new UsageError(`unknown setup ${setupName}: choose from standalone, ${SETUPS.join(', ')}`);
  if (planted !== undefined && (planted.setup === undefined) !== (setup === undefined))
    throw new UsageError(`the bug ${planted.name} does not work with --setup ${setupName}`);
  for (const name of ['embedded', 'workload', 'clients', 'election-timeout'])
    if (setup !== undefined && values[name] !== undefined)
      throw new UsageError(`--${name} does not work with --setup ${setup}`);
  const isEmbedded = values['embedded'] === true;
  for (const name of ['planted', 'election-timeout'])
    if (isEmbedded && values[name] !== undefined) throw new UsageError(`--${name} does not work with --embedded`);
  const usable = workloadsOf(isEmbedded);
  const chosen = names('workload') ?? planted?.workloads ?? ['all'];
  const workloads = new Set<ProcessWorkload>();
  for (const name of chosen) {
    const matches = usable.filter((workload) => name === 'all' || name === workload);
    if (matches.length === 0) throw new UsageError(`unknown workload ${name}: choose from ${usable.join(', ')}`);
    for (const workload of matches) workloads.add(workload);
  }
  const faults = names('faults') ?? planted?.faults ?? ['all'];
  try {
    chooseFaults(faults, isEmbedded, setup && SETUP_FAULTS[setup]);
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  const electionTimeoutMs = whole('election-timeout', 500, 50, 60_000);
  const ttlMs = whole(
    'ttl',
    Math.max(planted?.ttlMs ?? defaultTtlMs(setup), 4 * electionTimeoutMs),
    4 * electionTimeoutMs,
    600_000,
  );
  return {
    type: 'run',
    options: {
      seconds: whole('seconds', planted?.seconds ?? 60, 5, 86_400),
      setup,
      nodes: whole('nodes', setup === 'this-machine' ? 4 : 3, 3, 9),
      isEmbedded,
      seed: whole('seed', seed, 0, Number.MAX_SAFE_INTEGER),
      out: typeof values['out'] === 'string' ? values['out'] : undefined,
      workloads: [...workloads],
      faults,
      planted: planted?.name,
      ttlMs,
      electionTimeoutMs,
      clients: whole('clients', planted?.clients ?? 4, 1, 32),
    },
  };
}
