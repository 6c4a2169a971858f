import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { readJson, root } from '../lib/root.mjs';

/**
 * An esbuild plugin that resolves this repository's packages to their sources. It is needed because npm and Yarn do not
 * link them when they install the repository from git.
 */
export const workspace = {
  name: 'workspace',
  setup({ onResolve }) {
    const byName = new Map(
      readdirSync(join(root, 'packages')).map((folder) => {
        const { name, exports } = readJson('packages', folder, 'package.json');
        return [name, { folder: join(root, 'packages', folder), exports }];
      }),
    );
    onResolve({ filter: /^(@lockd\/|lockd)/ }, ({ path }) => {
      const name = path.split('/', path.startsWith('@') ? 2 : 1).join('/');
      const { folder, exports } = byName.get(name);
      return { path: join(folder, exports[`.${path.slice(name.length)}`]['lockd-source']) };
    });
  },
};
