import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ignore from 'ignore';
import { root } from './root.ts';

/** Hidden folders other than the repository's own belong to git or to an editor. */
const HIDDEN = ['.*/', '!/.ci/', '!/.github/', '/.git'];

/**
 * Lists the files that .gitignore does not exclude, from the root, with `/` separators. It does not call git, because
 * a downloaded ZIP is no git repository.
 */
export function repositoryFiles(): string[] {
  const ignored = ignore()
    .add(HIDDEN)
    .add(readFileSync(join(root, '.gitignore'), 'utf8'));
  const filesIn = (folder: string): string[] =>
    readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = folder + entry.name;
      if (entry.isDirectory()) return ignored.ignores(`${path}/`) ? [] : filesIn(`${path}/`);
      return entry.isFile() && !ignored.ignores(path) ? [path] : [];
    });
  return filesIn('');
}
