// Installs the packed archive, and runs embed() on Bun, on Deno, and in the standalone output of Next.js.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { freePorts } from '../examples/support/ports.js';
import { execute } from './installs/execute.mjs';
import { binary, write } from './installs/programs.mjs';
import { readJson, root } from './lib/root.mjs';
import { packInto } from './package/archive.mjs';

const TOOLS = ['bun@1.5', 'deno@2.9', 'next@16', 'react@19', 'react-dom@19'];
const OFFLINE = { NEXT_TELEMETRY_DISABLED: '1', DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
const TIMEOUT_MS = 120_000;
const ROUTE = `import { embed } from 'lockd';
export const dynamic = 'force-dynamic';
export async function GET() {
  const locks = await embed({ peers: 'this-machine', port: process.env.LOCKS_PORT, dataDir: process.env.DATA_DIR });
  return Response.json({ token: await locks.withLock('name', (lock) => lock.token) });
}`;

const work = mkdtempSync(join(tmpdir(), 'lockd-runtimes-'));
const project = write(work, 'application', {
  'package.json': JSON.stringify({ name: 'application', private: true, allowScripts: { bun: true, deno: true } }),
  'next.config.mjs': "export default { output: 'standalone' };",
});
try {
  write(project, 'app/lock', { 'route.js': ROUTE });
  cpSync(join(root, 'packages/lockd/test/embed/on-runtime.mjs'), join(project, 'on-runtime.mjs'));
  if ((await packInto(work)) !== 0) throw new Error('the archives could not be packed');
  const archive = join(work, `lockd-${readJson('package.json').version}.tgz`);
  await execute('npm', ['install', '--no-audit', archive, ...TOOLS], project);
  await check('Bun', (dataDir) => onRuntime(dataDir, 'bun'));
  await check('Deno', (dataDir) => onRuntime(dataDir, 'deno', 'run', '--allow-all'));
  await check('Next.js, Turbopack', (dataDir) => inNext(dataDir));
  await check('Next.js, webpack', (dataDir) => inNext(dataDir, '--webpack'));
} finally {
  rmSync(work, { recursive: true, force: true });
}

async function check(name, body) {
  try {
    await body(mkdtempSync(join(work, 'data-')));
    console.log(`${name}: works`);
  } catch (error) {
    console.log(`${name}: FAILED\n${error.message}`);
    process.exitCode = 1;
  }
}

async function onRuntime(dataDir, runtime, ...flags) {
  const [command, ...args] = [binary(project, runtime), ...flags, 'on-runtime.mjs'];
  const settings = { PORT: await freePorts(110), DATA_DIR: dataDir, COMMAND: JSON.stringify([command, ...args]) };
  await execute(command, args, project, { ...OFFLINE, ...settings });
}

async function inNext(dataDir, ...flags) {
  await execute(binary(project, 'next'), ['build', ...flags], project, OFFLINE);
  // As in a container image, the output runs in another place, and the project no longer exists.
  const deployed = join(dataDir, 'standalone');
  renameSync(join(project, '.next/standalone'), deployed);
  renameSync(project, `${project}.hidden`);
  const port = await freePorts(6);
  const settings = { HOSTNAME: '127.0.0.1', PORT: port, LOCKS_PORT: port + 1, DATA_DIR: join(dataDir, 'locks') };
  const env = { ...process.env, ...OFFLINE, ...settings };
  const server = spawn(process.execPath, ['server.js'], { cwd: deployed, env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(server, 'exit');
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    let response;
    while (response === undefined) {
      await pause(200, undefined, { signal });
      response = await fetch(`http://127.0.0.1:${port}/lock`, { signal }).catch(() => undefined);
    }
    if (!response.ok || !((await response.json()).token > 0)) throw new Error(`no lock: HTTP ${response.status}`);
  } finally {
    server.kill('SIGKILL');
    await exited;
    renameSync(`${project}.hidden`, project);
  }
}
