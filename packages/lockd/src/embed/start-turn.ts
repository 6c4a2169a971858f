import { readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../support/clock.ts';

/** A process that takes longer to start a node may be frozen, or its process id may have been reused. */
const MAX_START_MS = 10_000;

/**
 * Lets one process at a time try to start a node in a data directory. The directory lock of LevelDB decides which process
 * hosts the node. But testing that lock costs a thread that loads Raft, which all workers would start at once.
 *
 * The turn is a symbolic link whose target is a process id, because a link is created with its content in one step.
 */
export class StartTurn {
  readonly #path: string;
  readonly #clock: Clock;
  /** The process that had the turn at the last attempt, and since when it is known to have it. */
  #other: { readonly pid: number; readonly sinceMs: number } | undefined;

  constructor(dataDir: string, clock: Clock) {
    this.#path = join(dataDir, 'starting');
    this.#clock = clock;
  }

  /** Returns a function that ends the turn, or undefined if another process has the turn. Throws file system errors. */
  take(): (() => void) | undefined {
    try {
      symlinkSync(String(process.pid), this.#path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      if (this.#isAbandoned()) this.#remove();
      return undefined;
    }
    this.#other = undefined;
    return () => this.#remove();
  }

  /** Call this when a node runs, so that a later turn of the same process is timed anew. */
  reset(): void {
    this.#other = undefined;
  }

  #isAbandoned(): boolean {
    let pid: number;
    try {
      pid = Number(readlinkSync(this.#path));
    } catch (error) {
      // A copy of the directory may have turned the link into a file.
      return (error as NodeJS.ErrnoException).code !== 'ENOENT';
    }
    const nowMs = this.#clock.nowMs();
    if (this.#other?.pid !== pid) this.#other = { pid, sinceMs: nowMs };
    return !isRunning(pid) || nowMs - this.#other.sinceMs >= MAX_START_MS;
  }

  #remove(): void {
    rmSync(this.#path, { force: true });
  }
}

function isRunning(pid: number): boolean {
  if (!Number.isSafeInteger(pid) || pid <= 0) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
