// `node scripts/update-deps.mjs`: updates every dependency within its major version, or within its range if it has
// one. `pnpm update` alone would leave the exact versions of the bundled packages behind.
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { updateNpmLockfile } from './lib/npm-lockfile.mjs';
import { readJson, root } from './lib/root.mjs';
import { pnpm } from './lib/run.mjs';
import { forgetInstall } from './lib/setup.mjs';

const pins = readJson('package.json').devDependencies;
const folders = ['.', ...readdirSync(join(root, 'packages')).map((name) => `packages/${name}`)];
const manifests = new Map(folders.map((folder) => [folder, readJson(folder, 'package.json')]));

forgetInstall();
writePins((name) => `^${pins[name]}`);
const code = await inTurn(['install', '--no-frozen-lockfile'], ['update', '--recursive', '--no-save']);
writePins((name) => (code === 0 ? readJson('node_modules', name, 'package.json').version : pins[name]));
process.exitCode =
  code || (await inTurn(['install', '--no-frozen-lockfile'], ['dedupe'])) || (await updateNpmLockfile());

/** Replaces the root's pins, and their copies in the workspace. */
function writePins(versionOf) {
  const replace = (name, value) => (pins[name] === value ? versionOf(name) : value);
  for (const [folder, manifest] of manifests)
    writeFileSync(join(root, folder, 'package.json'), `${JSON.stringify(manifest, replace, 2)}\n`);
}

async function inTurn(first, second) {
  return (await pnpm([...first, '--ignore-scripts'])) || pnpm([...second, '--ignore-scripts']);
}
