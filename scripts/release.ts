// `npm run release`: packs, tests those archives with `.ci/run --full`, which ends with the comparison against the
// newest release, and prints what would be published. It publishes nothing.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { readAddresses } from './lib/addresses.ts';
import { type Manifest, readJson, root } from './lib/root.ts';
import { run } from './lib/run.ts';
import { packInto } from './package/archive.ts';

const addresses = readAddresses('release');

const git = (...args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim();
if (git('status', '--porcelain') !== '') fail('there are changes that are not committed');

const { name: publishedName, version } = readJson('package.json');
if (!readFileSync(join(root, 'CHANGELOG.md'), 'utf8').includes(`## [${version}]`))
  fail(`CHANGELOG.md has no heading "## [${version}]"`);

const commit = git('rev-parse', 'HEAD');
const dist = join(root, 'dist');
const archives = join(root, '.tsbuild', 'archives');
for (const folder of [archives, dist]) rmSync(folder, { recursive: true, force: true });
await packInto(archives, addresses);
const contents = () => readdirSync(archives).map((name) => [name, readFileSync(join(archives, name))]);
const packed = contents();

if ((await run(join(root, '.ci', 'run'), ['--full'], { env: { TESTED_ARCHIVES: archives } })) !== 0)
  fail('.ci/run did not pass');
if (git('rev-parse', 'HEAD') !== commit || git('status', '--porcelain') !== '')
  fail('the repository changed during the checks: run them again');
if (!isDeepStrictEqual(contents(), packed)) fail('a test has changed the archives: do not publish them');

cpSync(archives, dist, { recursive: true });

process.stdout.write(`\nCommit ${git('rev-parse', '--short', 'HEAD')} would be published as\n`);
for (const file of readdirSync(dist).filter((name) => name.endsWith('.tgz'))) {
  const archive = join(dist, file);
  const manifest = JSON.parse(
    execFileSync('tar', ['-xzOf', archive, 'package/package.json'], { encoding: 'utf8' }),
  ) as Manifest & { readonly repository?: { readonly url: string } };
  const files = execFileSync('tar', ['-tzf', archive], { encoding: 'utf8' }).trim().split('\n').length;
  const content = readFileSync(archive);
  process.stdout.write(`
${manifest.name}@${manifest.version}
  ${files} files, ${Math.ceil(content.length / 1024)} kB, sha512-${createHash('sha512').update(content).digest('base64')}
  repository: ${manifest.repository?.url ?? "none: links on the registry's page would lead nowhere (--repository URL)"}
  npm publish --access public --tag latest ./dist/${file}${version.includes('-') ? '  # --tag next, once a stable version exists' : ''}
`);
}
const aliased = `lockd@npm:${publishedName}`;
if (publishedName !== 'lockd' && !readFileSync(join(root, 'README.md'), 'utf8').includes(aliased))
  process.stdout.write(`\nThe manual's programs import 'lockd', but the README does not install ${aliased}.\n`);
if (process.getuid?.() !== 0 && process.env['CI_REQUIRE_ALL'] !== '1')
  process.stdout.write('\nTests that need root or a missing tool were skipped. The publishing workflow runs them.\n');
process.stdout.write(
  `\nNothing has been published. To release it: git tag v${version} && git push origin v${version}\n`,
);

function fail(why: string): never {
  process.stderr.write(`release: ${why}\n`);
  process.exit(1);
}
