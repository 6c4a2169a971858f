import { type LogStorage, levelStorage } from '@lockd/raft/node';
import { LATEST_LEVEL } from '../lock-table/commands/levels.ts';
import type { Clock } from '../support/clock.ts';
import { logDirectory } from './data-directory.ts';
import { TO_OWNER } from './directory-owner.ts';

/** Returns the Raft log of the node whose files are in `directory`. */
export function logStorageIn(directory: string, clock: Clock): LogStorage {
  return levelStorage(logDirectory(directory), clock, { latestFormat: LATEST_LEVEL, newFiles: TO_OWNER });
}
