/**
 * Whatever root creates in a data directory gets that directory's owner, who could otherwise no longer start the node.
 * Every place that creates something there calls `giveToOwner`. The directory is never searched as a whole, because it
 * may have files that root keeps from the owner on purpose.
 */
import { accessSync, constants, lchownSync, lstatSync, readdirSync, statSync, watch } from 'node:fs';
import { chown, mkdir, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { NewFiles } from '@lockd/raft/node';

/** A user and a group, as numbers. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Returns the owner of a directory if this process runs as root and the owner is another user. Otherwise undefined. */
export function ownerOf(directory: string): Owner | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  try {
    const found = statSync(directory);
    return found.isDirectory() && found.uid !== 0 ? { uid: found.uid, gid: found.gid } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * If this process runs as root, gives `path` and all below it to the owner of the directory that contains it. Call it
 * before a file gets its final name. It opens no file, which would drop LevelDB's lock. Never throws.
 */
export function giveToOwner(path: string): void {
  const owner = ownerOf(dirname(path));
  if (owner === undefined) return;
  try {
    const found = lstatSync(path);
    // A second link could be one that the owner has made to any file of root.
    if (found.uid === 0 && (found.isDirectory() || found.nlink === 1)) {
      lchownSync(path, owner.uid, owner.gid);
      // A container may let root change owners, but not use the files of others.
      if (!found.isSymbolicLink() && !isUsable(path)) lchownSync(path, found.uid, found.gid);
    }
    if (found.isDirectory()) for (const name of readdirSync(path)) giveToOwner(join(path, name));
  } catch {
    // The file is gone, its file system has no owners, or a container denies the change. Root's own work goes on.
  }
}

function isUsable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EACCES';
  }
}

/** Creates a private directory and its missing parents inside a data directory. Rejects with file system errors. */
export async function makeSubdirectory(directory: string): Promise<void> {
  const firstMade = await mkdir(directory, { recursive: true, mode: 0o700 });
  if (firstMade !== undefined) giveToOwner(firstMade);
}

/** Applies `giveToOwner` to the files of the Raft storage. */
export const TO_OWNER: NewFiles = {
  onCreated: giveToOwner,
  // LevelDB reports none of the files that it creates in the background, and a script may exit without closing it.
  watch(directory) {
    if (ownerOf(directory) === undefined) return () => {};
    try {
      const watcher = watch(directory, { persistent: false }, (event, name) => {
        if (event === 'rename' && name !== null) giveToOwner(join(directory, name));
      }).on('error', () => {});
      return () => watcher.close();
    } catch {
      // The system has no watcher left. The files then change their owner when the log closes.
      return () => {};
    }
  },
};

/**
 * Runs `work` as the owner of `directory` if this process is root. Unlike `giveToOwner`, this leaves no moment in which
 * a new file is root's, but it suits only commands: the whole process has the owner's permissions meanwhile.
 */
export async function asOwnerOf<Result>(directory: string, work: () => Promise<Result>): Promise<Result> {
  const owner = ownerOf(directory);
  const { seteuid, setegid, getegid } = process;
  if (owner === undefined || seteuid === undefined || setegid === undefined || getegid === undefined) return work();
  const group = getegid();
  const returnToRoot = (): void => {
    seteuid(0);
    setegid(group);
  };
  try {
    setegid(owner.gid);
    seteuid(owner.uid);
  } catch {
    // A container may deny root the capability to change its user. Then run `work` as root.
    returnToRoot();
    return work();
  }
  try {
    // The owner may lack access to a parent directory. Then run `work` as root.
    const isReached = await readdir(directory).then(
      () => true,
      () => false,
    );
    if (!isReached) returnToRoot();
    return await work();
  } finally {
    returnToRoot();
  }
}

/** Changes the owner of `directory`, and of its new parents up to `firstMade`. */
export async function giveDirectories(directory: string, firstMade: string, owner: Owner): Promise<void> {
  for (let path = directory; ; path = dirname(path)) {
    await chown(path, owner.uid, owner.gid);
    if (path === firstMade) return;
  }
}
