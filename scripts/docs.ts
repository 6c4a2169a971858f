// `npm run docs`: builds the manual as a web site, and serves it. With --check, tests it in Chromium instead.
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { chromium } from './lib/chromium.ts';
import { root } from './lib/root.ts';
import { becomeNode, run, tool } from './lib/run.ts';
import { installForSite } from './lib/setup.ts';

const { check } = parseArgs({ options: { check: { type: 'boolean' } } }).values;
const site = join(root, 'tools', 'site');
const vitepress = join(site, 'node_modules', 'vitepress', 'bin', 'vitepress.js');

if (check && chromium === undefined) {
  process.stderr.write('--check needs chromium or google-chrome on the PATH\n');
  process.exit(69);
}
const code =
  (await installForSite()) ||
  (check ? await tool('oxlint', ['--type-check', site]) : 0) ||
  (await run(process.execPath, [vitepress, 'build'], { cwd: site }));
if (code !== 0) process.exit(code);
becomeNode(check ? [join(site, 'check.ts'), chromium!] : [join(site, 'serve.ts')]);
