import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { programVersion, readCommit } from '../src/measure/machine.ts';
import { createScratch } from '../src/processes/scratch.ts';

test.skipIf(programVersion('git', ['--version']) === undefined)(
  'a changed source marks the commit of a report, and saved results do not (skipped without git)',
  () => {
    const scratch = createScratch(undefined, false);
    onTestFinished(() => scratch.remove());
    const bench = join(scratch.directory, 'bench');
    const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false'];
    const git = (...args: string[]) =>
      execFileSync('git', [...settings.flatMap((setting) => ['-c', setting]), ...args], {
        cwd: scratch.directory,
        stdio: 'pipe',
      });
    mkdirSync(join(bench, 'results'), { recursive: true });
    for (const file of ['../source.ts', 'results/old.md']) writeFileSync(join(bench, file), 'first');
    git('init');
    git('add', '.');
    git('commit', '-m', 'first');

    for (const file of ['results/old.md', 'results/new.md']) writeFileSync(join(bench, file), 'second');
    expect(readCommit(bench)).toMatch(/^[0-9a-f]{10}$/);
    writeFileSync(join(bench, '../source.ts'), 'second');
    expect(readCommit(bench)).toMatch(/^[0-9a-f]{10}\+changes$/);
  },
);
