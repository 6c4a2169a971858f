/**
 * A deploy can replace or delete lockd's files under a running process. In the package, the worker and each chunk have
 * the ID of their build in their name, so a process finds either its own code or none.
 */
import { readdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { loadLevelDb } from '@lockd/raft/system';
import { NodeStartError } from './node-error.ts';

/** The bundler defines these for the application's thread. The CommonJS bundle has no chunks. */
declare const LOCKD_BUILD: string | undefined;
declare const LOCKD_HAS_CHUNKS: true | undefined;

/** The files that this process may load later, by folder. Empty outside the package, as in an application's bundle. */
const installed = listInstalled();
const loadedChunks = new Set<string>();
/** Set when this runtime has failed to start a thread without a working directory. */
let needsWorkingDirectory = false;

/**
 * Returns an error while a file is missing that was there when this process loaded lockd, or while its working
 * directory is deleted. `cause` is the error of a failed start.
 */
export function installationError(cause?: NodeJS.ErrnoException): NodeStartError | undefined {
  // Only the name of the system call shows that the working directory was deleted.
  needsWorkingDirectory ||= cause?.syscall === 'uv_cwd';
  const errorFor = (problem: string): NodeStartError => {
    const message = `this process cannot start a node, because ${problem} while it was running: restart this process`;
    return new NodeStartError('configuration', message, cause);
  };
  const [folder] = installed.find((listing) => !isComplete(...listing)) ?? [];
  if (folder !== undefined) return errorFor(`lockd's files in ${folder} were replaced or deleted`);
  return needsWorkingDirectory && !hasWorkingDirectory() ? errorFor('its working directory was deleted') : undefined;
}

/**
 * Loads LevelDB's addon, unless it may be that of another build. Rejects with a {@link NodeStartError}, and can be
 * repeated.
 */
export async function loadOwnAddon(): Promise<void> {
  const replaced = installationError();
  if (replaced !== undefined) throw replaced;
  await loadLevelDb().catch((error: Error) => {
    throw installationError(error) ?? new NodeStartError('configuration', error.message, error);
  });
}

/**
 * Imports a chunk only if all files are there, because Node.js remembers a failed import until the process exits.
 * Each `import()` that `embed` and `createNode` run in the application's thread needs this call.
 */
export async function loadChunk<Module>(name: string, load: () => Promise<Module>): Promise<Module> {
  if (typeof LOCKD_HAS_CHUNKS === 'undefined' || loadedChunks.has(name)) return load();
  const error = installationError();
  if (error !== undefined) throw error;
  const loaded = await load();
  loadedChunks.add(name);
  return loaded;
}

function listInstalled(): [folder: string, names: string[]][] {
  const listings: [string, string[]][] = [];
  if (typeof LOCKD_BUILD !== 'string') return listings;
  try {
    const code = dirname(fileURLToPath(import.meta.url));
    const chunks = readdirSync(code).filter((name) => name.endsWith(`-${LOCKD_BUILD}.js`));
    if (chunks.length === 0) return listings;
    listings.push([code, chunks]);
    const addons = join(code, '..', 'prebuilds');
    for (const name of readdirSync(addons))
      if (name.startsWith(process.platform) && name.includes(process.arch))
        listings.push([join(addons, name), readdirSync(join(addons, name)).filter((file) => file.endsWith('.node'))]);
  } catch {
    // A file that was never there is reported when it is needed.
  }
  return listings;
}

function hasWorkingDirectory(): boolean {
  try {
    // `process.cwd()` would return a cached path.
    realpathSync.native('.');
    return true;
  } catch {
    return false;
  }
}

function isComplete(folder: string, names: readonly string[]): boolean {
  try {
    const found = new Set(readdirSync(folder));
    return names.every((name) => found.has(name));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ENOENT';
  }
}
