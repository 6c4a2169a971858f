import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const workflow = readFileSync(new URL('../.github/workflows/publish.yml', import.meta.url), 'utf8');
const job = (name: string): string => new RegExp(`^  ${name}:\n(?:    .*\n)+`, 'm').exec(workflow)?.[0] ?? '';

test('the job that packs runs no other command of npm or CI', () => {
  expect(job('pack').match(/\b(?:np[mx]|pnpm) \S+ \S+|\.ci\/\S+|uses: \.\S+/g)).toEqual(['npm run pack']);
});

test.each(['attach', 'publish'])(
  'the job %s takes the tested archives by their ID, and awaits no benchmark',
  (name) => {
    expect(job('checks')).toMatch(/full: true\s+archives: .* needs\.pack\.outputs\.archives /);
    expect(job(name)).toMatch(/artifact-ids: .* needs\.pack\.outputs\.archives /);
    expect(job(name)).toContain('needs: [pack, checks]\n');
  },
);

test.skipIf(process.platform === 'win32')(
  'publishing skips what exists, outlasts a refusal, and hides a prerelease only behind a stable version',
  () => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockd-publish-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    mkdirSync(join(cwd, 'package'));
    const versions = {
      '@my-team/early': '1.1.0-rc.1',
      '@my-team/final': '1.0.0',
      denied: '1.0.0',
      existing: '1.0.0',
      first: '1.0.0-rc.1',
      second: '1.0.0-rc.2',
    };
    for (const [name, version] of Object.entries(versions)) {
      writeFileSync(join(cwd, 'package/package.json'), JSON.stringify({ name, version }));
      execFileSync('tar', ['-czf', `${basename(name)}.tgz`, 'package'], { cwd });
    }
    const npm = `npm() { case "$*" in 'view existing@1.0.0'*|'view @my-team/early dist'*) echo 1.0.0;; 'view second dist'*) echo 1.0.0-rc.1;; view*|*denied*) return 1;; *) shift 4; echo "sent $*";; esac; }`;
    const lastStep = workflow.split('run: |').at(-1);
    const { status, stdout } = spawnSync('bash', ['-ec', `${npm}\n${lastStep}`], { cwd, encoding: 'utf8' });
    expect([status, stdout.match(/^sent .*/gm)]).toEqual([
      1,
      ['sent ./early.tgz --tag next', ...['final', 'first', 'second'].map((name) => `sent ./${name}.tgz --tag latest`)],
    ]);
  },
);

/** Runs the step that creates the GitHub release of `tag`, and returns its calls of `gh`. */
function releaseCalls(tag: string, { exists = false } = {}): string {
  const cwd = mkdtempSync(join(tmpdir(), 'lockd-publish-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'lockd.tgz'), '');
  const [step] = /(?<=run: \|\n) +source=[^]*?\n\n/.exec(workflow) ?? [];
  const gh = `GITHUB_REF_NAME=${tag}; gh() { if [ "$2" = view ]; then ${exists}; else echo "$*"; fi; }`;
  return execFileSync('bash', ['-ec', `${gh}\n${step}`], { cwd, encoding: 'utf8' });
}

test.skipIf(process.platform === 'win32')('a new GitHub release gets its files in the call that creates it', () => {
  expect(releaseCalls('v1')).toMatch(/^release create v1 \.\/lockd\.tgz .*\n$/);
  expect(releaseCalls('v1', { exists: true })).toBe('release upload v1 --clobber ./lockd.tgz\n');
});

test.skipIf(process.platform === 'win32')('only a release candidate is marked as a prerelease on GitHub', () => {
  expect(releaseCalls('v1.0.0-rc.1')).toContain(' --prerelease=true ');
  expect(releaseCalls('v1.0.0')).toContain(' --prerelease=false ');
});
