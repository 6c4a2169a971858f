import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import manifest from '../package.json' with { type: 'json' };
import { isVersion, withVersion } from '../scripts/lib/version.ts';
import { LAST_RELEASE } from '../tools/testkit/index.ts';
import { readRepository } from './architecture/repository.ts';

const repository = readRepository();
const changedBy = (version: string): string[] =>
  [...repository].filter(([path, text]) => withVersion(path, text, version) !== text).map(([path]) => path);

test('every file that repeats the version has that of package.json', () => {
  expect(changedBy(manifest.version)).toEqual([]);
});

test('a new version reaches the packages, the CLI, the SDK, the image tags and the manual', () => {
  expect(changedBy('99.0.0')).toEqual(
    expect.arrayContaining([
      'package.json',
      'package-lock.json',
      ...['client', 'lockd', 'raft'].map((name) => `packages/${name}/package.json`),
      'packages/lockd/src/support/version.ts',
      expect.stringMatching(/^packages\/client\/src\//),
      ...['Dockerfile', 'compose.yaml', 'kubernetes.yaml'].map((name) => `deploy/${name}`),
      'docs/start/install.md',
    ]),
  );
});

test('a new version leaves statements about releases alone', () => {
  expect(withVersion('docs/a.md', './lockd-1.5.0.tgz needs lockd 1.5.0', '2.0.0')).toBe(
    './lockd-2.0.0.tgz needs lockd 1.5.0',
  );
});

test.each(['1.0.0-rc.1', '1.0.0-0', '1.0.0-beta-2.x.10'])(
  'the prerelease %s can be set, and replaced again',
  (early) => {
    expect(isVersion(early)).toBe(true);
    const damaged = [...repository].filter(
      ([path, text]) => withVersion(path, withVersion(path, text, early), manifest.version) !== text,
    );
    expect(damaged.map(([path]) => path)).toEqual([]);
  },
);

test.each(['1.0', '01.0.0', '1.0.0-', '1.0.0-rc..1', '1.0.0-rc.01', '1.0.0rc1', '1.0.0+5'])(
  '%s is refused, because npm would not publish it as written',
  (text) => expect(isVersion(text)).toBe(false),
);

test('the release from which the changelog upgrades is the one that the tests keep', () => {
  const [, from] = /upgrade\S* from (\S+?)[.,]?\s/.exec(repository.get('CHANGELOG.md') ?? '') ?? [];
  expect(from, 'run node scripts/keep-release.ts COMMIT for that release').toBe(LAST_RELEASE.version);
  expect(existsSync(new URL(`../packages/lockd/test/cluster/data/${from}.tar.gz`, import.meta.url))).toBe(true);
});
