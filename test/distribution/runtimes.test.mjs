// Installs the packed archive, and runs embed() on Bun and on Deno.

import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { reservePorts } from '../../tools/testkit/index.ts';
import { installable } from './archive.ts';
import { binary, write } from './installs/programs.ts';

const TOOLS = ['bun@1.5', 'deno@2.9'];
const OFFLINE = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };

let work;
let project;

beforeAll(async () => {
  work = mkdtempSync(join(tmpdir(), 'lockd-runtimes-'));
  project = write(work, 'application', {
    'package.json': JSON.stringify({ name: 'application', private: true, allowScripts: { bun: true, deno: true } }),
  });
  cpSync(join(root, 'packages/lockd/test/embed/on-runtime.mjs'), join(project, 'on-runtime.mjs'));
  await execute('npm', ['install', '--no-audit', installable, ...TOOLS], project);
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

test('embed() runs on Bun', () => onRuntime('bun'));
test('embed() runs on Deno', () => onRuntime('deno', 'run', '--allow-all'));

async function onRuntime(runtime, ...flags) {
  const dataDir = mkdtempSync(join(work, 'data-'));
  const [command, ...args] = [binary(project, runtime), ...flags, 'on-runtime.mjs'];
  const settings = { PORT: await reservePorts(110), DATA_DIR: dataDir, COMMAND: JSON.stringify([command, ...args]) };
  await execute(command, args, project, { ...OFFLINE, ...settings });
}
