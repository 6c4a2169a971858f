import { readFileSync } from 'node:fs';

/** Returns the state of a process, as in `ps`, or undefined if /proc does not list it. */
export function stateOf(pid: number): string | undefined {
  return /^.*\) (\S) /s.exec(readIfThere(`/proc/${pid}/stat`) ?? '')?.[1];
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch {
    return false;
  }
  // A zombie still accepts signal 0, so check its state.
  return process.platform !== 'linux' || (stateOf(pid) ?? 'Z') !== 'Z';
}

export function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8').trim() || undefined;
  } catch {
    return undefined;
  }
}
