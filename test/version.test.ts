import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import commits from '../jepsen-style-tests/releases/commits.json' with { type: 'json' };
import manifest from '../package.json' with { type: 'json' };
import { isVersion, withVersion } from '../scripts/lib/version.mjs';
import { byVersion } from '../tools/testkit/index.js';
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
  expect(withVersion('docs/a.md', './lockd-0.5.0.tgz needs lockd 0.5.0', '1.0.0')).toBe(
    './lockd-1.0.0.tgz needs lockd 0.5.0',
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

/** The changelog lists the releases, because a download has no git history. A release candidate is one of them. */
function releasesBefore(version: string, changelog: string): string[] {
  const releases = changelog.match(/(?<=^## \[).+(?=\])/gm) ?? [];
  return releases.filter((release) => isVersion(release) && byVersion(release, version) < 0);
}

test('every earlier release is kept for the tests of upgrades, types and data', () => {
  const changelog = ['CHANGELOG.md', 'CHANGELOG-EARLIER.md'].map((page) => repository.get(page)).join('\n');
  const releases = releasesBefore(manifest.version, changelog);
  const isKept = (release: string): boolean => {
    const isIn = (folder: string): boolean => existsSync(new URL(`../${folder}/${release}.tar.gz`, import.meta.url));
    const hasCode = release in commits || isIn('jepsen-style-tests/releases');
    return hasCode && isIn('jepsen-style-tests/releases/types') && isIn('packages/lockd/test/cluster/data');
  };
  expect(releases).toContain('0.1.0');
  const missing = releases.filter((release) => !isKept(release));
  expect(missing, 'run node scripts/keep-release.mjs COMMIT for each of these releases').toEqual([]);
});

test.each([
  ['0.10.0', ['0.9.0']],
  ['1.0.0-rc.1', ['0.10.0', '0.9.0']],
  ['1.0.0-rc.2', ['1.0.0-rc.1', '0.10.0', '0.9.0']],
  ['1.0.0', ['1.0.0-rc.1', '0.10.0', '0.9.0']],
  ['1.0.1-0', ['1.0.0', '1.0.0-rc.1', '0.10.0', '0.9.0']],
])('version %s must keep %j', (version, expected) => {
  const headings = ['Unreleased', '1.0.0', '1.0.0-rc.1', '0.10.0', '0.9.0'].map((name) => `## [${name}]\n`);
  expect(releasesBefore(version, headings.join(''))).toEqual(expected);
});
