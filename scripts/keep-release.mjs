// `node scripts/keep-release.mjs COMMIT`: saves three archives of a released version, for compatibility tests: the
// compiled packages, which use the dependencies of this repository, their declarations, and a data directory.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keepData } from './lib/keep-data.mjs';
import { keepTypes } from './lib/keep-types.mjs';
import { root } from './lib/root.mjs';
import { run } from './lib/run.mjs';

/**
 * Parts of a package that are left out of the archive. Tests use this repository's LevelDB binaries instead of
 * `prebuilds`.
 */
const UNUSED = ['src', 'docs', 'bench', 'examples', 'dist/prebuilds', 'dist/types', 'dist/types-cjs'];

const [commit] = process.argv.slice(2);
if (commit === undefined || !/^[0-9a-f]{7,40}$/.test(commit)) {
  process.stderr.write('usage: node scripts/keep-release.mjs COMMIT (7 to 40 hexadecimal digits)\n');
  process.exit(64);
}

const folder = mkdtempSync(join(tmpdir(), 'lockd-release-'));
const checkout = join(folder, 'checkout');
const kept = join(folder, 'kept');
const { version } = JSON.parse(execFileSync('git', ['show', `${commit}:package.json`], { cwd: root }));
const archive = `${version}.tar.gz`;
const target = join(root, 'jepsen-style-tests', 'releases', archive);
const data = join(root, 'packages/lockd/test/cluster/data', archive);
const types = join(root, 'jepsen-style-tests', 'releases', 'types', archive);
try {
  await must('git', ['worktree', 'add', '--detach', checkout, commit]);
  await must('npm', ['run', 'setup'], { cwd: checkout });
  await must('npm', ['run', 'pack'], { cwd: checkout });
  const places = [];
  for (const packed of readdirSync(join(checkout, 'dist')).filter((file) => file.endsWith('.tgz'))) {
    const name = packed.replace(/-\d.*$/, '').replace(/^lockd-/, '@lockd/');
    const place = join(kept, 'node_modules', name);
    mkdirSync(place, { recursive: true });
    await must('tar', ['-xzf', join(checkout, 'dist', packed), '-C', place, '--strip-components=1']);
    places.push(place);
  }
  keepTypes(kept, types);
  for (const place of places) {
    for (const unused of UNUSED) rmSync(join(place, unused), { recursive: true, force: true });
    for (const file of readdirSync(place, { recursive: true })) if (file.endsWith('.map')) rmSync(join(place, file));
  }
  await must('tar', ['-czf', target, '-C', kept, 'node_modules']);
  await keepData(checkout, data);
  process.stdout.write(`${target}\n${types}\n${data}\n`);
} finally {
  await run('git', ['worktree', 'remove', '--force', checkout]);
  rmSync(folder, { recursive: true, force: true });
}

async function must(command, args, options) {
  const code = await run(command, args, options);
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}`);
}
