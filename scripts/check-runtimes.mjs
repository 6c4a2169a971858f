// Installs the packed archive, and runs embed() on Bun and on Deno.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { reservePorts } from '../tools/testkit/index.js';
import { execute } from './installs/execute.mjs';
import { binary, write } from './installs/programs.mjs';
import { readJson, root } from './lib/root.mjs';
import { packInto } from './package/archive.mjs';

const TOOLS = ['bun@1.5', 'deno@2.9'];
const OFFLINE = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };

const work = mkdtempSync(join(tmpdir(), 'lockd-runtimes-'));
const project = write(work, 'application', {
  'package.json': JSON.stringify({ name: 'application', private: true, allowScripts: { bun: true, deno: true } }),
});
try {
  cpSync(join(root, 'packages/lockd/test/embed/on-runtime.mjs'), join(project, 'on-runtime.mjs'));
  if ((await packInto(work)) !== 0) throw new Error('the archives could not be packed');
  const archive = join(work, `lockd-${readJson('package.json').version}.tgz`);
  await execute('npm', ['install', '--no-audit', archive, ...TOOLS], project);
  await check('Bun', (dataDir) => onRuntime(dataDir, 'bun'));
  await check('Deno', (dataDir) => onRuntime(dataDir, 'deno', 'run', '--allow-all'));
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
  const settings = { PORT: await reservePorts(110), DATA_DIR: dataDir, COMMAND: JSON.stringify([command, ...args]) };
  await execute(command, args, project, { ...OFFLINE, ...settings });
}
