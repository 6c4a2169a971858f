/** The file `starting`, by which a process announces that it is starting the server of a data directory. */
import { lstatSync, lutimesSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MAX_UNTOUCHED_MS } from '../../cluster/timing.ts';
import { giveToOwner } from '../../storage/directory-owner.ts';
import { atExit } from '../../support/at-exit.ts';
import type { Clock } from '../../support/clock.ts';
import { isInContainer } from './container.ts';

/** A process that takes longer to start the server may be frozen, or its process ID may have been reused. */
const MAX_START_MS = 10_000;
/** A marker that has no process ID after this time was left incomplete by a crash. */
const MAX_WRITE_MS = 500;

/** A marker is abandoned once it has been seen with one `version` for `timeoutMs`. */
export interface MarkerReading {
  readonly version: string;
  readonly timeoutMs: number;
}

export interface StartMarker {
  /** Returns false if there is a marker already. Throws file system errors. */
  create(): boolean;
  /** Returns undefined if there is no marker. Never throws. */
  read(): MarkerReading | undefined;
  /** Shows that the owner is alive. Never throws. */
  touch(): void;
  /** Throws file system errors. */
  remove(): void;
}

export function startMarker(dataDir: string, clock: Pick<Clock, 'wallMs'>): StartMarker {
  const path = join(dataDir, 'starting');
  // The process ID of another container means nothing here, and is usually 1.
  const read = isInContainer() ? readByTime : readByProcess;
  let cancelAtExit: (() => void) | undefined;
  function remove(): void {
    cancelAtExit?.();
    rmSync(path, { force: true });
  }
  return {
    create() {
      try {
        writePid(path);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
        throw error;
      }
      cancelAtExit = atExit(remove);
      return true;
    },
    read: () => read(path),
    touch() {
      const seconds = clock.wallMs() / 1000;
      try {
        lutimesSync(path, seconds, seconds);
      } catch {
        // At worst, another process tries the directory lock too.
      }
    },
    remove,
  };
}

function readByTime(path: string): MarkerReading | undefined {
  try {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    return stats && { version: `${stats.ino} ${stats.mtimeMs}`, timeoutMs: MAX_UNTOUCHED_MS };
  } catch {
    return { version: '', timeoutMs: MAX_UNTOUCHED_MS };
  }
}

function readByProcess(path: string): MarkerReading | undefined {
  const pid = readPid(path);
  if (pid === undefined) return undefined;
  return { version: String(pid), timeoutMs: pid === 0 ? MAX_WRITE_MS : isRunning(pid) ? MAX_START_MS : 0 };
}

/**
 * Writes this process's ID to the `starting` file. It is a symbolic link whose target is the ID, which appears
 * together with its content. Where links are not permitted, as on Windows, it is a regular file.
 */
function writePid(path: string): void {
  try {
    symlinkSync(String(process.pid), path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') throw error;
    writeFileSync(path, String(process.pid), { flag: 'wx', mode: 0o600 });
  }
  giveToOwner(path);
}

/** Returns the process ID in the `starting` file, 0 if the file has none, and undefined if there is no file. */
function readPid(path: string): number | undefined {
  for (const read of [() => readlinkSync(path), () => readFileSync(path, 'utf8')]) {
    try {
      const pid = Number(read());
      return Number.isSafeInteger(pid) && pid > 0 ? pid : 0;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    }
  }
  return 0;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
