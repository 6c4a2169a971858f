/** Finds the package and the git working tree to which this process belongs. */

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export interface Package {
  /** Empty if it has none. */
  readonly name: string;
  /** The folder of package.json. */
  readonly folder: string;
}

/** Returns the package of the working directory. */
export function currentPackage(): Package | undefined {
  try {
    return nearest(process.cwd(), packageIn);
  } catch {
    // The working directory was deleted.
    return undefined;
  }
}

/**
 * Returns the package that has installed lockd, which systemd and cron do not change. If lockd is bundled or linked,
 * or that package has no name, that of the working directory comes first.
 */
export function installingPackage(): Package | undefined {
  const folder = installingFolder();
  if (folder === undefined) return currentPackage();
  const nameless = existsSync(join(folder, 'package.json')) ? { name: '', folder } : undefined;
  return nearest(folder, packageIn) ?? currentPackage() ?? nameless;
}

/**
 * Whether lockd is installed in the root of a monorepo without a name, which is `workspace`, or has it at the same
 * relative path. That package may be of another release.
 */
export function isOwnWorkspace(workspace: Package): boolean {
  const root = installingFolder();
  if (root === undefined || nearest(root, packageIn) !== undefined) return false;
  if (workspace.folder === root) return true;
  const parts = workspace.folder.split(sep);
  return parts.some((_, at) => packageIn(join(root, ...parts.slice(at)))?.name === workspace.name);
}

export function workingTreeOf(folder: string): string | undefined {
  return nearest(folder, (each) => (existsSync(join(each, '.git')) ? each : undefined));
}

/** Returns the folder whose `node_modules` has lockd, or undefined if lockd is bundled or linked. */
function installingFolder(): string | undefined {
  // A CommonJS bundle has no `import.meta.url`.
  const url: string | undefined = import.meta.url;
  const path = url?.startsWith('file:') ? fileURLToPath(url) : '';
  const [folder, inside] = path.split(`${sep}node_modules${sep}`);
  return inside === undefined ? undefined : folder;
}

function packageIn(folder: string): Package | undefined {
  try {
    const text = new TextDecoder().decode(readFileSync(join(folder, 'package.json')));
    const { name } = JSON.parse(text) as { readonly name?: unknown };
    return typeof name === 'string' && name.trim() !== '' ? { name: name.trim(), folder } : undefined;
  } catch {
    // This folder has no readable package.json.
    return undefined;
  }
}

/** Returns the first result of `find` for `folder` and the folders above it. */
function nearest<Found>(folder: string, find: (folder: string) => Found | undefined): Found | undefined {
  return find(folder) ?? (dirname(folder) === folder ? undefined : nearest(dirname(folder), find));
}
