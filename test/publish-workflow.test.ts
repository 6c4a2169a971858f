import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const workflow = readFileSync(new URL('../.github/workflows/publish.yml', import.meta.url), 'utf8');

test.skipIf(process.platform === 'win32')('publishing skips what exists, and goes on after a refusal', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'lockd-publish-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, 'package'));
  for (const name of ['denied', 'existing', 'new']) {
    writeFileSync(join(cwd, 'package/package.json'), JSON.stringify({ name, version: '1.0.0' }));
    execFileSync('tar', ['-czf', `${name}.tgz`, 'package'], { cwd });
  }
  const npm = `npm() { case "$*" in 'view existing@1.0.0'*) echo 1.0.0;; view*|*denied*) return 1;; *) echo "sent $5";; esac; }`;
  const lastStep = workflow.split('run: |').at(-1);
  const { status, stdout } = spawnSync('bash', ['-ec', `${npm}\n${lastStep}`], { cwd, encoding: 'utf8' });
  expect([status, stdout.match(/^sent .*/gm)]).toEqual([1, ['sent ./new.tgz']]);
});
