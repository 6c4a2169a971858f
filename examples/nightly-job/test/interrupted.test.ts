import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

/** Returns the PIDs of the processes whose command line contains `folder`. */
function processesOf(folder: string): readonly number[] {
  const lines = execFileSync('ps', ['-A', '-ww', '-o', 'pid=,args='], { encoding: 'utf8' }).split('\n');
  return lines.filter((line) => line.includes(folder)).map((line) => Number.parseInt(line, 10));
}

test('the nightly-job example stops its nodes and removes its data on SIGTERM', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-interrupted-'));
  try {
    const story = spawn(process.execPath, [fileURLToPath(new URL('../main.ts', import.meta.url))], {
      env: { ...process.env, TMPDIR: folder },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const exited = once(story, 'exit');
    await new Promise<void>((resolve) => {
      story.stdout.on('data', (chunk: Buffer) => {
        if (chunk.includes('runs the job')) resolve();
      });
    });
    expect(processesOf(folder)).toHaveLength(4);
    story.kill('SIGTERM');
    expect(await exited).toEqual([1, null]);
    expect(processesOf(folder)).toEqual([]);
    expect(readdirSync(folder)).toEqual([]);
  } finally {
    for (const pid of processesOf(folder)) process.kill(pid, 'SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  }
});
