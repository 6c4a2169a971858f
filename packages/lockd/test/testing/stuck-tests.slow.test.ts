/** Runs tests with mistakes under `node:test`. */
import { fileURLToPath } from 'node:url';
import { Subprocess } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';

const PACKAGE = fileURLToPath(new URL('../..', import.meta.url));
const WAITER = `
  await mine.acquire('report');
  const waiter = theirs.acquire('report');`;

/** Starts a process with one test, which does not close its cluster. */
function startTest(body: string): Subprocess {
  const source = `
    import { test } from 'node:test';
    import { testCluster } from 'lockd/testing';
    test(async () => {
      const cluster = await testCluster();
      const [mine, theirs] = [await cluster.connect(), await cluster.connect()];
      ${body};
    });`;
  const child = new Subprocess(process.execPath, ['--input-type=module', '--eval', source], { cwd: PACKAGE });
  onTestFinished(async () => void (await child.stop()));
  return child;
}

describe('under node:test', () => {
  test.each([
    ['crash()', 'await cluster.crash(mine)', 'write `void cluster.crash(client)`'],
    ['a job that crashes', "await mine.withLock('a', () => cluster.crash(mine))", 'await no call or request'],
    ['a waiter', `${WAITER} await waiter`, 'a client waits for "report": call cluster.advanceUntil(promise)'],
  ])('a test that awaits %s gets a warning with the remedy', async (_, body, remedy) => {
    const child = startTest(body);
    await expect.poll(() => child.stderr).toContain(remedy);
    expect(child.stderr).toContain('LOCKD_TEST_CLOCK_STALLED');
  });

  test.each([
    ['a crash', 'void cluster.crash(mine)'],
    ['a waiter', WAITER],
  ])('a test that passes after %s, and never closes its cluster, exits silently', async (_, body) => {
    const child = startTest(body);
    expect([await child.ended(), child.stderr]).toEqual([0, '']);
  });

  test('a test that fails an assertion while nothing waits gets no warning', async () => {
    const child = startTest("void cluster.crash(mine); await cluster.advance('1s'); throw new Error('charged twice')");
    expect([await child.ended(), child.stderr]).toEqual([1, '']);
  });
});
