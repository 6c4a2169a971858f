// `node scripts/keep-release.ts COMMIT`: makes a commit the last release of the tests. It records the commit,
// from which tests build the code, and archives the declarations and a data directory.
import { execFileSync } from 'node:child_process';
import { globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withBuiltRelease } from './lib/built-release.ts';
import { keepBackup, keepData } from './lib/keep-data.ts';
import { keepEmbedded } from './lib/keep-embedded.ts';
import { type Manifest, root } from './lib/root.ts';

const [commit] = process.argv.slice(2);
if (commit === undefined || !/^[0-9a-f]{7,40}$/.test(commit)) {
  process.stderr.write('usage: node scripts/keep-release.ts COMMIT (7 to 40 hexadecimal digits)\n');
  process.exit(64);
}

const git = (...args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim();
const { version } = JSON.parse(git('show', `${commit}:package.json`)) as Manifest;
const commits = join(root, 'jepsen-style-tests/releases/commits.json');
const types = join(root, 'jepsen-style-tests/releases/types.tar.gz');
const data = join(root, 'packages/lockd/test/cluster/data', `${version}.tar.gz`);
await withBuiltRelease(commit, async ({ checkout, installed }) => {
  const declarations = globSync('node_modules/{lockd,@lockd/*}/{package.json,dist/types/**/*.d.ts}', {
    cwd: installed,
  });
  execFileSync('tar', ['-czf', types, '-C', installed, ...declarations.sort()]);
  await keepData(checkout, data);
  await keepBackup(checkout, join(root, 'packages/lockd/test/backup/data', `${version}.tar.gz`));
  for (const mode of ['this-machine', 'member'])
    await keepEmbedded(installed, mode, join(root, 'packages/lockd/test/embed/data', mode, `${version}.tar.gz`));
});
writeFileSync(commits, `${JSON.stringify({ [version]: git('rev-parse', commit) }, null, 2)}\n`);
process.stdout.write(`${commits}\n${types}\n${data}\n`);
