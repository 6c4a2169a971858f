// `npm run docs`: builds the manual as a web site, and serves it. With --check, tests it in Chromium instead.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { chromium } from './lib/chromium.mjs';
import { root } from './lib/root.mjs';
import { becomeNode, run } from './lib/run.mjs';

const { check } = parseArgs({ options: { check: { type: 'boolean' } } }).values;
const site = join(root, 'tools', 'site');
const vitepress = join(site, 'node_modules', 'vitepress', 'bin', 'vitepress.js');

async function step(command, args) {
  const code = await run(command, args, { cwd: site });
  if (code !== 0) process.exit(code);
}

if (check && chromium === undefined) {
  process.stderr.write('--check needs chromium or google-chrome on the PATH\n');
  process.exit(69);
}

// VitePress is large, and nothing else needs it, so it is installed apart from the workspace.
const stamp = join(site, 'node_modules', '.installed');
const lockfile = readFileSync(join(site, 'package-lock.json'), 'utf8');
if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== lockfile) {
  await step('npm', ['ci', '--prefix', site, '--ignore-scripts', '--no-audit', '--no-fund']);
  writeFileSync(stamp, lockfile);
}
await step(process.execPath, [vitepress, 'build']);
if (check) {
  becomeNode([join(site, 'check.mjs'), chromium]);
} else {
  // Imported late, because Vite is missing before the first installation.
  const { serve } = await import('../tools/site/serve.mjs');
  const { home } = await serve(4173);
  process.stdout.write(`The manual is at ${home}\nPress Ctrl-C to stop serving it.\n`);
}
