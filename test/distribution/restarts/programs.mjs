// Applications around the shutdown handlers of the guides. No time limit can pass in them, however busy the machine is.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../../scripts/lib/root.ts';
import { pages, snippetsOf } from '../../documentation/pages.ts';

const GUIDE = 'docs/guides/shutdown.md';
export const NEXT_EXAMPLE = join(root, 'examples/frameworks/nextjs');
const read = (...path) => readFileSync(join(...path), 'utf8');

const SERVERS = {
  Express: `import express from 'express'
const server = express()
  .post('/orders', async (_, response) => response.send(await work.order(locks)))
  .listen(process.env.PORT, '127.0.0.1')`,
  Hono: `import { serve } from '@hono/node-server'
import { Hono } from 'hono'
const app = new Hono().post('/orders', async (c) => c.text(await work.order(locks)))
const server = serve({ fetch: app.fetch, hostname: '127.0.0.1', port: Number(process.env.PORT) })`,
};

function replaced(text, shown, replacement) {
  const result = text.replace(shown, replacement);
  if (result === text) throw new Error(`the handler does not contain ${shown}`);
  return result;
}

const required = (text) => text.replaceAll(/^import (.+) from ('.+');?$/gm, 'const $1 = require($2);');

/** Gives a guide's program the framework's server, the batch, and its own port and directory. */
function application(handler, framework) {
  const place = '$&, port: process.env.LOCKS_PORT, dataDir: process.env.LOCKD_DATA_DIR';
  const program = replaced(replaced(handler, "'this-machine'", place), /^const server = .*/m, SERVERS[framework]);
  return `import work from './work.cjs'\n${program}\nconst jobs = work.scheduleJobs(locks)\n`;
}

/** The files of an application with the handler of today's guide. */
export function guideProgram(framework, format) {
  const handler = snippetsOf(GUIDE, pages.get(GUIDE))[0].text;
  const text = application(replaced(handler, 'servers: [server]', "$&, requestDrain: '1h', drain: '1h'"), framework);
  return format === 'ESM' ? { 'main.mjs': text } : { 'main.cjs': `void (async () => {\n${required(text)}})()` };
}

/** The files that differ from those of the Next.js example. */
export function nextProgram(format) {
  const shutdown = replaced(read(NEXT_EXAMPLE, 'lib/shutdown.js'), 'client: locks,', "$& requestDrain: '1h',");
  const files = {
    'lib/shutdown.js': shutdown,
    'lib/jobs.js': "export { scheduleJobs } from './work.cjs';",
    'app/orders/route.js': `import { getLocks } from '../../lib/locks.js';
import { order } from '../../lib/work.cjs';
export const POST = async () => new Response(await order(await getLocks()));`,
  };
  if (format === 'ESM') return files;
  const asCommonJs = (text) => required(text).replace(/^export (function (\w+))/m, 'exports.$2 = $1');
  return {
    ...files,
    'lib/shutdown.js': asCommonJs(shutdown),
    'lib/locks.js': asCommonJs(read(NEXT_EXAMPLE, 'lib/locks.js')),
    'package.json': '{}',
    // A bundler would choose lockd's ES modules for `require` too.
    'next.config.js': `module.exports = { output: 'standalone', serverExternalPackages: ['lockd'],
  outputFileTracingIncludes: { '/*': ['./node_modules/lockd/dist/**'] } };`,
  };
}
