import { execFileSync } from 'node:child_process';
import { closeSync, fdatasyncSync, openSync, readFileSync, rmSync, statfsSync, writeSync } from 'node:fs';
import { arch, availableParallelism, cpus, platform, release, totalmem } from 'node:os';
import { join } from 'node:path';
import { pause } from '../processes/children.ts';
import { median } from './statistics.ts';

/** Describes the machine that ran a benchmark. Every report includes it, because results depend on the hardware. */
export interface Machine {
  readonly cores: number;
  readonly cpuModel: string;
  readonly memoryBytes: number;
  readonly kernel: string;
  readonly node: string;
  readonly fileSystem: string;
  /** Median time to append 4 KiB and call fdatasync, in microseconds, on the disk that holds the servers' data. */
  readonly syncMicros: number;
  /**
   * CPU usage across all cores just before the run. The load average is not used, because it would include the previous
   * run.
   */
  readonly busyPercent: number;
  /** The version of lockd in the checkout. */
  readonly version: string;
  /** The Git commit, followed by `+changes` if there are uncommitted changes. `unknown` outside a Git checkout. */
  readonly commit: string;
}

const SYNC_SAMPLES = 200;
const BUSY_SAMPLE_MS = 1000;

/** Describes the machine. It measures the disk of `directory` with about 200 synced writes. */
export async function describeMachine(directory: string): Promise<Machine> {
  return {
    cores: availableParallelism(),
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    memoryBytes: totalmem(),
    kernel: `${platform()} ${release()} ${arch()}`,
    node: process.version,
    fileSystem: fileSystemOf(directory),
    syncMicros: measureSyncMicros(directory, SYNC_SAMPLES),
    busyPercent: await measureBusyPercent(),
    version: versionOf('lockd'),
    commit: readCommit(import.meta.dirname),
  };
}

export function machineLine(machine: Machine): string {
  return [
    `${machine.cores} cores (${machine.cpuModel})`,
    `${(machine.memoryBytes / 2 ** 30).toFixed(0)} GiB`,
    machine.kernel,
    `Node ${machine.node}`,
    `${machine.fileSystem}, 4 KiB append + fdatasync ${machine.syncMicros.toFixed(0)} µs`,
    `${machine.busyPercent.toFixed(0)} % busy before the run`,
    `lockd ${machine.version}`,
    `commit ${machine.commit}`,
  ].join(' · ');
}

async function measureBusyPercent(): Promise<number> {
  const busyMs = (): number =>
    cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
  const beforeMs = busyMs();
  await pause(BUSY_SAMPLE_MS);
  return (100 * (busyMs() - beforeMs)) / (BUSY_SAMPLE_MS * Math.max(1, cpus().length));
}

/** Median time of one append of 4 KiB followed by fdatasync, in microseconds. */
export function measureSyncMicros(directory: string, samples: number): number {
  const path = join(directory, `sync-probe-${process.pid}`);
  const block = Buffer.alloc(4096, 1);
  const file = openSync(path, 'w');
  try {
    const micros: number[] = [];
    for (let sample = 0; sample < samples; sample++) {
      const begun = performance.now();
      writeSync(file, block);
      fdatasyncSync(file);
      micros.push((performance.now() - begun) * 1000);
    }
    return median(micros);
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}

const FILE_SYSTEMS: Readonly<Record<number, string>> = {
  0xef53: 'ext4',
  0x01021994: 'tmpfs (memory: a sync costs nothing)',
  0x794c7630: 'overlayfs',
  0x9123683e: 'btrfs',
  0x58465342: 'xfs',
  0x2fc12fc1: 'zfs',
  0x1a: 'apfs',
};

function fileSystemOf(directory: string): string {
  const { type } = statfsSync(directory);
  return FILE_SYSTEMS[type] ?? `file system 0x${type.toString(16)}`;
}

/** The installed version of a dependency of the benchmarks. */
export function versionOf(dependency: string): string {
  const manifest = new URL(`../../node_modules/${dependency}/package.json`, import.meta.url);
  return (JSON.parse(readFileSync(manifest, 'utf8')) as { readonly version: string }).version;
}

/** The commit of the checkout around `directory`. Saved results do not count as changes, because they affect no run. */
export function readCommit(directory: string): string {
  try {
    const run = (...args: string[]): string =>
      execFileSync('git', args, {
        encoding: 'utf8',
        cwd: directory,
        stdio: ['ignore', 'pipe', 'ignore'],
      }).trim();
    const changed =
      run('status', '--porcelain', '--untracked-files=no', '--', ':/', ':(top,exclude)bench/results') !== '';
    return run('rev-parse', '--short=10', 'HEAD') + (changed ? '+changes' : '');
  } catch {
    return 'unknown';
  }
}

/**
 * Runs a program with its version arguments, and returns the first line of stdout. Returns `undefined` if the program
 * fails or is missing.
 */
export function programVersion(program: string, args: readonly string[]): string | undefined {
  try {
    return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
      .split('\n')[0]
      ?.trim();
  } catch {
    return undefined;
  }
}
