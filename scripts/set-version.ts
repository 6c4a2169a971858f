// `npm run set-version -- VERSION`: sets the version in the manifests, the sources, the deploy files and the manual.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryFiles } from './lib/repository.ts';
import { root } from './lib/root.ts';
import { isVersion, withVersion } from './lib/version.ts';

const version = process.argv.slice(2).join(' ').replace(/^v/, '');
if (!isVersion(version)) {
  process.stderr.write('usage: npm run set-version -- VERSION (such as 1.2.3 or 1.2.3-rc.1)\n');
  process.exit(64);
}
for (const path of repositoryFiles()) {
  const text = readFileSync(join(root, path), 'utf8');
  const changed = withVersion(path, text, version);
  if (changed === text) continue;
  writeFileSync(join(root, path), changed);
  process.stdout.write(`${path}\n`);
}
process.stdout.write(`\nThe version is ${version}. Describe it in CHANGELOG.md.\n`);
