/**
 * The ID by which a process recognizes that an instance uses its data directory. A path proves nothing, because containers
 * mount one volume at different paths, and different volumes at one path.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const FILE = 'directory-id';

/** Replaces the ID at each start of an instance, so that a clone of the whole disk differs. The caller must hold its lock. */
export function renewDirectoryId(dataDir: string): string {
  const path = join(dataDir, FILE);
  try {
    writeFileSync(`${path}.tmp`, randomUUID(), { mode: 0o600 });
    renameSync(`${path}.tmp`, path);
  } catch {
    // The instance must also start on a full disk.
  }
  return readDirectoryId(dataDir);
}

/**
 * Returns the path itself if the directory has no ID. The ID includes the inode of its file, because a process with a copy
 * of a running instance's directory would take that instance over with an outdated log.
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
