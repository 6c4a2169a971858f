/** Lets an instance keep its data when its `host`, which is part of the name of its default directory, has changed. */

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { warnOnce } from '@lockd/client/portable';
import { syncDirectory } from '@lockd/raft/system';
import { UNLOCKED_MS } from '../../../cluster/timing.ts';
import { loadChunk } from '../../../storage/installation.ts';
import { NodeStartError } from '../../../storage/node-error.ts';
import { CLUSTER_DATA_NAMES, RENAMED_SUFFIX } from '../../../storage/places.ts';
import { type Clock, pause } from '../../../support/clock.ts';
import { directoryName } from '../directory.ts';
import type { InstanceSettings } from '../options.ts';

const POLL_MS = 50;
/** Time to wait for other processes that are choosing a directory for this port. */
const TURN_TIMEOUT_MS = 60_000;

type Settings = Pick<InstanceSettings, 'peers' | 'port' | 'dataDir' | 'log'>;

/**
 * Lets an instance keep its data after its `host` has changed: if the default directory `dataDir` does not exist,
 * renames the old default directory to `dataDir`. Does so only if exactly one directory of this port qualifies: its
 * host is not in a fixed `peers` list, and it stays unlocked for `unlockedMs`. Rejects with a {@link NodeStartError}.
 */
export async function adoptDirectory(
  settings: Settings,
  clock: Clock,
  unlockedMs: number = UNLOCKED_MS,
): Promise<void> {
  const { dataDir, port } = settings;
  if (existsSync(dataDir) || (await candidatesFor(settings)).length === 0) return;
  try {
    // This lock lets only one process choose a data directory at a time. Otherwise a second worker would mistake the
    // first one's lock on a directory for a running instance, and start with an empty directory.
    const turn = join(dirname(dataDir), `adoption-${port}`);
    const deadlineMs = clock.nowMs() + TURN_TIMEOUT_MS;
    while (!existsSync(dataDir) && !(await whileLocked(turn, () => adopt(settings, unlockedMs)))) {
      if (clock.nowMs() >= deadlineMs) throw new Error(`a frozen process may have locked ${turn}`);
      await pause(POLL_MS);
    }
  } catch (error) {
    const message = `cannot move the data directory of an earlier \`host\` to ${dataDir} (${(error as Error).message}): set \`dataDir\``;
    throw new NodeStartError('data-directory', message, error);
  }
}

/**
 * Renames the earlier directory to `dataDir`, or creates `dataDir`. Other workers then find it, and skip the choice.
 */
async function adopt(settings: Settings, unlockedMs: number): Promise<void> {
  const { dataDir, log } = settings;
  if (existsSync(dataDir)) return;
  let unused = await unlockedAmong(await candidatesFor(settings));
  if (unused.length > 0) {
    await pause(unlockedMs);
    unused = await unlockedAmong(unused);
  }
  const [only, ...others] = unused;
  if (others.length > 0) {
    warnOnce(
      'LOCKD_SEVERAL_DATA_DIRS',
      `this instance starts with the empty directory ${dataDir}, because several directories may belong to its earlier \`host\`: ${unused.join(', ')}. To keep its data, stop the instance, and set \`dataDir\` to the correct one`,
    );
  } else if (only !== undefined && (await whileLocked(lockOf(only), () => rename(only, dataDir)))) {
    await syncDirectory(dirname(dataDir));
    log?.info('took over the data directory of an earlier host', { from: only, to: dataDir });
  }
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
}

/** Returns the default data directories of this port that contain data, and may have belonged to this instance. */
async function candidatesFor({ peers, port, dataDir }: Settings): Promise<string[]> {
  const withoutHost = directoryName(peers, port);
  const own = basename(dataDir);
  const listed = peers.type === 'list' ? peers.addresses.map(({ host }) => directoryName(peers, port, host)) : [];
  // Skip names such as `DIR.old` or `DIR-old`: an operator has renamed that directory to get an empty one.
  const isMovedAway = (name: string): boolean => {
    if (name.endsWith(RENAMED_SUFFIX)) return true;
    const host = name.slice(withoutHost.length + 1);
    if (own === withoutHost) return !isAddress(host);
    const extendsAddress = /^\d+(\.\d+){3}\D/.test(host);
    return extendsAddress || (name.startsWith(own) && /^[^a-z\d]/i.test(name.slice(own.length)));
  };
  const names = await readdir(dirname(dataDir)).catch(() => []);
  return names
    .filter((name) => name === withoutHost || name.startsWith(`${withoutHost}-`))
    .filter((name) => name !== own && !listed.includes(name) && !isMovedAway(name))
    .map((name) => join(dirname(dataDir), name))
    .filter((directory) => CLUSTER_DATA_NAMES.some((name) => existsSync(join(directory, name))));
}

/** Whether this part of a directory's name is an IPv4 address, or an IPv6 address with underscores for its colons. */
function isAddress(text: string): boolean {
  return /^(\d+(\.\d+){3}|[\da-f]*(_[\da-f]*){2,})$/.test(text);
}

async function unlockedAmong(directories: readonly string[]): Promise<string[]> {
  const unlocked: string[] = [];
  for (const directory of directories)
    if (await whileLocked(lockOf(directory), async () => {})) unlocked.push(directory);
  return unlocked;
}

/** Returns the path of the directory lock that a running instance holds. */
function lockOf(dataDir: string): string {
  return join(dataDir, 'lock');
}

async function whileLocked(directory: string, work: () => Promise<void>): Promise<boolean> {
  // Imported on demand, because the module loads LevelDB, which most processes never need.
  const { withDirectoryLock } = await loadChunk('directory-lock', () => import('../../../storage/directory-lock.ts'));
  return withDirectoryLock(directory, work);
}
