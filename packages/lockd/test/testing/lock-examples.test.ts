/** Runs the short examples of the locks guide, as they are printed there. */
import { readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';

const PAGE = readFileSync(new URL('../../../../docs/guides/locks.md', import.meta.url), 'utf8');

async function setUp() {
  const cluster = await testCluster();
  onTestFinished(() => cluster.close());
  const client = await cluster.connect();
  const run = (title: string, work: () => unknown): Promise<void> => {
    const code = PAGE.split(`## ${title}\n`)[1]?.split(/```(?:js)?\n/)[1] ?? expect.fail(title);
    return compileFunction(`return (async () => {${code}})()`, ['locks', 'work', 'save'])(client, work, work);
  };
  return { cluster, client, run };
}

test('an extended lease outlasts its first minute, but not a page that hangs', { tags: 'thorough' }, async () => {
  const { cluster, run } = await setUp();
  await run('How long a lock is held', () => cluster.advance('25s'));
  const hanging = run('How long a lock is held', () => cluster.advance('61s'));
  await expect(hanging).rejects.toMatchObject({ code: 'LOCKD_LOST' });
});

test('a cancelled call rejects with the reason, and does not get the lock later', async () => {
  const { cluster, client, run } = await setUp();
  const log = vi.spyOn(console, 'log').mockReturnValue();
  const held = await client.acquire('report');
  let runs = 0;
  await run('Cancel waiting for a lock', () => runs++);
  await held.release();
  await cluster.advance('1s');
  expect(log.mock.calls).toEqual([['the user has left']]);
  expect([runs, (await client.inspect('report')).holderCount]).toEqual([0, 0]);
});

test('the two readers run together, and the writer alone', async () => {
  const { client, run } = await setUp();
  const holders: number[] = [];
  await run('Shared (read-write) locks', async () => holders.push((await client.inspect('catalog')).holderCount));
  expect(holders).toEqual([2, 2, 1]);
});

test('a holder that gets notice of a steal releases its lock before any time passes', async () => {
  const { run } = await setUp();
  let runs = 0;
  await run('Steal a lock', () => runs++);
  expect(runs).toBe(1);
});

test('of the nested calls, the reentrant and the background one run', async () => {
  const { cluster, run } = await setUp();
  let runs = 0;
  await expect(run('Re-entry', () => runs++)).rejects.toMatchObject({ code: 'LOCKD_SELF_DEADLOCK' });
  await cluster.advance('1s');
  expect(runs).toBe(2);
});
