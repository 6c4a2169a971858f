// `npm run installs:check`: installs lockd into empty projects as users do. In each it starts a cluster and takes a
// lock from every kind of program that needs no further tools. The first project also runs those that do, and with
// --all every project.
import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { reservePorts } from '../tools/testkit/index.js';
import { inChromium } from './installs/chromium.mjs';
import { execute } from './installs/execute.mjs';
import { managers } from './installs/managers.mjs';
import { programs, TOOLS } from './installs/programs.mjs';
import { readJson, root } from './lib/root.mjs';

const everything = process.argv.includes('--all');
const work = mkdtempSync(join(tmpdir(), 'lockd-installs-'));
const results = [];

const { packInto } = await import('./package/archive.mjs');
if ((await packInto(work)) !== 0) process.exit(1);
const archive = join(work, `lockd-${readJson('package.json').version}.tgz`);
execFileSync('git', ['clone', '--quiet', '--bare', '--no-local', root, join(work, 'lockd.git')]);
execFileSync('git', ['update-server-info'], { cwd: join(work, 'lockd.git') });
// Yarn 4 does not accept a file: URL of a repository, so this server offers it.
const server = createServer((request, response) => {
  try {
    response.end(readFileSync(join(work, new URL(request.url, 'http://localhost').pathname)));
  } catch {
    response.writeHead(404).end();
  }
});
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const sources = {
  archive: () => archive,
  'git URL': ({ takesFileUrls }) =>
    takesFileUrls ? `git+file://${join(work, 'lockd.git')}` : `git+http://127.0.0.1:${server.address().port}/lockd.git`,
};

try {
  const commands = await managers(join(work, 'managers'));
  for (const manager of commands) {
    for (const [source, specifier] of Object.entries(sources)) {
      await step(`${manager.name}, ${source}`, async (folder) => {
        writeFileSync(join(folder, 'package.json'), '{ "name": "application", "version": "1.0.0", "private": true }\n');
        await manager.install(folder, specifier(manager));
        if (manager.checks !== undefined) {
          for (const [name, check] of Object.entries(manager.checks(folder))) await step(`  ${name}`, check, folder);
          return;
        }
        const others = readdirSync(join(folder, 'node_modules')).filter((name) => !/^\.|^lockd$/.test(name));
        if (others.length > 0) throw new Error(`installed besides: ${others.join(', ')}`);
        const isFirst = results.length === 1;
        if (isFirst || everything) await execute('npm', ['install', ...TOOLS], folder);
        await withCluster(folder, async (endpoints) => {
          for (const program of programs.filter(({ needsTools }) => isFirst || everything || !needsTools)) {
            await step(`  ${program.name}`, () => program.run(folder, endpoints), folder);
          }
          if (isFirst || everything) await step('  page in Chromium', () => inChromium(folder, endpoints), folder);
        });
      });
    }
  }
  for (const name of readdirSync(work).filter((file) => file.endsWith('.tgz'))) {
    const options = ['--profile', 'node16', '--format', 'ascii'];
    await step(`types of ${name}`, (folder) =>
      execute(join(root, 'node_modules/.bin/attw'), [...options, join(work, name)], folder),
    );
  }
} finally {
  server.close();
  rmSync(work, { recursive: true, force: true });
}
const failed = results.filter(({ outcome }) => outcome === 'FAILED').length;
const notShown = results.filter(({ outcome }) => outcome === 'NOT SHOWN').length;
process.stdout.write(
  `${results.length - failed - notShown} worked, ${failed} failed, ${notShown} could not be shown here\n`,
);
process.exitCode = failed === 0 ? 0 : 1;

/** Runs one step and prints its line of the table. If the error has `isNotShown`, this machine cannot run the step. */
async function step(name, body, folder = join(work, `project-${results.length}`)) {
  const result = { outcome: 'works' };
  results.push(result);
  const startedAt = performance.now();
  let why = '';
  try {
    mkdirSync(folder, { recursive: true });
    await body(folder);
  } catch (error) {
    result.outcome = error.isNotShown === true ? 'NOT SHOWN' : 'FAILED';
    why = `\n${error.message}`;
  }
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
  process.stdout.write(`${name.padEnd(32)} ${result.outcome} (${seconds} s)${why}\n`);
}

/** Starts the installed `lockd cluster` for `body`, and stops it afterwards. */
async function withCluster(folder, body) {
  const port = await reservePorts(6);
  const args = ['cluster', '--data-dir', 'data', '--client-port', `${port}`, '--peer-port', `${port + 3}`];
  const cluster = spawn(join(folder, 'node_modules/.bin/lockd'), [...args, '--client-token', 'secret'], {
    cwd: folder,
    stdio: 'ignore',
  });
  const ended = new Promise((resolve) => {
    cluster.once('exit', resolve);
    cluster.once('error', resolve);
  });
  try {
    await body([0, 1, 2].map((at) => `ws://127.0.0.1:${port + at}`));
  } finally {
    cluster.kill('SIGTERM');
    await ended;
  }
}
