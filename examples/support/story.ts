import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

/**
 * Turns off V8's optimizing compiler for WebAssembly. Optimizing the SQLite module would take longer than the example
 * runs.
 */
const FLAGS = ['--liftoff-only'];

/**
 * Runs an example, which checks its own outcome and reports it in its last line. `args` returns its command-line
 * arguments, and is called when the test begins.
 */
export function expectStory(main: URL, args: () => readonly string[] = () => []): void {
  test('an example application passes its own checks and exits with code 0', () => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [...FLAGS, fileURLToPath(main), ...args()], {
      encoding: 'utf8',
      timeout: 230_000,
    });
    expect(stdout + stderr).toContain('As promised.');
    expect(stderr).not.toMatch(/\[LOCKD_(?:UNAWAITED_WORK|LEADER_\w+|WEB_LOCK_LOST|RESULT_UNRECORDED)\]/);
    expect(status).toBe(0);
  }, 240_000);
}
