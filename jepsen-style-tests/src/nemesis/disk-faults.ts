import { spawn, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor, within } from '@lockd/testkit';
import { monotonicNs, sleep } from '../clock.ts';
import { atExit, registerChild } from '../cluster/child-registry.ts';
import type { Random } from '../random.ts';
import { type Fault, type FaultContext, LEADER_WITHIN_MS, NOBODY_LEADS } from './fault.ts';

const PTRACE_SCOPE = '/proc/sys/kernel/yama/ptrace_scope';
const SYNC_CALLS = 'fsync,fdatasync';
/**
 * How long to wait for the expected effect of a disk fault. The limit is generous, because it only guards against a
 * hang.
 */
const EFFECT_WITHIN_MS = 15_000;

let straceWorks: boolean | undefined;

/** Why strace cannot be used on this machine. `undefined` if it can. */
function straceProblem(): string | undefined {
  straceWorks ??= ((): boolean => {
    // With Yama, as on Ubuntu, only root may attach to a process that is not its child.
    if (process.getuid?.() !== 0 && existsSync(PTRACE_SCOPE) && Number(readFileSync(PTRACE_SCOPE, 'utf8')) > 0)
      return false;
    const probe = spawnSync('strace', ['-f', '-qq', '-e', 'trace=none', 'true'], { stdio: 'ignore', timeout: 5000 });
    return probe.status === 0;
  })();
  return straceWorks ? undefined : 'strace is not installed, or may not trace here';
}

interface Injection {
  /** Detaches strace. Resolves to the number of system calls that it delayed or made fail. */
  stop(): Promise<number>;
  count(): number;
}

async function inject(pid: number, how: string, logFile: string): Promise<Injection> {
  const strace = spawn(
    'strace',
    ['-f', '-qq', '-p', `${pid}`, '-o', logFile, '-e', `trace=${SYNC_CALLS}`, '-e', `inject=${SYNC_CALLS}:${how}`],
    { stdio: 'ignore' },
  );
  registerChild(strace);
  const ended = new Promise<void>((resolve) => strace.once('exit', () => resolve()));
  strace.once('error', () => {});
  // strace has attached once /proc shows a nonzero TracerPid for the process.
  await waitFor(
    () => {
      try {
        return /^TracerPid:\s+[1-9]/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
      } catch {
        return true;
      }
    },
    EFFECT_WITHIN_MS,
    10,
  );
  const count = (): number =>
    existsSync(logFile) ? (readFileSync(logFile, 'utf8').match(/\((?:DELAYED|INJECTED)\)/g)?.length ?? 0) : 0;
  return {
    count,
    async stop() {
      strace.kill('SIGINT');
      if (
        (await within(
          ended.then(() => true),
          3000,
        )) !== true
      )
        strace.kill('SIGKILL');
      await ended;
      return count();
    },
  };
}

const diskStall: Fault = {
  kind: 'disk-stall',
  track: 'server',
  what: "the leader's fsync takes seconds while its process runs on",
  unavailable: straceProblem,
  async run({ cluster, signal }: FaultContext, random: Random) {
    const leader = await cluster.waitForLeader(LEADER_WITHIN_MS);
    const old = cluster.leader();
    const pid = leader === undefined ? undefined : cluster.node(leader).pid;
    if (leader === undefined || pid === undefined || old === undefined) return NOBODY_LEADS;
    const startNs = monotonicNs();
    const stallMs = random.between(900, 2500);
    const logFile = join(cluster.node(leader).spec.logFile, '..', `${leader}.strace`);
    const injection = await inject(pid, `delay_enter=${stallMs * 1000}`, logFile);
    const next = await cluster.waitForLeader(4000, old);
    const took = ((monotonicNs() - startNs) / 1e6).toFixed(0);
    if (next === undefined) await waitFor(() => injection.count() > 0, EFFECT_WITHIN_MS, 50, signal);
    await sleep(random.between(200, 800), signal);
    const calls = await injection.stop();
    return {
      target: leader,
      worked: calls > 0 || next !== undefined,
      evidence: `${calls} syncs took ${stallMs} ms more; ${next === undefined ? `${leader} remained leader` : `${next} led after ${took} ms`}`,
    };
  },
};

/**
 * How long strace delays a hanging fsync. This is longer than the fault lasts: the call returns when strace detaches.
 */
const HANG_MS = 120_000;

