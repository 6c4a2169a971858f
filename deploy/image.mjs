// Writes what a container image contains into a folder: node deploy/image.mjs FOLDER. The Dockerfile and a test run it.
import { chmodSync, cpSync, readdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { prepareRoot } from '../scripts/package/prepare.ts';

const [folder] = process.argv.slice(2);
if (folder === undefined) {
  process.stderr.write('usage: node deploy/image.mjs FOLDER\n');
  process.exit(64);
}
const root = fileURLToPath(new URL('..', import.meta.url));
const target = resolve(folder);
await prepareRoot();
for (const path of ['bin', 'dist/esm', 'dist/prebuilds', 'dist/THIRD-PARTY-LICENSES', 'package.json', 'LICENSE']) {
  cpSync(join(root, path), join(target, path), { recursive: true });
}
// LevelDB of other machines.
const prebuilds = join(target, 'dist', 'prebuilds');
for (const name of readdirSync(prebuilds)) {
  if (name !== `${process.platform}-${process.arch}`) rmSync(join(prebuilds, name), { recursive: true });
}
// The image's user is not the one who built it.
chmodSync(join(target, 'bin', 'lockd.js'), 0o755);
