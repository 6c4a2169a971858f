import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '@lockd/client';
import { levelStorage } from '@lockd/raft/node';
import { freePorts, LOCKD_BIN, LockdProcess, Release, WAIT_MS } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { logDirectory } from '../../src/storage/data-directory.ts';
import { realClock } from '../../src/support/clock.ts';

/**
 * n1 joined a cluster that had run one job, became its only voter, and was killed. The cluster is at level 1.
 */
const FIXTURE = fileURLToPath(new URL('fixtures/admitted.tar.gz', import.meta.url));

async function storedHardState(dataDir: string) {
  const storage = levelStorage(logDirectory(dataDir), realClock, { latestFormat: LATEST_LEVEL });
  const recovered = await storage.recover();
  await storage.close();
  if ('damage' in recovered) throw new Error(recovered.damage.reason);
  return recovered.hardState;
}

async function expectToServe(bin: string, dataDir: string): Promise<void> {
  const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const addresses = ['--listen-client', client, '--listen-peer', peer, '--initial-cluster', `n1=${peer}`];
  const args = ['start', '--name', 'n1', '--data-dir', dataDir, ...addresses];
  const node = new LockdProcess(args, {}, { bin });
  try {
    const locks = await connect({ endpoints: [`ws://${client}`], connectTimeout: WAIT_MS });
    expect(await locks.once('job', { key: 'first', keep: '1d' }, () => {})).toMatchObject({ ran: false });
    await locks.close();
  } finally {
    await node.stop();
  }
}

test('a directory whose hard state has an admission serves before, during and after a rollback to the last release', async () => {
  const release = new Release();
  const folder = mkdtempSync(join(tmpdir(), 'lockd-admitted-'));
  onTestFinished(() => {
    release.remove();
    rmSync(folder, { recursive: true, force: true });
  });
  execFileSync('tar', ['-xzf', FIXTURE, '-C', folder]);
  const dataDir = join(folder, 'n1');
  const { admission, term } = await storedHardState(dataDir);
  expect(admission).toEqual({ term: 2, index: expect.any(Number) });

  // The election rewrites the record, so the release reads what the current code writes.
  await expectToServe(LOCKD_BIN, dataDir);
  const rewritten = await storedHardState(dataDir);
  expect(rewritten.term).toBeGreaterThan(term);
  expect(rewritten.admission).toEqual(admission);
  await expectToServe(release.bin, dataDir);
  await expectToServe(LOCKD_BIN, dataDir);
});
