// Packs the packages as for a release and checks the archives: their entry points and files, and that they run. `npm
// run installs:check` also checks whether every kind of project finds their types.
import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { runInstalled } from './lib/installed.mjs';
import { root } from './lib/root.mjs';
import { quietTool } from './lib/run.mjs';
import { packInto } from './package/archive.mjs';
import { publicPackages } from './package/contents.mjs';

const archives = join(root, '.tsbuild', 'archives');
rmSync(archives, { recursive: true, force: true });
let failed = (await packInto(archives)) !== 0;

const files = readdirSync(archives);
if (files.length !== publicPackages.length) {
  process.stderr.write(`packed ${files.length} of ${publicPackages.length} packages\n`);
  failed = true;
}
for (const file of files) {
  const archive = join(archives, file);
  const content = execFileSync('tar', ['-tzf', archive], { encoding: 'utf8' }).split('\n');
  // The examples for frameworks are whole projects, with their own compiler settings.
  const surplus = content.filter(
    (path) =>
      /\.tsbuildinfo$|^package\/test\//.test(path) ||
      (/\/tsconfig[^/]*\.json$/.test(path) && !path.startsWith('package/examples/frameworks/')),
  );
  const needed = ['LICENSE', 'README.md', 'dist/THIRD-PARTY-LICENSES', 'dist/esm/index.js', 'dist/cjs/index.cjs'];
  const missing = needed.filter((path) => !content.includes(`package/${path}`));
  if (missing.length > 0) {
    process.stderr.write(`${file}: ${missing.join(', ')} missing\n`);
    failed = true;
  }
  if (surplus.length > 0) {
    process.stderr.write(`${file}: should not contain ${surplus.join(', ')}\n`);
    failed = true;
  }
  if ((await quietTool('publint', ['--strict', archive])) !== 0) failed = true;
}
if (!failed && (await runInstalled(archives)) !== 0) failed = true;
if (!failed)
  process.stdout.write(`${files.length} archives: they run, entry points resolve, nothing superfluous inside\n`);
process.exitCode = failed ? 1 : 0;
