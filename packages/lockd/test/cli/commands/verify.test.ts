import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { logIndex, runOf, term } from '@lockd/raft';
import { levelStorage } from '@lockd/raft/node';
import { expect, onTestFinished, test } from 'vitest';
import { logDirectory } from '../../../src/storage/data-directory.ts';
import { realClock } from '../../../src/support/clock.ts';
import { runMain } from '../../support/run-main.ts';

test('lockd verify reports the term of the last entry apart from a later term that the node has learned', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lockd-verify-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const storage = levelStorage(logDirectory(dataDir), realClock);
  await storage.recover();
  const run = runOf(1, term(2), [Uint8Array.of(1, 1)]);
  const hardState = { term: term(5), votedFor: undefined, commitIndex: logIndex(0) };
  await storage.persist({ write: 1, hardState, runs: [run], term: run.term, lastIndex: run.lastIndex });
  await storage.close();

  expect((await runMain('verify', '--data-dir', dataDir)).stdout).toContain('last entry: term 2, index 1\n');
  const { stdout } = await runMain('verify', '--data-dir', dataDir, '-o', 'json');
  expect(JSON.parse(stdout)).toMatchObject({ term: 5, lastTerm: 2, lastIndex: 1 });
});
