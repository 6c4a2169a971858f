// `npm run installs:check`: installs lockd into empty projects as users do, starts a cluster in each, and runs sample
// programs that acquire a lock. Programs that need further tools run only in one project, or in all with
// INSTALLS_ALL=1. Without FULL_TESTS=1, only npm installs the archive.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { reservePorts, Subprocess } from '../../tools/testkit/index.ts';
import { archive, archiveNames, archives } from './archive.ts';
import { inChromium } from './installs/chromium.ts';
import { managers, npm } from './installs/managers.ts';
import { programs, TOOLS } from './installs/programs.ts';

const everything = process.env.INSTALLS_ALL === '1';
/** The timeout is long because each test installs lockd with every package manager. */
const TIMEOUT_MS = 1_800_000;
const TESTED_SBOM = readFileSync(archive.replace(/tgz$/, 'cdx.json'), 'utf8');
let work;

// Serves the git repository over HTTP, because Yarn 4 does not accept a file: URL.
const server = createServer((request, response) => {
  try {
    response.end(readFileSync(join(work, new URL(request.url, 'http://localhost').pathname)));
  } catch {
    response.writeHead(404).end();
  }
});
const sources = {
  archive: () => archive,
  'git URL': ({ takesFileUrls }) =>
    takesFileUrls ? `git+file://${join(work, 'lockd.git')}` : `git+http://127.0.0.1:${server.address().port}/lockd.git`,
};

beforeAll(() => {
  work = mkdtempSync(join(tmpdir(), 'lockd-installs-'));
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

test('npm installs a working lockd from the archive', () => installFrom('archive', [npm]));

describe('every package manager', { timeout: TIMEOUT_MS, tags: 'full' }, () => {
  let all;
  beforeAll(async () => {
    execFileSync('git', ['clone', '--quiet', '--bare', '--no-local', root, join(work, 'lockd.git')]);
    execFileSync('git', ['update-server-info'], { cwd: join(work, 'lockd.git') });
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    all = await managers(join(work, 'managers'));
  });
  afterAll(() => void server.close());

  test('installs a working lockd from the archive', () => installFrom('archive', all, npm));
  test('installs a working lockd from a git URL', () => installFrom('git URL', all));
});

/** The project of the package manager `withTools` also runs the programs that need further tools. */
async function installFrom(source, commands, withTools) {
  const specifier = sources[source];
  for (const manager of commands) {
    const label = manager.name;
    const folder = mkdtempSync(join(work, 'project-'));
    await step(label, async () => {
      writeFileSync(join(folder, 'package.json'), '{ "name": "application", "version": "1.0.0", "private": true }\n');
      await manager.install(folder, specifier(manager));
      if (manager.checks !== undefined) {
        for (const [name, check] of Object.entries(manager.checks(folder)))
          await step(`${label}: ${name}`, () => check(folder));
        return;
      }
      const others = readdirSync(join(folder, 'node_modules')).filter((name) => !/^\.|^lockd$/.test(name));
      if (others.length > 0) throw new Error(`installed besides: ${others.join(', ')}`);
      expect(readFileSync(join(folder, 'node_modules/lockd/dist/sbom.cdx.json'), 'utf8')).toBe(TESTED_SBOM);
      const hasTools = manager === withTools || everything;
      if (hasTools) await execute('npm', ['install', ...TOOLS], folder);
      await withCluster(folder, async (endpoints) => {
        for (const program of programs.filter(({ needsTools }) => hasTools || !needsTools)) {
          await step(`${label}: ${program.name}`, () => program.run(folder, endpoints));
        }
        if (hasTools) await step(`${label}: page in Chromium`, () => inChromium(folder, endpoints));
      });
    });
  }
}

test.for(archiveNames)(
  'TypeScript finds the types of the archive %s in every module resolution mode',
  { tags: 'full' },
  async (name) => {
    const options = ['--profile', 'node16', '--format', 'ascii'];
    await execute(join(root, 'node_modules/.bin/attw'), [...options, join(archives, name)], work);
  },
);

/**
 * Runs one step. A failure fails the test, but the other steps still run. An error with `isNotShown` only skips the
 * step, because this machine lacks a program.
 */
async function step(name, body) {
  try {
    await body();
  } catch (error) {
    if (error.isNotShown === true) console.warn(`skipped ${name}: ${error.message}`);
    else expect.soft(error, name).toBeUndefined();
  }
}

/** Starts the installed `lockd cluster` for `body`, and stops it afterwards. */
async function withCluster(folder, body) {
  const port = await reservePorts(6);
  const args = ['cluster', '--data-dir', 'data', '--client-port', `${port}`, '--peer-port', `${port + 3}`];
  const cluster = new Subprocess(join(folder, 'node_modules/.bin/lockd'), [...args, '--client-token', 'secret'], {
    cwd: folder,
  });
  try {
    await body([0, 1, 2].map((at) => `ws://127.0.0.1:${port + at}`));
  } finally {
    await cluster.stop(Infinity);
  }
}
