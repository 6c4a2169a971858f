// The manual links to the rest of the repository, so the site includes whatever its index leads to.
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';

const ROOT = join(import.meta.dirname, '../..');
const INDEX = 'docs/README.md';
const LINK = /(?<mark>!?)\[(?<text>[^\]]*)\]\((?!\w+:)(?<target>[^)\s#]+)(?<heading>#[^)\s]*)?\)/g;

const read = (path) => readFileSync(join(ROOT, path), 'utf8');

/** The path in the repository that a link leads to. A folder stands for its README. */
function follow(page, target) {
  const path = posix.join(posix.dirname(page), target);
  return statSync(join(ROOT, path)).isDirectory() ? posix.join(path, 'README.md') : path;
}

const placeOf = (path) => (path.startsWith('docs/') ? path.slice('docs'.length) : `/project/${path}`);

/** The site's page for a file. Dots are replaced, because VitePress takes them for the extension of a download. */
function routeOf(path) {
  const name = placeOf(path)
    .replace(/README\.md$/, 'index')
    .replace(/\.md$/, '');
  return `${name.replaceAll('.', '-')}.md`;
}

/** Writes the site's Markdown into `folder`. Other linked files, such as manifests, become pages with one listing. */
export function writePages(folder) {
  rmSync(folder, { recursive: true, force: true });
  const paths = new Set([INDEX]);
  const relinked = (page) =>
    read(page).replaceAll(LINK, (link, mark, text, target, heading = '') => {
      const path = follow(page, target);
      if (mark === '') {
        paths.add(path);
        return `[${text}](${routeOf(path)}${heading})`;
      }
      cpSync(join(ROOT, path), join(folder, dirname(placeOf(page)), target));
      return link;
    });
  const listing = (path) => `# ${path}\n\n~~~~${/\.(yaml|json|js|ts)$/.exec(path)?.[1] ?? 'text'}\n${read(path)}~~~~\n`;
  for (const path of paths) {
    const file = join(folder, routeOf(path));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, path.endsWith('.md') ? relinked(path) : listing(path));
  }
}

/** The sections and links of the manual's index. */
export function sidebar() {
  const [, ...sections] = read(INDEX).split(/^## /m);
  return sections.map((section, at) => ({
    text: section.slice(0, section.indexOf('\n')),
    collapsed: at > 0,
    items: [...section.matchAll(LINK)].map(({ groups: { text, target } }) => ({
      text: text[0].toUpperCase() + text.slice(1),
      link: routeOf(follow(INDEX, target)),
    })),
  }));
}
