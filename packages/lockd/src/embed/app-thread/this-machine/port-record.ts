/**
 * Records which directory serves a port of `'this-machine'`. The default directory depends on `HOME` and
 * `XDG_STATE_HOME`, which differ between a shell, cron and systemd, and two directories would be two sets of locks.
 *
 * A port's record is a folder of numbered files. The file with the highest number contains the directory's path. A
 * process changes the record by creating the next file, so of several processes that try at once, exactly one succeeds.
 */
import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, statSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import {
  accountHome,
  currentHome,
  HOW_TO_RENAME,
  isInside,
  lockdDirectoryIn,
  realPathOf,
  temporaryRoots,
} from '../../../storage/places.ts';
import { hasIdentity, readRecord, recordOnce } from '../directory.ts';

const PRIVATE = { recursive: true, mode: 0o700 } as const;
/**
 * Limit on attempts to read the file that records a port's data directory, which other processes may replace during a
 * read.
 */
const MAX_READS = 100;

export interface DirectoryChoice {
  readonly dataDir: string;
  /** Set if the port has two directories with data. */
  readonly conflict?: string;
}

interface PortRecord {
  /** Number of the current file, or 0 if there is none. */
  readonly version: number;
  /** A real path. Undefined unless the recorded directory exists and belongs to this user. */
  readonly dataDir: string | undefined;
}

/**
 * Returns the data directory for a process that has no `dataDir` option: the one recorded for the port, or the
 * process's default directory `own`. With `'update'`, it also records the choice. Never throws: without a usable
 * record, the result is `own`.
 */
export function directoryOfPort(port: number, own: string, mode: 'read' | 'update'): DirectoryChoice {
  let recorded: string | undefined;
  try {
    const home = accountHome();
    if (home === undefined || !existsSync(home)) return { dataDir: own };
    const folder = join(lockdDirectoryIn(home), 'ports', String(port));
    const current = readPortRecord(folder);
    recorded = current.dataDir;
    // Write the port's record again if the directory that it names is still empty. Another process may have seen that
    // directory missing a moment ago. The rewrite makes that process's attempt to record a different directory fail.
    const isSettled = recorded === undefined ? isTemporary(own) : hasIdentity(recorded) || hasIdentity(own);
    if (mode === 'update' && !isSettled) recorded = replaceRecord(folder, current.version, recorded ?? own);
  } catch {
    // The home directory may be read-only, or hidden from this process.
  }
  if (recorded === undefined || recorded === realPathOf(own)) return { dataDir: own };
  if (!hasIdentity(own)) return { dataDir: recorded };
  return {
    dataDir: own,
    conflict: `port ${port} has two sets of locks and \`once\` records: ${own} for this process, and ${recorded} for those with another HOME or XDG_STATE_HOME. Stop them all, keep the directory with which the application has run its jobs, and rename the other ${HOW_TO_RENAME}`,
  };
}

function readPortRecord(folder: string): PortRecord {
  for (let attempt = 0; attempt < MAX_READS; attempt++) {
    const version = Math.max(0, ...versionsIn(folder));
    if (version === 0) return { version, dataDir: undefined };
    const path = readRecord(folder, String(version));
    if (path !== undefined) return { version, dataDir: isOwnDirectory(path) ? realpathSync(path) : undefined };
  }
  throw new Error(`${folder} keeps changing`);
}

/**
 * Records `dataDir` as the port's directory, unless another process has replaced `version` first. Returns the directory
 * that is recorded now.
 */
function replaceRecord(folder: string, version: number, dataDir: string): string | undefined {
  // Create the data directory first, because the file that records it for this port is valid only while the directory
  // exists.
  for (const directory of [dataDir, folder]) mkdirSync(directory, PRIVATE);
  recordOnce(folder, String(version + 1), realpathSync(dataDir));
  const current = readPortRecord(folder);
  for (const old of versionsIn(folder)) if (old < current.version) rmSync(join(folder, String(old)), { force: true });
  return current.dataDir;
}

function versionsIn(folder: string): number[] {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.filter((name) => /^[1-9]\d{0,14}$/.test(name)).map(Number);
}

/**
 * Whether the directory exists and belongs to this user. Another user could recreate a deleted directory, and would
 * then know its auth token.
 */
function isOwnDirectory(path: string): boolean {
  const found = isAbsolute(path) ? statSync(path, { throwIfNoEntry: false }) : undefined;
  return found?.isDirectory() === true && found.uid === (process.geteuid?.() ?? found.uid);
}

/**
 * Whether the directory is under a temporary directory, as in a test, and so must not be recorded for other processes.
 * False if the home directory is temporary too.
 */
function isTemporary(dataDir: string): boolean {
  const roots = temporaryRoots();
  const isInRoot = (path: string): boolean =>
    [path, realPathOf(path)].some((each) => roots.some((root) => isInside(each, root)));
  const home = currentHome();
  return isInRoot(dataDir) && (home === undefined || !isInRoot(home));
}
