// `node scripts/first-steps.ts`: follows the README on any platform. It packs, starts and stops the local cluster,
// installs the archive into a new project, and runs the first example in two processes, with a takeover.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOCKD_FROM_SOURCES, reservePorts, Subprocess, waitFor } from '../tools/testkit/index.ts';
import { root } from './lib/root.ts';
import { execute, portable } from './lib/run.ts';
import { asLockd, fileNameOf, publicPackages } from './package/contents.ts';

const TIMEOUT_MS = 180_000;

/** The ways to stop `npm start`, each given npm's process ID. A terminal sends Ctrl-C to the whole process group. */
const STOPS: Record<string, (pid: number) => unknown> =
  process.platform === 'win32'
    ? { taskkill: (pid) => execute('taskkill', ['/pid', `${pid}`, '/t', '/f']) }
    : { SIGTERM: (pid) => process.kill(pid, 'SIGTERM'), 'Ctrl-C': (pid) => process.kill(-pid, 'SIGINT') };

const project = mkdtempSync(join(tmpdir(), 'first-steps-'));
const port = await reservePorts(7);
await step('npm run pack', () => execute('npm', ['run', 'pack'], root));
for (const [name, stop] of Object.entries(STOPS)) await step(`npm start, and ${name}`, () => startCluster(stop));
await step('install the archive after npm init -y', async () => {
  await execute('npm', ['init', '-y'], project);
  await execute('npm', ['install', asLockd(join(root, 'dist', fileNameOf(publicPackages[0])))], project);
});
await step('the first example, with a takeover', runExample);
// Only after a success: on Windows, a file that is still open would replace the real error.
rmSync(project, { recursive: true, force: true, maxRetries: 10 });

async function step(name: string, body: () => Promise<unknown>): Promise<void> {
  await body();
  process.stdout.write(`ok: ${name}\n`);
}

async function startCluster(stop: (pid: number) => unknown): Promise<void> {
  const flags = ['--data-dir', join(project, 'my data'), '--client-port', `${port}`, '--peer-port', `${port + 3}`];
  const options = { cwd: root, detached: process.platform !== 'win32' };
  const npm = new Subprocess(...portable('npm', ['start', '--', ...flags], options));
  const status = () => execute(process.execPath, [LOCKD_FROM_SOURCES, 'status', '--endpoints', `127.0.0.1:${port}`]);
  try {
    await untilPrinted(npm, /Press Ctrl-C/);
    assert.match(await status(), /is the leader/);
  } finally {
    if (npm.isRunning) await stop(npm.pid);
    await npm.ended(TIMEOUT_MS);
  }
  for (const node of [0, 1, 2]) await assert.rejects(fetch(`http://127.0.0.1:${port + node}/livez`));
}

async function runExample(): Promise<void> {
  const readme = readFileSync(join(root, 'README.md'), 'utf8');
  const code = /```js\n([^]*?)```/.exec(readme)![1]!;
  const file = /\bnode (app\.\w+)/.exec(readme)![1]!;
  // A port and a directory of its own keep the example away from the locks of this user's applications.
  const own = JSON.stringify({ port: port + 6, dataDir: join(project, 'locks') });
  writeFileSync(
    join(project, file),
    code.replace('peers:', () => `...${own}, peers:`),
  );
  const started: Subprocess[] = [];
  const book = async () => {
    started.push(new Subprocess(process.execPath, [file], { cwd: project }));
    const [, token] = await untilPrinted(started.at(-1)!, /fencing token (\d+)\n/);
    return Number(token);
  };
  try {
    const first = await book();
    await untilPrinted(started[0]!, /reporting/);
    const second = await book();
    const [host, guest] = started as [Subprocess, Subprocess];
    host.child.kill('SIGKILL');
    await host.exited;
    guest.stdout = '';
    // The killed host may still have granted the first of these ticks.
    await untilPrinted(guest, /reporting[^]*reporting/);
    const third = await book();
    assert.ok(first < second && second < third, `the fencing tokens did not rise: ${first}, ${second}, ${third}`);
  } finally {
    await Promise.all(started.map((program) => program.stop()));
  }
}

async function untilPrinted(program: Subprocess, pattern: RegExp): Promise<RegExpExecArray> {
  await waitFor(() => pattern.test(program.stdout) || !program.isRunning, TIMEOUT_MS);
  return pattern.exec(program.stdout) ?? assert.fail(`no ${pattern} in:\n${program.stdout}\n${program.stderr}`);
}
