/** For tests in which root uses the data directory of an ordinary user. */
import { chownSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach } from 'vitest';
import { temporaryDirectory } from '../embed/helpers.ts';

export const USER = { uid: 54_321, gid: 54_322 };

export function skipUnlessRoot(): void {
  beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can work with the data of others'));
}

export function directoryOfUser(): string {
  const directory = temporaryDirectory();
  chownSync(directory, USER.uid, USER.gid);
  return directory;
}

export function pathsIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' });
}

/** Returns the paths below `directory` that do not belong to the user. */
export function foreignIn(directory: string): string[] {
  return pathsIn(directory).filter((path) => {
    const { uid, gid } = lstatSync(join(directory, path), { throwIfNoEntry: false }) ?? USER;
    return uid !== USER.uid || gid !== USER.gid;
  });
}
