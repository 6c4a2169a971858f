import { cpSync, existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path/posix';
import { root } from '../lib/root.ts';

const LINK = /(?<!!)\[([^\]]*)\]\((?!\w+:|#)(?<path>[^)\s#]+)(#[^)\s]*)?\)/g;
const IMAGE = /!\[[^\]]*\]\((?!\w+:)(?<path>[^)\s]+)\)/g;

/**
 * Copies a README, and the pages that it links in docs/ or beside it, into a package, with their images. If a link
 * leads to a page that is not in the package, only its text stays.
 */
export function writePages(readme: string, folder: string): void {
  const linked = [...readFileSync(join(root, readme), 'utf8').matchAll(LINK)].map(({ groups }) =>
    join(dirname(readme), groups!['path']!),
  );
  const places = new Map([[readme, 'README.md']]);
  for (const page of linked) if (page.startsWith('docs/') && existsSync(join(root, page))) places.set(page, page);
  for (const page of linked)
    if (page.endsWith('.md') && dirname(page) === dirname(readme)) places.set(page, basename(page));
  for (const [page, place] of places) {
    const text = readFileSync(join(root, page), 'utf8').replaceAll(
      LINK,
      (_link, text: string, path: string, heading = '') => {
        const target = places.get(join(dirname(page), path));
        return target === undefined ? text : `[${text}](${relative(dirname(place), target)}${heading})`;
      },
    );
    mkdirSync(dirname(join(folder, place)), { recursive: true });
    writeFileSync(join(folder, place), text);
    for (const { groups } of text.matchAll(IMAGE)) {
      cpSync(join(root, dirname(page), groups!['path']!), join(folder, dirname(place), groups!['path']!));
    }
  }
}

/** Finds links in the pages of an unpacked package that lead to missing files. */
export function deadLinks(folder: string): string[] {
  const pages = globSync('**/*.md', { cwd: folder });
  return pages.flatMap((page) => {
    const text = readFileSync(join(folder, page), 'utf8').replaceAll(/^```[^]*?^```/gm, '');
    return [...text.matchAll(LINK), ...text.matchAll(IMAGE)]
      .filter(({ groups }) => !existsSync(join(folder, dirname(page), groups!['path']!)))
      .map(({ groups }) => `${page}: ${groups!['path']!}`);
  });
}
