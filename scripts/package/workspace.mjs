import { posix } from 'node:path';
import { readJson } from '../lib/root.mjs';

/**
 * The source file of each module of the workspace, from the root, with `/` on every platform. Builds need it because
 * npm and Yarn do not link the packages when they install the repository from git.
 * @type {Map<string, string>}
 */
export const workspaceSources = new Map(
  ['client', 'lockd', 'raft'].flatMap((folder) => {
    const { name, exports } = readJson('packages', folder, 'package.json');
    return Object.entries(exports)
      .filter(([, to]) => typeof to === 'object')
      .map(([path, to]) => [posix.join(name, path), posix.join('packages', folder, to['lockd-source'])]);
  }),
);

/**
 * The same as esbuild's `alias`, for a build in the root. A plugin would make the output depend on timing: its paths
 * get no settings from tsconfig.json or package.json, and a file keeps those of the first import that reaches it.
 * @type {Record<string, string>}
 */
export const workspaceAliases = Object.fromEntries([...workspaceSources].map(([name, path]) => [name, `./${path}`]));
