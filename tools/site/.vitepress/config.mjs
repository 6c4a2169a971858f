import { join } from 'node:path';
import { anchorOf } from '../../reference/markdown.mjs';
import { sidebar, writePages } from '../pages.mjs';

writePages(join(import.meta.dirname, '../dist/pages'));

/** Gives each table cell the title of its column, which the style sheet shows on a phone. */
function labelCells({ tokens }) {
  let titles = [];
  let column = 0;
  for (const [at, token] of tokens.entries()) {
    if (token.type === 'table_open') titles = [];
    if (token.type === 'tr_open') column = 0;
    if (token.type === 'th_open') titles.push(tokens[at + 1].children.map(({ content }) => content).join(''));
    const title = token.type === 'td_open' && titles[column++];
    if (title) token.attrSet('data-label', title);
  }
}

export default {
  title: 'lockd',
  description: 'Raft-replicated locks, semaphores, leader election and scheduled jobs for Node.js',
  // GitHub Pages serves a project below its name.
  base: `${process.env.SITE_BASE ?? ''}/`,
  srcDir: 'dist/pages',
  outDir: 'dist/site',
  cacheDir: 'dist/cache',
  markdown: {
    config: (markdown) => markdown.core.ruler.push('label-cells', labelCells),
    // GitHub's anchors and braces, so that one text works in both places.
    anchor: { slugify: (heading) => anchorOf(heading).slice(1) },
    attrs: { disable: true },
    languageAlias: { haproxy: 'ini' },
  },
  // The search index is one large chunk, which loads on demand.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        miniSearch: {
          // These functions are sent to the browser as text, so they can use nothing around them.
          options: {
            processTerm: (term) =>
              /^(?:an?|the|of|for|in|to|do|i|my|is|how)$/i.test(term) ? null : term.toLowerCase(),
          },
          searchOptions: {
            boostDocument: (id) => (/\/(?:internals|project)\//.test(id) ? 0.3 : 1),
          },
        },
      },
    },
  },
};
