import { chown, readdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

/** A user and a group, as numbers. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Returns the owner of a directory. Returns undefined if there is none, or if this process could not work for another user anyway. */
export async function ownerOf(directory: string): Promise<Owner | undefined> {
  if (process.geteuid?.() !== 0) return undefined;
  const found = await stat(directory).catch(() => undefined);
  return found?.isDirectory() === true && found.uid !== 0 ? { uid: found.uid, gid: found.gid } : undefined;
}

/**
 * Runs `work` as the owner of `directory` if this process is root. LevelDB makes new files whenever it opens a log. If these belonged to root, the node could not
 * start any more as the user that owns the rest. Do nothing else in the meantime: the whole process has the rights of the owner.
 */
export async function asOwnerOf<Result>(directory: string, work: () => Promise<Result>): Promise<Result> {
  const owner = await ownerOf(directory);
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
    // A container may take this right from root.
    returnToRoot();
    return work();
  }
  try {
    // Directories above this one may be closed to its owner.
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

/** Gives new and empty directories to `owner`: `directory`, and those above it up to `firstMade`. */
export async function giveDirectories(directory: string, firstMade: string, owner: Owner): Promise<void> {
  for (let path = directory; ; path = dirname(path)) {
    await chown(path, owner.uid, owner.gid);
    if (path === firstMade) return;
  }
}
