import { chown, readdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

/** A user and a group, as numbers. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Returns the owner of a directory if this process runs as root and the owner is another user. Otherwise undefined. */
export async function ownerOf(directory: string): Promise<Owner | undefined> {
  if (process.geteuid?.() !== 0) return undefined;
  const found = await stat(directory).catch(() => undefined);
  return found?.isDirectory() === true && found.uid !== 0 ? { uid: found.uid, gid: found.gid } : undefined;
}

/**
 * Runs `work` as the owner of `directory` if this process is root. LevelDB creates files whenever it opens a log, and
 * files owned by root would prevent the owner from starting the node. Do nothing else meanwhile: the whole process has
 * the owner's permissions.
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