const diskHang: Fault = {
  kind: 'disk-hang',
  track: 'server',
  what: 'fsync of a node does not return: the node must report it, and the others must go on',
  unavailable: straceProblem,
  async run({ cluster, signal }: FaultContext, random: Random) {
    const leader = await cluster.waitForLeader(LEADER_WITHIN_MS);
    if (leader === undefined) return NOBODY_LEADS;
    const target = random.chance(0.5) ? leader : random.pick(cluster.followers());
    const { pid, spec } = cluster.node(target);
    if (pid === undefined) return { target, worked: false, evidence: `${target} was not running` };
    const isReported = (): boolean => cluster.status(target)?.reason?.startsWith('disk stalled') === true;
    const committedElsewhere = (): number =>
      Math.max(...cluster.names.map((name) => (name === target ? 0 : (cluster.status(name)?.commitIndex ?? 0))));
    const injection = await inject(pid, `delay_enter=${HANG_MS * 1000}`, join(spec.logFile, '..', `${target}.strace`));
    const wasReported = (await waitFor(isReported, EFFECT_WITHIN_MS, 50, signal)) === true;
    const before = committedElsewhere();
    const hasGoneOn = (await waitFor(() => committedElsewhere() > before, EFFECT_WITHIN_MS, 50, signal)) === true;
    await injection.stop();
    const hasResumed = (await waitFor(() => !isReported(), EFFECT_WITHIN_MS)) === true;
    return {
      target,
      worked: wasReported && hasGoneOn && hasResumed,
      hasStalled: !hasGoneOn,
      evidence: `${target} ${wasReported ? 'reported' : 'did NOT report'} the stall and ${hasResumed ? 'resumed' : 'did NOT resume'}; the others ${hasGoneOn ? 'kept' : 'STOPPED'} committing`,
    };
  },
};

const diskError: Fault = {
  kind: 'disk-error',
  track: 'server',
  only: 'standalone',
  what: 'fsync of a node fails with EIO: it must stop, and recover when it is started again',
  unavailable: straceProblem,
  async run({ cluster }: FaultContext, random: Random) {
    await cluster.waitForLeader(LEADER_WITHIN_MS);
    const leader = cluster.leader()?.name;
    const target = leader !== undefined && random.chance(0.5) ? leader : random.pick(cluster.followers());
    const node = cluster.node(target);
    if (node.pid === undefined) return { target, worked: false, evidence: `${target} was not running` };
    node.expectEnd();
    const injection = await inject(node.pid, 'error=EIO', join(node.spec.logFile, '..', `${target}.strace`));
    const ended = await node.ended(EFFECT_WITHIN_MS);
    const role = cluster.status(target)?.role;
    const calls = await injection.stop();
    if (!ended) await node.kill();
    await node.start();
    const left = ended ? 'it stopped itself' : `it continued as ${role ?? 'silent'}`;
    return { target, worked: calls > 0 && ended, evidence: `${calls} syncs failed with EIO; ${left}; started again` };
  },
};

const diskFull: Fault = {
  kind: 'disk-full',
  track: 'server',
  only: 'standalone',
  what: "a node's volume has no room left; then it has again",
  unavailable: ({ smallVolume }) =>
    smallVolume === undefined ? 'no small volume: mounting a tmpfs needs root' : undefined,
  async run({ cluster, smallVolume, signal }: FaultContext, random: Random) {
    const { node: target, directory } = smallVolume as NonNullable<typeof smallVolume>;
    const ballast = join(directory, 'ballast');
    cluster.node(target).expectEnd();
    fill(directory, ballast);
    const noticed = await waitFor(() => {
      const status = cluster.status(target);
      return status === undefined ? 'silent' : status.role === 'disk-full' ? 'disk-full' : undefined;
    }, 8000);
    await sleep(random.between(200, 1000), signal);
    const freeBytes = statfsSync(directory).bavail * statfsSync(directory).bsize;
    rmSync(ballast, { force: true });
    const restarted = cluster.node(target).state === 'dead';
    if (restarted) await cluster.node(target).start();
    const back = await waitFor(
      () => ['leader', 'follower'].includes(cluster.status(target)?.role ?? ''),
      EFFECT_WITHIN_MS,
    );
    return {
      target,
      worked: freeBytes < 64 * 1024 && back === true,
      evidence: `${freeBytes} bytes left; the node ${noticed === undefined ? 'needed no room' : `became ${noticed}`}${restarted ? ', was started again' : ''} and ${back === true ? 'is back' : 'did NOT come back'}`,
    };
  },
};

/** Writes until the volume is full. */
function fill(directory: string, ballast: string): void {
  for (let size = 1 << 24; size >= 4096; size >>= 1) {
    for (;;) {
      const stat = statfsSync(directory);
      if (stat.bavail * stat.bsize < size) break;
      try {
        writeFileSync(ballast, Buffer.alloc(size), { flag: 'a' });
      } catch {
        break;
      }
    }
  }
}

/**
 * A node that ran out of space starts again only when 160 MiB are free (docs/reference/cluster.md). The volume also
 * needs room for its data.
 */
const SMALL_VOLUME_MB = 300;

/** Mounts a tmpfs, which is unmounted at exit. `undefined` if that is not allowed. */
export function mountSmallVolume(directory: string): { unmount(): void } | undefined {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return undefined;
  const mounted = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${SMALL_VOLUME_MB}m`, 'tmpfs', directory], {
    stdio: 'ignore',
  });
  if (mounted.status !== 0) return undefined;
  const unmount = (): void => void spawnSync('umount', ['-l', directory], { stdio: 'ignore' });
  const forget = atExit(unmount);
  return {
    unmount() {
      forget();
      unmount();
    },
  };
}

export const DISK_FAULTS: readonly Fault[] = [diskStall, diskHang, diskError, diskFull];
