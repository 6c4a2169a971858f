// `npm run release`: runs `.ci/run --full`, packs, and prints what would be published. It publishes nothing.
// --repository URL, --bugs URL and --homepage URL set these fields of package.json. The site of a registry needs
// `repository` to resolve the links of the README.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { readJson, root } from './lib/root.mjs';
import { run } from './lib/run.mjs';

const addresses = readAddresses();
for (const [name, address] of Object.entries(addresses)) {
  if (!URL.canParse(String(address))) fail(`--${name} ${String(address)}: give a URL`);
}

const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trim();
if (git('status', '--porcelain') !== '') fail('there are changes that are not committed');

const { name: publishedName, version } = readJson('package.json');
if (!readFileSync(join(root, 'CHANGELOG.md'), 'utf8').includes(`## [${version}]`))
  fail(`CHANGELOG.md has no heading "## [${version}]"`);

const commit = git('rev-parse', 'HEAD');
if ((await run(join(root, '.ci', 'run'), ['--full'])) !== 0) fail('.ci/run did not pass');
if (git('rev-parse', 'HEAD') !== commit || git('status', '--porcelain') !== '')
  fail('the repository changed during the checks: run them again');

// Import this late, because it needs dependencies that the checks have installed.
const { packInto } = await import('./package/archive.mjs');
const dist = join(root, 'dist');
rmSync(dist, { recursive: true, force: true });
await packInto(dist, addresses);

process.stdout.write(`\nCommit ${git('rev-parse', '--short', 'HEAD')} would be published as\n`);
for (const file of readdirSync(dist).filter((name) => name.endsWith('.tgz'))) {
  const archive = join(dist, file);
  const manifest = JSON.parse(execFileSync('tar', ['-xzOf', archive, 'package/package.json'], { encoding: 'utf8' }));
  const files = execFileSync('tar', ['-tzf', archive], { encoding: 'utf8' }).trim().split('\n').length;
  const content = readFileSync(archive);
  process.stdout.write(`
${manifest.name}@${manifest.version}
  ${files} files, ${Math.ceil(content.length / 1024)} kB, sha512-${createHash('sha512').update(content).digest('base64')}
  repository: ${manifest.repository?.url ?? "none: links on the registry's page would lead nowhere (--repository URL)"}
  npm publish --access public --tag ${version.includes('-') ? 'next' : 'latest'} ./dist/${file}
`);
}
const aliased = `lockd@npm:${publishedName}`;
if (publishedName !== 'lockd' && !readFileSync(join(root, 'README.md'), 'utf8').includes(aliased))
  process.stdout.write(`\nThe manual's programs import 'lockd', but the README does not install ${aliased}.\n`);
if (process.getuid?.() !== 0 && process.env.CI_REQUIRE_ALL !== '1')
  process.stdout.write('\nTests that need root or a missing tool were skipped. The publishing workflow runs them.\n');
process.stdout.write(
  `\nNothing has been published. To release it: git tag v${version} && git push origin v${version}\n`,
);

function readAddresses() {
  const text = { type: 'string' };
  try {
    return parseArgs({ options: { repository: text, bugs: text, homepage: text } }).values;
  } catch (error) {
    return fail(`${error.message}\nusage: npm run release -- [--repository URL] [--bugs URL] [--homepage URL]`);
  }
}

function fail(why) {
  process.stderr.write(`release: ${why}\n`);
  process.exit(1);
}
