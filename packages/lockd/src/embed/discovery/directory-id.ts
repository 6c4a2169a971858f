/**
 * The ID by which a process recognizes that an instance uses its data directory. A path proves nothing, because
 * containers mount one volume at different paths, and different volumes at one path.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { giveToOwner } from '../../storage/directory-owner.ts';

const FILE = 'directory-id';

/**
 * Writes a new directory ID, and returns it. Called at each start of an instance, so that a clone of the whole disk
 * gets a different ID. The ID includes `host`, at which the instance listens. The caller must hold the directory lock.
 */
export function renewDirectoryId(dataDir: string, host: string): string {
  const path = join(dataDir, FILE);
  try {
    try {
      writeFileSync(`${path}.tmp`, `${randomUUID()}@${host}`, { mode: 0o600 });
    } finally {
      giveToOwner(`${path}.tmp`);
    }
    renameSync(`${path}.tmp`, path);
  } catch {
    // Ignore the error, because the instance must also start on a full disk.
  }
  return readDirectoryId(dataDir);
}

/**
 * Returns the directory's ID, or its path if it has none. The ID includes the inode of the ID file, so that a copy of
 * the directory has a different ID. Otherwise a process with a copy could take the instance over with an outdated log.
 */
export function readDirectoryId(dataDir: string): string {
  const path = join(dataDir, FILE);
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${readFileSync(path, 'utf8')} ${dev} ${ino}`;
  } catch {
    return dataDir;
  }
}

/** Returns the address at which the directory's last instance has listened. Undefined if the stored ID has none. */
export function hostIn(directoryId: string): string | undefined {
  return /^[\w-]+@(\S+)/.exec(directoryId)?.[1];
}
