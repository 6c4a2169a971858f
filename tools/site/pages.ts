// The manual links to the rest of the repository, so the site includes whatever its index leads to.

import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import type { DefaultTheme } from 'vitepress';

const ROOT = join(import.meta.dirname, '../..');
const INDEX = 'docs/README.md';
const HOME = 'tools/site/home.md';
const LINK = /(!?)\[([^\]]*)\]\((?!\w+:)([^)\s#]+)(#[^)\s]*)?\)/g;
/** The search omits these pages for contributors. */
const INTERNAL =
  /^(?:docs\/internals\/|packages\/raft\/|packages\/client\/PROTOCOL|bench\/README|ARCHITECTURE|CONTRIBUTING|STYLE)/;

const { GITHUB_SERVER_URL = 'https://github.com', GITHUB_REPOSITORY } = process.env;
/** The repository's address. Only a build on GitHub knows it. */
export const repository = GITHUB_REPOSITORY ? `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}` : undefined;

/** The pages are written for readers in the repository. On the site, their references to it become links. */
function withRepository(text: string): string {
  if (repository === undefined) return text;
  return text
    .replaceAll(/(?<=(?:of|in|open) )this repository/g, `[$&](${repository})`)
    .replaceAll('https://HOST/PATH/lockd', repository);
}

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** The path in the repository that a link leads to. A folder stands for its README. */
function follow(page: string, target: string): string {
  const path = posix.join(posix.dirname(page), target);
  return statSync(join(ROOT, path)).isDirectory() ? posix.join(path, 'README.md') : path;
}

const placeOf = (path: string): string => (path.startsWith('docs/') ? path.slice('docs'.length) : `/project/${path}`);

/** The site's page for a file. Dots are replaced, because VitePress takes them for the extension of a download. */
function routeOf(path: string): string {
  if (path === HOME) return '/index.md';
  if (path === INDEX) return '/contents.md';
  const name = placeOf(path)
    .replace(/README\.md$/, 'index')
    .replace(/\.md$/, '');
  return `${name.replaceAll('.', '-')}.md`;
}

/** Writes the site's Markdown into `folder`. Other linked files, such as manifests, become pages with one listing. */
export function writePages(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  cpSync(join(ROOT, 'docs/images/logo.svg'), join(folder, 'public/logo.svg'));
  const paths = new Set([HOME, INDEX]);
  const relinked = (page: string): string =>
    read(page).replaceAll(LINK, (_link, mark: string, text: string, target: string, heading = '') => {
      const path = follow(page, target);
      if (mark === '') {
        paths.add(path);
        return `[${text}](${routeOf(path)}${heading})`;
      }
      cpSync(join(ROOT, path), join(folder, placeOf(path)));
      return `![${text}](${placeOf(path)})`;
    });
  const listing = (path: string): string =>
    `# ${path}\n\n~~~~${/\.(yaml|json|js|ts)$/.exec(path)?.[1] ?? 'text'}\n${read(path)}~~~~\n`;
  for (const path of paths) {
    const file = join(folder, routeOf(path));
    mkdirSync(dirname(file), { recursive: true });
    const settings = INTERNAL.test(path) ? '---\nsearch: false\n---\n\n' : '';
    writeFileSync(file, settings + (path.endsWith('.md') ? withRepository(relinked(path)) : listing(path)));
  }
}

/** The sections of the manual's index that list pages. The links of an indented line belong to the link before them. */
export function sidebar(): DefaultTheme.SidebarItem[] {
  const [, ...sections] = read(INDEX).split(/^## /m);
  const lists = sections.filter((section) => section.includes('\n- '));
  return lists.map((section) => {
    const [title = '', ...lines] = section.split('\n');
    const items: DefaultTheme.SidebarItem[] = [];
    for (const line of lines) {
      const links = [...line.matchAll(LINK)].map(([, , text = '', target = '']) => ({
        text: (text.charAt(0).toUpperCase() + text.slice(1)).replaceAll('`', ''),
        link: routeOf(follow(INDEX, target)).replace(/index\.md$/, ''),
      }));
      if (line.startsWith(' ')) (items.at(-1)!.items ??= []).push(...links);
      else items.push(...links);
    }
    // The numbered sections are the path to production.
    return { text: title, collapsed: !/^\d/.test(title), items };
  });
}
