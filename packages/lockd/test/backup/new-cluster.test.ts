import { randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lockDirectory } from '@lockd/raft/node';
import { expect, onTestFinished, test } from 'vitest';
import { makeNewCluster, recoveredCluster } from '../../src/backup/new-cluster.ts';
import { readSource } from '../../src/backup/recovery-source.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { realClock } from '../../src/support/clock.ts';
import { temporaryDirectory } from '../embed/helpers.ts';

function recover(dataDir: string, clusterId = 'new'): Promise<void> {
  const source = { clusterId: 'old', family: 'old', term: 1, table: new LockTable() };
  const recovery = { clusterId, index: 1000, founder: 'n1', others: [], isSuccessor: false };
  return makeNewCluster(dataDir, recoveredCluster(source, recovery), realClock);
}

/** Creates a folder with a part of a log, and returns its name. */
function unfinished(dataDir: string, name = `unfinished-recovery-${randomUUID()}`): string {
  mkdirSync(join(dataDir, name, 'raft'), { recursive: true });
  writeFileSync(join(dataDir, name, 'raft', 'marker'), '');
  return name;
}

test('a recovery removes the folders of interrupted ones', async () => {
  const dataDir = temporaryDirectory();
  unfinished(dataDir);
  unfinished(dataDir);
  await recover(dataDir);
  expect(readdirSync(dataDir)).toEqual(['raft']);
});

test('a recovery keeps the folder of one that runs or may run, and whatever no recovery has created', async () => {
  const dataDir = temporaryDirectory();
  const [running, foreign] = [unfinished(dataDir), unfinished(dataDir, 'unfinished-orders')];
  const unknown = unfinished(dataDir);
  writeFileSync(join(dataDir, unknown, 'lock'), '');
  const link = `unfinished-recovery-${randomUUID()}`;
  symlinkSync(join(dataDir, foreign), join(dataDir, link), 'junction');
  mkdirSync(join(dataDir, running, 'lock'));
  onTestFinished(await lockDirectory(join(dataDir, running, 'lock')));
  await recover(dataDir);
  for (const name of [running, unknown, foreign, link])
    expect(readdirSync(join(dataDir, name, 'raft'))).toEqual(['marker']);
  expect(readdirSync(join(dataDir, foreign))).toEqual(['raft']);
});

test('of two concurrent recoveries, one creates its cluster, and the other fails and leaves nothing', async () => {
  const dataDir = temporaryDirectory();
  const results = await Promise.allSettled(['0', '1'].map((clusterId) => recover(dataDir, clusterId)));
  const winners = results.flatMap(({ status }, at) => (status === 'fulfilled' ? [String(at)] : []));
  expect(winners).toEqual([(await readSource(dataDir)).clusterId]);
  expect(readdirSync(dataDir)).toEqual(['raft']);
});
