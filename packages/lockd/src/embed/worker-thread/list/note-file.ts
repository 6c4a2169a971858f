/**
 * The file in which an instance with `autoInit` notes its last clusters. It is in the home directory, whatever
 * `dataDir` and `XDG_STATE_HOME` are, because it must outlast a change of those. All access is asynchronous, because a
 * home directory on the network can hang.
 */
import { access, constants, mkdir, readFile, realpath, rename, stat, writeFile } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import type { HostPort } from '../../../config/addresses.ts';
import { isCount } from '../../../lock-table/commands/shape.ts';
import { CLUSTER_DATA_NAMES, isInside, lockdDirectoryIn, temporaryRoots } from '../../../storage/places.ts';
import type { Logger } from '../../../support/log.ts';
import type { Fields } from '../../discovery/protocol.ts';
import type { Note, Use } from './directory-warnings.ts';

interface NoteOwner {
  readonly home: string | undefined;
  readonly address: HostPort;
  /** A real path. */
  readonly dataDir: string;
}

/** Resolves to undefined for a temporary directory, and without a home directory. Never rejects. */
export function openNote(owner: NoteOwner, log: Logger): Promise<Note | undefined> {
  const onError = (error: unknown): undefined => {
    log.info('cannot note the cluster in the home directory', { reason: (error as Error).message });
  };
  return open(owner, onError).catch(onError);
}

async function open(
  { home, address, dataDir }: NoteOwner,
  onError: (error: unknown) => undefined,
): Promise<Note | undefined> {
  if (home === undefined) throw new Error('this user has none');
  if (isThrowaway(dataDir, await realpath(home))) return undefined;
  const folder = join(lockdDirectoryIn(home), 'last-cluster');
  const isWritable = await prepareFolder(folder, home).then(() => true, onError);
  const file = join(folder, `${address.port}-${address.host.toLowerCase().replace(/[^\w.-]/g, '_')}.json`);
  const uses = await readUses(file).catch(() => []);
  const lastDir = uses[0]?.dataDir ?? dataDir;
  let writing = Promise.resolve();
  const write = (next: readonly Use[]): Promise<void> => {
    writing = writing
      .then(() => writeFile(`${file}.tmp`, `${JSON.stringify(next)}\n`, { mode: 0o600 }))
      .then(() => rename(`${file}.tmp`, file))
      .catch(onError);
    return writing;
  };
  return {
    dataDir,
    uses,
    hasDataElsewhere: lastDir !== dataDir && (await hasOwnData(lastDir, dataDir).catch(() => false)),
    write: isWritable ? write : undefined,
  };
}

/** Rejects if no note can be written into `folder`. */
async function prepareFolder(folder: string, home: string): Promise<void> {
  // Under sudo, a new folder would lock the owner out of its default data directories.
  const { uid } = await stat(home);
  if (uid !== (process.geteuid?.() ?? uid)) throw new Error(`${home} belongs to another user`);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await access(folder, constants.W_OK);
}

/** Whether the directory is in a temporary folder, as in a test, and a note would outlast that folder. */
function isThrowaway(dataDir: string, home: string): boolean {
  return temporaryRoots().some((root) => {
    const [folder = ''] = relative(root, dataDir).split(sep);
    return isInside(dataDir, root) && !isInside(home, join(root, folder));
  });
}

async function readUses(file: string): Promise<readonly Use[]> {
  const uses: unknown = JSON.parse(await readFile(file, 'utf8'));
  return Array.isArray(uses) && uses.every(isUse) ? uses : [];
}

function isUse(value: unknown): value is Use {
  const { id, firstIndex, dataDir, name } = (value ?? {}) as Fields;
  return [id, dataDir, name ?? ''].every((text) => typeof text === 'string') && isCount(firstIndex);
}

/** Rejects if `directory` has no data. A moved directory may have left a link to `dataDir` behind. */
async function hasOwnData(directory: string, dataDir: string): Promise<boolean> {
  await Promise.any(CLUSTER_DATA_NAMES.map((name) => access(join(directory, name))));
  return (await realpath(directory)) !== dataDir;
}
