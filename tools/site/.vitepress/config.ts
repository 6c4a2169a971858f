import { join } from 'node:path';
import { defineConfig } from 'vitepress';
import { readJson } from '../../../scripts/lib/root.ts';
import { anchorOf } from '../../reference/markdown.ts';
import { repository, sidebar, writePages } from '../pages.ts';
import { breakLongNames, codeLayout, labelCells, markOwners } from './markdown.ts';

writePages(join(import.meta.dirname, '../dist/pages'));

// GitHub Pages serves a project below its name.
const base = `${process.env['SITE_BASE'] ?? ''}/`;

export default defineConfig({
  title: 'lockd',
  description: 'Raft-replicated locks, semaphores, leader election and scheduled jobs for Node.js',
  base,
  head: [['link', { rel: 'icon', href: `${base}logo.svg` }]],
  srcDir: 'dist/pages',
  outDir: 'dist/site',
  cacheDir: 'dist/cache',
  markdown: {
    config: (markdown) => markdown.use(labelCells).use(markOwners).use(breakLongNames),
    codeTransformers: [codeLayout],
    // GitHub's anchors and braces, so that one text works in both places.
    anchor: { slugify: (heading) => anchorOf(heading).slice(1) },
    attrs: { disable: true },
    languageAlias: { haproxy: 'ini' },
  },
  // The search index is one large chunk, which loads on demand.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    logo: { src: '/logo.svg', alt: '' },
    nav: [
      { text: 'Tutorial', link: '/start/tutorial' },
      { text: 'Manual', link: '/contents', activeMatch: '^/(contents|guides|deploy|operate|reference)' },
      { text: 'API', link: '/api/lockd', activeMatch: '^/api/' },
      { text: 'Questions', link: '/start/faq' },
      { text: readJson('package.json').version, link: '/project/CHANGELOG' },
      ...(repository === undefined ? [] : [{ text: 'GitHub', link: repository }]),
    ],
    footer: { message: 'Licensed under Apache-2.0' },
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        miniSearch: {
          // These functions are sent to the browser as text, so they can use nothing around them.
          options: {
            // The end of a code is also one word, so that LOCKD_LOST ranks above LOCKD_WEB_LOCK_LOST. The whole code
            // would match every search for "lock", as a prefix.
            tokenize: (text) => [...text.split(/[\n\r\p{Z}\p{P}]+/u), ...(text.match(/(?<=\bLOCKD)_\w+/g) ?? [])],
            processTerm: (term) =>
              /^(?:an?|the|of|for|in|to|do|does|can|i|it|my|is|how|what)$/i.test(term) ? null : term.toLowerCase(),
          },
          searchOptions: {
            boostDocument: (id, _term, section) => {
              // Files outside the manual rank lower, except the README, at project/ itself.
              if (/\/project\/(?!#)/.test(id)) return 0.3;
              // The top of a guide, which has no heading above it, ranks above sections that only mention its topic.
              return id.includes('/guides/') && String(section?.['titles']) === '' ? 1.3 : 1;
            },
          },
        },
      },
    },
  },
});
