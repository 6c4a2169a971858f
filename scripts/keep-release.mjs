// `node scripts/keep-release.mjs COMMIT`: makes a commit the last release of the tests. It records the commit,
// from which tests build the code, and archives the declarations and a data directory.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withBuiltRelease } from './lib/built-release.mjs';
import { keepBackup, keepData } from './lib/keep-data.mjs';
import { keepEmbedded } from './lib/keep-embedded.mjs';
import { keepTypes } from './lib/keep-types.mjs';
import { root } from './lib/root.mjs';

const [commit] = process.argv.slice(2);
if (commit === undefined || !/^[0-9a-f]{7,40}$/.test(commit)) {
  process.stderr.write('usage: node scripts/keep-release.mjs COMMIT (7 to 40 hexadecimal digits)\n');
  process.exit(64);
}

const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim();
const { version } = JSON.parse(git('show', `${commit}:package.json`));
const commits = join(root, 'jepsen-style-tests/releases/commits.json');
const types = join(root, 'jepsen-style-tests/releases/types.tar.gz');
const data = join(root, 'packages/lockd/test/cluster/data', `${version}.tar.gz`);
await withBuiltRelease(commit, async ({ checkout, installed }) => {
  keepTypes(installed, types);
  await keepData(checkout, data);
  await keepBackup(checkout, join(root, 'packages/lockd/test/backup/data', `${version}.tar.gz`));
  for (const mode of ['this-machine', 'member'])
    await keepEmbedded(installed, mode, join(root, 'packages/lockd/test/embed/data', mode, `${version}.tar.gz`));
});
writeFileSync(commits, `${JSON.stringify({ [version]: git('rev-parse', commit) }, null, 2)}\n`);
process.stdout.write(`${commits}\n${types}\n${data}\n`);
