/** Where embedded instances keep their files: home directories, temporary directories, and paths in them. */
import { existsSync, realpathSync } from 'node:fs';
import { homedir, tmpdir, userInfo } from 'node:os';
import { basename, dirname, isAbsolute, join, sep } from 'node:path';

/** A directory that contains one of these files or folders has a cluster's data. */
export const CLUSTER_DATA_NAMES: readonly string[] = ['member', 'member.next', 'cluster.json'];

/** Returns lockd's state directory under `home`, following the convention of the operating system. */
export function lockdDirectoryIn(home: string): string {
  if (process.platform === 'darwin') return join(home, 'Library', 'Application Support', 'lockd');
  return process.platform === 'win32'
    ? join(home, 'AppData', 'Local', 'lockd')
    : join(home, '.local', 'state', 'lockd');
}

/** Returns the home directory from the environment (`HOME`), or otherwise from the password file. */
export function currentHome(): string | undefined {
  return absolutePath(homedir);
}

/** Returns the home directory in the password file, which is the same in every environment. */
export function accountHome(): string | undefined {
  return absolutePath(() => userInfo().homedir);
}

function absolutePath(read: () => string): string | undefined {
  try {
    const path = read();
    return isAbsolute(path) ? path : undefined;
  } catch {
    // In a container, the user id may have no entry in the password file.
    return undefined;
  }
}

/** Returns the system's temporary directories, and their real paths. */
export function temporaryRoots(): string[] {
  return [tmpdir(), '/tmp', '/var/tmp'].flatMap((root) => [root, realPathOf(root)]);
}

/** Whether `path` is `directory`, or below it. */
export function isInside(path: string, directory: string): boolean {
  return `${path}${sep}`.startsWith(join(directory, sep));
}

export function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

/** Returns the real path that a directory has, or will have once it is created. */
export function futureRealPathOf(path: string): string {
  if (existsSync(path) || dirname(path) === path) return realPathOf(path);
  return join(futureRealPathOf(dirname(path)), basename(path));
}

/** Marks a directory that an operator has given up. Under another name, `adoptDirectory` may move it back. */
export const RENAMED_SUFFIX = '.old';
/** Follows all advice to rename a directory of an instance on several machines. */
export const HOW_TO_RENAME: string = `by appending ${RENAMED_SUFFIX} (or .2${RENAMED_SUFFIX} if that name is taken)`;
