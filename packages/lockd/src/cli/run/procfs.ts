/** Reads processes from Linux's /proc. */
import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';

/** At the limit of file descriptors, a living process would be taken for one that has exited. */
const MAX_OPEN_FILES = 16;

export interface ProcessStat {
  readonly pid: number;
  readonly command: string;
  /** One letter, as in `ps`. */
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** In clock ticks since the boot. It tells a process from a later one with the same ID. */
  readonly startTime: number;
}

export async function processesOfProc(): Promise<readonly ProcessStat[]> {
  const pids = (await readdir('/proc').catch(() => [])).filter((name) => /^\d+$/.test(name));
  const processes: ProcessStat[] = [];
  while (pids.length > 0) {
    // A read fails if the process has exited in the meantime.
    const reads = pids.splice(0, MAX_OPEN_FILES).map((pid) => readFile(`/proc/${pid}/stat`, 'utf8').catch(() => ''));
    processes.push(...(await Promise.all(reads)).flatMap((text) => parseStat(text) ?? []));
  }
  return processes;
}

/** Returns undefined if /proc does not list the process. */
export function processOfProc(pid: number): ProcessStat | undefined {
  try {
    return parseStat(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return undefined;
  }
}

function parseStat(text: string): ProcessStat | undefined {
  const match = /^(\d+) \((.*)\) (\S+) (\d+) (\d+) (\d+)(?: \S+){15} (\d+) /s.exec(text);
  if (match === null) return undefined;
  const [, pid, command = '', state = '', parent, group, session, startTime] = match;
  return {
    pid: Number(pid),
    command,
    state,
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    startTime: Number(startTime),
  };
}
