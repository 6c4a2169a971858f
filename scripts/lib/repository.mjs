import { readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { walkSync } from '@nodelib/fs.walk';
import ignore from 'ignore';
import { root } from './root.mjs';

/** Hidden folders other than the repository's own belong to git or to an editor. */
const HIDDEN = ['.*/', '!/.ci/', '!/.github/', '/.git'];

/**
 * Lists the files that .gitignore does not exclude, from the root, with `/` separators. It does not call git, because
 * a downloaded ZIP is no git repository.
 * @returns {string[]}
 */
export function repositoryFiles() {
  const ignored = ignore()
    .add(HIDDEN)
    .add(readFileSync(join(root, '.gitignore'), 'utf8'));
  const pathOf = (entry) => relative(root, entry.path).replaceAll(sep, '/');
  const entries = walkSync(root, {
    deepFilter: (entry) => !ignored.ignores(`${pathOf(entry)}/`),
    entryFilter: (entry) => entry.dirent.isFile() && !ignored.ignores(pathOf(entry)),
  });
  return entries.map(pathOf);
}
