import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

/** These describe the container in which the tests run. */
const OF_CONTAINER = ['LOCKD_NO_VOLUME', 'LOCKD_LOCAL_VOLUME', 'LOCKD_UNKNOWN_MOUNT'];

/**
 * Runs an example, which checks its own outcome and reports it in its last line. `args` returns its command-line
 * arguments, and is called when the test begins. `provoked` has the codes of the warnings that its faults
 * cause on purpose.
 */
export function expectStory(
  main: URL,
  args: () => readonly string[] = () => [],
  provoked: readonly string[] = [],
): void {
  test('an example application passes its own checks and exits with code 0', () => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [fileURLToPath(main), ...args()], {
      encoding: 'utf8',
      timeout: 230_000,
    });
    expect(stdout + stderr).toContain('As promised.');
    const warnings = [...stderr.matchAll(/\[(\w+)\] LockdWarning.*/g)];
    const expected = [...OF_CONTAINER, ...provoked];
    expect(warnings.flatMap(([line, code = '']) => (expected.includes(code) ? [] : line))).toEqual([]);
    expect(status).toBe(0);
  }, 240_000);
}
