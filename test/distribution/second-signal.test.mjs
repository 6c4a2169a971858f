// Stops the manual's programs during a job, beside the tools that send a signal twice.

import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { execute } from '../../scripts/lib/run.ts';
import { reservePorts, Subprocess, until } from '../../tools/testkit/index.ts';
import { pages, snippetsOf } from '../documentation/pages.ts';
import { installable } from './archive.ts';

const GUIDE = 'docs/guides/shutdown.md';
const NODEMON = ['../node_modules/nodemon/bin/nodemon.js', '--no-update-notifier', '--signal', 'SIGTERM'];
/** Each job lasts until the test creates the file `finish`. Its schedule has no next tick once the handler has run. */
const JOBS = `
import { existsSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'

async function plainJob() {
  console.log('started', process.pid)
  while (tested.next !== undefined) await delay(10)
  console.log('draining')
  while (!existsSync('finish')) await delay(10)
  console.log('finished')
}

async function execaJob() {
  const { execa } = await import('execa')
  await Promise.all([execa('sh', ['-c', 'until [ -e finish ]; do sleep 0.05; done']), plainJob()])
}

process.on('exit', (code) => console.log('exit', code))
`;

let project;

beforeAll(async () => {
  project = mkdtempSync(join(tmpdir(), 'lockd-signals-'));
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  await execute('npm', ['install', '--no-audit', '--ignore-scripts', installable, 'execa@10', 'nodemon@3'], project);
});
afterAll(() => rmSync(project, { recursive: true, force: true }));

/** Starts the first program of a page in its own process group, and waits until a job runs. */
async function start({ page = GUIDE, job = 'plainJob', launcher = [], option = '' }) {
  const cwd = mkdtempSync(join(project, 'app-'));
  const port = await reservePorts(2);
  const dataDir = JSON.stringify(mkdtempSync(join(project, 'data-')));
  const program = snippetsOf(page, pages.get(page))[0]
    .text.replace("'this-machine'", `'this-machine', port: ${port}, dataDir: ${dataDir}`)
    .replace('listen(3000)', "listen(0, '127.0.0.1')")
    // The test decides when the job ends, however busy the machine is.
    .replace("drain: '3s'", "drain: '1m'")
    .replace('servers: [server]', `$&, drain: '1m', ${option}`)
    .replace(/^exitOnSignals\(.*\)$/ms, (call) => `${call.slice(0, -1)}, { deadline: '1h' })`);
  const schedule = `const tested = locks.schedule('tested', ((new Date().getSeconds() + 2) % 60) + ' * * * * *', ${job})`;
  writeFileSync(join(cwd, 'main.mjs'), `${program}${JOBS}${schedule}\n`);
  const run = new Subprocess(process.execPath, [...launcher, 'main.mjs'], { cwd, detached: true });
  onTestFinished(() => {
    try {
      process.kill(-run.pid, 'SIGKILL');
    } catch {
      // The whole group has ended.
    }
  });
  const printed = (pattern) => until(`the output ${pattern}`, () => pattern.exec(run.stdout) ?? undefined);
  const pid = Number((await printed(/started (\d+)/))[1]);
  return {
    run,
    save: () => appendFileSync(join(cwd, 'main.mjs'), '\n'),
    async expectGracefulEnd() {
      await printed(/draining/);
      // A launcher's two signals can merge into one, so send one that is certain to come later.
      process.kill(pid, 'SIGTERM');
      writeFileSync(join(cwd, 'finish'), '');
      await printed(/exit \d+/);
      expect(run.stdout).toMatch(/finished\n.*exit 0/s);
      // These three describe the container in which the test runs.
      expect(run.stderr).not.toMatch(/\[LOCKD_(?!NO_VOLUME|LOCAL_VOLUME|UNKNOWN_MOUNT)/);
    },
  };
}

describe.skipIf(process.platform === 'win32')('the documented shutdown handler', () => {
  test.each([GUIDE, 'docs/deploy/compose.md'])('of %s lets a job with execa finish', async (page) => {
    const app = await start({ page, job: 'execaJob' });
    app.run.child.kill('SIGTERM');
    await app.expectGracefulEnd();
  });

  test('with a handover lets a job with execa finish', async () => {
    const app = await start({ option: "handover: '8s'", job: 'execaJob' });
    app.run.child.kill('SIGTERM');
    await app.expectGracefulEnd();
  });

  describe.each([
    ['node --watch', ['--watch']],
    ['nodemon', NODEMON],
  ])('under %s', (_, launcher) => {
    test.each(['Ctrl-C', 'a saved file'])('lets a job finish after %s', async (event) => {
      const app = await start({ launcher });
      if (event === 'Ctrl-C') process.kill(-app.run.pid, 'SIGINT');
      else app.save();
      await app.expectGracefulEnd();
    });
  });
});
