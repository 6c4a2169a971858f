import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { lockd, neighbouringPorts } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { EXIT } from '../../../../src/cli/common/exit-codes.ts';
import { startWorker } from '../../../support/embed-worker.ts';
import { including, temporaryDirectory } from '../../helpers.ts';

test.each([
  ['a backup', 'locks.backup', true],
  ['the old directory', 'old', false],
])('a recovery from %s keeps its `once` records, and fencing tokens keep rising', async (_, source, isOlder) => {
  const folder = temporaryDirectory();
  const [dataDir, port] = [join(folder, 'data'), await neighbouringPorts(1)];
  const start = () => startWorker({ peers: 'this-machine', dataDir, port });
  const recover = (from: string, to: string) => lockd('recover', join(folder, from), '--data-dir', to, '--pause', '0');
  const before = await start();
  await before.call('once', 'early');
  const target = ['--peers', 'this-machine', '--port', String(port), '--data-dir', dataDir];
  expect(await lockd('backup', join(folder, 'locks.backup'), ...target)).toMatchObject({ code: 0 });
  await before.call('once', 'late');
  const token = await before.call<number>('acquire', 'held');
  expect(await recover('locks.backup', join(folder, 'second'))).toMatchObject({
    stderr: including('still be running'),
  });
  await before.end('exit');

  renameSync(dataDir, join(folder, 'old'));
  expect(await recover(source, dataDir)).toMatchObject({ code: 0, stdout: including('Start the application') });
  const [one, two] = await Promise.all([start(), start()]);
  expect([await one.call('once', 'early'), await two.call('once', 'late')]).toEqual([false, isOlder]);
  expect(await two.call('cycle', 'held')).toBeGreaterThan(token);
  expect((await one.end('close')) + (await two.end('close'))).not.toContain('cluster-id');
});

test('a missing source is named, and is a usage error unless the flags describe a cluster', async () => {
  const command = ['recover', join(temporaryDirectory(), 'typo.backup'), '--data-dir', temporaryDirectory()];
  const stderr = including('typo.backup');
  expect(await lockd(...command)).toMatchObject({ code: EXIT.usage, stderr });
  const cluster = ['--name', 'n1', '--initial-cluster', `n1=127.0.0.1:${await neighbouringPorts(1)}`];
  expect(await lockd(...command, ...cluster)).toMatchObject({ code: EXIT.dataDirectory, stderr });
});

test.runIf(process.platform === 'linux')(
  'no command opens the log of a host whose copy has dropped its file lock',
  async () => {
    const dataDir = temporaryDirectory();
    const host = await startWorker({ peers: 'this-machine', dataDir, port: await neighbouringPorts(1) });
    await host.call('once', 'job');
    await host.call('copyData', temporaryDirectory());
    const recovery = await lockd('recover', dataDir, '--data-dir', temporaryDirectory(), '--pause', '0');
    const check = await lockd('verify', '--data-dir', dataDir);
    expect([recovery.stderr, check.stdout]).toEqual([including('in use'), including('in use')]);
  },
);
