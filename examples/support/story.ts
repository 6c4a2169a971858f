import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

/** SQLite is WebAssembly here, and compiling that well takes each process longer than the story needs it. */
const FLAGS = ['--liftoff-only'];

/** An example tells its story, checks it, and says so in its last line. `args` are for its command line, known when the test begins. */
export function expectStory(main: URL, args: () => readonly string[] = () => []): void {
  test('the story comes out as its own checks say', () => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [...FLAGS, fileURLToPath(main), ...args()], {
      encoding: 'utf8',
      timeout: 230_000,
    });
    expect(stdout + stderr).toContain('As promised.');
    expect(status).toBe(0);
  }, 240_000);
}
